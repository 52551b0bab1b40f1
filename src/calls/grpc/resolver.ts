import { experimental, Metadata, status, type ChannelOptions, type ServiceConfig } from '@grpc/grpc-js'
import { readAll, matching } from '../../base/option-table.ts'
import { clearImmediate, setImmediate } from '../../base/timers.ts'
import { RollcallError } from '../../base/errors.ts'
import { checkRegistry } from '../../base/checks.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Instance } from '../../registry/api/types.ts'
import { checkApi } from './api-check.ts'
import { addressOf, POLICY, registerPolicy, sourceOption, type InstanceSource } from './load-balancer.ts'
import { encodedNameOf, readTarget, type GrpcTarget } from './target.ts'

export interface ResolverOptions {
  /** The scheme of targets. Default `rollcall`. A process with several registries gives each its own. */
  readonly scheme?: string | undefined
}

/**
 * The options that each client with a target of rollcall needs. If `https_proxy`, `http_proxy` or `grpc_proxy` is set, a
 * client without them skips the resolver, and asks that proxy for a host with the name of the service.
 *
 * You can add options of your own, such as keep-alive pings. By default, most servers other than grpc-js permit one ping in
 * five minutes, and none without calls. For a ping every 30 s, also without calls, they need:
 * - Go: `keepalive.EnforcementPolicy{MinTime: 20 * time.Second, PermitWithoutStream: true}`
 * - Java: `permitKeepAliveTime(20, SECONDS)` and `permitKeepAliveWithoutCalls(true)`
 * - C++ and Python: `grpc.http2.min_ping_interval_without_data_ms` at 20000, and `grpc.keepalive_permit_without_calls` at 1
 */
export const CHANNEL_OPTIONS = Object.freeze({ 'grpc.enable_http_proxy': 0 } as const)

/**
 * Lets clients of `@grpc/grpc-js` use targets such as `rollcall:///Billing?requirement=~>2.0`. A channel connects to all
 * matching instances, and each call goes to the one that a lookup returns. The query takes the options of a lookup.
 *
 * Call it before you create a client. Throws `ROLLCALL_INVALID_ARGUMENT`, or `ROLLCALL_PACKAGE_MISMATCH` if the version of
 * grpc-js does not fit. An invalid target makes each call fail with `UNAVAILABLE`, whose details say why.
 *
 * Write unusual characters of a target with `encodeURIComponent`, and `metadata` as JSON. A call goes to another instance
 * than the chosen one only if the connection fails, or takes over 2 s to open. With `balance=owner` it fails then, and also if
 * it lacks the metadata that `keyHeader` names. If `grpc.service_config` has a
 * `loadBalancingConfig` of its own, that policy gets the addresses of all matching versions.
 *
 * @example
 * registerResolver(registry)
 * const client = new BillingClient('rollcall:///Billing?requirement=~>2.0', credentials.createInsecure(), CHANNEL_OPTIONS)
 */
export function registerResolver(registry: Registry, options: ResolverOptions = {}): void {
  checkRegistry(registry)
  const { scheme } = readAll(
    { scheme: [matching(/^[a-z][a-z\d+.-]*$/, 'must be a URL scheme in lower case'), 'rollcall'] },
    options,
  )
  checkApi(experimental)
  registerPolicy()
  experimental.registerResolver(
    scheme,
    class extends WatchResolver {
      constructor(
        target: experimental.GrpcUri,
        listener: experimental.ResolverListener,
        channel: ChannelOptions,
      ) {
        super(registry, target.path, listener, channel)
      }

      static getDefaultAuthority({ path }: experimental.GrpcUri): string {
        return encodedNameOf(path).replaceAll(/[^\w.-]/g, '-')
      }
    },
  )
}

/** Tells a channel of each snapshot of a watch. */
class WatchResolver implements experimental.Resolver {
  readonly #registry: Registry
  readonly #path: string
  readonly #listener: experimental.ResolverListener
  readonly #channel: ChannelOptions
  /** Undefined while the channel is idle. */
  #stop: (() => void) | undefined

  constructor(
    registry: Registry,
    path: string,
    listener: experimental.ResolverListener,
    channel: ChannelOptions,
  ) {
    this.#registry = registry
    this.#path = path
    this.#listener = listener
    this.#channel = channel
  }

  /** The watch reports every change, so only the first call does something. gRPC forbids a synchronous answer. */
  updateResolution(): void {
    if (this.#stop !== undefined) return
    const immediate = setImmediate(() => this.#start())
    this.#stop = () => clearImmediate(immediate)
  }

  destroy(): void {
    this.#stop?.()
    this.#stop = undefined
  }

  #start(): void {
    try {
      const target = readTarget(this.#path)
      const { service, requirement, lookup, watch } = target
      this.#registry.select(service, requirement, lookup)
      // A node that has left learns of no more changes.
      if (this.#registry.closed && this.#registry.internals.lifecycle.allowsCalls) {
        this.#report(target, this.#registry.lookupAll(service, requirement, target.filters))
        return
      }
      this.#stop = this.#registry
        .watch(service, requirement, watch)
        .subscribe(({ instances }) => this.#report(target, instances))
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error
      const details = `${error.code}: ${error.message}`
      this.#listener(
        experimental.statusOrFromError({ code: status.UNAVAILABLE, details, metadata: new Metadata() }),
        {},
        null,
        '',
      )
    }
  }

  #report(target: GrpcTarget, instances: readonly Instance[]): void {
    const endpoints = instances
      .flatMap((instance) => addressOf(instance) ?? [])
      .map((address) => ({ addresses: [address] }))
    const source: InstanceSource = { registry: this.#registry, target, instances }
    const config = serviceConfigOf(this.#channel)
    this.#listener(
      experimental.statusOrFromValue(endpoints),
      { [sourceOption()]: source },
      config && experimental.statusOrFromValue(config),
      '',
    )
  }
}

/** The service config of the channel with the policy of rollcall. Null if it has a policy of its own. */
function serviceConfigOf(channel: ChannelOptions): ServiceConfig | null {
  // The channel has checked this JSON. It differs from a `ServiceConfig` only in its time-outs, which are text.
  const given = JSON.parse(channel['grpc.service_config'] ?? '{}') as Partial<ServiceConfig>
  if (given.loadBalancingConfig !== undefined) return null
  const methodConfig = (given.methodConfig ?? []).map((method) => {
    const timeout = typeof method.timeout === 'string' ? experimental.parseDuration(method.timeout) : null
    return timeout === null ? method : { ...method, timeout }
  })
  return { ...given, methodConfig, loadBalancingConfig: [{ [POLICY]: {} }] }
}

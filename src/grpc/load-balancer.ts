import { connectivityState, experimental, status, type ChannelOptions, type Metadata } from '@grpc/grpc-js'
import { clearTimeout, setTimeout } from '../base/timers.ts'
import type { ServicePick } from '../registry/api/lookups.ts'
import type { Registry } from '../registry/registry.ts'
import type { Instance } from '../registry/api/types.ts'
import type { GrpcTarget } from './target.ts'

/** What the resolver tells the policy. An endpoint of grpc-js has no attributes for zones or weights, so the policy asks the registry. */
export interface InstanceSource {
  readonly registry: Registry
  readonly target: GrpcTarget
  /** By the id of the instance. */
  readonly addresses: ReadonlyMap<string, experimental.SubchannelAddress>
}

export const POLICY = 'rollcall'

/** With this prefix, the option does not make connections differ. It is read late, after `checkApi`. */
export const sourceOption = (): string => `${experimental.SUBCHANNEL_ARGS_EXCLUDE_KEY_PREFIX}.rollcall`

/** gRPC may drop a pick without a word. One that has not started after so long no longer counts as in flight, ms. */
const MAX_UNSTARTED_MS = 10_000

/** Statuses that count against an instance. */
const FAILURES: readonly status[] = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED]

/** The policy has no settings: the target has them. */
class PolicyConfig implements experimental.TypedLoadBalancingConfig {
  static createFromJson(): PolicyConfig {
    return new PolicyConfig()
  }

  getLoadBalancerName(): string {
    return POLICY
  }

  toJsonObject(): object {
    return { [POLICY]: {} }
  }
}

/** Idempotent. */
export const registerPolicy = (): void =>
  experimental.registerLoadBalancerType(POLICY, LookupBalancer, PolicyConfig)

/** Keeps a connection to each instance, and lets a lookup choose between those that are connected. */
class LookupBalancer implements experimental.LoadBalancer, experimental.Picker {
  readonly #helper: experimental.ChannelControlHelper
  /** By the id of the instance. */
  readonly #leaves = new Map<string, experimental.LeafLoadBalancer>()
  #source: InstanceSource | undefined
  #lastError: string | null = null
  #isUpdating = false

  constructor(helper: experimental.ChannelControlHelper) {
    this.#helper = helper
  }

  updateAddressList(_: unknown, __: unknown, options: ChannelOptions): boolean {
    const source = options[sourceOption()] as InstanceSource | undefined
    if (source === undefined) return false
    this.#source = source
    this.#isUpdating = true
    for (const [id, leaf] of this.#leaves) {
      const address = source.addresses.get(id)
      if (address !== undefined && experimental.endpointHasAddress(leaf.getEndpoint(), address)) continue
      // Its running calls go on.
      leaf.destroy()
      this.#leaves.delete(id)
    }
    for (const [id, address] of source.addresses)
      if (!this.#leaves.has(id)) this.#connect(id, address, options)
    this.#isUpdating = false
    this.#update()
    return true
  }

  pick(args: experimental.PickArgs): experimental.PickResult {
    // No further snapshot would wake a call that waits.
    if (this.#source?.registry.closed === true)
      return new experimental.UnavailablePicker({ details: 'The registry is closed' }).pick(args)
    const tried: Instance[] = []
    for (;;) {
      const pick = this.#acquire(args.metadata, tried)
      const instance = pick?.service
      if (pick === undefined || instance === undefined || tried.some(({ id }) => id === instance.id)) {
        pick?.release()
        // The next snapshot of the watch makes the channel pick again.
        return new experimental.QueuePicker(this).pick(args)
      }
      const leaf = this.#leaves.get(instance.id)
      if (leaf?.getConnectivityState() === connectivityState.READY)
        return counted(leaf.getPicker().pick(args), pick)
      pick.release()
      tried.push(instance)
    }
  }

  exitIdle(): void {
    for (const leaf of this.#leaves.values())
      if (leaf.getConnectivityState() === connectivityState.IDLE) leaf.exitIdle()
  }

  /** Each connection has its own back-off. */
  resetBackoff(): void {}

  destroy(): void {
    for (const leaf of this.#leaves.values()) leaf.destroy()
    this.#leaves.clear()
  }

  getTypeName(): string {
    return POLICY
  }

  #connect(id: string, address: experimental.SubchannelAddress, options: ChannelOptions): void {
    const helper = experimental.createChildChannelControlHelper(this.#helper, {
      updateState: (_, __, error) => {
        this.#lastError = error ?? this.#lastError
        this.#update()
      },
    })
    // A process that restarts at the same address must not wait for the back-off of the old one.
    const leaf = new experimental.LeafLoadBalancer(
      { addresses: [address] },
      helper,
      { ...options, 'rollcall.instance': id },
      '',
    )
    this.#leaves.set(id, leaf)
    leaf.startConnecting()
  }

  #acquire(metadata: Metadata, tried: readonly Instance[]): ServicePick | undefined {
    if (this.#source === undefined) return undefined
    const { service, requirement, lookup, keyHeader } = this.#source.target
    // Calls without a key are spread at random.
    const key = keyHeader === undefined ? undefined : metadata.get(keyHeader).join() || String(Math.random())
    return this.#source.registry.acquire(
      service,
      requirement,
      key === undefined ? lookup : { ...lookup, key },
      tried,
    )
  }

  #update(): void {
    if (this.#isUpdating) return
    const states = new Set([...this.#leaves.values()].map((leaf) => leaf.getConnectivityState()))
    if (states.has(connectivityState.READY)) this.#helper.updateState(connectivityState.READY, this, null)
    else if (states.has(connectivityState.CONNECTING) || states.has(connectivityState.IDLE))
      this.#helper.updateState(connectivityState.CONNECTING, new experimental.QueuePicker(this), null)
    else {
      const name = JSON.stringify(this.#source?.target.service)
      const details =
        states.size === 0
          ? `No instance of ${name} matches the target and has an address`
          : `No instance of ${name} is reachable: ${this.#lastError ?? ''}`
      this.#helper.updateState(
        connectivityState.TRANSIENT_FAILURE,
        new experimental.UnavailablePicker({ details }),
        details,
      )
    }
    this.exitIdle()
  }
}

/** Counts the call as in flight until it ends, and reports its outcome. */
function counted(result: experimental.PickResult, pick: ServicePick): experimental.PickResult {
  const unstarted = setTimeout(() => pick.release(), MAX_UNSTARTED_MS).unref()
  return {
    ...result,
    onCallStarted: () => {
      clearTimeout(unstarted)
      result.onCallStarted?.()
    },
    onCallEnded: (code, details, metadata) => {
      if (code === status.CANCELLED) pick.release()
      else pick.report(FAILURES.includes(code) ? 'error' : 'ok')
      result.onCallEnded?.(code, details, metadata)
    },
  }
}

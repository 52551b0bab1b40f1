import { connectivityState, experimental, status, type ChannelOptions } from '@grpc/grpc-js'
import { clearTimeout, setImmediate, setTimeout } from '../../base/timers.ts'
import type { ServicePick } from '../../registry/api/lookups.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Instance } from '../../registry/api/types.ts'
import { isAgreed } from '../../registry/balance/balancer.ts'
import { endpointOf } from '../../registry/definition/address.ts'
import { Connection } from './connection.ts'
import type { GrpcTarget } from './target.ts'
import { WaitingPicks } from './waiting-picks.ts'

/** What the resolver tells the policy. An endpoint of grpc-js has no attributes for zones or weights, so the policy asks the registry. */
export interface InstanceSource {
  readonly registry: Registry
  readonly target: GrpcTarget
  readonly instances: readonly Instance[]
}

export function addressOf({ address }: Instance): experimental.SubchannelAddress | undefined {
  const endpoint = endpointOf(address)
  return endpoint && { host: endpoint.host, port: endpoint.port }
}

export const POLICY = 'rollcall'

/** With this prefix, the option does not make connections differ. It is read late, after `checkApi`. */
export const sourceOption = (): string => `${experimental.SUBCHANNEL_ARGS_EXCLUDE_KEY_PREFIX}.rollcall`

/** gRPC may drop a pick without a word. One that has not started after so long no longer counts as in flight, ms. */
const MAX_UNSTARTED_MS = 10_000

/** After a pause of this process, calls wait so long, ms. Node then has read which connections were closed meanwhile. */
const AFTER_PAUSE_MS = 20

/** Statuses that count against an instance. */
const FAILURES: readonly status[] = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED]

/** Answers that stand for the HTTP statuses 500, 501 and 503. */
const SERVER_ERRORS: readonly status[] = [
  status.UNKNOWN,
  status.INTERNAL,
  status.DATA_LOSS,
  status.UNIMPLEMENTED,
  status.UNAVAILABLE,
]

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

/** Keeps a connection to each instance, and lets a lookup choose. A call goes elsewhere only if the connection fails, and never with `owner`. */
class LookupBalancer implements experimental.LoadBalancer, experimental.Picker {
  readonly #helper: experimental.ChannelControlHelper
  /** By the id of the instance. */
  readonly #connections = new Map<string, Connection>()
  readonly #waiting = new WaitingPicks()
  #source: InstanceSource | undefined
  #options: ChannelOptions = {}
  #lastError: string | null = null
  /** The pauses of this process that the connections have seen. */
  #pauses = 0
  #pauseTimer: NodeJS.Timeout | undefined
  #stopWaiting: (() => void) | undefined

  constructor(helper: experimental.ChannelControlHelper) {
    this.#helper = helper
  }

  updateAddressList(_: unknown, __: unknown, options: ChannelOptions): boolean {
    const source = options[sourceOption()] as InstanceSource | undefined
    if (source === undefined) return false
    const before = new Set(this.#source?.instances)
    const instances = new Map(source.instances.map((instance) => [instance.id, instance]))
    this.#source = source
    this.#options = options
    for (const [id, connection] of this.#connections) {
      const instance = instances.get(id)
      const address = instance && addressOf(instance)
      const isThere =
        address !== undefined && experimental.endpointHasAddress(connection.leaf.getEndpoint(), address)
      // One snapshot can hide that an instance was not ready in between.
      const mayBeBack = connection.hasFailed && instance !== undefined && !before.has(instance)
      if (isThere && !mayBeBack) continue
      connection.close()
      this.#connections.delete(id)
    }
    for (const instance of source.instances) this.#connectionTo(instance)
    this.#update()
    return true
  }

  pick(args: experimental.PickArgs): experimental.PickResult {
    const source = this.#source
    // No further snapshot would wake a call that waits.
    if (source?.registry.internals.lifecycle.allowsCalls !== true)
      return new experimental.UnavailablePicker({ details: 'The registry is closed' }).pick(args)
    const { knowledge } = source.registry.internals.local
    if (knowledge.state.pauses > this.#pauses) {
      const resume = (): void => {
        this.#pauseTimer = undefined
        this.#pauses = knowledge.state.pauses
        if (this.#source !== undefined) this.#update()
      }
      // In a busy process, the timer can fire before Node has read its sockets. It reads them before the first immediate, and
      // reports those that have closed before the second.
      this.#pauseTimer ??= setTimeout(() => setImmediate(() => setImmediate(resume)), AFTER_PAUSE_MS)
      return new experimental.QueuePicker(this).pick(args)
    }
    const { keyHeader } = source.target
    const key = keyHeader === undefined ? undefined : args.metadata.get(keyHeader).join()
    if (isAgreed(source.target.lookup?.balance)) return this.#pickOwner(source, key, args)
    const tried: Instance[] = []
    for (
      let pick = this.#heldPick(key) ?? acquire(source, key, tried);
      ;
      pick = acquire(source, key, tried)
    ) {
      const instance = pick.service
      if (instance === undefined || tried.some(({ id }) => id === instance.id)) {
        pick.release()
        break
      }
      // A lookup can know an instance before the next snapshot has it.
      const connection = this.#connectionTo(instance)
      if (connection?.isReady === true) return counted(connection.leaf.getPicker().pick(args), pick)
      if (connection?.isWorthWaitingFor === true) {
        this.#waiting.hold(key, pick)
        break
      }
      pick.release()
      tried.push(instance)
    }
    const details = this.#waitsForSync(source) ? null : this.#failure()
    return (
      details === null ? new experimental.QueuePicker(this) : new experimental.UnavailablePicker({ details })
    ).pick(args)
  }

  exitIdle(): void {
    for (const { leaf } of this.#connections.values())
      if (leaf.getConnectivityState() === connectivityState.IDLE) leaf.exitIdle()
  }

  /** Each connection has its own back-off. */
  resetBackoff(): void {}

  destroy(): void {
    for (const connection of this.#connections.values()) connection.close()
    this.#connections.clear()
    this.#waiting.offer()
    clearTimeout(this.#pauseTimer)
    this.#stopWaiting?.()
    this.#source = undefined
  }

  getTypeName(): string {
    return POLICY
  }

  /** The call waits for the connection to the owner of its key, or fails, however well the other connections work. */
  #pickOwner(
    source: InstanceSource,
    key: string | undefined,
    args: experimental.PickArgs,
  ): experimental.PickResult {
    const { service, keyHeader } = source.target
    if (key === '') {
      const details = `The call needs the metadata ${JSON.stringify(keyHeader)}, because the balance is owner`
      // gRPC does not let a picker fail a call with INVALID_ARGUMENT. A dropped call fails even with `waitForReady`.
      const failed = new experimental.UnavailablePicker({ code: status.INTERNAL, details }).pick(args)
      return { ...failed, pickResultType: experimental.PickResultType.DROP }
    }
    // With a part of the instances, a lookup would name the wrong owner.
    if (this.#waitsForSync(source)) return new experimental.QueuePicker(this).pick(args)
    const pick = acquire(source, key, [])
    const owner = pick.service
    const connection = owner && this.#connectionTo(owner)
    if (connection?.isReady === true) return counted(connection.leaf.getPicker().pick(args), pick)
    pick.release()
    if (connection?.isWorthWaitingFor === true) return new experimental.QueuePicker(this).pick(args)
    const where = owner === undefined ? 'no instance matches' : `it is on ${owner.nodeName || owner.node}`
    const details = `The instance of ${JSON.stringify(service)} that owns the key is not reachable: ${where}`
    return new experimental.UnavailablePicker({ details }).pick(args)
  }

  /** If a sync may bring instances that this node lacks, all waiting calls pick again after it. */
  #waitsForSync({ registry }: InstanceSource): boolean {
    const { knowledge } = registry.internals.local
    if (knowledge.has('calls')) return false
    this.#stopWaiting?.()
    this.#stopWaiting = knowledge.when('calls', this.#update)
    return true
  }

  /** The earlier choice of a waiting call, unless its instance has gone. */
  #heldPick(key: string | undefined): ServicePick | undefined {
    const pick = this.#waiting.take(key)
    if (pick?.service !== undefined && this.#connections.has(pick.service.id)) return pick
    pick?.release()
    return undefined
  }

  /** Opens it if there is none. Undefined if the instance has no address. */
  #connectionTo(instance: Instance): Connection | undefined {
    const known = this.#connections.get(instance.id)
    if (known !== undefined) return known
    const address = addressOf(instance)
    if (address === undefined) return undefined
    const connection = new Connection(instance.id, address, this.#helper, this.#options, (error) => {
      this.#lastError = error ?? this.#lastError
      this.#update()
    })
    this.#connections.set(instance.id, connection)
    return connection
  }

  /** Why no call can succeed. Null while a connection is open or opens. */
  #failure(): string | null {
    for (const { hasFailed } of this.#connections.values()) if (!hasFailed) return null
    const name = JSON.stringify(this.#source?.target.service)
    return this.#connections.size === 0
      ? `No instance of ${name} matches the target and has an address`
      : `No instance of ${name} is reachable: ${this.#lastError ?? ''}`
  }

  readonly #update = (): void => {
    const { READY, CONNECTING, TRANSIENT_FAILURE } = connectivityState
    const failure = this.#failure()
    const isReady = [...this.#connections.values()].some((connection) => connection.isReady)
    const state = isReady ? READY : failure === null ? CONNECTING : TRANSIENT_FAILURE
    this.#waiting.offer(() => this.#helper.updateState(state, this, failure))
    this.exitIdle()
  }
}

function acquire(
  { registry, target }: InstanceSource,
  key: string | undefined,
  tried: readonly Instance[],
): ServicePick {
  const { service, requirement, lookup } = target
  // Calls without a key are spread at random.
  const options = key === undefined ? lookup : { ...lookup, key: key || String(Math.random()) }
  return registry.acquire(service, requirement, options, tried)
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
      if (SERVER_ERRORS.includes(code)) pick.note('server-error')
      if (code === status.CANCELLED) pick.release()
      else pick.report(FAILURES.includes(code) ? 'error' : 'ok')
      result.onCallEnded?.(code, details, metadata)
    },
  }
}

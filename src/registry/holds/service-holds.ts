import { ChurnMap } from '../../base/churn-map.ts'
import { RollcallError } from '../../base/errors.ts'
import type { Lost, Participant } from '../../base/stop/participant.ts'
import { printValue } from '../../base/validation.ts'
import type { NodeId } from '../../core/frame.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import type { RegistryNode } from '../api/node.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import { HOLD_TOPIC } from '../state/claims.ts'
import { OwnHold } from './own-hold.ts'
import { Requests, type Verdict } from './requests.ts'
import { Standing, type StandingParts } from './standing.ts'

export type ServiceHoldsParts = StandingParts & Pick<RegistryNode, 'afterEvents'>

const PENDING: Verdict = { is: 'pending' }
const OBSTACLES = {
  minority: 'this node has heard fewer than half of the nodes of the service for half of downPeriodMs',
  partial: 'this node has no room for the entries of another node of the service (maxReplicaBytes)',
} as const

export const notOwner = (service: string, key: string, why: string): RollcallError =>
  new RollcallError('ROLLCALL_NOT_OWNER', `cannot hold ${printValue(key)} of ${printValue(service)}: ${why}`)

export const HAS_ENDED = 'the instance of this process drains or has ended'

/** The holds of this process in one service. It takes keys, and tells their holders when to end. */
export class ServiceHolds implements Participant {
  readonly name: string
  readonly requests: Requests
  readonly #parts: ServiceHoldsParts
  readonly #onUnused: () => void
  readonly #monitor = new Monitor()
  readonly #standing: Standing
  readonly #holds = new ChurnMap<string, OwnHold>()
  /** The refs of the instances that may have open holds. */
  #refs: ReadonlySet<number> = new Set()
  #phase: 'open' | 'draining' | 'unregistered' | 'closed' = 'open'
  #idle: PromiseWithResolvers<void> | undefined

  /** Call `review` next. @param onUnused - called when this node has neither an instance of the service nor a hold */
  constructor(parts: ServiceHoldsParts, name: string, onUnused: () => void) {
    this.#parts = parts
    this.name = name
    this.#onUnused = onUnused
    this.#standing = new Standing(parts, name, this.#monitor, () =>
      parts.afterEvents(() => this.review(true)),
    )
    this.requests = new Requests(parts, (key) => this.#decide(key))
  }

  get holds(): readonly OwnHold[] {
    return this.#holds.values()
  }

  get hasOpen(): boolean {
    return this.#holds.size > 0
  }

  /** Call it in the event queue of the tracker. See `Standing.review`. */
  review(rereads: boolean): void {
    const standing = this.#standing
    if (this.#phase === 'closed' || this.#parts.tracker.closed || !standing.review(rereads)) return
    const { ownStates, obstacle, map } = standing
    const isOpen = ownStates.some((state) => state !== 'draining')
    this.#phase = isOpen ? 'open' : ownStates.length > 0 ? 'draining' : 'unregistered'
    const own = obstacle === 'minority' ? [] : map.byNode.get(this.#parts.tracker.id)
    const [before, refs] = [this.#refs, new Set(own?.map(({ ref }) => ref))]
    this.#refs = refs
    if (!refs.isSupersetOf(before)) {
      const why = obstacle === 'minority' ? OBSTACLES.minority : 'its instance is not ready any more'
      this.#abort(
        this.holds.filter(({ ref }) => !refs.has(ref)),
        why,
      )
    }
    this.requests.reviewAll()
    this.#leaveIfUnused()
  }

  /** A claim to this key has come or gone. Call it in the event queue of the tracker. */
  reviewKey(key: string): void {
    const { tracker, index } = this.#parts
    const hold = this.#holds.get(key)
    const winner = hold && index.claimsOf(this.name, key)[0]
    if (hold !== undefined && winner !== undefined && winner.node !== tracker.id)
      this.#abort([hold], `${this.#nameOf(winner.node)} has held it for longer`)
    this.requests.review(key)
    this.#leaveIfUnused()
  }

  /** Answers all requests, and aborts all holds, which can still be released. */
  close(): void {
    if (this.#phase === 'closed') return
    this.#phase = 'closed'
    this.#standing.stop()
    this.requests.reviewAll()
    this.#abort(this.holds, 'the registry closes')
  }

  finish(): Promise<void> {
    return this.#holds.size === 0 ? Promise.resolve() : (this.#idle ??= Promise.withResolvers()).promise
  }

  /** Their claims end when the node leaves. */
  cut(): Lost {
    const holds = this.#holds.size
    this.#holds.clear()
    this.#idle?.resolve()
    return { holds }
  }

  #decide(key: string): Verdict {
    const { tracker, index } = this.#parts
    const refuse = (is: 'ended' | 'elsewhere', why: string): Verdict => ({
      is,
      error: () => notOwner(this.name, key, why),
    })
    if (this.#phase !== 'open' || tracker.closed) return refuse('ended', HAS_ENDED)
    this.#standing.noticePause()
    const { obstacle, map, failure, agreement } = this.#standing
    if (obstacle !== undefined)
      return obstacle === 'behind' ? PENDING : refuse('elsewhere', OBSTACLES[obstacle])

    const claims = index.claimsOf(this.name, key)
    const holder = claims.find(({ instance }) => map.ready.has(instance))
    if (holder !== undefined)
      return holder.node === tracker.id
        ? PENDING
        : refuse('elsewhere', `${this.#nameOf(holder.node)} holds it`)
    const owner = map.ownerOf(key)
    if (owner === undefined) return refuse('elsewhere', 'no instance is ready')
    if (owner.node !== tracker.id) return refuse('elsewhere', `it belongs to ${this.#nameOf(owner.node)}`)
    if (failure !== undefined) return { is: 'failed', error: () => failure }
    return claims.length === 0 && agreement.allows(key) ? this.#take(key, owner) : PENDING
  }

  /** The claim goes out with the next batch. Nobody waits for it, because the hash sends the key here anyway. */
  #take(key: string, { ref }: ServiceEntry): Verdict {
    const { tracker, clock } = this.#parts
    try {
      tracker.track(this.#monitor, HOLD_TOPIC, key, { service: this.name, ref, since: clock.wallNow() })
    } catch (error) {
      return { is: 'failed', error: () => error }
    }
    const hold = new OwnHold(key, ref, this.#release)
    this.#holds.set(key, hold)
    return { is: 'granted', hold }
  }

  readonly #release = (hold: OwnHold): void => {
    const { tracker, flushSoon } = this.#parts
    const { key, notice } = hold
    if (this.#holds.get(key) !== hold) return
    this.#holds.delete(key)
    if (notice !== undefined || this.#standing.map.ownerOf(key)?.node !== tracker.id) flushSoon()
    if (this.#holds.size === 0) {
      this.#idle?.resolve()
      this.#idle = undefined
    }
    tracker.untrack(this.#monitor, HOLD_TOPIC, key)
  }

  #abort(holds: readonly OwnHold[], why: string): void {
    const message = `release this key of ${printValue(this.name)}: ${why}`
    const notice = { reason: new RollcallError('ROLLCALL_NOT_OWNER', message), at: this.#parts.clock.now() }
    // A listener may release other holds too.
    for (const hold of holds) if (this.#holds.get(hold.key) === hold) hold.abort(notice)
  }

  #leaveIfUnused(): void {
    if (this.#phase !== 'unregistered' || this.#holds.size > 0) return
    this.close()
    this.#onUnused()
    this.#monitor.close()
  }

  #nameOf(node: NodeId): string {
    return this.#parts.nodeInfo(node)?.name || node
  }
}

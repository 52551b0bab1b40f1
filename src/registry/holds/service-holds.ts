import { ChurnMap } from '../../base/churn-map.ts'
import { RollcallError } from '../../base/errors.ts'
import type { Lost, Participant } from '../../base/stop/participant.ts'
import { printValue } from '../../base/validation.ts'
import type { JsonObject } from '../../core/json.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import type { RegistryNode } from '../api/node.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import { HOLD_TOPIC, type Claim } from '../state/claims.ts'
import { LongWaits } from './long-waits.ts'
import { Moves } from './moves.ts'
import { OwnHold, type HoldHost } from './own-hold.ts'
import { NONE_READY, OBSTACLES, Reasons } from './reasons.ts'
import { Requests, type Request, type Verdict } from './requests.ts'
import { Eligibility, type EligibilityParts } from './eligibility.ts'

export interface ServiceHoldsParts extends EligibilityParts, Pick<RegistryNode, 'afterEvents'> {
  readonly log: Pick<RegistryLog, 'holdWaits' | 'keysGivenUp' | 'keysAssumed'>
}

const IN_LINE: Verdict = { is: 'in line' }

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
  readonly #eligibility: Eligibility
  readonly #reasons: Reasons
  readonly #moves: Moves
  readonly #longWaits: LongWaits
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
    this.#eligibility = new Eligibility(parts, name, this.#monitor, () =>
      parts.afterEvents(() => this.review(true)),
    )
    this.#reasons = new Reasons(parts, name, this.#eligibility)
    this.#moves = new Moves(parts, this, this.#eligibility, (hold, { node }) =>
      this.#abort([hold], `it moves to ${this.#reasons.nameOf(node)}`),
    )
    this.#longWaits = new LongWaits(parts, name)
    this.requests = new Requests(parts, this.#longWaits, (request) => this.#decide(request))
  }

  get holds(): readonly OwnHold[] {
    return this.#holds.values()
  }

  get hasOpen(): boolean {
    return this.#holds.size > 0
  }

  followKnowledge(): void {
    if (this.#eligibility.followsKnowledge) this.review(true)
  }

  /** Call it in the event queue of the tracker. See `Eligibility.review`. */
  review(rereads: boolean): void {
    const eligibility = this.#eligibility
    if (this.#phase === 'closed' || this.#parts.tracker.closed || !eligibility.review(rereads)) return
    const { ownStates, obstacle, map } = eligibility
    const isOpen = ownStates.some((state) => state !== 'draining')
    this.#phase = isOpen ? 'open' : ownStates.length > 0 ? 'draining' : 'unregistered'
    const isLost = obstacle === 'minority' || obstacle === 'paused'
    if (obstacle === 'paused' && this.hasOpen) this.#parts.log.keysGivenUp(this.name, () => OBSTACLES.paused)
    const own = isLost ? [] : map.byNode.get(this.#parts.tracker.id)
    const [before, refs] = [this.#refs, new Set(own?.map(({ ref }) => ref))]
    this.#refs = refs
    if (!refs.isSupersetOf(before)) {
      const why = isLost ? this.#reasons.ofObstacle(obstacle) : 'its instance is not ready any more'
      this.#abort(
        this.holds.filter(({ ref }) => !refs.has(ref)),
        why,
      )
    }
    // An instance that is ready again must not get the calls for holds that were told to end. Their claims were not marked while it was not
    // ready, so they are marked here.
    if (!before.isSupersetOf(refs)) for (const hold of this.holds) this.#markIfEnding(hold)
    this.requests.reviewAll()
    this.#moves.reviewSoon()
    this.#leaveIfUnused()
  }

  /** A claim to this key has come, changed or gone. Call it in the event queue of the tracker. */
  reviewKey(key: string): 'held' | 'not held' {
    this.requests.review(key)
    this.#leaveIfUnused()
    return this.#holds.has(key) ? 'held' : 'not held'
  }

  /** Aborts the hold of this key, if another holder that was not told to end has held it for longer. */
  yieldIfYounger(key: string): void {
    const { tracker, index } = this.#parts
    const hold = this.#holds.get(key)
    const winner = index.claimsOf(this.name, key).find(this.#isWorking)
    if (hold !== undefined && winner !== undefined && winner.node !== tracker.id)
      this.#abort([hold], `${this.#reasons.nameOf(winner.node)} has held it for longer`)
  }

  /** Answers all requests, and aborts all holds, which can still be released. */
  close(): void {
    if (this.#phase === 'closed') return
    this.#phase = 'closed'
    this.#eligibility.stop()
    this.#moves.stop()
    this.#longWaits.stop()
    this.requests.reviewAll()
    this.#abort(this.holds, 'the registry closes')
  }

  finish(): Promise<void> {
    return this.#holds.size === 0 ? Promise.resolve() : (this.#idle ??= Promise.withResolvers()).promise
  }

  /** Stops waiting for the releases, and forgets the open holds. Their claims end when the node leaves. */
  cut(): Lost {
    const holds = this.#holds.size
    this.#holds.clear()
    this.#idle?.resolve()
    return { holds }
  }

  #decide({ key, movable }: Request): Verdict {
    const { tracker, index } = this.#parts
    const elsewhere = (why: string, cause?: string): Verdict => ({
      is: 'elsewhere',
      error: () => notOwner(this.name, key, why),
      cause,
    })
    if (this.#phase !== 'open' || tracker.closed)
      return { is: 'ended', error: () => notOwner(this.name, key, HAS_ENDED) }
    this.#eligibility.noticePause()
    const { obstacle, map, failure, agreement } = this.#eligibility
    if (obstacle === 'paused' || obstacle === 'behind') return { is: 'pending', cause: OBSTACLES.behind }
    if (obstacle === 'partial') return elsewhere(OBSTACLES.partial, OBSTACLES.partial)
    // No `cause` for the log of long waits, because `Majority` logs this obstacle itself.
    if (obstacle === 'minority')
      return { is: 'elsewhere', error: () => notOwner(this.name, key, this.#reasons.ofObstacle(obstacle)) }

    const claims = index.claimsOf(this.name, key)
    const holder = claims.find(this.#isWorking)
    if (holder?.node === tracker.id) return IN_LINE
    if (holder !== undefined)
      return elsewhere(`${this.#reasons.nameOf(holder.node)} holds it`, this.#reasons.ofSilence(holder.node))
    const ending = claims[0] && this.#reasons.ofEnding(claims[0].node)
    const owner = map.ownerOf(key)
    if (owner === undefined) return elsewhere(NONE_READY, ending ?? NONE_READY)
    if (owner.node !== tracker.id)
      return elsewhere(
        `it belongs to ${this.#reasons.nameOf(owner.node)}`,
        ending ?? this.#reasons.ofFreeKey(owner.node),
      )
    if (failure !== undefined) return { is: 'failed', error: () => failure }
    const awaited = agreement.awaited(key)
    const cause = ending ?? (awaited && this.#reasons.ofAwaited(awaited))
    return cause === undefined ? this.#take(key, owner, movable) : { is: 'pending', cause }
  }

  /** The claim goes out with the next batch. Nobody waits for it, because the hash sends the key here anyway. */
  #take(key: string, { ref }: ServiceEntry, movable: boolean): Verdict {
    const { tracker, clock } = this.#parts
    const claim = { service: this.name, ref, since: clock.wallNow() }
    try {
      tracker.track(this.#monitor, HOLD_TOPIC, key, movable ? { ...claim, movable } : claim)
    } catch (error) {
      return { is: 'failed', error: () => error }
    }
    const hold = new OwnHold(key, ref, movable, this.#host)
    this.#holds.set(key, hold)
    return { is: 'granted', hold }
  }

  /** Whether the instance of a claim is ready, and its holder was not told to end. */
  readonly #isWorking = ({ instance, isEnding }: Claim): boolean =>
    !isEnding && this.#eligibility.map.ready.has(instance)

  readonly #host: HoldHost = {
    release: (hold) => this.#release(hold),
    check: (hold) => {
      const loss = this.#holds.get(hold.key) === hold ? this.#eligibility.loss : undefined
      if (loss !== undefined) this.#abort([hold], this.#reasons.ofObstacle(loss))
    },
  }

  #release(hold: OwnHold): void {
    const { tracker, flushSoon } = this.#parts
    const { key, notice } = hold
    if (this.#holds.get(key) !== hold) return
    this.#holds.delete(key)
    if (notice !== undefined || this.#eligibility.map.ownerOf(key)?.node !== tracker.id) flushSoon()
    if (this.#holds.size === 0) {
      this.#idle?.resolve()
      this.#idle = undefined
    }
    tracker.untrack(this.#monitor, HOLD_TOPIC, key)
    this.#moves.released(hold)
  }

  #abort(holds: readonly OwnHold[], why: string): void {
    const message = `release this key of ${printValue(this.name)}: ${why}`
    const notice = { reason: new RollcallError('ROLLCALL_NOT_OWNER', message), at: this.#parts.clock.now() }
    // An abort listener may release its own hold or other ones, so each hold is checked before and after its abort.
    const isOpen = (hold: OwnHold): boolean => this.#holds.get(hold.key) === hold
    for (const hold of holds) {
      if (!isOpen(hold) || hold.notice !== undefined) continue
      hold.abort(notice)
      if (isOpen(hold)) this.#markIfEnding(hold)
    }
  }

  /**
   * Marks the claim of an aborted hold as `ending`, and sends that at once, so that calls go to the next owner. An instance that is not
   * ready needs no marks, because its state says the same for all its holds. A stop would otherwise write each claim twice.
   */
  #markIfEnding(hold: OwnHold): void {
    const { tracker, flushSoon } = this.#parts
    const { key, ref, notice, isMarked } = hold
    const isReady =
      this.#eligibility.map.byNode.get(tracker.id)?.some((instance) => instance.ref === ref) === true
    if (notice === undefined || isMarked || !isReady || this.#phase === 'closed') return
    hold.isMarked = true
    try {
      tracker.update(
        this.#monitor,
        HOLD_TOPIC,
        key,
        (claim) => ({ ...(claim as JsonObject), ending: true }),
        { urgent: true },
      )
      flushSoon()
    } catch {
      // The write exceeds a limit of this node. The claim stays unmarked, so calls follow it until its release.
    }
  }

  #leaveIfUnused(): void {
    if (this.#phase !== 'unregistered' || this.#holds.size > 0) return
    this.close()
    this.#onUnused()
    this.#monitor.close()
  }
}

import { outsideRequests } from '../../base/context.ts'
import { RollcallError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { inBackground } from '../../base/time/system.ts'
import { sleep, waitUntil } from '../../base/time/waits.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import type { Drain, DrainTimes } from '../registration/drain.ts'
import type { Registrations } from '../registration/registrations.ts'
import { CleanUps, type CleanUp } from './clean-ups.ts'
import type { Dependents } from './dependents.ts'
import { UnansweredCalls } from './unanswered-calls.ts'

/**
 * A registry passes these states in order. `close` skips `draining`.
 *
 * | state      | what happens           | a request to stop          | `close()`   | `register`         |
 * | ---------- | ---------------------- | -------------------------- | ----------- | ------------------ |
 * | `open`     |                        | → `draining`               | → `closing` | as usual           |
 * | `draining` | accepted work finishes | adds hooks, shortens times | → `closing` | begins as draining |
 * | `closing`  | the node leaves        | adds its `after`           | ends calls  | throws             |
 * | `cleaning` | each `after` runs      | adds its `after`           | ends calls  | throws             |
 * | `ended`    |                        | runs its `after`           | ends calls  | throws             |
 */
export type LifecycleState = 'open' | 'draining' | 'closing' | 'cleaning' | 'ended'

/** In a shutdown, `after` begins at the latest so long after `graceMs`. It is the time for leaving the cluster, ms. */
const LEAVE_MS = 1_500
/** How long a call waits at least for the `after` of the others, which may in turn wait for that call, ms. */
export const CLEAN_UP_MS = 10_000

export interface LifecycleParts {
  readonly tracker: Tracker
  readonly clock: Clock
  readonly log: RegistryLog
  readonly drain: Drain
  readonly registrations: Registrations
  readonly dependents: Dependents
  /** Leaves the cluster. Those who still wait for an instance get `reason`. */
  readonly leave: (reason: RollcallError) => Promise<void>
  /** `driver` is defined if the node has had a pubsub. */
  readonly pubsub: { readonly driver: object | undefined }
  readonly hasOpenHolds: () => boolean
  /** Drops the instances that the node last knew. */
  readonly forget: () => void
  /** Awaited when nothing is left that a further request to stop could join. */
  readonly beforeEnd: () => Promise<void>
}

/** The one way in which a registry stops, however many callers ask for it. The manual has its promises, S1 to S4. */
export class Lifecycle {
  readonly drain: Drain
  readonly cleanUps: CleanUps
  readonly unanswered = new UnansweredCalls()
  readonly #parts: LifecycleParts
  #state: LifecycleState = 'open'
  #isShutDown = false
  /** Each reason why calls outlast the node: the shutdown itself, and each call of `keepCalls`. */
  readonly #callHolds = new Set<{ cancel(): void }>()
  #cleanUpMs = CLEAN_UP_MS
  readonly #left: PromiseWithResolvers<void> = outsideRequests(() => Promise.withResolvers())
  readonly #ended: PromiseWithResolvers<void> = outsideRequests(() => Promise.withResolvers())

  constructor(parts: LifecycleParts) {
    this.#parts = parts
    this.drain = parts.drain
    this.cleanUps = new CleanUps((error) => parts.log.cleanUpFailed(error))
  }

  get state(): LifecycleState {
    return this.#state
  }

  /** See `registry.closed`. */
  get isClosed(): boolean {
    return (this.#state !== 'open' && this.#state !== 'draining') || this.#parts.tracker.closed
  }

  /** Whether a shutdown has begun, and not only `close`. */
  get isShutDown(): boolean {
    return this.#isShutDown
  }

  /** Whether new calls may start. After the node has left, they go to the instances that it last knew. */
  get allowsCalls(): boolean {
    // A holder may need calls to save its work, and the node leaves only after its release.
    const isSaving = this.#state === 'closing' && this.#parts.hasOpenHolds()
    return !this.isClosed || isSaving || (this.#state !== 'draining' && this.#callHolds.size > 0)
  }

  /** The longest `graceMs` so far, and at least `CLEAN_UP_MS`. */
  get cleanUpMs(): number {
    return this.#cleanUpMs
  }

  /** Resolves in the state `ended`. */
  get ended(): Promise<void> {
    return this.#ended.promise
  }

  /** Runs `after` when the registry has closed, however it closes. */
  addCleanUp(after: (() => unknown) | undefined, times: DrainTimes): CleanUp | undefined {
    this.#cleanUpMs = Math.max(this.#cleanUpMs, times.graceMs)
    const untilReady = async (): Promise<void> => {
      await this.#closeDependents()
      // `close` leaves the servers as they are, so requests may still be open.
      if (!(await this.drain.untilAnswered(times))) this.#parts.log.requestsAreLate()
    }
    return after && this.cleanUps.add(after, untilReady)
  }

  /** Begins the shutdown, unless a stop has begun. Give the drain its times first. */
  begin(): void {
    if (this.#state === 'open') void this.#drainAndLeave()
  }

  /** Lets calls outlast the node, at most for this time from now. */
  keepCalls(ms: number): void {
    if (!this.allowsCalls) return
    const hold = setDeadline(inBackground(this.#parts.clock), () => this.#release(hold), ms)
    this.#callHolds.add(hold)
  }

  /**
   * Waits for the end of the stop. `own` is awaited without a limit. The wait for the others has one, because an `after` may
   * close an app, whose hook in turn awaits this call.
   */
  async untilStopped(own?: CleanUp): Promise<void> {
    const { clock, log } = this.#parts
    const mayWait = this.cleanUps.admitWait()
    await (own?.finished ?? this.#left.promise.then(() => this.#closeDependents()))
    if (!mayWait) return
    await this.cleanUps.until('begun')
    const late: PromiseWithResolvers<void> = Promise.withResolvers()
    const giveUp = (): void => {
      log.cleanUpIsLate(this.#cleanUpMs)
      late.resolve()
    }
    const timer = this.cleanUps.areFinished ? undefined : setDeadline(clock, giveUp, this.#cleanUpMs)
    await Promise.race([late.promise, this.ended.then(() => this.cleanUps.until('finished'))])
    timer?.cancel()
  }

  /** See `registry.close`. */
  close(): Promise<void> {
    this.#endCalls()
    this.#leave(new RollcallError('ROLLCALL_CLOSED'))
    return this.#isShutDown || this.cleanUps.areFinished ? this.#left.promise : this.untilStopped()
  }

  /** The tracker has closed. Unless this class has asked for that, it is the same as `close`. */
  trackerClosed(reason: RollcallError): void {
    if (this.#state !== 'open' && this.#state !== 'draining') return
    this.#endCalls()
    this.#leave(reason)
  }

  async #drainAndLeave(): Promise<void> {
    this.#state = 'draining'
    this.#isShutDown = true
    this.#callHolds.add(SHUTDOWN)
    const { clock, registrations, pubsub } = this.#parts
    await registrations.drainAll()
    if (pubsub.driver !== undefined) {
      // A socket emits `close` up to two turns after its server. Its listeners may still publish.
      await sleep(clock, 0)
      await sleep(clock, 0)
    }
    this.#leave(new RollcallError('ROLLCALL_CLOSED'))
  }

  #leave(reason: RollcallError): void {
    if (this.#state === 'open' || this.#state === 'draining') void this.#leaveAndCleanUp(reason)
  }

  async #leaveAndCleanUp(reason: RollcallError): Promise<void> {
    const { tracker, leave, forget, beforeEnd } = this.#parts
    this.#state = 'closing'
    this.drain.stopAccepting()
    tracker.closeBy(this.drain.deadline + LEAVE_MS)
    await leave(reason)
    this.drain.end()

    this.#state = 'cleaning'
    if (this.#callHolds.size === 0) this.unanswered.whenNone(forget)
    if (this.cleanUps.areFinished) await beforeEnd()
    this.#left.resolve()
    this.cleanUps.release()
    await this.#closeDependents()
    await this.cleanUps.until('finished')
    await beforeEnd()

    this.#state = 'ended'
    this.#release(SHUTDOWN)
    this.#ended.resolve()
  }

  #closeDependents(): Promise<unknown> {
    return waitUntil(this.#parts.clock, this.drain.deadline + LEAVE_MS, this.#parts.dependents.close())
  }

  #endCalls(): void {
    for (const hold of this.#callHolds) this.#release(hold)
  }

  #release(hold: { cancel(): void }): void {
    hold.cancel()
    const wasLast = this.#callHolds.delete(hold) && this.#callHolds.size === 0
    if (wasLast && (this.#state === 'cleaning' || this.#state === 'ended'))
      this.unanswered.whenNone(this.#parts.forget)
  }
}

/** The hold that lasts until a shutdown has finished. */
const SHUTDOWN = { cancel: (): void => undefined }

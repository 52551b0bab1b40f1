import { setMaxListeners } from 'node:events'
import { outsideRequests } from '../../base/context.ts'
import { deferred } from '../../base/deferred.ts'
import { RollcallError } from '../../base/errors.ts'
import { getsSignals, isHandled } from '../../base/signals.ts'
import { StopListener, type StopCause } from '../../base/stop-listener.ts'
import type { Clock } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { inBackground, isSystemClock } from '../../base/time/system.ts'
import { nextTurn } from '../../base/timers.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { endpointOf } from '../definition/address.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import { DRAIN_DEFAULTS, type DrainOptions } from '../registration/drain.ts'
import type { Registrations } from '../registration/registrations.ts'
import { CleanUps, type CleanUp } from './clean-ups.ts'
import type { Dependents } from './dependents.ts'
import { DrainWatch } from './drain-watch.ts'
import { checkShutdown, warnOfWorker, type ShutdownOptions } from './options.ts'
import { SharedDrain, type DrainTimes } from './shared-drain.ts'

/**
 * A registry passes these states in order. `close` skips `draining`.
 *
 * | state      | what happens               | `shutdown()`                 | first signal       | `close()`   | `register`         |
 * | ---------- | -------------------------- | ---------------------------- | ------------------ | ----------- | ------------------ |
 * | `open`     |                            | listens, or → `draining`     | → `draining`       | → `closing` | as usual           |
 * | `draining` | accepted work finishes     | adds hooks, shortens times   | noted, as the left | → `closing` | begins as draining |
 * | `closing`  | the node leaves            | adds its `after`             | noted              | ends calls  | throws             |
 * | `cleaning` | each `after` runs          | adds its `after`             | noted              | ends calls  | throws             |
 * | `ended`    | a noted signal is repeated | runs its `after`             | no listener        | ends calls  | throws             |
 */
export type LifecycleState = 'open' | 'draining' | 'closing' | 'cleaning' | 'ended'

export interface LifecycleParts {
  readonly tracker: Tracker
  readonly clock: Clock
  readonly log: RegistryLog
  readonly registrations: Registrations
  readonly dependents: Dependents
  /** Leaves the cluster. Those who still wait for an instance get `reason`. */
  readonly leave: (reason: RollcallError) => Promise<void>
  /** Drops the instances that the node last knew. */
  readonly forget: () => void
}

/** The one way in which a registry stops, however many callers ask for it. The manual has its promises, S1 to S4. */
export class Lifecycle {
  readonly #parts: LifecycleParts
  #state: LifecycleState = 'open'
  readonly #stopping = new AbortController()
  #drain: SharedDrain | undefined
  #dropProvisional: (() => void) | undefined
  #watch: DrainWatch | undefined
  readonly #cleanUps: CleanUps
  /** The calls that listen for signals. */
  readonly #listeners = new Map<StopListener, DrainOptions>()
  /** The options of `startRegistry`. They are the defaults of every call. */
  #defaults: DrainOptions = {}
  /** Each reason why calls outlast the node: the shutdown itself, and the `graceMs` after each signal. */
  readonly #callHolds = new Set<{ cancel(): void }>()
  /** How long a call waits for the `after` of the others, which may in turn wait for that call. */
  #patienceMs: number = DRAIN_DEFAULTS.graceMs
  readonly #left = outsideRequests(() => deferred())
  readonly #ended = outsideRequests(() => deferred())
  readonly #finished = outsideRequests(() => deferred())

  constructor(parts: LifecycleParts) {
    this.#parts = parts
    this.#cleanUps = new CleanUps((error) => parts.log.cleanUpFailed(error))
    // Each open stream may listen.
    setMaxListeners(0, this.#stopping.signal)
  }

  get state(): LifecycleState {
    return this.#state
  }

  /** See `registry.stopping`. */
  get stopping(): AbortSignal {
    return this.#stopping.signal
  }

  /** See `registry.closed`. */
  get isClosed(): boolean {
    return (this.#state !== 'open' && this.#state !== 'draining') || this.#parts.tracker.closed
  }

  /** Whether a shutdown has begun, and not only `close`. */
  get isShutDown(): boolean {
    return this.#drain !== undefined
  }

  /** Whether new calls may start. After the node has left, they go to the instances that it last knew. */
  get allowsCalls(): boolean {
    return !this.isClosed || (this.#state !== 'draining' && this.#callHolds.size > 0)
  }

  /** Resolves when the stop has finished, unless a signal then ends the process. Also when a call gives up its wait for that. */
  get finished(): Promise<void> {
    return this.#finished.promise
  }

  /** See `registry.shutdown`. */
  shutdown(options: ShutdownOptions): Promise<void> {
    const { signals, after, ...drain } = checkShutdown(options)
    const isInside = this.#cleanUps.isInside
    const cleanUp = this.#addCleanUp(after, drain)
    if (!this.isClosed) {
      if (signals === undefined) this.#join(drain)
      else {
        if (!getsSignals) warnOfWorker(signals)
        this.#listen(new StopListener(signals), drain, cleanUp)
      }
    }
    const own = cleanUp.finished
    return isInside ? own : own.then(() => this.#untilCleanedUp())
  }

  /** Sets up the shutdown of `startRegistry`, whose listener is older than the registry. The options are checked. */
  adopt(listener: StopListener, { after, ...drain }: Omit<ShutdownOptions, 'signals'>): void {
    this.#defaults = drain
    const cleanUp = this.#addCleanUp(after, drain)
    // Nobody knows this node yet, so there is nothing to settle. The `until` keeps it open until the program has got it.
    if (listener.isRequested) this.#join({ settleMs: 0, until: () => undefined })
    this.#listen(listener, drain, cleanUp)
  }

  /** See `registry.close`. */
  close(): Promise<void> {
    this.#endCalls()
    this.#leave(new RollcallError('ROLLCALL_CLOSED'))
    return this.#left.promise
  }

  /** The tracker has closed. Unless this class has asked for that, it is the same as `close`. */
  trackerClosed(reason: RollcallError): void {
    if (this.#state !== 'open' && this.#state !== 'draining') return
    this.#endCalls()
    this.#leave(reason)
  }

  #addCleanUp(after: ShutdownOptions['after'], drain: DrainOptions): CleanUp {
    const { graceMs } = this.#timesOf(drain)
    const { dependents, registrations } = this.#parts
    this.#patienceMs = Math.max(this.#patienceMs, graceMs)
    if (after === undefined)
      return { finished: this.#left.promise.then(() => dependents.close()), moveToEnd: () => undefined }
    // `close` leaves the servers as they are, so requests may still be open.
    return this.#cleanUps.add(after, () =>
      dependents.close().then(() => registrations.untilAnswered(graceMs)),
    )
  }

  #listen(listener: StopListener, drain: DrainOptions, cleanUp: CleanUp): void {
    this.#listeners.set(listener, drain)
    if (getsSignals) this.#watch ??= new DrainWatch()
    if (drain.until !== undefined) this.#drain?.addUntil(drain.until, drain === this.#defaults)
    listener.onRequest((cause) => {
      // The last call hears a signal first. So what was set up last is cleaned up first.
      cleanUp.moveToEnd()
      this.#onRequest(cause, drain)
    })
  }

  #onRequest(cause: StopCause, drain: DrainOptions): void {
    const { clock, registrations } = this.#parts
    const { graceMs, settleMs } = this.#timesOf(drain)
    // The process may go on with work of its own: that of a handler of the signal, or of another registry.
    if (this.allowsCalls) {
      const hold = setDeadline(inBackground(clock), () => this.#release(hold), graceMs)
      this.#callHolds.add(hold)
    }
    if (this.isClosed) return
    const ports = new Set(registrations.list().map(({ instance }) => endpointOf(instance.address)?.port))
    if (cause !== 'message' && ports.size > 0 && isHandled(cause))
      this.#watch?.begin(cause, ports, Math.min(settleMs, graceMs))
    this.#join(drain, cause === 'message')
  }

  /** A call without `settleMs` shares that of the running drain or of `startRegistry`, unless that would use up its `graceMs`. */
  #timesOf(given: DrainOptions): DrainTimes {
    const graceMs = given.graceMs ?? this.#defaults.graceMs ?? DRAIN_DEFAULTS.graceMs
    const [running, { settleMs: inherited = Infinity }] = [
      this.#drain?.shortest('settleMs') ?? Infinity,
      this.#defaults,
    ]
    const otherwise = inherited < (given.graceMs ?? Infinity) ? inherited : DRAIN_DEFAULTS.settleMs
    return { graceMs, settleMs: given.settleMs ?? (running < graceMs ? running : otherwise) }
  }

  /** @param isProvisional - the next call replaces its times. A program that handles the message of pm2 may have longer ones. */
  #join(options: DrainOptions, isProvisional = false): void {
    if (isProvisional && this.#drain !== undefined) return
    this.#dropProvisional?.()
    const times = this.#timesOf(options)
    const drain = (this.#drain ??= new SharedDrain({
      ...this.#parts,
      stopAccepting: () => this.#stopping.abort(),
    }))
    const drop = drain.limit(times)
    this.#dropProvisional = isProvisional ? drop : undefined
    if (this.#state === 'open') void this.#drainAndLeave(drain)
    if (options.until !== undefined) drain.addUntil(options.until, true)
  }

  async #drainAndLeave(drain: SharedDrain): Promise<void> {
    this.#state = 'draining'
    this.#callHolds.add(SHUTDOWN)
    this.#cleanUps.makeDue()
    const removed = drain.begin()
    // Every `after` will run, and relies on its `until`. But an `until` for another signal must not shorten this drain.
    for (const each of this.#listeners.values())
      if (each.until !== undefined) drain.addUntil(each.until, each === this.#defaults)
    await drain.over
    await removed
    this.#watch?.stop()
    if (!this.isClosed) await this.#parts.dependents.drain(drain.shortest('graceMs'))
    this.#leave(new RollcallError('ROLLCALL_CLOSED'))
  }

  #leave(reason: RollcallError): void {
    if (this.#state === 'open' || this.#state === 'draining') void this.#leaveAndCleanUp(reason)
  }

  async #leaveAndCleanUp(reason: RollcallError): Promise<void> {
    const { leave, forget, dependents } = this.#parts
    this.#state = 'closing'
    this.#cleanUps.makeDue()
    this.#watch?.stop()
    this.#stopping.abort()
    await leave(reason)
    this.#drain?.end()

    this.#state = 'cleaning'
    if (this.#callHolds.size === 0) forget()
    if (this.#cleanUps.areFinished) await this.#dropIdleListeners()
    this.#left.resolve()
    this.#cleanUps.release()
    await dependents.close()
    await this.#cleanUps.untilFinished()
    await this.#dropIdleListeners()

    this.#state = 'ended'
    this.#release(SHUTDOWN)
    this.#ended.resolve()
    if (this.#listeners.size > 0) {
      // The code that awaits the shutdown runs first, up to its next real wait.
      await nextTurn()
      await this.#cleanUps.untilFinished()
      for (const listener of this.#listeners.keys()) listener.finish()
    }
    this.#finished.resolve()
  }

  /** Removes the listeners that have got no signal. */
  async #dropIdleListeners(): Promise<void> {
    const idle = (): StopListener[] => [...this.#listeners.keys()].filter(({ isRequested }) => !isRequested)
    // Node drops a signal that it has not read when its last listener goes. It reads between any two turns. A
    // simulation would run on for seconds in that time.
    if (idle().length > 0 && isSystemClock(this.#parts.clock)) await nextTurn().then(nextTurn)
    for (const listener of idle()) {
      this.#listeners.delete(listener)
      listener.finish()
    }
  }

  /** The wait has a limit, because an `after` may close an app, whose hook in turn awaits this call. */
  async #untilCleanedUp(): Promise<void> {
    const { clock, log } = this.#parts
    const late = deferred()
    const giveUp = (): void => {
      log.cleanUpIsLate(this.#patienceMs)
      late.resolve()
      if (![...this.#listeners.keys()].some(({ isRequested }) => isRequested)) this.#finished.resolve()
    }
    const timer = this.#cleanUps.areFinished ? undefined : setDeadline(clock, giveUp, this.#patienceMs)
    await Promise.race([late.promise, this.#ended.promise.then(() => this.#cleanUps.untilFinished())])
    timer?.cancel()
  }

  #endCalls(): void {
    for (const hold of this.#callHolds) this.#release(hold)
  }

  #release(hold: { cancel(): void }): void {
    hold.cancel()
    const wasLast = this.#callHolds.delete(hold) && this.#callHolds.size === 0
    if (wasLast && (this.#state === 'cleaning' || this.#state === 'ended')) this.#parts.forget()
  }
}

/** The hold that lasts until a shutdown has finished. */
const SHUTDOWN = { cancel: (): void => undefined }

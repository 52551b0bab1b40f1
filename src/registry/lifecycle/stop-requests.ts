import { outsideRequests } from '../../base/context.ts'
import { getsSignals, isHandled } from '../../base/stop/signals.ts'
import { StopListener } from '../../base/stop/stop-listener.ts'
import type { Clock } from '../../base/time/clock.ts'
import { isSystemClock } from '../../base/time/system.ts'
import { nextTurn } from '../../base/timers.ts'
import { endpointOf } from '../definition/address.ts'
import { DRAIN_DEFAULTS, LONGEST_GRACE_MS, type DrainOptions } from '../registration/drain-options.ts'
import type { DrainTimes } from '../registration/drain.ts'
import type { Registrations } from '../registration/registrations.ts'
import type { CleanUp } from './clean-ups.ts'
import { DrainWatch } from './drain-watch.ts'
import type { Lifecycle } from './lifecycle.ts'
import { checkShutdown, warnOfWorker, type ShutdownOptions } from './options.ts'

/** Turns calls of `shutdown`, signals and the message of pm2 into the one stop of a registry. At its end, it lets a signal act. */
export class StopRequests {
  readonly #lifecycle: Lifecycle
  readonly #registrations: Registrations
  readonly #clock: Clock
  readonly #listeners = new Set<StopListener>()
  /** The options of `startRegistry`. They are the defaults of every call. */
  #defaults: DrainOptions = {}
  /** That of the latest call that waits for a signal, and has one. */
  #armedGraceMs: number | undefined
  #dropProvisional: (() => void) | undefined
  #watch: DrainWatch | undefined
  readonly #finished: PromiseWithResolvers<void> = outsideRequests(() => Promise.withResolvers())

  constructor(lifecycle: Lifecycle, registrations: Registrations, clock: Clock) {
    this.#lifecycle = lifecycle
    this.#registrations = registrations
    this.#clock = clock
    outsideRequests(() => {
      void lifecycle.drain.over.then(() => this.#watch?.stop())
      void lifecycle.ended.then(() => this.#end())
    })
  }

  /** Waits for the stop as a further call of `shutdown` does. If the stop ends in that time, a signal ends the process first. */
  get finished(): Promise<void> {
    const lifecycle = this.#lifecycle
    return lifecycle
      .untilStopped()
      .then(() => (lifecycle.state === 'ended' ? this.#finished.promise : undefined))
  }

  /** How long `close` waits for holds, ms. */
  get graceMs(): number {
    return this.#timesOf({ graceMs: this.#armedGraceMs }).graceMs
  }

  /** See `registry.shutdown`. */
  shutdown(options: ShutdownOptions): Promise<void> {
    const { signals, after, ...drain } = checkShutdown(options)
    const lifecycle = this.#lifecycle
    const cleanUp = lifecycle.addCleanUp(after, this.#timesOf(drain))
    if (signals === undefined) this.#join(drain)
    else if (!lifecycle.isClosed) {
      if (!getsSignals) warnOfWorker(signals)
      this.#listen(new StopListener(signals), drain, cleanUp)
    }
    return lifecycle.untilStopped(cleanUp)
  }

  /** Sets up the shutdown of `startRegistry`, whose listener is older than the registry. The options are checked. */
  adopt(listener: StopListener, { after, ...drain }: Omit<ShutdownOptions, 'signals'>): void {
    this.#defaults = drain
    const cleanUp = this.#lifecycle.addCleanUp(after, this.#timesOf(drain))
    // Nobody knows this node yet, so there is nothing to settle. The `until` keeps it open until the program has got it.
    if (listener.isRequested) this.#join({ settleMs: 0, until: () => undefined })
    this.#listen(listener, drain, cleanUp)
  }

  /** Removes the listeners that have got no signal. */
  async dropIdleListeners(): Promise<void> {
    const idle = (): StopListener[] => [...this.#listeners].filter(({ isRequested }) => !isRequested)
    // Node drops a signal that it has not read when its last listener goes. It reads between any two turns. A
    // simulation would run on for seconds in that time.
    if (idle().length > 0 && isSystemClock(this.#clock)) await nextTurn().then(nextTurn)
    for (const listener of idle()) {
      this.#listeners.delete(listener)
      listener.finish()
    }
  }

  #listen(listener: StopListener, drain: DrainOptions, cleanUp: CleanUp | undefined): void {
    const lifecycle = this.#lifecycle
    this.#listeners.add(listener)
    this.#armedGraceMs = drain.graceMs ?? this.#armedGraceMs
    if (getsSignals) this.#watch ??= new DrainWatch()
    // Its `after` runs in any stop, and relies on its `until`. But an `until` for another signal must not shorten the drain.
    if (drain.until !== undefined) lifecycle.drain.addUntil(drain.until, drain === this.#defaults)
    listener.onRequest((cause) => {
      // The last call hears a signal first. So what was set up last is cleaned up first.
      if (cleanUp !== undefined) lifecycle.cleanUps.moveToEnd(cleanUp)
      const { graceMs, longestMs = graceMs, settleMs } = this.#timesOf(drain)
      // The process may go on with work of its own: that of a handler of the signal, or of another registry.
      lifecycle.keepCalls(longestMs)
      const ports = new Set(
        this.#registrations.list().map(({ instance }) => endpointOf(instance.address)?.port),
      )
      if (cause !== 'message' && ports.size > 0 && isHandled(cause) && !lifecycle.isClosed)
        this.#watch?.begin(cause, ports, Math.min(settleMs, graceMs / 2))
      this.#join(drain, cause === 'message')
    })
  }

  /** A call without `settleMs` shares that of the running drain, or else that of `startRegistry`. */
  #timesOf({ graceMs = this.#defaults.graceMs, settleMs }: DrainOptions): DrainTimes {
    return {
      graceMs: graceMs ?? DRAIN_DEFAULTS.graceMs,
      longestMs: graceMs ?? LONGEST_GRACE_MS,
      settleMs:
        settleMs ?? this.#lifecycle.drain.settleMs ?? this.#defaults.settleMs ?? DRAIN_DEFAULTS.settleMs,
    }
  }

  /** @param isProvisional - the next call replaces its times. A program that handles the message of pm2 may have longer ones. */
  #join(options: DrainOptions, isProvisional = false): void {
    const lifecycle = this.#lifecycle
    if (lifecycle.isClosed || (isProvisional && lifecycle.isShutDown)) return
    this.#dropProvisional?.()
    const drop = lifecycle.drain.limit(this.#timesOf(options))
    this.#dropProvisional = isProvisional ? drop : undefined
    lifecycle.begin()
    if (options.until !== undefined) lifecycle.drain.addUntil(options.until, true)
  }

  async #end(): Promise<void> {
    if (this.#listeners.size > 0) {
      // The code that awaits the shutdown runs first, up to its next real wait.
      await nextTurn()
      await this.#lifecycle.cleanUps.until('finished')
      for (const listener of this.#listeners) listener.finish()
    }
    this.#finished.resolve()
  }
}

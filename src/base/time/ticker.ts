import type { Clock, Timer } from './clock.ts'

/** A timer may be this late under normal load, ms. */
export const NORMAL_DELAY_MS = 50
/** Ticks that `Lateness` remembers: about 1.5 min with the default period. */
const WINDOW_TICKS = 64

/** Earlier pauses count as run time. */
const MAX_PAUSES = 1_024

/** Work that may run with a tick. Each wake-up of an idle process costs up to 1 ms of CPU, however little it does. */
export interface SharedTicks {
  /** Calls back with the last tick between the two times from now. Undefined if there is none, and the work needs a timer of its own. */
  within(fromMs: number, toMs: number, callback: () => void): Timer | undefined
}

/** The periodic timer of a tracker. A late tick shows that this process was blocked or suspended. */
export class Ticker implements SharedTicks {
  readonly lateness = new Lateness()
  readonly #clock: Clock
  readonly #periodMs: number
  readonly #tick: (now: number) => void
  /** `ranTo`: the run time at which the pause began and ended. Oldest first. */
  readonly #pauses: { readonly from: number; readonly to: number; readonly ranTo: number }[] = []
  /** Work for later ticks. */
  readonly #planned = new Set<{ readonly at: number; readonly callback: () => void }>()
  #timer: Timer | undefined
  #dueAt = Infinity

  /** @param tick - `now`: when it began. The process may be suspended at any later moment */
  constructor(clock: Clock, periodMs: number, tick: (now: number) => void) {
    this.#clock = clock
    this.#periodMs = periodMs
    this.#tick = tick
  }

  /** Ticks after `delayMs`, and then once per period. */
  start(delayMs: number): void {
    this.#schedule(this.#clock.now() + delayMs)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#planned.clear()
  }

  within(fromMs: number, toMs: number, callback: () => void): Timer | undefined {
    const now = this.#clock.now()
    const at = this.#dueAt + Math.floor((now + toMs - this.#dueAt) / this.#periodMs) * this.#periodMs
    if (this.#timer === undefined || at < Math.max(this.#dueAt, now + fromMs)) return undefined
    const work = { at, callback }
    this.#planned.add(work)
    return { cancel: () => void this.#planned.delete(work) }
  }

  /** How much work waits for a tick instead of a timer. */
  get plannedCount(): number {
    return this.#planned.size
  }

  /** How late the next tick is already, ms. Negative before it is due. */
  get lateMs(): number {
    return this.#clock.now() - this.#dueAt
  }

  /** A past time of the clock, on a clock that stands still while a tick is overdue. */
  readonly runTime = (time: number): number => {
    const at = this.#isOverdue(time) ? this.#dueAt : time
    const pause = this.#pauses.findLast(({ from }) => from <= at) ?? this.#pauses[0]
    if (pause === undefined) return at
    return pause.ranTo + (at < pause.from ? at - pause.from : Math.max(0, at - pause.to))
  }

  /** The earliest time at which a message may have arrived that was read at `at`. It may have waited during a pause. */
  arrivalOf(at: number): number {
    const pause = this.#isOverdue(at)
      ? { from: this.#dueAt, to: at }
      : this.#pauses.findLast(({ from }) => from <= at)
    return pause !== undefined && at < pause.to + this.#periodMs / 2 ? pause.from - this.#periodMs : at
  }

  #isOverdue(at: number): boolean {
    return at > this.#dueAt + NORMAL_DELAY_MS
  }

  #schedule(dueAt: number): void {
    this.#dueAt = dueAt
    this.#timer = this.#clock.setTimer(() => this.#fire(), Math.max(0, dueAt - this.#clock.now()))
  }

  #fire(): void {
    const now = this.#clock.now()
    const lateMs = now - this.#dueAt
    this.lateness.note(lateMs)
    if (this.#isOverdue(now)) this.#pauses.push({ from: this.#dueAt, to: now, ranTo: this.runTime(now) })
    if (this.#pauses.length > MAX_PAUSES) this.#pauses.shift()
    // A short delay does not shift the later ticks. After a long one the missed ticks are skipped.
    // Fake timers fire early.
    this.#schedule(
      (lateMs < this.#periodMs && lateMs > -NORMAL_DELAY_MS ? this.#dueAt : now) + this.#periodMs,
    )
    this.#tick(now)
    // After a delay, the ticks have other times than planned. Work may run early then, but never late.
    const due = [...this.#planned].filter(({ at }) => at < this.#dueAt - 1)
    for (const work of due) if (this.#planned.delete(work)) work.callback()
  }
}

/** How late the last ticks were. */
export class Lateness {
  readonly #lateMs: number[] = []
  #next = 0

  note(lateMs: number): void {
    this.#lateMs[this.#next] = Math.max(0, lateMs)
    this.#next = (this.#next + 1) % WINDOW_TICKS
  }

  /** Number of remembered ticks. */
  get ticks(): number {
    return this.#lateMs.length
  }

  get lastMs(): number {
    return this.#lateMs.at(this.#next - 1) ?? 0
  }

  get worstMs(): number {
    return Math.max(0, ...this.#lateMs)
  }
}

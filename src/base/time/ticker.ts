import type { Clock, Timer } from './clock.ts'

/** A timer may be this late under normal load, ms. */
export const NORMAL_DELAY_MS = 50
/** Ticks that `Lateness` remembers: about 1.5 min with the default period. */
const WINDOW_TICKS = 64

/**
 * The periodic timer of a tracker. Each tick receives how late it is. A late tick means that this process was blocked
 * or suspended, and did not hear other nodes meanwhile.
 */
export class Ticker {
  readonly lateness = new Lateness()
  readonly #clock: Clock
  readonly #periodMs: number
  readonly #tick: (now: number, lateMs: number) => void
  #timer: Timer | undefined
  #dueAt = 0

  /**
   * @param tick - `now`: when it began. The process may be suspended at any later moment, so a tick must compare times with
   * this one. `lateMs`: 0 up to `NORMAL_DELAY_MS`, and Infinity above two periods
   */
  constructor(clock: Clock, periodMs: number, tick: (now: number, lateMs: number) => void) {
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
  }

  #schedule(dueAt: number): void {
    this.#dueAt = dueAt
    this.#timer = this.#clock.setTimer(() => this.#fire(), Math.max(0, dueAt - this.#clock.now()))
  }

  #fire(): void {
    const now = this.#clock.now()
    const lateMs = now - this.#dueAt
    this.lateness.note(lateMs)
    // A short delay does not shift the later ticks. After a long one the missed ticks are skipped.
    // Fake timers fire early.
    this.#schedule(
      (lateMs < this.#periodMs && lateMs > -NORMAL_DELAY_MS ? this.#dueAt : now) + this.#periodMs,
    )
    this.#tick(now, lateMs > 2 * this.#periodMs ? Infinity : lateMs > NORMAL_DELAY_MS ? lateMs : 0)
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

import type { Clock, Timer } from '../time/clock.ts'

/** How often an extended period asks again, ms. No event tells that a response has begun. */
const POLL_MS = 100
/** The time after a late response, in which its handler can end and its connection can close, ms. */
const WIND_UP_MS = 1_000

/** A timer that ends after `graceMs`. It runs on for as long as callers wait for a response, but ends at `longestMs`. */
export class GracePeriod implements Timer {
  readonly #clock: Clock
  readonly #beganAt: number
  readonly #longestMs: number
  readonly #awaitedMs: () => number
  readonly #onEnd: (lastedMs: number) => void
  #ms: number
  #timer: Timer

  /** @param awaitedMs - how much longer the most patient caller waits */
  constructor(
    clock: Clock,
    { graceMs, longestMs = graceMs }: { readonly graceMs: number; readonly longestMs?: number | undefined },
    awaitedMs: () => number,
    onEnd: (lastedMs: number) => void,
  ) {
    this.#clock = clock
    this.#beganAt = clock.now()
    this.#ms = graceMs
    this.#longestMs = longestMs
    this.#awaitedMs = awaitedMs
    this.#onEnd = onEnd
    this.#timer = clock.setTimer(() => this.#review(true), graceMs)
  }

  /** By `clock.now()`, unless it is extended further. */
  get endsAt(): number {
    return this.#beganAt + this.#ms
  }

  /** No extension goes beyond this time. */
  get latestEnd(): number {
    return this.#beganAt + this.#longestMs
  }

  cancel(): void {
    this.#timer.cancel()
  }

  /** @param isDue - the timer was set for the end. A timer of Node may fire a little early, so the clock cannot tell. */
  #review(isDue: boolean): void {
    const passedMs = Math.max(this.#clock.now() - this.#beganAt, isDue ? this.#ms : 0)
    const awaitedMs = passedMs < this.#longestMs ? Math.min(this.#awaitedMs(), WIND_UP_MS) : 0
    if (awaitedMs > 0)
      this.#ms = Math.min(Math.max(this.#ms, Math.ceil(passedMs + awaitedMs)), this.#longestMs)
    const leftMs = Math.ceil(this.#ms - passedMs)
    if (leftMs <= 0) this.#onEnd(this.#ms)
    else this.#timer = this.#clock.setTimer(() => this.#review(leftMs <= POLL_MS), Math.min(leftMs, POLL_MS))
  }
}

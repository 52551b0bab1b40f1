import type { ResolvedCallerOptions } from './options.ts'

/** The window of Finagle's `RetryBudget`. */
const WINDOW_SECONDS = 10

/** Limits the retries to one service, so that a service that fails does not get much more load than before. */
export class RetryBudget {
  readonly #share: number
  readonly #reserve: number
  /** Counts for each second of the window. Second n is at n modulo `WINDOW_SECONDS`. */
  readonly #seconds = Array.from({ length: WINDOW_SECONDS }, () => ({
    second: -Infinity,
    calls: 0,
    retries: 0,
  }))

  constructor({ retryBudget, minRetriesPerSecond }: Omit<ResolvedCallerOptions, 'pool'>) {
    this.#share = retryBudget
    this.#reserve = minRetriesPerSecond * WINDOW_SECONDS
  }

  /** Counts a call. `now` is monotonic, ms. */
  addCall(now: number): void {
    this.#countsAt(now).calls++
  }

  /** Counts a retry, if one is left. */
  takeRetry(now: number): boolean {
    const present = this.#countsAt(now)
    let [calls, retries] = [0, 0]
    for (const counts of this.#seconds) {
      if (counts.second <= present.second - WINDOW_SECONDS) continue
      calls += counts.calls
      retries += counts.retries
    }
    if (retries + 1 > this.#reserve + this.#share * calls) return false
    present.retries++
    return true
  }

  #countsAt(now: number) {
    const second = Math.floor(now / 1_000)
    const counts = this.#seconds[second % WINDOW_SECONDS]
    if (counts?.second === second) return counts
    return (this.#seconds[second % WINDOW_SECONDS] = { second, calls: 0, retries: 0 })
  }
}

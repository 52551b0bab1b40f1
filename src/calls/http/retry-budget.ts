import type { ResolvedCallerOptions } from './options.ts'

/** The window of Finagle's `RetryBudget`. */
const WINDOW_SECONDS = 10

/** The calls and retries of one second. */
interface Counts {
  /** Monotonic, ms. */
  readonly endsAt: number
  calls: number
  retries: number
}

/** Limits the retries to one service, so that a service that fails does not get much more load than before. */
export class RetryBudget {
  readonly #share: number
  readonly #reserve: number
  #present: Counts = { endsAt: -Infinity, calls: 0, retries: 0 }
  /** The seconds of the window that have counts. The last one is `#present`. */
  #window: readonly Counts[] = []

  constructor({ retryBudget, minRetriesPerSecond }: Omit<ResolvedCallerOptions, 'pool'>) {
    this.#share = retryBudget
    this.#reserve = minRetriesPerSecond * WINDOW_SECONDS
  }

  /** Counts a call. `now` is monotonic, ms. */
  addCall(now: number): void {
    if (now >= this.#present.endsAt) this.#advance(now)
    this.#present.calls++
  }

  /** Counts a retry, if one is left. */
  takeRetry(now: number): boolean {
    if (now >= this.#present.endsAt) this.#advance(now)
    let [calls, retries] = [0, 0]
    for (const counts of this.#window) {
      calls += counts.calls
      retries += counts.retries
    }
    if (retries + 1 > this.#reserve + this.#share * calls) return false
    this.#present.retries++
    return true
  }

  #advance(now: number): void {
    const endsAt = 1_000 * (Math.floor(now / 1_000) + 1)
    const kept = this.#window.filter((counts) => counts.endsAt > endsAt - 1_000 * WINDOW_SECONDS)
    this.#present = { endsAt, calls: 0, retries: 0 }
    this.#window = [...kept, this.#present]
  }
}

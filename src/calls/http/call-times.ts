/** So many of the latest calls are remembered. */
const KEPT = 16

/** Three of four calls must fit into the time that is left. That is rounded down, so one slow call proves nothing. */
const QUANTILE = 0.75

/** An attempt that its deadline has ended shows only the least time that it needed. With a margin, the estimate can still grow. */
const MARGIN = 1.25

/** After an outage, the remembered times are too long. So a call is always sent in the first quarter of its `deadlineMs`. */
const MOST_OF_DEADLINE = 0.75

/**
 * How long the latest calls of one service took, from their last attempt on. A full queue gives each free connection to its oldest
 * call, which has the least time left. If those were all sent, none would finish.
 */
export class CallTimes {
  readonly #times: number[] = []
  #count = 0

  add(ms: number): void {
    this.#times[this.#count++ % KEPT] = ms
  }

  /** The time that a call must have left to be sent, ms. Calls that took longer than its whole `deadlineMs` are of another kind. */
  neededMs(deadlineMs: number): number {
    const times = this.#times.filter((ms) => ms < deadlineMs).sort((a, b) => a - b)
    const usualMs = times[Math.floor(times.length * QUANTILE) - 1] ?? 0
    return Math.min(usualMs * MARGIN, deadlineMs * MOST_OF_DEADLINE)
  }
}

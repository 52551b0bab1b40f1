import { argumentError, checkOptions, MAX_TIMER_MS } from '../../base/validation.ts'
import { numberFault } from '../definition/validation.ts'

/** How an instance, or a whole registry, ends without a lost call. */
export interface DrainOptions {
  /** Longest duration of the whole drain, ms. Time in which this process is blocked does not count. Default 10,000. */
  readonly graceMs?: number | undefined
  /**
   * Time for other nodes to learn of the drain, ms. Then `until` is called. The time starts again when this process was
   * blocked meanwhile. Default 1,000, and at most `graceMs`.
   */
  readonly settleMs?: number | undefined
  /**
   * Returns or resolves when no call is in flight. Called once. Its signal aborts when `graceMs` have passed.
   * Default: waits for the requests of a registered server, or without one for all of `graceMs`.
   */
  readonly until?: ((signal: AbortSignal) => unknown) | undefined
}

/** A neighbour learns of a change within 25 ms, a busy one within about 100 ms; `settleMs` leaves room for slower nodes. */
export const DRAIN_DEFAULTS = { graceMs: 10_000, settleMs: 1_000 } as const

export const DRAIN_FIELDS = ['graceMs', 'settleMs', 'until'] as const

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function checkDrain(options: DrainOptions): void {
  checkOptions(options, DRAIN_FIELDS)
  for (const option of ['graceMs', 'settleMs'] as const) {
    const value = options[option]
    const fault = value === undefined ? undefined : numberFault(value, 0, MAX_TIMER_MS)
    if (fault !== undefined) throw argumentError(`The option ${option}`, value, fault)
  }
  const { until } = options
  if (until !== undefined && typeof until !== 'function') {
    throw argumentError('The option until', until, 'must be a function')
  }
}

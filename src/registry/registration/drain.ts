import { callAsOwner } from '../../base/owned-callbacks.ts'
import type { Clock } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { sleep } from '../../base/time/waits.ts'
import { MAX_TIMER_MS } from '../../base/validation.ts'
import { argumentError, checkOptions } from '../api/check.ts'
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

/** Lateness of a timer that is normal, ms. */
const SLACK_MS = 50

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

/** Waits until no call is in flight, `graceMs` have passed, or `over` aborts. Rejects with the error of `until`. */
export async function untilDrained(
  clock: Clock,
  { graceMs = DRAIN_DEFAULTS.graceMs, settleMs = DRAIN_DEFAULTS.settleMs, until }: DrainOptions,
  over: AbortSignal,
): Promise<void> {
  const bound = new AbortController()
  const { signal } = bound
  const abort = (): void => bound.abort()
  let isLate = false
  const timer = setDeadline(
    clock,
    () => {
      isLate = true
      abort()
    },
    graceMs,
  )
  over.addEventListener('abort', abort)
  if (over.aborted) abort()
  const atBound = new Promise<void>((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
  const finish = (): unknown => (until === undefined ? atBound : callAsOwner(until, signal))
  // `until` may close a server, so it is called even if there is no time left to wait for it.
  const settled = settle(clock, Math.min(settleMs, graceMs), signal).then(finish, () =>
    isLate ? finish() : undefined,
  )
  try {
    await Promise.race([settled, atBound])
  } finally {
    timer.cancel()
    over.removeEventListener('abort', abort)
    abort()
  }
}

/** Waits until calls that were sent before other nodes knew of the drain have been read. Rejects when the signal aborts. */
export async function settle(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  let lateMs = Infinity
  while (lateMs > SLACK_MS) {
    const dueAt = clock.now() + ms
    await sleep(clock, ms, signal)
    lateMs = clock.now() - dueAt
  }
  // In a turn of the event loop, timers run before sockets are read: wait one more turn for them.
  await sleep(clock, 0, signal)
}

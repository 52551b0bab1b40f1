import { argumentError, checkOptions } from '../../../base/validation.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import { backgroundClock } from '../../../base/time/system.ts'
import type { Check } from '../types.ts'

export interface EventLoopProbeOptions {
  /** Longest accepted block of the event loop, ms. */
  readonly maxLagMs: number
  /** For tests. Default: the system clock, with timers that do not keep the process alive. */
  readonly clock?: Clock | undefined
}

/** Time between two samples, ms. A measured block is up to this much too short. One sample takes about 1 µs. */
const SAMPLE_MS = 20

/**
 * Creates a check that fails when the event loop was blocked for longer than `maxLagMs` since the previous run.
 *
 * The first run starts the measurement and passes. The measurement ends when the probe stops. Throws
 * `ROLLCALL_INVALID_ARGUMENT`.
 *
 * @example
 * registry.register(service, { health: { liveness: eventLoopProbe({ maxLagMs: 5_000 }) } })
 */
export function eventLoopProbe(options: EventLoopProbeOptions): Check & Disposable {
  checkOptions(options, ['maxLagMs', 'clock'])
  const { maxLagMs, clock = backgroundClock } = options
  if (!(Number.isFinite(maxLagMs) && maxLagMs > 0)) {
    throw argumentError('The option maxLagMs', maxLagMs, 'must be a number above 0')
  }
  let timer: Timer | undefined
  let sampledAt = 0
  let worstMs = 0

  const sample = (): void => {
    const now = clock.now()
    worstMs = Math.max(worstMs, now - sampledAt - SAMPLE_MS)
    sampledAt = now
  }
  const sampleRepeatedly = (): void => {
    sample()
    timer = clock.setTimer(sampleRepeatedly, SAMPLE_MS)
  }
  const check = (): void => {
    if (timer === undefined) {
      sampledAt = clock.now()
      sampleRepeatedly()
    }
    // After a block that has just ended, the timer may not have fired yet.
    sample()
    const lagMs = worstMs
    worstMs = 0
    if (lagMs > maxLagMs) throw new Error(`the event loop was blocked for ${Math.round(lagMs)} ms`)
  }
  const dispose = (): void => {
    timer?.cancel()
    timer = undefined
    // The next registration with this probe starts anew.
    worstMs = 0
  }
  return Object.assign(check, { [Symbol.dispose]: dispose })
}

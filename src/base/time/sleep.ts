import { toError } from '../errors.ts'
import type { Clock } from './clock.ts'

/**
 * Resolves after `ms`. With 0 it resolves in a later turn of the event loop. Rejects with the signal's reason when
 * the signal aborts.
 */
export function sleep(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timer.cancel()
      reject(toError(signal.reason))
    }
    const timer = clock.setTimer(() => {
      signal.removeEventListener('abort', abort)
      resolve()
    }, ms)
    if (signal.aborted) abort()
    else signal.addEventListener('abort', abort, { once: true })
  })
}

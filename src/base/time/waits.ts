import { toError } from '../errors.ts'
import type { Clock } from './clock.ts'

/**
 * Resolves after `ms`. With 0 it resolves in a later turn of the event loop. Rejects with the signal's reason when
 * the signal aborts.
 */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timer.cancel()
      reject(toError(signal?.reason))
    }
    const timer = clock.setTimer(() => {
      signal?.removeEventListener('abort', abort)
      resolve()
    }, ms)
    if (signal?.aborted === true) abort()
    else signal?.addEventListener('abort', abort, { once: true })
  })
}

/** Waits until the work has finished or failed, but at most `ms`. Never rejects. */
export async function waitAtMost(clock: Clock, ms: number, work: Promise<unknown>): Promise<void> {
  let end: () => void = () => undefined
  const ended = new Promise<void>((resolve) => (end = resolve))
  const timer = clock.setTimer(end, ms)
  work.then(end, end)
  await ended
  timer.cancel()
}

/** Like `waitAtMost`, up to a time of `clock.now()`. With `Infinity`, it returns the work itself. */
export const waitUntil = (clock: Clock, deadline: number, work: Promise<unknown>): Promise<unknown> =>
  deadline === Infinity ? work : waitAtMost(clock, Math.max(0, deadline - clock.now()), work)

/** Settles like the work, or rejects with the reason of the signal if that aborts first. */
export const beforeAbort = <T>(work: Promise<T>, signal: AbortSignal): Promise<T> =>
  new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error)
    signal.addEventListener('abort', abort, { once: true })
    if (signal.aborted) abort()
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })

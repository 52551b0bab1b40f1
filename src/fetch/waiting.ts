// A wrapper of `fetch` may hold a call, and look neither at its signal nor at its deadline. These end the wait of the caller.
import type { Timer } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { systemClock } from '../base/time/system.ts'
import { performance } from '../base/timers.ts'
import { hasMethods } from '../base/validation.ts'
import { CallError } from './attempts.ts'

type Reject = (reason: unknown) => void

/** One listener serves all calls with a signal, because Node warns of more than ten. */
const waiting = new WeakMap<AbortSignal, { readonly calls: Set<Reject>; readonly abort: () => void }>()

/** Settles like `answer`, or rejects as soon as the signal aborts. */
export function untilAbort(
  answer: Promise<Response>,
  signal: AbortSignal | null | undefined,
): Promise<Response> {
  // `fetch` names an invalid signal.
  if (!signal || !hasMethods(signal, ['addEventListener', 'removeEventListener'])) return answer
  return new Promise((resolve, reject) => {
    const leave = onAbort(signal, reject)
    void Promise.resolve(answer).then(resolve, reject).finally(leave)
  })
}

function onAbort(signal: AbortSignal, reject: Reject): () => void {
  const calls = waiting.get(signal)?.calls ?? new Set()
  const abort =
    waiting.get(signal)?.abort ??
    // A wrapper that heeds the signal goes first, because it may have an error of its own for it.
    ((): void => void systemClock.setTimer(() => calls.forEach((each) => each(signal.reason)), 0))
  waiting.set(signal, { calls, abort })
  calls.add(reject)
  if (signal.aborted) abort()
  else signal.addEventListener('abort', abort)
  return () => {
    calls.delete(reject)
    if (calls.size === 0) signal.removeEventListener('abort', abort)
  }
}

/** The `deadlineMs` of one call. Each redirect is a call of its own, and they share it. */
export class Deadline {
  /** On the clock of `performance.now()`. */
  readonly at: number
  #isHandedOver = false
  /** Ends the wait of the caller. Undefined if it does not wait. */
  #expire: (() => void) | undefined
  #timer: Timer | undefined

  constructor(ms: number) {
    this.at = performance.now() + ms
  }

  /** The call has reached the dispatcher, whose attempts keep the deadline from now on. */
  handOver(): void {
    this.#isHandedOver = true
    this.#timer?.cancel()
  }

  /** The dispatcher is done. A wrapper may hold the call again, for example to get a new token. A long download is no reason to fail. */
  takeBack(): void {
    if (this.#expire !== undefined && performance.now() < this.at) this.#wait()
  }

  /** Settles like `answer`, or rejects if the call is in a wrapper at the deadline. */
  limit(answer: Promise<Response>, service: string): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.#expire = () => reject(heldTooLong(service))
      if (!this.#isHandedOver) this.#wait()
      void answer.then(resolve, reject).finally(() => {
        this.#expire = undefined
        this.#timer?.cancel()
      })
    })
  }

  #wait(): void {
    this.#timer?.cancel()
    // A timer of Node may fire a little early.
    const onExpiry = (): void => (performance.now() < this.at ? this.#wait() : this.#expire?.())
    this.#timer = setDeadline(systemClock, onExpiry, Math.max(0, Math.ceil(this.at - performance.now())))
  }
}

export const heldTooLong = (service: string): CallError =>
  new CallError(
    'ROLLCALL_CALL_TIMEOUT',
    service,
    'reached its deadline while it waited in fetch or a wrapper of it',
    [],
  )

// A wrapper of `fetch` may hold a call, and look neither at its signal nor at its deadline. These end the wait of the caller.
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
  #stopTimer = (): void => undefined

  constructor(ms: number) {
    this.at = performance.now() + ms
  }

  /** The call has reached the dispatcher, whose attempts keep the deadline from now on. */
  handOver(): void {
    this.#isHandedOver = true
    this.#stopTimer()
  }

  /** Settles like `answer`, or rejects if the call has not reached the dispatcher in time. */
  limit(answer: Promise<Response>, service: string): Promise<Response> {
    if (this.#isHandedOver) return answer
    return new Promise((resolve, reject) => {
      const wait = (): void => {
        const leftMs = this.at - performance.now()
        // A timer of Node may fire a little early.
        if (leftMs <= 0) reject(notSentInTime(service))
        else timer = setDeadline(systemClock, wait, Math.ceil(leftMs))
      }
      let timer = systemClock.setTimer(wait, 0)
      this.#stopTimer = () => timer.cancel()
      void answer.then(resolve, reject).finally(this.#stopTimer)
    })
  }
}

export const notSentInTime = (service: string): CallError =>
  new CallError('ROLLCALL_CALL_TIMEOUT', service, 'reached its deadline before it was sent', [])

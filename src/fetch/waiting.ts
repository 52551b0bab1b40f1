// A wrapper of `fetch` may hold a call, and look neither at its signal nor at its deadline. These end the wait of the caller.
import { systemClock } from '../base/time/system.ts'
import { performance, realTimers } from '../base/timers.ts'
import { hasMethods, MAX_TIMER_MS } from '../base/validation.ts'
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

/** A polyfill may have none. */
const reasonOf = ({ reason }: AbortSignal): unknown =>
  reason ?? new DOMException('The call was aborted', 'AbortError')

function onAbort(signal: AbortSignal, reject: Reject): () => void {
  const calls = waiting.get(signal)?.calls ?? new Set()
  const abort =
    waiting.get(signal)?.abort ??
    // A wrapper that heeds the signal goes first, because it may have an error of its own for it.
    ((): void => void systemClock.setTimer(() => calls.forEach((each) => each(reasonOf(signal))), 0))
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
  /** Requests of the call that the dispatcher has. A redirect may begin before the last response has ended. */
  #dispatched = 0
  /** Ends the wait of the caller. Undefined if it does not wait. */
  #expire: (() => void) | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(ms: number) {
    this.at = performance.now() + ms
  }

  /** The call has reached the dispatcher, whose attempts keep the deadline from now on. */
  handOver(): void {
    this.#dispatched++
    realTimers.clearTimeout(this.#timer)
  }

  /** The dispatcher is done. A wrapper may hold the call again, for example to get a new token. A long download is no reason to fail. */
  takeBack(): void {
    if (--this.#dispatched === 0 && this.#expire !== undefined && performance.now() < this.at) this.#wait()
  }

  /** Settles like `answer`, or rejects if the call is in a wrapper at the deadline. */
  limit(answer: Promise<Response>, service: string): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.#expire = () => reject(heldTooLong(service))
      if (this.#dispatched === 0) this.#wait()
      void answer.then(resolve, reject).finally(() => {
        this.#expire = undefined
        realTimers.clearTimeout(this.#timer)
      })
    })
  }

  #wait(): void {
    realTimers.clearTimeout(this.#timer)
    // A timer of Node may fire a little early.
    const ms = Math.min(MAX_TIMER_MS, Math.ceil(this.at - performance.now()) + 2)
    this.#timer = realTimers.setTimeout(() => this.#expire?.(), Math.max(1, ms))
  }
}

export const heldTooLong = (service: string): CallError =>
  new CallError(
    'ROLLCALL_CALL_TIMEOUT',
    service,
    'reached its deadline while it waited in fetch or a wrapper of it',
    [],
  )

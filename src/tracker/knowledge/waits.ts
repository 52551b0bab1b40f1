import { outsideRequests } from '../../base/context.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { MAX_WAIT_MS, type Outcome } from '../../core/knowledge/state.ts'

/** Waits for conditions on the node. They are checked again after each event of it: a write, a message, a sync or a verdict. */
export class Waits {
  isClosed = false
  readonly #clock: Clock
  readonly #checks = new Set<() => void>()
  #next: { readonly at: number; readonly timer: Timer } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves with the first outcome of `check`, or with `timed-out` after `ms`, an abort, or the stop of the node. Never rejects. */
  async until(check: () => Outcome | undefined, ms = MAX_WAIT_MS, signal?: AbortSignal): Promise<Outcome> {
    // `check` may send the pending writes. After a microtask, all writes of this turn go out in one message.
    await Promise.resolve()
    const outcome = (): Outcome | undefined =>
      this.isClosed || signal?.aborted === true ? 'timed-out' : check()
    const { promise, resolve } = Promise.withResolvers<Outcome>()
    const end = (how: Outcome | undefined): void => {
      if (how === undefined) return
      this.#checks.delete(again)
      signal?.removeEventListener('abort', again)
      deadline?.cancel()
      resolve(how)
    }
    const again = (): void => end(outcome())
    const deadline = ms === Infinity ? undefined : setDeadline(this.#clock, () => end('timed-out'), ms)
    this.#checks.add(again)
    signal?.addEventListener('abort', again)
    again()
    return promise
  }

  /** Checks all conditions in a later turn, or at this time of the clock. */
  readonly wake = (at = -Infinity): void => {
    if (this.#checks.size === 0 || at >= (this.#next?.at ?? Infinity)) return
    this.#next?.timer.cancel()
    const ms = Math.max(0, Math.ceil(at - this.#clock.now()))
    this.#next = { at, timer: outsideRequests(() => this.#clock.setTimer(() => this.#check(), ms)) }
  }

  close(): void {
    this.isClosed = true
    this.#check()
  }

  #check(): void {
    this.#next?.timer.cancel()
    this.#next = undefined
    for (const check of this.#checks) check()
  }
}

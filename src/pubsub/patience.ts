import type { Clock, Timer } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'

/** How long a member may make no progress before nobody waits for it. It covers a long pause for garbage collection, and a dial. */
export const PROGRESS_LIMIT_MS = 5_000

/** The time limit for one other member. Once it is over, it stays so until that member makes progress. So it delays callers once. */
export class Patience {
  isOver = false
  readonly #clock: Clock
  readonly #onOver: () => void
  #timer: Timer | undefined

  constructor(clock: Clock, onOver: () => void) {
    this.#clock = clock
    this.#onOver = onOver
  }

  /** The member owes something. Does nothing if the time runs already. */
  expect(): void {
    this.#timer ??= setDeadline(this.#clock, this.#expire, PROGRESS_LIMIT_MS)
  }

  /** The member has made progress, or owes nothing any more. */
  reset(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.isOver = false
  }

  readonly #expire = (): void => {
    this.isOver = true
    this.#onOver()
  }
}

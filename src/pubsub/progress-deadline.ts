import type { Clock, Timer } from '../base/time/clock.ts'

/** How long a member may make no progress before nobody waits for it. It covers a long pause for garbage collection, and a dial. */
export const PROGRESS_LIMIT_MS = 5_000
/** The time is counted in steps, so that a pause of this process uses up at most one of them. */
const STEP_MS = 250

/**
 * The one timer for a member that owes something and makes no progress. Once the limit is over, it stays so until that member makes
 * progress. So it delays callers once.
 */
export class ProgressDeadline {
  silentMs = 0
  readonly #clock: Clock
  readonly #onStep: () => void
  #timer: Timer | undefined

  /** @param onStep - called whenever `silentMs` has grown. The time goes on only if it calls `expect` again */
  constructor(clock: Clock, onStep: () => void) {
    this.#clock = clock
    this.#onStep = onStep
  }

  get isOver(): boolean {
    return this.silentMs >= PROGRESS_LIMIT_MS
  }

  /** The member owes something. Does nothing if the time runs already. */
  expect(): void {
    this.#timer ??= this.#clock.setTimer(this.#step, STEP_MS)
  }

  /** The member has made progress, or owes nothing any more. */
  reset(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.silentMs = 0
  }

  readonly #step = (): void => {
    this.#timer = undefined
    this.silentMs += STEP_MS
    this.#onStep()
  }
}

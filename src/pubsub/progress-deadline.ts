import type { Clock, Timer } from '../base/time/clock.ts'

/** How long a member may make no progress before nobody waits for it. It covers a long pause for garbage collection, and a dial. */
export const PROGRESS_LIMIT_MS = 5_000
/** The time is counted in steps, so that a pause of this process uses up at most one of them. */
const STEP_MS = 250

/**
 * Measures for how long a member has made no progress while this node waits for it, for example for a receipt. Once the limit is over,
 * it stays over until that member makes progress. So a stuck member delays one `flush` by 5 s, and not each one (M4).
 */
export class ProgressDeadline {
  silentMs = 0
  readonly #clock: Clock
  readonly #onStep: () => void
  #timer: Timer | undefined

  /** @param onStep - called whenever `silentMs` has grown. It must call `expect` again, or the timer stops */
  constructor(clock: Clock, onStep: () => void) {
    this.#clock = clock
    this.#onStep = onStep
  }

  get isOver(): boolean {
    return this.silentMs >= PROGRESS_LIMIT_MS
  }

  /** Starts the timer, because this node waits for the member. Does nothing if the timer is running. */
  expect(): void {
    this.#timer ??= this.#clock.setTimer(this.#step, STEP_MS)
  }

  /** The member has made progress, or this node no longer waits for it. */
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

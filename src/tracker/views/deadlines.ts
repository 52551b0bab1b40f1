import { RollcallError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'

/** All aborts share this error, because creating an error with its stack trace is slow. */
const OVER = new RollcallError('ROLLCALL_SYNC_FAILED', 'the time for the view is over')

/** Gives work a signal that aborts after a time, or at `close`. */
export class Deadlines {
  readonly #clock: Clock
  readonly #running = new Set<AbortController>()
  #closed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Settles as `work` does. The work must end when its signal aborts. */
  async within<T>(ms: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController()
    const timer = setDeadline(this.#clock, () => controller.abort(OVER), ms)
    this.#running.add(controller)
    if (this.#closed) controller.abort(OVER)
    try {
      return await work(controller.signal)
    } finally {
      timer.cancel()
      this.#running.delete(controller)
    }
  }

  /** Waits for `ms`, for `close`, or until `early` resolves. */
  wait(ms: number, early?: Promise<unknown>): Promise<void> {
    return this.within(
      ms,
      (signal) =>
        new Promise((resolve) => {
          if (signal.aborted) resolve()
          signal.addEventListener('abort', () => resolve())
          void early?.then(() => resolve())
        }),
    )
  }

  close(): void {
    this.#closed = true
    for (const controller of this.#running) controller.abort(OVER)
  }
}

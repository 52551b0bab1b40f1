import type { Clock, Timer } from './clock.ts'

/** Waits that all end with `close`. */
export class Delays {
  readonly #clock: Clock
  readonly #timers = new Set<Timer>()
  #closed = false

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock
  }

  /** Never resolves after `close`. */
  wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#closed) return
      const timer = this.#clock.setTimer(() => {
        this.#timers.delete(timer)
        resolve()
      }, ms)
      this.#timers.add(timer)
    })
  }

  close(): void {
    this.#closed = true
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
  }
}

import type { Clock, Random, Timer } from './clock.ts'

/** A random delay, so that not all nodes act at once. It is at most `perNodeMs` for each node, and `maxMs`. */
export interface Delay {
  readonly perNodeMs: number
  readonly maxMs: number
}

/** Waits that all end with `close`. */
export class Delays {
  readonly #clock: Clock
  readonly #random: Random
  readonly #timers = new Set<Timer>()
  #closed = false

  constructor({ clock, random }: { readonly clock: Clock; readonly random: Random }) {
    this.#clock = clock
    this.#random = random
  }

  /** Returns a random delay for a cluster of so many nodes, ms. */
  draw({ perNodeMs, maxMs }: Delay, nodes: number): number {
    return Math.min(maxMs, perNodeMs * nodes) * this.#random.next()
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

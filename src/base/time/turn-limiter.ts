import type { Clock } from './clock.ts'

/**
 * Spreads a burst of small tasks over several turns of the event loop, so that timers and peers do not wait for all of
 * them. Tasks run in order. Without a burst, each runs at once. Cost of a task: constant.
 */
export class TurnLimiter {
  readonly #clock: Clock
  readonly #perTurn: number
  readonly #maxWaiting: number
  // One `Set` that lives long would keep finished tasks in its earlier tables, until the next full garbage collection.
  #older = new Set<() => void>()
  #newer = new Set<() => void>()
  /** Tasks that have run in this turn. */
  #count = 0

  /** @param maxWaiting - beyond this number, the oldest task runs at once */
  constructor(clock: Clock, perTurn: number, maxWaiting = Infinity) {
    this.#clock = clock
    this.#perTurn = perTurn
    this.#maxWaiting = maxWaiting
  }

  /** Runs the task now, or in a later turn. A function that already waits runs only once. It must not throw. */
  run(task: () => void): void {
    if (this.#count < this.#perTurn && this.#waiting === 0) {
      this.#start(task)
      return
    }
    if (!this.#older.has(task)) this.#newer.add(task)
    if (this.#waiting > this.#maxWaiting) this.#startWaiting(1)
  }

  get #waiting(): number {
    return this.#older.size + this.#newer.size
  }

  #start(task: () => void): void {
    if (this.#count++ === 0) this.#clock.setTimer(this.#nextTurn, 0)
    task()
  }

  #startWaiting(count: number): void {
    let left = count
    while (left > 0 && this.#waiting > 0) {
      if (this.#older.size === 0) [this.#older, this.#newer] = [this.#newer, new Set()]
      const tasks = this.#older
      for (const task of tasks) {
        if (left-- === 0) return
        tasks.delete(task)
        this.#start(task)
      }
    }
  }

  readonly #nextTurn = (): void => {
    this.#count = 0
    this.#startWaiting(this.#perTurn)
  }
}

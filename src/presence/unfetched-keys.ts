import type { Clock, Timer } from '../base/time/clock.ts'
import type { Row } from './metas.ts'

const FIRST_PAUSE_MS = 1_000
const MAX_PAUSE_MS = 30_000

/** The keys that the subscribers of a feed got without the data of `fetch`, and when to try again. */
export class UnfetchedKeys {
  readonly #clock: Clock
  readonly #onDue: () => void
  readonly #keys = new Set<string>()
  #pauseMs = FIRST_PAUSE_MS
  #pause: Timer | undefined

  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock
    this.#onDue = onDue
  }

  failed(rows: readonly Row[]): void {
    for (const { key } of rows) this.#keys.add(key)
    this.#pause ??= this.#clock.setTimer(() => {
      this.#pause = undefined
      this.#pauseMs = Math.min(2 * this.#pauseMs, MAX_PAUSE_MS)
      this.#onDue()
    }, this.#pauseMs)
  }

  succeeded(): void {
    if (this.#keys.size === 0) this.#pauseMs = FIRST_PAUSE_MS
  }

  /** Returns none during a pause. */
  takeDue(): string[] {
    if (this.#pause !== undefined) return []
    const keys = [...this.#keys]
    this.#keys.clear()
    return keys
  }

  close(): void {
    this.#pause?.cancel()
  }
}

import type { Timer } from '../base/time/clock.ts'
import { throwUncaught } from '../base/uncaught.ts'
import type { Turns } from './turns.ts'

/** The pause that one send causes. It is about ten times what the send takes. */
const PAUSE_MS_PER_SEND = 0.2
const MAX_PAUSE_MS = 1_000
/** So many sends after a quiet time cause no pause. */
export const FREE_SENDS = 100

/**
 * One batch of a feed. It yields the cost of each piece of work, in sends, or a promise to wait for. The promise must not
 * reject. It returns the cost that a further batch would cause again, and that a pause therefore saves.
 */
export type Batch = Generator<number | Promise<unknown>, number, undefined>

/**
 * Runs the batches of one feed, one at a time. After a quiet time, a batch starts at once. Each batch delays the next one
 * by what it cost. So the sends of a feed grow with the time, and not with its changes times its subscribers.
 */
export class Pacer {
  readonly #turns: Turns
  readonly #nextBatch: () => Batch
  /** `planned`: the next batch has not begun. `outdated`: there was a request since the running batch began. */
  #state: 'idle' | 'planned' | 'running' | 'outdated' | 'closed' = 'idle'
  #pausedUntil = -Infinity
  #pause: Timer | undefined

  constructor(turns: Turns, nextBatch: () => Batch) {
    this.#turns = turns
    this.#nextBatch = nextBatch
  }

  /** Makes sure that a batch begins after this call. */
  request(): void {
    if (this.#state === 'running') this.#state = 'outdated'
    if (this.#state !== 'idle') return
    this.#state = 'planned'
    const { clock } = this.#turns
    const waitMs = this.#pausedUntil - clock.now()
    if (waitMs <= 0) this.#continue(this.#nextBatch(), 'quiet')
    else this.#pause = clock.setTimer(() => this.#continue(this.#nextBatch(), 'busy'), Math.ceil(waitMs))
  }

  /** Also abandons the running batch. */
  close(): void {
    this.#state = 'closed'
    this.#pause?.cancel()
  }

  #continue(batch: Batch, line: 'quiet' | 'busy'): void {
    if (this.#state !== 'closed') this.#turns.add(() => this.#step(batch, line), line)
  }

  #step(batch: Batch, line: 'quiet' | 'busy'): number | undefined {
    if (this.#state === 'closed') return undefined
    if (this.#state === 'planned') this.#state = 'running'
    try {
      const { done, value } = batch.next()
      if (done === true) this.#finish(value)
      else if (typeof value === 'number') return value
      else void value.then(() => this.#continue(batch, line))
    } catch (error) {
      throwUncaught(error)
      this.#finish(0)
    }
    return undefined
  }

  #finish(sends: number): void {
    if (this.#state === 'closed') return
    const now = this.#turns.clock.now()
    const from = Math.max(this.#pausedUntil, now - FREE_SENDS * PAUSE_MS_PER_SEND)
    this.#pausedUntil = Math.min(from + sends * PAUSE_MS_PER_SEND, now + MAX_PAUSE_MS)
    const isOutdated = this.#state === 'outdated'
    this.#state = 'idle'
    if (isOutdated) this.request()
  }
}

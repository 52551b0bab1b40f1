import { expect } from 'vitest'
import { Monitor, type Tracker } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import type { SeededRandom } from '../../src/testing/index.ts'

export const SEATS = 12
/** Of an entry with a key of one letter and an empty text. */
const ENTRY_BYTES = 267

/** The users of one process. They come and go, and their metas grow and shrink. */
export class Crowd {
  readonly tracker: Tracker
  refusals = 0
  readonly #monitor = new Monitor()
  readonly #random: SeededRandom

  constructor(tracker: Tracker, random: SeededRandom) {
    this.tracker = tracker
    this.#random = random
    createPresence(tracker).on('online', () => undefined)
  }

  seenBy(observer: Tracker) {
    return observer
      .entriesOf(this.tracker.id)
      .filter(({ topic }) => topic === 'room')
      .sort((a, b) => a.ref - b.ref)
  }

  /** Divides so many bytes anew, and very unevenly. */
  change(bytes: number): void {
    const { tracker } = this
    const weights = Array.from({ length: SEATS }, () =>
      this.#random.chance(0.1) ? 0 : this.#random.pick([1, 1, 2, 12]),
    )
    const total = weights.reduce((sum: number, weight) => sum + weight, 0)
    const present = this.seenBy(tracker)
    const changes = weights.map((weight, seat) => {
      const key = seat.toString(SEATS)
      const before = bytesOf(present.filter((entry) => entry.key === key))
      return { key, before, after: Math.min(16_000, Math.floor((bytes * weight) / total)) }
    })
    // Those who shrink come first, so the crowd never takes more in between.
    for (const { key, before, after } of changes.sort((a, b) => a.after - a.before - (b.after - b.before))) {
      try {
        if (after < ENTRY_BYTES) tracker.untrack(this.#monitor, 'room', key)
        else
          tracker[before > 0 ? 'update' : 'track'](
            this.#monitor,
            'room',
            key,
            'x'.repeat(after - ENTRY_BYTES),
          )
      } catch (error) {
        expect(String(error), 'M2: only bytes are short').toContain('maxReplicaBytes')
        this.refusals++
      }
    }
  }
}

export const bytesOf = (entries: readonly { meta: unknown }[]): number =>
  entries.reduce((sum, { meta }) => sum + ENTRY_BYTES + String(meta).length, 0)

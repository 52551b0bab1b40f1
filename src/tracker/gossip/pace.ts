import type { NodeId } from '../../core/frame.ts'

/**
 * The distance between two beats grows by this for each other node that writes, ms. So each node receives about 15 beats
 * a second, until the distance reaches the broadcast period.
 */
const MS_PER_WRITER = 77
/** After a pause, so many beats do not wait. A user who joins and then sets a status does not make a node busy. */
const FREE_BEATS = 3
/** A node counts as a writer for so many broadcast periods. More than one, because its next beat may take a whole period. */
const WRITER_PERIODS = 1.25

/**
 * Says when a node that keeps writing may send its next beat. Each beat costs every node CPU, however few writes it has. So
 * all writing nodes share a fixed number of beats a second. Memory: one timestamp for each node that has written lately.
 */
export class Pace {
  readonly #periodMs: number
  /** When each other node wrote last. The oldest comes first. */
  readonly #writers = new Map<NodeId, number>()
  /** Beats that could follow the last one at once. */
  #credit = FREE_BEATS
  #sentAt = -Infinity
  #dueAt = -Infinity

  constructor(broadcastPeriodMs: number) {
    this.#periodMs = broadcastPeriodMs
  }

  /** The earliest time for the next beat. It is at most one broadcast period after the last one. */
  get dueAt(): number {
    return this.#dueAt
  }

  /** Another node sent a beat with writes. */
  heard(writer: NodeId, now: number): void {
    this.#writers.delete(writer)
    this.#writers.set(writer, now)
    this.#forgetQuietWriters(now)
  }

  /** This node sent a beat with writes. */
  sent(now: number): void {
    this.#forgetQuietWriters(now)
    const distanceMs = Math.min(this.#periodMs, MS_PER_WRITER * this.#writers.size)
    const earned = distanceMs === 0 ? FREE_BEATS : (now - this.#sentAt) / distanceMs
    this.#credit = Math.max(0, Math.min(FREE_BEATS, this.#credit + earned) - 1)
    this.#sentAt = now
    this.#dueAt = now + Math.max(0, 1 - this.#credit) * distanceMs
  }

  #forgetQuietWriters(now: number): void {
    for (const [writer, wroteAt] of this.#writers) {
      if (now - wroteAt <= WRITER_PERIODS * this.#periodMs) return
      this.#writers.delete(writer)
    }
  }
}

import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Joining } from '../ports.ts'

const PERIOD_MS = 1_000

/**
 * While a call or `serve` waits, this dials each seed at which nothing listens once a second. The usual back-off grows to 30 s,
 * so a call would time out before its node found a seed that has restarted. The transport chooses the seeds that are worth it.
 */
export class SeedSearch {
  readonly #clock: Clock
  readonly #transport: Joining
  readonly #seekers = new Set<{ readonly until: number }>()
  #timer: Timer | undefined
  #isClosed = false

  constructor(clock: Clock, transport: Joining) {
    this.#clock = clock
    this.#transport = transport
  }

  /** Begins the search, or joins it. It ends after `forMs`, or when the returned function is called. */
  begin(forMs = Infinity): () => void {
    const seeker = { until: this.#clock.now() + forMs }
    this.#seekers.add(seeker)
    if (this.#timer === undefined) this.#dial()
    return () => void this.#seekers.delete(seeker)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #dial(): void {
    this.#timer = undefined
    for (const seeker of this.#seekers) if (seeker.until <= this.#clock.now()) this.#seekers.delete(seeker)
    if (this.#isClosed || this.#seekers.size === 0 || this.#transport.dialClosedSeeds === undefined) return
    this.#transport.dialClosedSeeds()
    this.#timer = this.#clock.setTimer(() => this.#dial(), PERIOD_MS)
  }
}

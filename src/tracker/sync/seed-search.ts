import { outsideRequests } from '../../base/context.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Joining } from '../ports.ts'

const PERIOD_MS = 1_000

/**
 * While a call or `serve` waits, and on a member of a pubsub, this dials each seed at which nothing listens once a second. The usual
 * back-off grows to 30 s. So a call would time out before its node found a seed that has restarted, and a job that joins through that
 * seed would miss the members. The transport chooses the seeds that are worth it.
 */
export class SeedSearch {
  readonly #clock: Clock
  readonly #transport: Joining
  readonly #seekers = new Set<{ readonly until: number }>()
  #timer: Timer | undefined
  #isKept = false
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

  /** Whether it goes on although nobody waits. */
  keep(isKept: boolean): void {
    this.#isKept = isKept
    this.resume()
  }

  /** Call it when a seed may have fallen silent. */
  resume(): void {
    if (this.#timer === undefined && this.#isNeeded())
      this.#timer = outsideRequests(() => this.#clock.setTimer(() => this.#dial(), PERIOD_MS))
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #dial(): void {
    this.#timer = undefined
    if (this.#isNeeded()) this.#transport.dialClosedSeeds?.()
    this.resume()
  }

  #isNeeded(): boolean {
    for (const seeker of this.#seekers) if (seeker.until <= this.#clock.now()) this.#seekers.delete(seeker)
    if (this.#isClosed || (this.#seekers.size === 0 && !this.#isKept)) return false
    return (this.#transport.seeds?.() ?? []).some(({ found }) => found === 'nothing')
  }
}

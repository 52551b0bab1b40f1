import { outsideRequests } from '../../base/context.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Joining } from '../ports.ts'

const PERIOD_MS = 1_000

/**
 * Dials each seed at which nothing listens once a second: after the start, while a call or `serve` waits, and while this node has a
 * receiver of a pubsub. The usual back-off grows to 30 s. With it, a call would time out before its node found a seed that has restarted.
 * And a short job that joins through that seed would not find the receivers. The transport chooses which seeds to dial.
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

  /** Sets whether the search goes on without any caller of `begin`. That is so while this node has a receiver of a pubsub. */
  keep(isKept: boolean): void {
    this.#isKept = isKept
    this.resume()
  }

  /** Starts the timer again if there is a seed to dial. Call it when the state of a seed has changed. */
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

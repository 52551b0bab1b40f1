import type { Random } from '../../base/time/clock.ts'
import type { Balancer, Hits } from './balancer.ts'
import type { CallTracker } from './call-tracker.ts'

/**
 * Chooses two instances at random and takes the one with fewer calls in flight (Mitzenmacher, "The power of two
 * choices in randomized load balancing", IEEE Transactions on Parallel and Distributed Systems 12(10), 2001). Nearly
 * as even as the minimum of all instances, at constant cost, and many callers do not rush to the same idle instance.
 * Only calls made by `acquire` count.
 */
export class LeastPending implements Balancer {
  readonly #random: Random
  readonly #calls: CallTracker

  constructor(random: Random, calls: CallTracker) {
    this.#random = random
    this.#calls = calls
  }

  pick(hits: Hits): number {
    const count = hits.length
    if (count === 1) return 0
    const one = Math.floor(this.#random.next() * count)
    const step = 1 + Math.floor(this.#random.next() * (count - 1))
    const other = one + step < count ? one + step : one + step - count
    return this.#pendingAt(hits, other) < this.#pendingAt(hits, one) ? other : one
  }

  #pendingAt(hits: Hits, at: number): number {
    return this.#calls.pendingOf(hits.at(at)?.service.id ?? '')
  }
}

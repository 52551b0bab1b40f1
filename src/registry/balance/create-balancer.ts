import type { Random } from '../../base/time/clock.ts'
import type { Balance } from '../api/lookups.ts'
import type { Balancer, Hits } from './balancer.ts'
import type { CallTracker } from './call-tracker.ts'
import { LeastPending } from './least-pending.ts'
import { Rendezvous } from './rendezvous.ts'
import { Weighted } from './weighted.ts'

/** Always chooses the first. */
const FIRST: Balancer = { pick: () => 0 }

/** Chooses one after the other. */
class RoundRobin implements Balancer {
  #next: number

  // Starts at a random place. Otherwise many callers with few calls each would all begin with the same instance.
  constructor(random: Random) {
    this.#next = Math.floor(random.next() * 1_000_000)
  }

  pick(hits: Hits): number {
    const count = hits.length
    // `%` only past the end: a division costs more than the rest of this method.
    const at = this.#next < count ? this.#next : this.#next % count
    this.#next = at + 1
    return at
  }
}

/** Chooses at random. */
class RandomChoice implements Balancer {
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  pick(hits: Hits): number {
    return Math.floor(this.#random.next() * hits.length)
  }
}

export function createBalancer(balance: Balance, random: Random, calls: CallTracker): Balancer {
  switch (balance) {
    case 'round-robin':
      return new RoundRobin(random)
    case 'random':
      return new RandomChoice(random)
    case 'weighted':
      return new Weighted(random)
    case 'least-pending':
      return new LeastPending(random, calls)
    case 'hash':
    case 'owner':
      return new Rendezvous()
    case 'first':
      return FIRST
  }
}

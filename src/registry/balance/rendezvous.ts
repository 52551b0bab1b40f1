import { splice } from '../../base/block-list.ts'
import type { LookupHit } from '../api/lookups.ts'
import type { Balancer, Hits } from './balancer.ts'
import { hashText, mix } from './hash.ts'
import { weightOf } from './weights.ts'

/** Separates ids whose first hashes are equal. */
const SECOND_SEED = 0x9747b28c

/** 2^32 divided by the golden ratio, as in Fibonacci hashing: spreads the input of `mix`. */
const SPREAD = 0x9e3779b1

const RANGE = 2 ** 32

/**
 * Assigns each key to an instance, the same in every process: rendezvous hashing (Thaler and Ravishankar, "Using
 * name-based mappings to increase hit rates", IEEE/ACM Transactions on Networking 6(1), 1998). Each instance gets a
 * number from its id and the key, and the best number wins. So an instance that leaves moves only its own keys, and a
 * new one takes only its share.
 *
 * A number h in (0, 1) counts as -weight / ln h, which wins in proportion to the weight (Schindelhauer and Schomaker,
 * "Weighted distributed hash tables", SPAA 2005). Cost: one pass over the instances, about 5 ns each.
 */
export class Rendezvous implements Balancer {
  #hits: Hits = []
  /** Two hashes per id. */
  #first: number[] = []
  #second: number[] = []
  /** 1 / weight. -ln h / weight is smallest where -weight / ln h is largest. */
  #costs: number[] = []

  pick(hits: Hits, key: string, avoided?: readonly string[]): number {
    if (hits !== this.#hits) this.#take(hits)
    const first = this.#first
    const second = this.#second
    const costs = this.#costs
    const keyHash = hashText(key, 0)
    let best = 0
    let least = Infinity
    for (let at = 0; at < costs.length; at++) {
      const hash = mix(Math.imul((first[at] ?? 0) ^ keyHash, SPREAD) + (second[at] ?? 0))
      const draw = (hash + 0.5) / RANGE
      const cost = costs[at] ?? Infinity
      // -ln h is at least 1 - h, which saves most of the logarithms.
      if ((1 - draw) * cost > least) continue
      const paid = -Math.log(draw) * cost
      if (paid < least || (paid === least && isBefore(hits.at(at), hits.at(best)))) {
        if (avoided?.includes(hits.at(at)?.service.id ?? '') === true) continue
        least = paid
        best = at
      }
    }
    return best
  }

  edited(hits: Hits, at: number, removes: boolean, added: LookupHit | undefined): void {
    if (hits !== this.#hits) return
    splice(this.#first, at, removes, added && firstOf(added))
    splice(this.#second, at, removes, added && secondOf(added))
    splice(this.#costs, at, removes, added && costOf(added))
  }

  #take(hits: Hits): void {
    this.#hits = hits
    this.#first = hits.map(firstOf)
    this.#second = hits.map(secondOf)
    this.#costs = hits.map(costOf)
  }
}

// With a sign, V8 stores 32 bits as a small integer.
const firstOf = ({ service }: LookupHit): number => hashText(service.id, 0) | 0
const secondOf = ({ service }: LookupHit): number => hashText(service.id, SECOND_SEED) | 0
const costOf = (hit: LookupHit): number => 1 / weightOf(hit)

/** Decides between equal numbers. The order of instances differs between processes. */
const isBefore = (a: LookupHit | undefined, b: LookupHit | undefined): boolean =>
  a !== undefined && b !== undefined && a.service.id < b.service.id

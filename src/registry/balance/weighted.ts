import type { Random } from '../../base/time/clock.ts'
import type { LookupHit } from '../api/lookups.ts'
import type { Balancer, Hits } from './balancer.ts'
import { SmoothTurns } from './smooth-turns.ts'
import { Scale, sum, weightOf } from './weights.ts'

/** A new balancer skips up to so many turns, so that its second and later picks follow the weights too. */
const MAX_SKIPPED = 64
/** Limits the search for the first pick, in turns times different weights. It allows for about a millisecond. */
const MAX_SEARCH = 100_000

const NO_HITS: Hits = []

/**
 * Chooses in proportion to the weights, evenly spread (see `SmoothTurns`). When the list changes, remaining instances
 * keep their position in the order, and new ones start in the middle. So a change of one weight neither starves nor
 * floods an instance.
 */
export class Weighted implements Balancer {
  readonly #random: Random
  #hits: Hits = NO_HITS
  #turns = new SmoothTurns([], [])
  /** Undefined: it no longer fits the weights. */
  #scale: Scale | undefined

  constructor(random: Random) {
    this.#random = random
  }

  pick(hits: Hits): number {
    if (hits === this.#hits && this.#scale !== undefined) return this.#turns.next()
    const isFirst = this.#hits === NO_HITS
    this.#take(hits)
    return isFirst ? this.#firstPick(hits.map(weightOf)) : this.#turns.next()
  }

  /**
   * Draws an instance by weight, and skips to its turn. Many callers make only one call, so without the draw a canary
   * would get the share that the start of the order happens to give it.
   */
  #firstPick(weights: readonly number[]): number {
    let left = this.#random.next() * sum(weights)
    const drawn = weights.findIndex((weight) => (left -= weight) < 0)
    const skipped = Math.floor(this.#random.next() * MAX_SKIPPED)
    const maxTurns = MAX_SEARCH / new Set(weights).size
    for (let turn = 0; turn < maxTurns; turn++) if (this.#turns.next() === drawn && turn >= skipped) break
    return Math.max(0, drawn)
  }

  edited(hits: Hits, at: number, removes: boolean, added: LookupHit | undefined): void {
    if (hits !== this.#hits) return
    const weight = added && weightOf(added)
    this.#turns.edit(at, removes, weight === undefined ? undefined : (this.#scale?.unitsOf(weight) ?? 0))
    if (this.#scale?.fits(weight, this.#turns.total) === false) this.#scale = undefined
  }

  #take(hits: Hits): void {
    const known = this.#turns.credits()
    const before = new Map(known.map((credit, at) => [this.#hits.at(at)?.service.id, credit]))
    const credits = hits.map(({ service }) => before.get(service.id))
    const kept = credits.filter((credit) => credit !== undefined)
    const middle = kept.length === 0 ? 0 : sum(kept) / kept.length
    const isFirst = before.size === 0
    const scale = new Scale(hits.map(weightOf))
    const weights = hits.map((hit) => scale.unitsOf(weightOf(hit)))
    const total = sum(weights)
    // Random whole numbers, so that many callers with few calls each start at different instances.
    const gains = credits.map((credit = isFirst ? this.#random.next() : middle) =>
      Math.round((credit - middle) * total),
    )
    this.#hits = hits
    this.#scale = scale
    this.#turns = new SmoothTurns(weights, gains)
  }
}

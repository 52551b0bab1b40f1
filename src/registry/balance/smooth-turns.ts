import { splice } from '../../base/block-list.ts'
import { sum } from './weights.ts'

/** Longest cycle that is cached. Equal or small whole weights have a shorter one. */
const MAX_CYCLE = 4_096

/** To find the length of the cycle costs as much as several turns. Weights that change all the time are not worth it. */
const TURNS_BEFORE_CYCLE = 16

/** A sequence of turns that may repeat. */
interface Cycle {
  /** Indexes in the order of their turns. Empty: the cycle is too long to cache. */
  readonly places: Uint32Array
  /** Gains at its start. */
  start: readonly number[]
  /** True once it has ended with the gains of its start. Then the gains stand still. */
  repeats: boolean
}

/**
 * Smooth weighted round-robin, the algorithm of nginx (commit 52327e0627f4, "Upstream: smooth weighted round-robin
 * balancing", 2012). In each turn, every instance gains its weight; the one with the highest gain is chosen, and pays
 * the sum of all weights. Weights of 5, 1 and 1 give a a b a c a a.
 *
 * A turn costs one pass over the weights, until one cycle is complete. From then on the cycle is repeated.
 */
export class SmoothTurns {
  readonly #weights: number[]
  readonly #gains: number[]
  #total: number
  /** The sum of the weights to which the gains are scaled. */
  #scaledTo: number
  /** A turn does not change it. */
  #sumOfGains: number
  #cycle: Cycle | undefined
  /** The turn within the cycle. Before there is one: turns since the last edit. */
  #turn = 0

  /** Takes ownership of both lists. They hold whole numbers, and have the same length. */
  constructor(weights: number[], gains: number[]) {
    this.#weights = weights
    this.#gains = gains
    this.#scaledTo = this.#total = sum(weights)
    this.#sumOfGains = sum(gains)
  }

  /** The sum of all weights. */
  get total(): number {
    return this.#total
  }

  /** Returns an index into the weights. Not all of them may be 0. */
  next(): number {
    const cycle = this.#cycle
    if (cycle === undefined) return this.#nextBeforeCycle()
    const turn = this.#turn
    const { places } = cycle
    if (places.length === 0) return this.#choose()
    this.#turn = turn + 1 < places.length ? turn + 1 : 0
    if (cycle.repeats) return places[turn] ?? 0
    const place = this.#choose()
    places[turn] = place
    if (this.#turn === 0) this.#close(cycle)
    return place
  }

  /** Removes a weight, adds one, or replaces one. A new instance starts in the middle. */
  edit(at: number, removes: boolean, weight: number | undefined): void {
    this.#leaveCycle()
    const gains = this.#gains
    const before = removes ? (gains[at] ?? 0) : undefined
    const after =
      weight === undefined ? undefined : (before ?? Math.round(this.#sumOfGains / gains.length || 0))
    this.#total += (weight ?? 0) - (removes ? (this.#weights[at] ?? 0) : 0)
    this.#sumOfGains += (after ?? 0) - (before ?? 0)
    splice(this.#weights, at, removes, weight)
    splice(gains, at, removes, after)
  }

  /** Present gains, as shares of the sum of all weights. */
  standings(): number[] {
    this.#leaveCycle()
    return this.#gains.map((gain) => gain / this.#scaledTo)
  }

  #nextBeforeCycle(): number {
    if (this.#total !== this.#scaledTo) this.#rescale()
    const place = this.#choose()
    if (++this.#turn < TURNS_BEFORE_CYCLE) return place
    const length = this.#total / this.#weights.reduce(greatestDivisor)
    const places = new Uint32Array(length <= MAX_CYCLE ? length : 0)
    this.#cycle = { places, start: this.#gains.slice(), repeats: false }
    this.#turn = 0
    return place
  }

  #choose(): number {
    const weights = this.#weights
    const gains = this.#gains
    let best = 0
    let most = -Infinity
    for (let at = 0; at < gains.length; at++) {
      const gain = (gains[at] ?? 0) + (weights[at] ?? 0)
      gains[at] = gain
      if (gain > most) {
        most = gain
        best = at
      }
    }
    gains[best] = most - this.#total
    return best
  }

  /** Each instance keeps its standing under the new sum of the weights. */
  #rescale(): void {
    const gains = this.#gains
    const middle = this.#sumOfGains / gains.length
    const factor = this.#total / this.#scaledTo
    let sumOfGains = 0
    for (let at = 0; at < gains.length; at++)
      sumOfGains += gains[at] = Math.floor(((gains[at] ?? 0) - middle) * factor + 0.5)
    this.#sumOfGains = sumOfGains
    this.#scaledTo = this.#total
  }

  /** The first cycles may still compensate for the initial gains. */
  #close(cycle: Cycle): void {
    cycle.repeats = this.#gains.every((gain, at) => gain === cycle.start[at])
    cycle.start = this.#gains.slice()
  }

  /** Brings the gains up to the present turn. */
  #leaveCycle(): void {
    const gains = this.#gains
    if (this.#cycle?.repeats === true) {
      for (const [at, weight] of this.#weights.entries()) gains[at] = (gains[at] ?? 0) + this.#turn * weight
      for (const place of this.#cycle.places.subarray(0, this.#turn))
        gains[place] = (gains[place] ?? 0) - this.#total
    }
    this.#cycle = undefined
    this.#turn = 0
  }
}

function greatestDivisor(a: number, b: number): number {
  let [one, other] = [a, b]
  while (other !== 0) [one, other] = [other, one % other]
  return one
}

import { BlockList } from '../../base/block-list.ts'
import { gainOf, isAhead, WeightClass, type Seat } from './weight-class.ts'
import { sum } from './weights.ts'

/** Longest cycle that is cached. Equal or small whole weights have a shorter one. */
const MAX_CYCLE = 4_096

/** To find the length of the cycle costs as much as several turns. Weights that change all the time are not worth it. */
const TURNS_BEFORE_CYCLE = 16

/** The gains follow the sum of the weights once that has changed by this share, because that costs a pass over all. */
const MAX_DRIFT = 1 / 64

/** Room between two ranks, for instances that are added between them. */
const RANK_GAP = 2 ** 20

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
 * A turn costs one pass over the different weights, until one cycle is complete. From then on the cycle is repeated.
 */
export class SmoothTurns {
  readonly #seats = new BlockList<Seat>()
  /** None is empty. */
  readonly #classes: WeightClass[]
  #total: number
  /** The sum of the weights to which the gains are scaled. */
  #scaledTo: number
  /** A turn does not change it. */
  #sumOfGains: number
  #cycle: Cycle | undefined
  /** The turn within the cycle. Before there is one: turns since the last edit. */
  #turn = 0

  /** Both lists hold whole numbers, and have the same length. */
  constructor(weights: readonly number[], gains: readonly number[]) {
    const classes = new Map<number, WeightClass>()
    for (const [at, weight] of weights.entries()) {
      const ofWeight = classes.getOrInsertComputed(weight, () => new WeightClass(weight))
      this.#seats.push(ofWeight.add(gains[at] ?? 0, at * RANK_GAP))
    }
    this.#classes = [...classes.values()]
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
    const before = removes ? this.#seats.at(at) : undefined
    const gain = before ? gainOf(before) : Math.round(this.#sumOfGains / this.#seats.length || 0)
    const after =
      weight === undefined ? undefined : this.#classOf(weight).add(gain, before?.rank ?? this.#rankAt(at))
    before?.of.remove(before)
    if (before && before.of.leader === undefined) this.#classes.splice(this.#classes.indexOf(before.of), 1)
    this.#total += (weight ?? 0) - (before?.of.weight ?? 0)
    this.#sumOfGains += (after ? gain : 0) - (before ? gain : 0)
    this.#seats.splice(at, removes, after)
  }

  /** Present gains, as shares of the sum of all weights. */
  credits(): number[] {
    this.#leaveCycle()
    return this.#seats.map((seat) => gainOf(seat) / this.#scaledTo)
  }

  #classOf(weight: number): WeightClass {
    let found = this.#classes.find((each) => each.weight === weight)
    if (found === undefined) this.#classes.push((found = new WeightClass(weight)))
    return found
  }

  /** A rank for a new seat at this index. It is close to the one before, because the next new one mostly follows it. */
  #rankAt(at: number): number {
    const seats = this.#seats
    const above = seats.at(at)?.rank
    const below = at > 0 ? seats.at(at - 1)?.rank : undefined
    if (below === undefined) return (above ?? 0) - RANK_GAP
    if (above === undefined) return below + RANK_GAP
    const rank = below + Math.min(1, (above - below) / 2)
    if (below < rank && rank < above) return rank
    for (let index = 0; index < seats.length; index++) (seats.at(index) as Seat).rank = index * RANK_GAP
    return this.#rankAt(at)
  }

  #nextBeforeCycle(): number {
    if (Math.abs(this.#total - this.#scaledTo) > MAX_DRIFT * this.#total) this.#rescale()
    const place = this.#choose()
    if (++this.#turn < TURNS_BEFORE_CYCLE) return place
    const length = this.#total / this.#classes.map(({ weight }) => weight).reduce(greatestDivisor)
    const places = new Uint32Array(length <= MAX_CYCLE ? length : 0)
    this.#cycle = { places, start: places.length === 0 ? [] : this.#seats.map(gainOf), repeats: false }
    this.#turn = 0
    return place
  }

  #choose(): number {
    let best: Seat | undefined
    for (const each of this.#classes) {
      each.gain()
      if (best === undefined || isAhead(each.leader as Seat, best)) best = each.leader
    }
    if (best === undefined) return 0
    best.own -= this.#total
    best.of.sink(best)
    return this.#indexOf(best)
  }

  #indexOf({ rank }: Seat): number {
    let low = 0
    let high = this.#seats.length - 1
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#seats.at(middle) as Seat).rank < rank) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Each instance keeps its credit under the new sum of the weights. */
  #rescale(): void {
    const middle = this.#sumOfGains / this.#seats.length
    const factor = this.#total / this.#scaledTo
    const scale = (gain: number): number => {
      const scaled = Math.floor((gain - middle) * factor + 0.5)
      this.#sumOfGains += scaled
      return scaled
    }
    this.#sumOfGains = 0
    for (const each of this.#classes) each.changeGains(scale)
    this.#scaledTo = this.#total
  }

  /** The first cycles may still compensate for the initial gains. */
  #close(cycle: Cycle): void {
    const gains = this.#seats.map(gainOf)
    cycle.repeats = gains.every((gain, at) => gain === cycle.start[at])
    cycle.start = gains
  }

  /** Brings the gains up to the present turn. */
  #leaveCycle(): void {
    if (this.#cycle?.repeats === true) for (let turn = 0; turn < this.#turn; turn++) this.#choose()
    this.#cycle = undefined
    this.#turn = 0
  }
}

function greatestDivisor(a: number, b: number): number {
  let [one, other] = [a, b]
  while (other !== 0) [one, other] = [other, one % other]
  return one
}

import type { LookupHit } from '../api/lookups.ts'

/** Weights with up to six decimals are counted in millionths. */
const MILLIONTHS = 1_000_000

/** Sums of a few times this value are still exact in a double. */
const MAX_UNITS = 2 ** 50

/** Other weights share so many units. Each number up to 16 divides it, so simple proportions stay exact. */
const SHARED_UNITS = 720_720 * 2 ** 28

/** Lookups use instances with the weight 0 only when all have it. Then they count as equal: any answer is better than none. */
export const weightOf = ({ service }: LookupHit): number => service.weight || 1

/**
 * Converts weights to whole numbers, so that repeated additions stay exact. Weights with up to six decimals keep
 * their exact proportions; others are exact to the thirteenth digit of the sum.
 */
export class Scale {
  readonly #isExact: boolean
  readonly #total: number

  constructor(weights: readonly number[]) {
    this.#total = sum(weights)
    this.#isExact = weights.every(hasSixDecimals) && this.#total * MILLIONTHS <= MAX_UNITS
  }

  unitsOf(weight: number): number {
    return Math.round(this.#isExact ? weight * MILLIONTHS : (weight / this.#total) * SHARED_UNITS)
  }

  /** Whether it is still right with a new weight, and this sum of all units. */
  fits(weight: number | undefined, total: number): boolean {
    const isFine = this.#isExact ? hasSixDecimals(weight ?? 1) : total >= SHARED_UNITS / 4
    return isFine && total <= MAX_UNITS
  }
}

const hasSixDecimals = (weight: number): boolean => Math.round(weight * MILLIONTHS) / MILLIONTHS === weight

export function sum(numbers: Iterable<number>): number {
  let total = 0
  for (const number of numbers) total += number
  return total
}

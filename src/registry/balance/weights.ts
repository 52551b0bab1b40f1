import type { LookupHit } from '../api/lookups.ts'

/** Weights with up to six decimals are counted in millionths. */
const UNITS = 1_000_000

/** Sums of a few times this value are still exact in a double. */
const MAX_UNITS = 2 ** 50

/** Weights of instances. When all are 0, they count as equal: any answer is better than none. */
export function weightsOf(hits: readonly LookupHit[]): Float64Array {
  const weights = Float64Array.from(hits, ({ service }) => service.weight)
  return weights.some((weight) => weight > 0) ? weights : weights.fill(1)
}

/**
 * Converts weights to whole numbers, so that repeated additions stay exact. Weights with up to six decimals keep
 * their exact proportions; others are exact to the fifteenth digit of the sum.
 */
export function inUnits(weights: Float64Array): Float64Array {
  const units = weights.map((weight) => Math.round(weight * UNITS))
  const isExact = units.every((unit, at) => unit / UNITS === weights[at])
  if (isExact && sum(units) <= MAX_UNITS) return units
  const total = sum(weights)
  return weights.map((weight) => Math.round((weight / total) * MAX_UNITS))
}

export function sum(numbers: Iterable<number>): number {
  let total = 0
  for (const number of numbers) total += number
  return total
}

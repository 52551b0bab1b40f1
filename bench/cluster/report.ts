import { markdownTable } from '../markdown.ts'
import { publish } from '../record/publish.ts'

/** One row of the result. */
export interface Row {
  readonly what: string
  readonly figure: string
  /** The limit for the figure, and whether the figure meets it. Undefined: there is no limit. */
  readonly budget?: string
  readonly isMet?: boolean
}

/** Returns the quantile of these values. `share` is 0.5 for the median. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.ceil(share * sorted.length) - 1)] ?? NaN
}

/** Formats p50, p99 and max of these times, in ms. */
const spread = (times: readonly number[]): string =>
  [0.5, 0.99, 1].map((share) => quantile(times, share).toFixed(1)).join(' / ') + ' ms'

/** Creates a row for these times. `budgets` are the limits of their quantiles. All are in ms. */
export function timesRow(
  what: string,
  times: readonly number[],
  budgets: { readonly p50?: number; readonly p99?: number } = {},
): Row {
  const limits = [
    { share: 0.5, ms: budgets.p50, name: 'p50' },
    { share: 0.99, ms: budgets.p99, name: 'p99' },
  ].flatMap(({ ms, ...rest }) => (ms === undefined ? [] : [{ ms, ...rest }]))
  const figure = `${spread(times)} (${times.length})`
  if (limits.length === 0) return { what, figure }
  return {
    what,
    figure,
    budget: limits.map(({ name, ms }) => `${name} ≤ ${ms} ms`).join(', '),
    isMet: limits.every(({ share, ms }) => quantile(times, share) <= ms),
  }
}

export function printTable(id: string, rows: readonly Row[]): void {
  const cells = rows.map(({ what, figure }) => [what, figure])
  publish(id, markdownTable(['what', 'figure'], cells))
  for (const { what, budget = '', isMet } of rows)
    if (isMet !== undefined) console.log(`budget ${isMet ? 'met' : 'MISSED'}: ${what}: ${budget}`)
}

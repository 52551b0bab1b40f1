import { markdownTable } from '../markdown.ts'
import { publish } from '../record/publish.ts'

/** One row of the result. */
export interface Row {
  readonly what: string
  readonly figure: string
}

/** Returns the quantile of these values. `share` is 0.5 for the median. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.ceil(share * sorted.length) - 1)] ?? NaN
}

/** Formats p50, p99 and max of these times, in ms. */
const spread = (times: readonly number[]): string =>
  [0.5, 0.99, 1].map((share) => quantile(times, share).toFixed(1)).join(' / ') + ' ms'

/** Creates a row for these times, in ms. */
export const timesRow = (what: string, times: readonly number[]): Row => ({
  what,
  figure: `${spread(times)} (${times.length})`,
})

export function printTable(id: string, rows: readonly Row[]): void {
  const cells = rows.map(({ what, figure }) => [what, figure])
  publish(id, markdownTable(['what', 'figure'], cells))
}

/** Prints figures of this version beside those of the last release. The manual does not have them. */
export function printBesideRelease(
  rows: readonly { readonly what: string; readonly figures: readonly number[] }[],
): void {
  const cells = rows.map(({ what, figures: [own = NaN, released = NaN] }) => [
    what,
    ...[own, released].map((figure) => String(Number(figure.toPrecision(3)))),
    released === 0 ? '' : (own / released).toFixed(2),
  ])
  console.log(`\n${markdownTable(['what', 'this version', 'last release', 'ratio'], cells)}\n`)
}

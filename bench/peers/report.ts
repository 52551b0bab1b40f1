import { publish } from '../record/publish.ts'
import { quantile } from '../cluster/report.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { INSTANCES, PROCESSES, REMOVALS, SERVICES, type Times } from './work.ts'

/** Results of a system. Only rollcall has a faster setting. */
export type Results = Times & { readonly eager?: readonly number[] }

type RowName = keyof Results

const ROWS: Readonly<Record<RowName, string>> = {
  lookup: `look up one of ${SERVICES} services`,
  asked: '… and ask the server each time',
  list: `get the addresses of ${INSTANCES.toLocaleString('en')} instances`,
  registered: 'a service is registered → another process finds it',
  eager: "… with `flush: 'eager'`",
  closed: 'its process leaves → another process no longer finds it',
  killed: 'its process is killed (`kill -9`) → the same',
}

const NAMES = Object.keys(ROWS) as RowName[]

/** The first system must be rollcall, because the others are compared with it. */
export function printResults(results: Readonly<Record<string, Results>>): void {
  const systems = Object.values(results)
  const rows = NAMES.map((row) => [
    ROWS[row],
    ...systems.map((system) => cell(system[row] ?? [], systems[0]?.[row === 'asked' ? 'lookup' : row] ?? [])),
  ])
  const count = (row: 'registered' | 'closed' | 'killed'): number => systems[0]?.[row].length ?? 0
  const note =
    `The cluster has ${PROCESSES} processes, and ${REMOVALS} more that leave. Each system was measured ${count('registered')} times after a registration, ` +
    `${count('closed')} times after a process left, and ${count('killed')} times after a kill.`
  publish('peers', `${markdownTable(['', ...Object.keys(results)], rows)}\n\n${note}`)
}

/** A single time is the median of many calls. */
function cell(times: readonly number[], reference: readonly number[]): string {
  if (times.length === 0) return '–'
  const median = quantile(times, 0.5)
  const detail = times.length === 1 ? perSecond(median) : formatTime(quantile(times, 0.99))
  const ratio = median / quantile(reference, 0.5)
  const comparison =
    times === reference ? '' : `, ${ratio.toLocaleString('en', { maximumSignificantDigits: 2 })} ×`
  return `${formatTime(median)} (${detail})${comparison}`
}

const perSecond = (ms: number): string =>
  `${(1_000 / ms).toLocaleString('en', { notation: 'compact', maximumSignificantDigits: 2 })}/s`

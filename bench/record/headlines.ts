import { markdownTable } from '../markdown.ts'
import { cellOf } from './places.ts'

export const SYSTEMS = ['rollcall', 'Phoenix.Tracker', 'Redis', 'Moleculer', 'etcd'] as const

export interface Headline {
  readonly what: string
  /** A time for each of `SYSTEMS`. Undefined if it was not measured. */
  readonly times: readonly (string | undefined)[]
}

interface Source {
  readonly what: string
  readonly id: string
  readonly row: string
  /** The column of rollcall, if it has another name. */
  readonly own?: string
  /** The row of rollcall, if it is another one. */
  readonly ownRow?: string
  /** Which time of a cell, if not the first. */
  readonly at?: number
}

const NEW_SERVICE = { id: 'peers', row: 'a service is registered' }
const WRITERS = { id: 'fleet writers', row: '8 × 50', own: "`'eager'`" }

const SOURCES: readonly Source[] = [
  { what: 'a lookup', id: 'peers', row: 'look up' },
  { what: 'a new service is found', ...NEW_SERVICE },
  { what: "… if rollcall has flush: 'eager'", ...NEW_SERVICE, ownRow: '… with `flush' },
  { what: 'a killed process is gone', id: 'peers', row: 'its process is killed' },
  { what: 'presence: CPU to track 100,000 users', id: 'presence', row: 'fill' },
  { what: 'presence: CPU of 8 busy servers in 10 s', ...WRITERS },
  { what: 'presence: their delay, 99th percentile', ...WRITERS, at: 1 },
]

/** The figures of the page of measurements that the README repeats. */
export const headlinesOf = (page: string): Headline[] =>
  SOURCES.map(({ what, id, row, own = 'rollcall', ownRow = row, at = 0 }) => ({
    what,
    times: SYSTEMS.map((system) => {
      const cell = system === 'rollcall' ? cellOf(page, id, ownRow, own) : cellOf(page, id, row, system)
      return cell?.match(/[\d.]+ [nµm]?s\b/g)?.[at]
    }),
  }))

export const headlineTable = (headlines: readonly Headline[]): string =>
  markdownTable(
    ['less is better', ...SYSTEMS],
    headlines.map(({ what, times }) => [what, ...times.map((time) => time ?? '–')]),
  )

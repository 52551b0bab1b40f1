import { markdownTable } from '../markdown.ts'
import { cellOf, processorOf, versionOf } from './places.ts'

const SYSTEMS = ['rollcall', 'Phoenix.Tracker', 'Redis', 'NATS', 'Moleculer', 'etcd', 'fetch'] as const

interface Figure {
  readonly system: (typeof SYSTEMS)[number]
  /** A time, a share of a core, or a count. */
  readonly value: string
  /** Set for a second figure of rollcall: the setting with which it was measured. */
  readonly setting?: string
}

export interface Headline {
  readonly what: string
  /** Only those that were measured. */
  readonly figures: readonly Figure[]
  readonly processor: string
  readonly version: string
}

interface Source {
  readonly what: string
  readonly id: string
  readonly row: string
  /** The column of rollcall, if it has another name. */
  readonly own?: string
  /** The row of a second figure of rollcall. */
  readonly also?: { readonly setting: string; readonly row: string }
  /** Which figure of a cell, if not the first. */
  readonly at?: number
}

const FAILURES = { id: 'calls failures' }
const WRITERS = { id: 'fleet writers', row: '8 × 50', own: "`'eager'`" }
const MESSAGES = { id: 'messages pubsub 4' }
const MORE_SERVERS = { id: 'messages pubsub 12' }

const SOURCES: readonly Source[] = [
  { what: 'a lookup', id: 'peers', row: 'look up' },
  { what: 'CPU for an HTTP call', id: 'calls cost', row: 'a small GET', own: 'createClient' },
  { what: 'failed calls of 100,000, a server hangs', ...FAILURES, row: 'hung' },
  { what: 'failed calls of 100,000, servers are killed', ...FAILURES, row: 'killed' },
  {
    what: 'a new service is found',
    id: 'peers',
    row: 'a service is registered',
    also: { setting: "flush: 'eager'", row: '… with `flush' },
  },
  { what: 'a killed process is gone', id: 'peers', row: 'its process is killed' },
  { what: 'CPU of an idle node among 24, of one core', id: 'cluster idle 24', row: 'CPU' },
  { what: 'presence: CPU to track 100,000 users', id: 'presence', row: 'fill' },
  { what: 'presence: CPU of 8 busy servers in 10 s', ...WRITERS },
  { what: 'presence: delay among 8 busy servers', ...WRITERS, at: 1 },
  { what: '200-byte messages a second (more is better)', ...MESSAGES, row: '200 bytes' },
  { what: '64-KiB messages a second (more is better)', ...MESSAGES, row: '64 KiB' },
  {
    what: 'routed messages a second (more is better)',
    ...MORE_SERVERS,
    row: 'one subscriber for each topic:',
  },
  { what: 'CPU for a message, 12 servers', ...MORE_SERVERS, row: '… at 50 a second' },
  { what: 'CPU for a routed message', ...MORE_SERVERS, row: '… at 100 a second' },
  { what: 'delay of a message, 12 servers', ...MORE_SERVERS, row: '… delay' },
  { what: 'delay with Socket.IO, 12 servers', id: 'messages socket.io 12', row: '… delay' },
]

/** The figures of the page of measurements that the README repeats. */
export const headlinesOf = (page: string): Headline[] =>
  SOURCES.map(({ what, id, row, own = 'rollcall', also, at = 0 }) => {
    const read = (inRow: string, column: string): string[] =>
      cellOf(page, id, inRow, column)
        ?.match(/[\d.]+ (?:[nµm]?s\b|%)|^[\d,]+(?=$| \()/g)
        ?.slice(at, at + 1) ?? []
    const figures = SYSTEMS.flatMap((system): Figure[] => [
      ...read(row, system === 'rollcall' ? own : system).map((value) => ({ system, value })),
      ...(system === 'rollcall' && also !== undefined
        ? read(also.row, own).map((value) => ({ system, value, setting: also.setting }))
        : []),
    ])
    return { what, figures, processor: processorOf(page, id), version: versionOf(page, id) }
  })

const cellFor = ({ figures }: Headline, system: Figure['system']): string =>
  figures
    .filter((figure) => figure.system === system)
    .map(({ value, setting }) => (setting === undefined ? value : `${value} with \`${setting}\``))
    .join(', or ') || '–'

export function headlineTable(headlines: readonly Headline[]): string {
  const rows = headlines.map((headline) => [
    headline.what,
    ...SYSTEMS.map((system) => cellFor(headline, system)),
  ])
  const all = (field: 'version' | 'processor'): string =>
    [...new Set(headlines.map((headline) => headline[field]))].sort().join(' or ')
  return `${markdownTable(['less is better', ...SYSTEMS], rows)}\n\nMeasured with rollcall ${all('version')}. Processor: ${all('processor')}.`
}

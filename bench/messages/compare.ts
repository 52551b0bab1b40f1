import { monotonicNow } from '../../test/processes/child-protocol.ts'
import { totalCpuOf, totalReadBytesOf } from '../cluster/cpu.ts'
import { quantile } from '../cluster/report.ts'
import { formatTime } from '../markdown.ts'
import { inTurns, medianOf } from '../runs.ts'
import type { Cluster, Layout, System } from './systems.ts'

const ROUND_MS = 1_000
const ROUNDS = 7
/** Servers run for days, so the time to compile their code must not count. They share the cores, so more of them need longer. */
const WARM_UP_MS_EACH = 1_500

/** One load. Without `perSecond`, which is for each server, it is full speed. */
export interface Load {
  readonly name: string
  readonly bytes: number
  readonly perSecond?: number
  /** Its second row has the bytes that a server reads, in place of the delay. */
  readonly showsBytes?: boolean
}

interface Round {
  readonly perSecond: number
  readonly cpuMs: number
  readonly delayMs: number
  /** For one server and second. */
  readonly readBytes: number
}

async function round({ servers, senders, processes }: Cluster, load: Load, ms: number): Promise<Round> {
  const { bytes, perSecond } = load
  await Promise.all(servers.map((server) => server.ask('prepare', bytes, perSecond !== undefined)))
  const before = await totalCpuOf(processes)
  const readBefore = await totalReadBytesOf(senders)
  const startAt = monotonicNow()
  const counts = await Promise.all(
    senders.map((server) =>
      perSecond === undefined
        ? server.ask('burst', startAt + ms)
        : server.ask('pace', startAt, startAt + ms, perSecond),
    ),
  )
  const delays = await Promise.all(servers.map((server) => server.ask('receive', counts)))
  const count = counts.reduce((sum, each) => sum + each, 0)
  return {
    perSecond: (1_000 * count) / (monotonicNow() - startAt),
    cpuMs: (1_000 * ((await totalCpuOf(processes)) - before)) / count,
    delayMs: perSecond === undefined ? 0 : quantile(delays.flat(), 0.99),
    readBytes: (1_000 * ((await totalReadBytesOf(senders)) - readBefore)) / senders.length / ms,
  }
}

function rowsOf({ name, perSecond, showsBytes = false }: Load, results: readonly Round[][]): string[][] {
  const cells = (field: keyof Round, format: (value: number) => string): string[] =>
    results.map((rounds) => format(medianOf(rounds, (each) => each[field])))
  if (perSecond === undefined)
    return [
      [name, ...cells('perSecond', (value) => value.toLocaleString('en', { maximumSignificantDigits: 3 }))],
    ]
  return [
    [`${name}: CPU`, ...cells('cpuMs', formatTime)],
    showsBytes
      ? [
          '… received per server and second',
          ...cells('readBytes', (value) => `${Math.round(value / 1_000)} kB`),
        ]
      : ['… delay', ...cells('delayMs', formatTime)],
  ]
}

/** Returns rows with a column for each system. All run at once and take turns, because the speed of a machine changes by the minute. */
export async function compare(
  systems: readonly System[],
  layout: Layout,
  loads: readonly Load[],
): Promise<string[][]> {
  const clusters: Cluster[] = []
  const rows: string[][] = []
  try {
    for (const system of systems) clusters.push(await system.open(layout))
    for (const [at, load] of loads.entries()) {
      console.log(`${JSON.stringify(layout)}, ${load.name}: ${systems.map(({ name }) => name).join(', ')}`)
      for (const cluster of clusters)
        await round(cluster, load, at === 0 ? ROUND_MS + layout.servers * WARM_UP_MS_EACH : 2 * ROUND_MS)
      rows.push(...rowsOf(load, await inTurns(clusters, (cluster) => round(cluster, load, ROUND_MS), ROUNDS)))
    }
  } finally {
    for (const cluster of clusters) await cluster.end()
  }
  return rows
}

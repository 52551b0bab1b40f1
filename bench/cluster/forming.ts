import { setTimeout } from 'node:timers/promises'
import { markdownTable } from '../markdown.ts'
import { inTurns, medianOf, RUNS } from '../runs.ts'
import { totalCpuOf } from './cpu.ts'
import { buildEntry } from './nodes.ts'
import { printBesideRelease, quantile } from './report.ts'
import { allSystems, rollcallAt, untilFormed, type Cluster } from './systems.ts'

const DEADLINE_MS = 300_000
/** Nodes open their further connections after the cluster has formed. That must not take one down either. */
const WATCH_MS = 30_000

interface Run {
  /** Infinity if the cluster did not form before the deadline. */
  readonly seconds: number
  readonly cpuSeconds: number
  readonly downs: number
}

const MEASURES = [
  { what: 'start → all see all', of: ({ seconds }: Run): number => seconds },
  { what: 'CPU of all until then', of: ({ cpuSeconds }: Run): number => cpuSeconds },
]

/** Starts the systems in turns. The processes overload a small machine, so single runs differ. */
export async function forming(nodes: number): Promise<string> {
  const [own = [], other = [], released = []] = await inTurns(allSystems(), async (start) =>
    measureForming(await start(nodes), 0),
  )
  printBesideRelease([
    ...MEASURES.map(({ what, of }) => ({
      what: `${what}, s`,
      figures: [own, released].map((runs) => medianOf(runs, of)),
    })),
    { what: 'false downs in all runs', figures: [own, released].map(downsOf) },
  ])
  return markdownTable(
    [`${nodes} processes, median of ${RUNS}`, 'rollcall', 'Moleculer', 'ratio'],
    [
      ...MEASURES.map(({ what, of }) => [
        what,
        spreadOf(own.map(of)),
        spreadOf(other.map(of)),
        (medianOf(own, of) / medianOf(other, of)).toFixed(2),
      ]),
      ['false downs in all runs', String(downsOf(own)), String(downsOf(other)), ''],
    ],
  )
}

/** Starts far more nodes than the machine should have. */
export async function overloading(): Promise<string> {
  const system = rollcallAt(buildEntry())
  const rows: string[][] = []
  for (const [nodes, count] of [
    [75, 5],
    [100, 1],
  ] as const) {
    const [runs = []] = await inTurns(
      [system],
      async (start) => measureForming(await start(nodes), WATCH_MS),
      count,
    )
    const formed = `${runs.filter(({ seconds }) => seconds < Infinity).length} of ${count}`
    rows.push([
      String(nodes),
      formed,
      ...MEASURES.map(({ of }) => spreadOf(runs.map(of))),
      String(downsOf(runs)),
    ])
  }
  return markdownTable(
    ['processes', 'runs that formed', ...MEASURES.map(({ what }) => what), 'false downs'],
    rows,
  )
}

async function measureForming(cluster: Cluster, watchMs: number): Promise<Run> {
  const hasFormed = await untilFormed(cluster, DEADLINE_MS)
  const cpuSeconds = await totalCpuOf(cluster.children)
  if (hasFormed) await setTimeout(watchMs)
  const results = await Promise.all(cluster.children.map((child) => child.ask('result')))
  await cluster.fleet.end()
  const lastAt = Math.max(...results.map(({ filledAt }) => filledAt ?? Infinity))
  return { seconds: (lastAt - cluster.startedAt) / 1_000, cpuSeconds, downs: downsOf(results) }
}

const downsOf = (runs: readonly Pick<Run, 'downs'>[]): number =>
  runs.reduce((sum, { downs }) => sum + downs, 0)

const format = (seconds: number): string =>
  Number.isFinite(seconds) ? `${seconds.toFixed(1)} s` : `over ${DEADLINE_MS / 1_000} s`

function spreadOf(seconds: readonly number[]): string {
  const range = ` (${format(Math.min(...seconds))} to ${format(Math.max(...seconds))})`
  return format(quantile(seconds, 0.5)) + (seconds.length > 1 ? range : '')
}

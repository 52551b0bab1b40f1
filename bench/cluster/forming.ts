import { setTimeout } from 'node:timers/promises'
import { markdownTable } from '../markdown.ts'
import { inTurns, medianOf, RUNS } from '../runs.ts'
import { totalCpuOf } from './cpu.ts'
import { buildEntry } from './nodes.ts'
import { printBesideRelease, quantile } from './report.ts'
import { allSystems, rollcallAt, untilFormed, type Cluster } from './systems.ts'

const DEADLINE_MS = 300_000
/** Nodes open their further connections after the cluster has formed. That may overload the machine again. */
const WATCH_MS = 60_000
/** A process that gives no answer for so long is down for the others, too. */
const DOWN_MS = 30_000

const OVERLOADS = [
  { nodes: 50, count: 1 },
  { nodes: 75, count: 5 },
  { nodes: 100, count: 1 },
]

interface Run {
  /** Infinity if the cluster did not form before the deadline. */
  readonly seconds: number
  readonly cpuSeconds: number
  readonly downs: number
  /** Those of the time after the cluster had formed. */
  readonly laterDowns: number
}

const MEASURES = [
  { what: 'start → all see all', of: ({ seconds }: Run): number => seconds },
  { what: 'CPU of all until then', of: ({ cpuSeconds }: Run): number => cpuSeconds },
]

/**
 * Starts the systems in turns. All processes of one start at the same moment, with one seed, one service each and the default
 * options. They overload a small machine, so single runs differ. The CPU includes the start of the processes.
 */
export async function forming(nodes: number): Promise<string> {
  const [own = [], other = [], released = []] = await inTurns(allSystems(), async (start) =>
    measureForming(await start(nodes), 0),
  )
  printBesideRelease([
    ...MEASURES.map(({ what, of }) => ({
      what: `${what}, s`,
      figures: [own, released].map((runs) => medianOf(runs, of)),
    })),
    { what: 'false downs in the runs that formed', figures: [own, released].map(downsOf) },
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
      ['false downs in the runs that formed', String(downsOf(own)), String(downsOf(other)), ''],
    ],
  )
}

/** Starts as many nodes as the machine should have, and far more. */
export async function overloading(): Promise<string> {
  const system = rollcallAt(buildEntry())
  const rows: string[][] = []
  for (const { nodes, count } of OVERLOADS) {
    const [runs = []] = await inTurns(
      [system],
      async (start) => measureForming(await start(nodes), WATCH_MS),
      count,
    )
    const share = (isSo: (run: Run) => boolean): string => `${runs.filter(isSo).length} of ${count}`
    rows.push([
      String(nodes),
      share(({ seconds, downs }) => seconds < Infinity && downs === 0),
      spreadOf(runs.map(({ seconds }) => seconds)),
      share(({ seconds, downs, laterDowns }) => seconds < Infinity && downs + laterDowns === 0),
    ])
  }
  return markdownTable(
    ['processes', 'formed without a false down', 'start → all see all', 'also none in the next minute'],
    rows,
  )
}

async function measureForming(cluster: Cluster, watchMs: number): Promise<Run> {
  const ask = () => Promise.all(cluster.children.map((child) => child.ask('result')))
  const hasFormed = await untilFormed(cluster, DEADLINE_MS)
  const cpuSeconds = await totalCpuOf(cluster.children)
  if (!hasFormed) {
    // An overloaded process may need minutes for an answer.
    await cluster.fleet.end()
    return { seconds: Infinity, cpuSeconds, downs: 0, laterDowns: 0 }
  }
  const results = await ask()
  const seconds = (Math.max(...results.map(({ filledAt = NaN }) => filledAt)) - cluster.startedAt) / 1_000
  await setTimeout(watchMs)
  const downs = downsOf(results)
  const laterDowns =
    (await Promise.race([ask().then(downsOf), setTimeout(DOWN_MS, Infinity, { ref: false })])) - downs
  await cluster.fleet.end()
  return { seconds, cpuSeconds, downs, laterDowns }
}

const downsOf = (runs: readonly Pick<Run, 'downs'>[]): number =>
  runs.reduce((sum, { downs }) => sum + downs, 0)

const format = (seconds: number): string =>
  Number.isFinite(seconds) ? `${seconds.toFixed(1)} s` : `over ${DEADLINE_MS / 1_000} s`

function spreadOf(seconds: readonly number[]): string {
  const range = ` (${format(Math.min(...seconds))} to ${format(Math.max(...seconds))})`
  return format(quantile(seconds, 0.5)) + (seconds.length > 1 ? range : '')
}

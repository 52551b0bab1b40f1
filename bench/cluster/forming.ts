import { setTimeout } from 'node:timers/promises'
import { markdownTable } from '../markdown.ts'
import { cpuSecondsOf } from './cpu.ts'
import { SETTLE_MS } from './idle.ts'
import { buildEntry, startBuilt, startMoleculer } from './nodes.ts'
import { quantile } from './report.ts'

/** The processes overload a small machine, so single runs differ. */
const RUNS = 3
const DEADLINE_MS = 150_000
/** Each question costs CPU that the nodes need. */
const POLL_MS = 250
const IDLE_MS = 60_000
const SECRET = { secret: 'the secret of this benchmark' }

interface Cluster {
  readonly fleet: { end(): Promise<void> }
  readonly startedAt: number
  readonly children: readonly {
    readonly pid: number
    ask(name: 'result'): Promise<{ readonly filledAt: number | undefined; readonly downs: number }>
  }[]
}

interface Run {
  /** Infinity if the cluster did not form before the deadline. */
  readonly seconds: number
  readonly cpuSeconds: number
  readonly downs: number
}

/** Starts rollcall and Moleculer in turns. */
export async function forming(nodes: number): Promise<string> {
  const entry = buildEntry()
  const [own, other]: [Run[], Run[]] = [[], []]
  for (let run = 0; run < RUNS; run++) {
    own.push(await measureForming(await startBuilt(entry, nodes, SECRET)))
    other.push(await measureForming(await startMoleculer(nodes)))
  }
  const row = (what: string, of: (run: Run) => number): string[] => {
    const [ours, theirs] = [own.map(of), other.map(of)]
    return [what, spreadOf(ours), spreadOf(theirs), (quantile(ours, 0.5) / quantile(theirs, 0.5)).toFixed(2)]
  }
  const downsOf = (runs: readonly Run[]): string => String(runs.reduce((sum, { downs }) => sum + downs, 0))
  return markdownTable(
    [`${nodes} processes, median of ${RUNS}`, 'rollcall', 'Moleculer', 'ratio'],
    [
      row('start → all see all', ({ seconds }) => seconds),
      row('CPU of all until then', ({ cpuSeconds }) => cpuSeconds),
      ['false downs in all runs', downsOf(own), downsOf(other), ''],
    ],
  )
}

/** Both clusters run at the same time. */
export async function idleBeside(nodes: number): Promise<string> {
  const clusters = [await startBuilt(buildEntry(), nodes, SECRET), await startMoleculer(nodes)]
  for (const cluster of clusters) await untilFormed(cluster)
  await setTimeout(2 * SETTLE_MS)
  const [own = NaN, other = NaN] = await Promise.all(
    clusters.map(async (cluster) => {
      const before = await totalCpuOf(cluster)
      await setTimeout(IDLE_MS)
      return (100_000 * ((await totalCpuOf(cluster)) - before)) / IDLE_MS / nodes
    }),
  )
  for (const { fleet } of clusters) await fleet.end()
  return markdownTable(
    [`idle node of ${nodes}`, 'rollcall', 'Moleculer', 'ratio'],
    [['CPU, of one core', `${own.toFixed(2)} %`, `${other.toFixed(2)} %`, (own / other).toFixed(2)]],
  )
}

async function untilFormed({ children }: Cluster): Promise<void> {
  const endsAt = performance.now() + DEADLINE_MS
  for (const child of children)
    while ((await child.ask('result')).filledAt === undefined && performance.now() < endsAt)
      await setTimeout(POLL_MS)
}

async function measureForming(cluster: Cluster): Promise<Run> {
  await untilFormed(cluster)
  const cpuSeconds = await totalCpuOf(cluster)
  const results = await Promise.all(cluster.children.map((child) => child.ask('result')))
  await cluster.fleet.end()
  const lastAt = Math.max(...results.map(({ filledAt }) => filledAt ?? Infinity))
  return {
    seconds: (lastAt - cluster.startedAt) / 1_000,
    cpuSeconds,
    downs: results.reduce((sum, { downs }) => sum + downs, 0),
  }
}

const format = (seconds: number): string =>
  Number.isFinite(seconds) ? `${seconds.toFixed(1)} s` : `over ${DEADLINE_MS / 1_000} s`

const spreadOf = (seconds: readonly number[]): string =>
  `${format(quantile(seconds, 0.5))} (${format(Math.min(...seconds))} to ${format(Math.max(...seconds))})`

async function totalCpuOf({ children }: Cluster): Promise<number> {
  const seconds = await Promise.all(children.map(({ pid }) => cpuSecondsOf(pid)))
  return seconds.reduce((sum, each) => sum + each, 0)
}

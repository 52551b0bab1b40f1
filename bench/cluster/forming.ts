import { setTimeout } from 'node:timers/promises'
import { projectWithPackage } from '../../test/support/bundled.ts'
import { cpuSecondsOf } from './cpu.ts'
import { LARGE_DEGREE, newFleet, startBuilt } from './nodes.ts'
import type { PlainLibp2pCommands } from './plain-libp2p.ts'
import { quantile, type Row } from './report.ts'

/** The processes overload a small machine, so single runs differ widely. */
const RUNS = 5
const DEADLINE_MS = 120_000
/** Each question costs CPU that the nodes need. */
const POLL_MS = 250

interface Run {
  /** Infinity if the cluster did not form before the deadline. */
  readonly seconds: number
  readonly cpuSeconds: number
  /** Services that a node reported as down. Plain libp2p has none. */
  readonly downs?: number
}

/** Starts rollcall and plain libp2p in turns. */
export async function forming(nodes: number): Promise<Row[]> {
  const project = await projectWithPackage()
  const [own, plain]: [Run[], Run[]] = [[], []]
  for (let run = 0; run < RUNS; run++) {
    own.push(await formCluster(project, nodes))
    plain.push(await formPlainNodes(nodes))
  }
  const { seconds } = medianOf(own)
  return [
    {
      what: `${nodes} processes started together: last one up → all see all`,
      figure: figureOf(own, seconds),
    },
    { what: '… plain libp2p: last one up → all connected', figure: figureOf(plain, seconds) },
  ]
}

/** Measures how long it takes after the last process is up until every process has the services of all others. */
async function formCluster(project: string, nodes: number): Promise<Run> {
  const { fleet, children, upAts } = await startBuilt(project, nodes)
  const endsAt = performance.now() + DEADLINE_MS
  for (const child of children)
    while ((await child.ask('result')).filledAt === undefined && performance.now() < endsAt)
      await setTimeout(POLL_MS)
  const cpuSeconds = await totalCpuOf(children)
  const results = await Promise.all(children.map((child) => child.ask('result')))
  await fleet.end()
  const lastAt = Math.max(...results.map(({ filledAt }) => filledAt ?? Infinity))
  return {
    seconds: Math.max(0, lastAt - Math.max(...upAts)) / 1_000,
    cpuSeconds,
    downs: results.reduce((sum, { downs }) => sum + downs, 0),
  }
}

/** Starts plain libp2p nodes together. Each dials the first one, and as many others as a rollcall node. */
async function formPlainNodes(count: number): Promise<Run> {
  const fleet = await newFleet<PlainLibp2pCommands>('plain-libp2p')
  const children = Array.from({ length: count }, () => fleet.spawn())
  const opened = await Promise.all(children.map((child) => child.ask('open')))
  const upAt = performance.now()
  await Promise.all(
    children.map(async (child, index) => {
      const others = Array.from({ length: LARGE_DEGREE }, (_, step) => (index + 1 + step) % count)
      for (const other of new Set([0, ...others]))
        if (other !== index) await child.ask('dial', opened[other]?.address ?? '')
    }),
  )
  const seconds = (performance.now() - upAt) / 1_000
  const cpuSeconds = await totalCpuOf(children)
  await fleet.end()
  return { seconds, cpuSeconds }
}

function medianOf(runs: readonly Run[]): Run {
  const middle = (values: readonly number[]): number => quantile(values, 0.5)
  return {
    seconds: middle(runs.map(({ seconds }) => seconds)),
    cpuSeconds: middle(runs.map(({ cpuSeconds }) => cpuSeconds)),
  }
}

const format = (seconds: number): string =>
  Number.isFinite(seconds) ? `${seconds.toFixed(1)} s` : `over ${DEADLINE_MS / 1_000} s`

/** @param ownSeconds - the median of rollcall */
function figureOf(runs: readonly Run[], ownSeconds: number): string {
  const { seconds, cpuSeconds } = medianOf(runs)
  const times = runs.map((run) => run.seconds)
  const downs = runs.flatMap((run) => run.downs ?? [])
  const ratio = seconds / ownSeconds
  return [
    `${format(seconds)} (${format(Math.min(...times))} to ${format(Math.max(...times))})`,
    ...(ratio > 0 && Number.isFinite(ratio) ? [`${ratio.toFixed(2)} ×`] : []),
    `${format(cpuSeconds)} of CPU`,
    ...(downs.length === 0 ? [] : [`${downs.reduce((sum, each) => sum + each)} false downs`]),
  ].join(', ')
}

async function totalCpuOf(children: readonly { readonly pid: number }[]): Promise<number> {
  const seconds = await Promise.all(children.map(({ pid }) => cpuSecondsOf(pid)))
  return seconds.reduce((sum, each) => sum + each, 0)
}

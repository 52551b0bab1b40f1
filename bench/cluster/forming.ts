import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { projectWithPackage } from '../../test/support/bundled.ts'
import { freePort } from '../../test/support/free-port.ts'
import { lacksHistory, releasedProject } from '../../test/released/project.ts'
import { cpuSecondsOf } from './cpu.ts'
import type { FormingCommands } from './forming-node.ts'
import { newFleet } from './nodes.ts'
import type { PlainLibp2pCommands } from './plain-libp2p.ts'
import { connectPlainNodes, openPlainNodes } from './plain-nodes.ts'
import { quantile, type Row } from './report.ts'

/** The last build of 0.1.0. */
const RELEASE = '06e5e51'
/** The processes overload a small machine, so single runs differ widely. */
const RUNS = 5
const DEADLINE_MS = 120_000
/** Each question costs CPU that the nodes need. */
const POLL_MS = 250

interface Budget {
  readonly seconds: number
  readonly cpuSeconds?: number
}

interface Run {
  /** Infinity if the cluster did not form before the deadline. */
  readonly seconds: number
  readonly cpuSeconds: number
  /** Services that a node reported as down. Plain libp2p has none. */
  readonly downs?: number
}

/** Starts this version, the release and plain libp2p in turns. The budget is for the median of this version. */
export async function forming(nodes: number, budget: Budget): Promise<Row[]> {
  const release = lacksHistory(RELEASE) ? undefined : await releasedProject(RELEASE)
  if (release === undefined) console.log('skipping: 0.1.0: this clone lacks it. Run git fetch --unshallow')
  const project = await projectWithPackage()
  const [own, released, plain]: [Run[], Run[], Run[]] = [[], [], []]
  for (let run = 0; run < RUNS; run++) {
    own.push(await formCluster(project, nodes))
    if (release !== undefined) released.push(await formCluster(release, nodes))
    plain.push(await formPlainNodes(nodes))
  }
  const { seconds, cpuSeconds } = medianOf(own)
  const cpuLimit = budget.cpuSeconds === undefined ? '' : `, ≤ ${budget.cpuSeconds} s of CPU`
  return [
    {
      what: `${nodes} processes started together: last one up → all see all`,
      figure: figureOf(own, seconds),
      budget: `≤ ${budget.seconds} s${cpuLimit}`,
      isMet: seconds <= budget.seconds && cpuSeconds <= (budget.cpuSeconds ?? Infinity),
    },
    ...(release === undefined ? [] : [{ what: '… with 0.1.0', figure: figureOf(released, seconds) }]),
    { what: '… plain libp2p: last one up → all connected', figure: figureOf(plain, seconds) },
  ]
}

/**
 * Starts processes together, each with one service and the address of the first. Measures how long it takes after the
 * last one is up until every process has the services of all others.
 *
 * @param project - a folder in which the package is installed
 */
async function formCluster(project: string, nodes: number): Promise<Run> {
  const entry = pathToFileURL(join(project, 'node_modules/rollcall/dist/index.js')).href
  const fleet = await newFleet<FormingCommands>('forming-node')
  const seed = `127.0.0.1:${await freePort()}`
  const children = Array.from({ length: nodes }, () => fleet.spawn())
  const upAts = await Promise.all(
    children.map((child, at) =>
      child.ask('open', entry, at === 0 ? { listen: seed } : { join: seed }, nodes),
    ),
  )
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

/** Starts plain libp2p nodes together. They open as many connections as the rollcall nodes. */
async function formPlainNodes(count: number): Promise<Run> {
  const fleet = await newFleet<PlainLibp2pCommands>('plain-libp2p')
  const nodes = await openPlainNodes(fleet, count)
  const upAt = performance.now()
  await connectPlainNodes(nodes)
  const seconds = (performance.now() - upAt) / 1_000
  const cpuSeconds = await totalCpuOf(nodes.map(({ child }) => child))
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

/** @param ownSeconds - the median of this version */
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

import { setTimeout } from 'node:timers/promises'
import { until } from '../../test/processes/fleet.ts'
import { lacksHistory, releasedProject } from '../../test/released/project.ts'
import { projectWithPackage } from '../../test/support/bundled.ts'
import { markdownTable } from '../markdown.ts'
import { inTurns } from '../runs.ts'
import { expectEqual } from '../services.ts'
import { IDLE_FIGURES, measureIdle, SETTLE_MS } from './idle.ts'
import { entryIn, FULL_MESH_NODES, startBuilt, STEP_TIMEOUT_MS } from './nodes.ts'
import { quantile } from './report.ts'

/** The last release, 0.4.0. */
const RELEASE = '1eb0fab1'
const KILL_NODES = 5
const KILLS = 7
/** A new node opens its last connections within 2 s. */
const CONNECT_MS = 2_000
/** No question is asked meanwhile: it would use CPU that the nodes need to see the kill. */
const QUIET_MS = 300

/** Prints the time to see a kill, and the costs of an idle full mesh, beside those of the release. The manual has neither. */
export async function compareWithRelease(): Promise<void> {
  if (lacksHistory(RELEASE))
    throw new Error(`this clone lacks the commit ${RELEASE}: run git fetch --unshallow`)
  const projects = [await projectWithPackage(), await releasedProject(RELEASE)]
  const kills = (await inTurns(projects, measureKill, KILLS)).map((runs) => quantile(runs.flat(), 0.5))
  const usages = await Promise.all(projects.map(measureMesh))
  const rows = [
    rowOf(`kill -9 → service_down, median of ${KILLS * (KILL_NODES - 1)}, ms`, kills, 1),
    ...IDLE_FIGURES.map(({ what, unit, of, digits }) =>
      rowOf(`idle node of ${FULL_MESH_NODES}: ${what}, ${unit}`, usages.map(of), digits),
    ),
  ]
  console.log(`\n${markdownTable(['what', 'this version', RELEASE, 'ratio'], rows)}\n`)
}

const rowOf = (what: string, [own = NaN, released = NaN]: readonly number[], digits: number): string[] => [
  what,
  own.toFixed(digits),
  released.toFixed(digits),
  (own / released).toFixed(2),
]

async function form(project: string, nodes: number) {
  const cluster = await startBuilt(entryIn(project), nodes)
  for (const child of cluster.children) {
    const isFilled = async (): Promise<boolean> => (await child.ask('result')).filledAt !== undefined
    await until(isFilled, { what: 'all see all', deadlineMs: STEP_TIMEOUT_MS })
  }
  await setTimeout(CONNECT_MS)
  return cluster
}

/** Kills one node of a new cluster. Returns the delay at each other node, ms. */
async function measureKill(project: string): Promise<number[]> {
  const { fleet, children } = await form(project, KILL_NODES)
  const killedAt = (await children.pop()?.kill()) ?? NaN
  await setTimeout(QUIET_MS)
  const delays: number[] = []
  for (const child of children) {
    await until(async () => (await child.ask('result')).downs > 0, { what: 'the kill is seen' })
    const { downs, downAt = NaN } = await child.ask('result')
    expectEqual('lost services', downs, 1)
    delays.push(Math.round(10 * (downAt - killedAt)) / 10)
  }
  await fleet.end()
  return delays
}

async function measureMesh(project: string) {
  const { fleet, children } = await form(project, FULL_MESH_NODES)
  await setTimeout(SETTLE_MS)
  const usage = await measureIdle(children)
  await fleet.end()
  return usage
}

import { setTimeout } from 'node:timers/promises'
import { until } from '../../test/processes/fleet.ts'
import { inTurns } from '../runs.ts'
import { expectEqual } from '../services.ts'
import { totalCpuOf } from './cpu.ts'
import { IDLE_FIGURES, measureIdle, SETTLE_MS } from './idle.ts'
import { buildEntry, FULL_MESH_NODES, startBuilt, STEP_TIMEOUT_MS } from './nodes.ts'
import { printBesideRelease, quantile } from './report.ts'
import { buildRelease, untilFormed } from './systems.ts'

const FAULT_NODES = 5
const FAULT_RUNS = 7
/** A new node opens its last connections within 2 s. */
const CONNECT_MS = 2_000
/** No question is asked meanwhile: it would use CPU that the nodes need to see the change. */
const QUIET_MS = 300
const BUSY = { changesPerSecond: 50, warmUpMs: 45_000, measuredMs: 20_000 }

type Formed = Awaited<ReturnType<typeof startBuilt>>
type Delays = Readonly<Record<'write' | 'hang' | 'kill', readonly number[]>>

/** Prints the times to see a write and a fault, and the costs of an idle and of a busy full mesh, beside those of the release. */
export async function compareWithRelease(): Promise<void> {
  const entries = [buildEntry(), buildRelease()]
  const runs = await inTurns(entries, measureDelays, FAULT_RUNS)
  const delayRow = (what: string, kind: keyof Delays) => ({
    what: `${what}, median, ms`,
    figures: runs.map((each) =>
      quantile(
        each.flatMap((run) => run[kind]),
        0.5,
      ),
    ),
  })
  const meshes = await Promise.all(entries.map((entry) => form(entry, FULL_MESH_NODES)))
  await setTimeout(SETTLE_MS)
  const usages = await Promise.all(meshes.map(({ children }) => measureIdle(children)))
  const busySeconds = await Promise.all(meshes.map(measureBusy))
  for (const { fleet } of meshes) await fleet.end()
  printBesideRelease([
    delayRow('a flushed write → service_up', 'write'),
    delayRow('SIGSTOP → node_suspected', 'hang'),
    delayRow('kill -9 → service_down', 'kill'),
    ...IDLE_FIGURES.map(({ what, unit, of }) => ({
      what: `idle node of ${FULL_MESH_NODES}: ${what}, ${unit}`,
      figures: usages.map(of),
    })),
    { what: `${FULL_MESH_NODES} busy nodes: CPU of all, s`, figures: busySeconds },
  ])
}

async function form(entry: string, nodes: number): Promise<Formed> {
  const cluster = await startBuilt(entry, nodes)
  expectEqual('the cluster has formed', await untilFormed(cluster, STEP_TIMEOUT_MS), true)
  await setTimeout(CONNECT_MS)
  return cluster
}

/** In a new cluster, one node writes and is killed, and then another one hangs. Returns the delays at the other nodes, ms. */
async function measureDelays(entry: string): Promise<Delays> {
  const { fleet, children } = await form(entry, FAULT_NODES)
  const delaysOf = async (event: 'upAt' | 'downAt' | 'suspectedAt', since = NaN): Promise<number[]> => {
    await setTimeout(QUIET_MS)
    const delays: number[] = []
    for (const child of children) {
      const delay = async (): Promise<number> => ((await child.ask('result'))[event] ?? -Infinity) - since
      await until(async () => (await delay()) > 0, { what: event })
      delays.push(Math.round(10 * (await delay())) / 10)
    }
    return delays
  }
  const killed = children.pop()
  const write = await delaysOf('upAt', await killed?.ask('write'))
  const kill = await delaysOf('downAt', await killed?.kill())
  // The nodes choose new watchers, and the hang comes at any moment between two probes.
  await setTimeout(CONNECT_MS * (1 + Math.random()))
  const hung = children.pop()
  const hang = await delaysOf('suspectedAt', hung?.signal('SIGSTOP'))
  await hung?.kill()
  await fleet.end()
  return { write, hang, kill }
}

async function measureBusy({ children }: Formed): Promise<number> {
  for (const child of children) await child.ask('keepWriting', BUSY.changesPerSecond)
  await setTimeout(BUSY.warmUpMs)
  const before = await totalCpuOf(children)
  await setTimeout(BUSY.measuredMs)
  return (await totalCpuOf(children)) - before
}

import { until } from '../../test/processes/fleet.ts'
import { expectEqual } from '../services.ts'
import { blockRow, type Block } from './blocks.ts'
import { cpuSecondsOf } from './cpu.ts'
import { newFleet, STEP_TIMEOUT_MS, startCluster, type Worker } from './nodes.ts'
import { plainJoin } from './plain-nodes.ts'
import { quantile, type Row } from './report.ts'

interface Scale {
  readonly nodes: number
  readonly entriesPerNode: number
  readonly rounds: number
  readonly budgetMs: number
}

/**
 * Measures how long a new node needs from its first connection to a complete replica, and how long that blocks the
 * event loops of all nodes.
 */
export async function joining(scale: Scale): Promise<Row[]> {
  const { nodes, entriesPerNode, budgetMs } = scale
  const entries = nodes * entriesPerNode
  const tracker = { maxEntriesPerNode: Math.max(10_000, entriesPerNode) }
  const fleet = await newFleet()
  const workers = await startCluster(fleet, nodes, tracker, 'counts')
  await Promise.all(workers.map(({ child, name }) => child.ask('registerMany', name, entriesPerNode)))
  for (const worker of workers) await untilComplete(worker, entries - entriesPerNode)
  for (const { child } of workers) await child.ask('watchLoop')

  const times: number[] = []
  const cpuSeconds: number[] = []
  const blocks = { newNode: [] as Block[], others: [] as Block[] }
  for (let round = 0; round < scale.rounds; round++) {
    // Loads the process before the measurement, because loading uses a whole CPU.
    const child = fleet.spawn()
    await child.ask('watchLoop')
    for (const worker of workers) {
      await worker.child.ask('collect')
      await worker.child.ask('takeBlocks')
    }
    const join = [workers[0]?.address ?? '']
    const cpuBefore = await cpuSecondsOf(child.pid)
    const opening = child.ask('open', { line: 2, name: 'new node', join, tracker }, 'counts')
    const newNode = { name: 'new node', child, ...(await opening) }
    times.push(await untilComplete(newNode, entries))
    cpuSeconds.push((await cpuSecondsOf(child.pid)) - cpuBefore)
    blocks.newNode.push(await child.ask('takeBlocks'))
    for (const worker of workers) blocks.others.push(await worker.child.ask('takeBlocks'))
    expectEqual('services of the new node', await child.ask('services'), entries)
    await child.ask('close')
    await child.kill()
  }
  await fleet.end()
  const title = `new node joins ${nodes} nodes with ${entries.toLocaleString('en')} entries`
  return [
    {
      what: `${title}, connected → complete (median / max)`,
      figure: `${quantile(times, 0.5).toFixed(0)} / ${Math.max(...times).toFixed(0)} ms (${times.length})`,
      budget: `≤ ${budgetMs} ms`,
      isMet: quantile(times, 0.5) <= budgetMs,
    },
    {
      what: '… CPU time of the new node until then (median / max)',
      figure: `${quantile(cpuSeconds, 0.5).toFixed(2)} / ${Math.max(...cpuSeconds).toFixed(2)} s`,
    },
    blockRow('the new node', blocks.newNode),
    blockRow('the other nodes', blocks.others),
    ...(await plainJoin(entries, entriesPerNode, scale.rounds)),
  ]
}

/** Waits until a node has `count` services of other nodes. Returns the time since its first connection, in ms. */
async function untilComplete({ child, name }: Worker, count: number): Promise<number> {
  let filledAt: number | undefined
  let connectedAt: number | undefined
  await until(
    async () => {
      ;({ filledAt, connectedAt } = await child.ask('filled', count))
      return filledAt !== undefined
    },
    { what: `${name} has ${count} services of other nodes`, deadlineMs: STEP_TIMEOUT_MS },
  )
  return (filledAt ?? NaN) - (connectedAt ?? NaN)
}

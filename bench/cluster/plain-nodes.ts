import { setTimeout } from 'node:timers/promises'
import type { TrafficDiagnostics } from '../../src/index.ts'
import { until, type Child, type Fleet } from '../../test/processes/fleet.ts'
import { expectEqual } from '../services.ts'
import { blockRow, type Block } from './blocks.ts'
import { cpuSecondsOf } from './cpu.ts'
import { LARGE_DEGREE, newFleet } from './nodes.ts'
import type { PlainLibp2pCommands } from './plain-libp2p.ts'
import { quantile, timesRow, type Row } from './report.ts'

/** Gossipsub builds its mesh at its heartbeat, once per second. */
const MESH_MS = 3_000
const MESSAGES = 20
/** As long as the news that a node is dead. */
const HINT_BYTES = 64
/** No question is asked meanwhile: it would use CPU that the nodes need to pass the message on. */
const QUIET_MS = 300

interface PlainNode {
  readonly child: Child<PlainLibp2pCommands>
  readonly address: string
}

export const openPlainNodes = (fleet: Fleet<PlainLibp2pCommands>, count: number): Promise<PlainNode[]> =>
  Promise.all(
    Array.from({ length: count }, async () => {
      const child = fleet.spawn()
      return { child, address: (await child.ask('open')).address }
    }),
  )

/** Each node dials the first one, and as many others as a rollcall node. */
export async function connectPlainNodes(nodes: readonly PlainNode[]): Promise<void> {
  const connect = async ({ child }: PlainNode, index: number): Promise<void> => {
    const others = Array.from({ length: LARGE_DEGREE }, (_, step) => (index + 1 + step) % nodes.length)
    for (const other of new Set([0, ...others])) {
      if (other !== index) await child.ask('dial', nodes[other]?.address ?? '')
    }
  }
  await Promise.all(nodes.map((node, index) => connect(node, index)))
}

/** Starts plain libp2p nodes that gossip with each other. */
async function startPlainCluster(count: number) {
  const fleet = await newFleet<PlainLibp2pCommands>('plain-libp2p')
  const nodes = await openPlainNodes(fleet, count)
  await connectPlainNodes(nodes)
  await setTimeout(MESH_MS)
  return { fleet, nodes, children: nodes.map(({ child }) => child) }
}

/**
 * Measures how soon a gossip message of plain libp2p reaches all other nodes. Most nodes of a large cluster can learn of
 * a death only in this way, so none can be faster.
 */
export async function plainGossip(count: number): Promise<Row> {
  const { fleet, children } = await startPlainCluster(count)
  const delays: number[] = []
  for (let message = 0; message < MESSAGES; message++) {
    const author = children[message % count]
    const at = (await author?.ask('publish', 1, HINT_BYTES, 0)) ?? NaN
    await setTimeout(QUIET_MS)
    for (const child of children) {
      if (child === author) continue
      await until(async () => (await child.ask('heardAt')) >= at, { what: 'the message arrives' })
      delays.push((await child.ask('heardAt')) - at)
    }
  }
  await fleet.end()
  return timesRow('… a gossip message of plain libp2p → received on the others', delays)
}

/**
 * Measures the least that nodes must do to prove a death: one neighbour tells the others by gossip, and each node
 * connects to the port of the dead one.
 */
export async function plainKill(count: number, rounds: number): Promise<Row> {
  const { fleet, nodes, children } = await startPlainCluster(count - 1)
  const delays: number[] = []
  for (let round = 0; round < rounds; round++) {
    const victim = fleet.spawn()
    const { address } = await victim.ask('open')
    for (const neighbour of nodes.slice(0, LARGE_DEGREE)) await victim.ask('dial', neighbour.address)
    await setTimeout(QUIET_MS)
    for (const [index, child] of children.entries())
      await child.ask('awaitDeath', address, index === 0 ? HINT_BYTES : 0)
    const at = await victim.kill()
    await setTimeout(QUIET_MS)
    for (const child of children) {
      await until(async () => (await child.ask('refusedAt')) >= at, { what: 'the port refuses' })
      delays.push((await child.ask('refusedAt')) - at)
    }
  }
  await fleet.end()
  return timesRow('… kill -9 → plain libp2p nodes have found the port closed', delays)
}

/** Measures how long a new plain libp2p node needs only to receive, hash, parse and show entries. */
export async function plainJoin(entries: number, entriesPerNode: number, rounds: number): Promise<Row[]> {
  const fleet = await newFleet<PlainLibp2pCommands>('plain-libp2p')
  const seed = fleet.spawn()
  const { address } = await seed.ask('open')
  await seed.ask('offerEntries', entries)
  const times: number[] = []
  const blocks: Block[] = []
  for (let round = 0; round < rounds; round++) {
    const child = fleet.spawn()
    await child.ask('watchLoop')
    await child.ask('open')
    await child.ask('dial', address)
    const { count, ms, block } = await child.ask('fetchEntries', address, entriesPerNode)
    expectEqual('entries of the plain node', count, entries)
    times.push(ms)
    blocks.push(block)
    await child.kill()
  }
  await fleet.end()
  return [
    timesRow('… plain libp2p receives, hashes and parses as many', times),
    blockRow('that node', blocks),
  ]
}

/** Measures the CPU of plain libp2p nodes that receive as much gossip from one other node as rollcall nodes. */
export async function plainStorm(
  others: number,
  { messages, bytes }: TrafficDiagnostics['sent'],
  seconds: number,
  warmUpSeconds: number,
): Promise<Row> {
  const { fleet, children } = await startPlainCluster(others + 1)
  const [author, ...receivers] = children
  const cpuNow = (): Promise<number[]> => Promise.all(receivers.map(({ pid }) => cpuSecondsOf(pid)))
  const size = Math.round(bytes / messages)
  await author?.ask('publish', Math.round((messages * warmUpSeconds) / seconds), size, warmUpSeconds)
  const before = await cpuNow()
  await author?.ask('publish', messages, size, seconds)
  const shares = (await cpuNow()).map((cpu, index) => (cpu - (before[index] ?? NaN)) / seconds)
  await fleet.end()
  return {
    what: '… CPU of plain libp2p that receives as much gossip',
    figure: `${(100 * quantile(shares, 0.5)).toFixed(1)} % (${(messages / seconds).toFixed(0)} messages/s of ${size} B)`,
  }
}

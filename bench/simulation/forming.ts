import type { SimulatedNetwork } from '../../src/testing/index.ts'
import { sha256 } from '../../src/wire/hash.ts'
import { collectGarbage } from '../services.ts'
import { form, networkFor, secondsUntil, type Row } from './cluster.ts'

const SERVICES_EACH = 10
/** One more entry describes the node. */
const ENTRIES_EACH = SERVICES_EACH + 1
/** Time for the transports to connect. */
const CONNECT_MS = 1_000

/** Measures what it costs the simulator to form a cluster with ten services on each node. */
export const measureForming = (size: number): Promise<Row> =>
  measure(size, (net) => form(net, size, SERVICES_EACH))

/** The same without trackers: each transport gossips its entries once, and all others hash, parse and keep them. */
export const measurePlainForming = (size: number): Promise<Row> =>
  measure(size, async (net) => {
    const nodes = await Promise.all(Array.from({ length: size }, () => startPlainNode(net)))
    for (const { transport } of nodes) {
      // A transport dials only the first few.
      for (let count = 0; count < 8; count++) {
        const { id, address } = net.random.pick(nodes).transport
        transport.learn(id, [address])
      }
    }
    await net.run(CONNECT_MS)
    for (const { transport } of nodes) {
      const lines = Array.from({ length: ENTRIES_EACH }, (_, n) =>
        JSON.stringify({ name: `s${n}`, version: '1.0.0', registeredAt: net.clock.wallNow() }),
      )
      await transport.publish(Buffer.from(lines.join('\n')))
    }
    await secondsUntil(net, 'all have all entries', () =>
      nodes.every(({ owners }) => owners.size === size - 1),
    )
  })

async function startPlainNode(net: SimulatedNetwork) {
  const transport = net.transport()
  const owners = new Map<string, unknown>()
  const ignore = (): void => undefined
  await transport.start({
    gossip(author, _, message) {
      const lines = Buffer.from(message).toString().split('\n')
      const leaves = lines.map((line) => sha256(line, 'binary')).join('')
      owners.set(author, { leaves, entries: lines.map((line): unknown => JSON.parse(line)) })
      return true
    },
    channelOpened: ignore,
    connected: ignore,
    disconnected: ignore,
    dead: ignore,
    unreachable: ignore,
    notSubscribed: () => Promise.resolve(),
    problem: ignore,
  })
  return { transport, owners }
}

async function measure(size: number, run: (net: SimulatedNetwork) => Promise<unknown>): Promise<Row> {
  // Each node has a copy of all entries.
  const copies = size * size * ENTRIES_EACH
  using net = networkFor(size)
  const startedAt = performance.now()
  await run(net)
  const ms = performance.now() - startedAt
  collectGarbage()
  const { heapUsed } = process.memoryUsage()
  return {
    'copies of entries': copies.toLocaleString('en'),
    'real time': `${(ms / 1_000).toFixed(1)} s`,
    heap: `${(heapUsed / 1e9).toFixed(2)} GB, ${(heapUsed / copies).toFixed(0)} B a copy`,
  }
}

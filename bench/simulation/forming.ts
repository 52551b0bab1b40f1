import { hashWrites } from '../../src/wire/writes.ts'
import { collectGarbage, expectEqual, fastest, snapshot } from '../services.ts'
import { form, networkFor, type Row } from './cluster.ts'

const SERVICES_EACH = 10
const SAMPLE = 10_000

/** Measures what it costs the simulator to form a cluster with ten services on each node. */
export async function measureForming(size: number): Promise<Row> {
  // Each node has a copy of all services, and of the entries that describe the nodes.
  const copies = size * size * (SERVICES_EACH + 1)
  const floorMs = copies * hashMs()
  using net = networkFor(size)
  const startedAt = performance.now()
  await form(net, size, SERVICES_EACH)
  const ms = performance.now() - startedAt
  collectGarbage()
  const { heapUsed } = process.memoryUsage()
  return {
    'copies of entries': copies.toLocaleString('en'),
    'real time': `${(ms / 1_000).toFixed(1)} s`,
    'only to hash them': `${(floorMs / 1_000).toFixed(1)} s`,
    heap: `${(heapUsed / 1e9).toFixed(2)} GB, ${(heapUsed / copies).toFixed(0)} B a copy`,
  }
}

/** The time to hash one entry. Each node must do that to check the signature of the owner. */
function hashMs(): number {
  const meta = { version: '1.0.0', since: Date.now() }
  const writes = snapshot('owner', SAMPLE).writes.map((write) => ({ ...write, meta }))
  return fastest(5, () => expectEqual('hashes', hashWrites(writes).writes.length, SAMPLE)) / SAMPLE
}

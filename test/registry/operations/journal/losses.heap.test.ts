import { expect, test } from 'vitest'
import { createRegistry } from '../../../../src/registry/create-registry.ts'
import { MemoryNetwork } from '../../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../../src/testing/memory/transport.ts'
import { heapUsed } from '../../../support/heap-used.ts'
import { reportLoss } from './report-loss.ts'

test('memory stays level over 100,000 losses, each of another pubsub and member', async () => {
  await using registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
  const heapAfter = (from: number, to: number): Promise<number> => {
    for (let n = from; n < to; n++)
      reportLoss(registry, { name: `${n}`, node: `node-${n}`, side: 'receiver' })
    return heapUsed()
  }
  const warm = await heapAfter(0, 10_000)
  // Even 8 bytes for each loss would make 800 KB.
  expect((await heapAfter(10_000, 110_000)) - warm).toBeLessThan(400_000)
})

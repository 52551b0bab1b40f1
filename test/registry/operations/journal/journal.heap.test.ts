import { expect, test } from 'vitest'
import { createRegistry } from '../../../../src/registry/create-registry.ts'
import { MemoryNetwork } from '../../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../../src/testing/memory/transport.ts'
import { heapUsed } from '../../../support/heap-used.ts'

const MB = 1024 * 1024

/** The memory of a registry after 2,000 updates of 8 KB each, bytes. */
async function heapAfterUpdates(maxJournalBytes: number): Promise<number> {
  const before = await heapUsed()
  await using registry = await createRegistry({
    transport: memoryTransport(new MemoryNetwork()),
    maxJournalBytes,
  })
  const billing = registry.register({ name: 'Billing', version: '1.0.0' })
  for (let n = 0; n < 2_000; n++)
    billing.update({ metadata: { text: Buffer.alloc(8_000, `${n}`).toString() } })
  return (await heapUsed()) - before
}

test('the journal keeps less than maxJournalBytes alive, however large the entries are', async () => {
  const without = await heapAfterUpdates(0)
  // If all updates stayed, they would take 16 MB.
  expect((await heapAfterUpdates(4 * MB)) - without).toBeLessThan(4 * MB)
})

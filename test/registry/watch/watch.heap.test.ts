import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../src/testing/memory/transport.ts'
import { heapGrowth } from '../../support/heap-used.ts'
import { effort } from '../../support/effort.ts'

const MB = 1024 * 1024
const WATCHES = effort(100_000, 20_000)

/** Aborts a waiting loop and a listener, and leaves another loop with `break`. `lasting` is never aborted. */
async function watchOnce(registry: Registry, n: number, lasting: AbortSignal): Promise<void> {
  const controller = new AbortController()
  const watch = registry.watch(`s${n % 10}`, '^1.0.0', { signal: controller.signal })
  const loop = watch[Symbol.asyncIterator]()
  await loop.next()
  const waiting = loop.next().catch(() => undefined)
  watch.subscribe(() => undefined)
  for await (const { instances } of registry.watch(`name-${n}`, undefined, { signal: lasting })) {
    if (instances.length === 0) break
  }
  controller.abort()
  await waiting
}

test(`${WATCHES} ended watches leave nothing on the heap or on a signal`, async () => {
  const transport = memoryTransport(new MemoryNetwork(), { address: '/memory/a' })
  await using registry = await createRegistry({ transport, name: 'a' })
  for (let n = 0; n < 5; n++) registry.register({ name: `s${n}`, version: '1.0.0' })
  const lasting = new AbortController().signal
  for (let n = 0; n < 5_000; n++) await watchOnce(registry, n, lasting)
  // A watch takes at least 500 B. If all stayed, that would be 10 MB in the quick run and 50 MB in the full run.
  const limit = 2 * MB
  const grown = await heapGrowth(limit, async () => {
    for (let n = 0; n < WATCHES; n++) await watchOnce(registry, n, lasting)
  })
  expect(grown).toBeLessThan(limit)
  expect(getEventListeners(lasting, 'abort')).toEqual([])
})

import { expect, onTestFinished, test } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { createRegistry } from '../../../../src/index.ts'
import { MemoryNetwork, memoryTransport } from '../../../../src/testing/index.ts'

test.each([
  ['Billing', '~> 3.0', [], 'These versions exist, but do not match: 2.0.0, 1.0.0'],
  ['Billing', '~> 2.0', [], 'Billing 2.0.0 on orders is starting, not ready'],
  ['Billing', '~> 2.0', [], 'registry.explain lists the other instances'],
  ['billing', '~> 1.0', [], 'Names are case-sensitive, and there is a service "Billing"'],
  ['Mail', '~> 1.0', ['/memory/nobody'], 'This node has not joined its cluster'],
])('a call and waitFor for %s %s, with the seeds %j, say: %s', async (name, requirement, join, cause) => {
  const registry = await createRegistry({
    name: 'orders',
    transport: memoryTransport(new MemoryNetwork(), { join }),
  })
  onTestFinished(() => registry.close())
  registry.register({ name: 'Billing', version: '1.0.0' })
  for (let count = 0; count < 4; count++)
    registry.register({ name: 'Billing', version: '2.0.0', state: 'starting' })
  await expect(createFetch(registry)(`service://${name}/`, { requirement })).rejects.toThrow(cause)
  await expect(registry.waitFor(name, requirement, { timeoutMs: 1 })).rejects.toThrow(cause)
})

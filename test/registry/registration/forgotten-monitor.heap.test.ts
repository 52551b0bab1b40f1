import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import type { RegistrationHandle } from '../../../src/registry/registration/handle.ts'
import type { RegisterOptions } from '../../../src/registry/registration/registrations.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../src/testing/memory/transport.ts'
import { collectAll, collectUntil, recordWarnings } from '../../tracker/monitors/garbage.ts'

async function start(): Promise<Registry> {
  const registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
  onTestFinished(() => registry.close())
  return registry
}

/** Registers in a separate function, so that the test keeps no reference to what `options` creates. */
const register = (registry: Registry, name: string, options: () => RegisterOptions): RegistrationHandle =>
  registry.register({ name, version: '1.0.0' }, options())

test('a registration ends with a warning when its monitor is garbage collected, even if its handle is kept', async () => {
  const seen = await recordWarnings()
  const registry = await start()
  const handle = register(registry, 'Billing', () => ({ monitor: new Monitor() }))
  await collectUntil(() => !handle.active)
  expect(handle.active).toBe(false)
  expect(registry.services()).toEqual([])
  await collectAll()
  expect(seen).toHaveLength(1)
})

test('a registration lives while its monitor is kept, or if the registry made the monitor', async () => {
  const seen = await recordWarnings()
  const registry = await start()
  const monitor = new Monitor()
  register(registry, 'Kept', () => ({ monitor }))
  register(registry, 'Without', () => ({}))
  register(registry, 'Lease', () => ({ lease: 600_000 }))
  await collectAll()
  expect(registry.services().map(({ name }) => name)).toEqual(['Kept', 'Lease', 'Without'])
  monitor.close()
  expect(registry.services().map(({ name }) => name)).toEqual(['Lease', 'Without'])
  expect(seen).toEqual([])
})

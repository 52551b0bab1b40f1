import { EventEmitter } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../src/testing/memory/transport.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { collectAll } from './garbage.ts'

async function start(): Promise<Registry> {
  const registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
  onTestFinished(() => registry.close())
  return registry
}

test.each<[string, () => Monitor]>([
  ['a plain monitor', () => new Monitor()],
  ['the monitor of an emitter', () => Monitor.of(new EventEmitter())],
  ['the monitor of a monitor', () => Monitor.of(new Monitor())],
  ['a monitor with a signal', () => new Monitor({ signal: new AbortController().signal })],
])('entries and services stay if the program keeps no reference to %s', async (_, create) => {
  const registry = await start()
  registry.tracker.track(create(), 'jobs', 'import', {})
  registry.register({ name: 'Billing', version: '1.0.0' }, { monitor: create() })
  await collectAll()
  expect([registry.tracker.count('jobs'), registry.services().length]).toEqual([1, 1])
})

test('a monitor without a reference still closes with its source', async () => {
  const { tracker } = await start()
  const source = new EventEmitter()
  tracker.track(Monitor.of(source), 'jobs', 'import', {})
  await collectAll()
  source.emit('close')
  expect(tracker.count('jobs')).toBe(0)
})

test('a closed monitor does not keep its source in memory', async () => {
  const [monitor, weak] = ((source) => [Monitor.of(source), new WeakRef(source)] as const)(new EventEmitter())
  monitor.close()
  await collectAll()
  expect([monitor.closed, weak.deref()]).toEqual([true, undefined])
})

import { errorMonitor, once, type EventEmitter } from 'node:events'
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import type { ServiceProxy } from '../../src/calls/proxy/index.ts'
import type { Registrar } from '../../src/docker/index.ts'
import { createRegistry, Monitor } from '../../src/index.ts'
import type { Instance, Json, Registry, RegistryEvents, Subscription, Tracker } from '../../src/index.ts'
import { createPresence, type Presence } from '../../src/presence/index.ts'
import { startRegistry } from '../../src/service/index.ts'
import { MemoryNetwork, memoryTransport } from '../../src/testing/index.ts'

const options = () => ({ transport: memoryTransport(new MemoryNetwork()), logger: false as const })
const ignore = () => undefined

async function openRegistry() {
  const registry = await createRegistry(options())
  onTestFinished(() => registry.close())
  return registry
}

describe('the name of an event', () => {
  type Method =
    | 'on'
    | 'once'
    | 'off'
    | 'addListener'
    | 'removeListener'
    | 'prependListener'
    | 'prependOnceListener'
    | 'removeAllListeners'
    | 'listenerCount'
    | 'listeners'
    | 'rawListeners'
  type NameOf<Source extends EventEmitter> = Parameters<Source[Method]>[0]

  test('must exist, for every method of every emitter', () => {
    expectTypeOf<'service_up'>().toExtend<NameOf<Registry>>()
    expectTypeOf<'node_up'>().not.toExtend<NameOf<Registry>>()
    expectTypeOf<'typo'>().not.toExtend<NameOf<Registry | Tracker | Presence | ServiceProxy | Registrar>>()
  })

  test('gives its type to the payload', async () => {
    const registry = await openRegistry()
    registry.on('service_up', ({ instance }) => expectTypeOf(instance).toEqualTypeOf<Instance>())
    registry.tracker.on(errorMonitor, (error) => expectTypeOf(error).toExtend<Error>())
    // @ts-expect-error -- it is an event of the tracker.
    expect(() => registry.on('node_up', ignore)).toThrow('there is no event "node_up"')
  })

  test('is free for code that takes any emitter', async () => {
    const registry = await openRegistry()
    const emitters: [EventEmitter, NodeJS.EventEmitter, EventEmitter<RegistryEvents>] = [
      registry,
      registry,
      registry,
    ]
    const events = Promise.all([once(registry, 'service_up'), once(emitters[0], 'service_up')])
    registry.register({ name: 'Billing', version: '1.0.0' })
    expect(await events).toHaveLength(2)
  })
})

describe('using', () => {
  const subscribers: Record<string, (registry: Registry, listener: () => void) => Subscription> = {
    'registry.subscribe': (registry, listener) => registry.subscribe(listener),
    'registry.watch': (registry, listener) => registry.watch('Billing').subscribe(listener),
    'tracker.watch': (registry, listener) => registry.tracker.watch('room').subscribe(listener),
    'presence.subscribe': (registry, listener) => createPresence(registry).subscribe('room', listener),
    'presence.subscribe with keys': (registry, listener) =>
      createPresence(registry).subscribe('room', listener, { keys: ['ada'] }),
    'presence.subscribeCount': (registry, listener) =>
      createPresence(registry).subscribeCount('room', listener),
  }

  test.each(Object.entries(subscribers))('ends %s', async (_, subscribe) => {
    const registry = await openRegistry()
    const [ended, open] = [vi.fn(), vi.fn()]
    {
      using _ended = subscribe(registry, ended)
    }
    using _open = subscribe(registry, open)
    using monitor = new Monitor()
    registry.register({ name: 'Billing', version: '1.0.0' })
    registry.tracker.track(monitor, 'room', 'ada', {})
    await vi.waitFor(() => expect(open).toHaveBeenCalled())
    expect(ended).not.toHaveBeenCalled()
  })

  test('takes the subscription of a connection that has ended', async () => {
    const presence = createPresence(await openRegistry())
    const until = AbortSignal.abort()
    expect(() => {
      using _list = presence.subscribe('room', ignore, { until })
      using _count = presence.subscribeCount('room', ignore, { until })
    }).not.toThrow()
  })

  test('removes a listener of a monitor', () => {
    const [monitor, listener] = [new Monitor(), vi.fn()]
    {
      using _listening = monitor.onClose(listener)
    }
    monitor.close()
    expect(listener).not.toHaveBeenCalled()
  })
})

describe('the types of topics', () => {
  interface Topics {
    jobs: { progress: number }
  }

  test('reach the tracker and the presence of a registry', async () => {
    await using created = await createRegistry<Topics>(options())
    await using started = await startRegistry<Topics>({
      ...options(),
      console: false,
      signals: false,
      env: false,
    })
    expectTypeOf(started).toEqualTypeOf(created)
    expectTypeOf(created.tracker.list('jobs')[0]?.meta).toEqualTypeOf<Topics['jobs'] | undefined>()
    expectTypeOf(created.tracker.list('other')[0]?.meta).toEqualTypeOf<Json | undefined>()
    expectTypeOf(createPresence(created)).toEqualTypeOf<Presence<Topics>>()
  })

  test('are optional on both sides', async () => {
    expectTypeOf<Registry<Topics>>().toExtend<Registry>()
    expectTypeOf(createPresence<Topics>(await openRegistry())).toEqualTypeOf<Presence<Topics>>()
  })
})

import { EventEmitter, getEventListeners, once } from 'node:events'
import { inspect } from 'node:util'
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { RegistryOptions } from '../../src/registry/options.ts'
import { splitPosition } from '../../src/registry/observers/log-position.ts'
import { createRegistry } from '../../src/registry/create-registry.ts'
import type { Registry } from '../../src/registry/registry.ts'
import type { Instance, ServiceSpec } from '../../src/registry/api/types.ts'
import type { LookupResult } from '../../src/registry/api/lookups.ts'
import { Monitor } from '../../src/tracker/monitors/monitor.ts'
import type { Clock } from '../../src/base/time/clock.ts'
import { systemClock } from '../../src/base/time/system.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { memoryTransport } from '../../src/testing/memory/transport.ts'
import { waitFor } from '../support/wait-for.ts'

const open: Registry[] = []

afterEach(async () => {
  await Promise.all(open.splice(0).map((registry) => registry.close()))
})

async function start(
  network: MemoryNetwork,
  name: string,
  options: Partial<RegistryOptions> = {},
): Promise<Registry> {
  const transport = memoryTransport(network, { address: `/memory/${name}`, join: ['/memory/a'] })
  const registry = await createRegistry({ transport, name, flush: 'eager', ...options })
  open.push(registry)
  return registry
}

/** A single node. */
const alone = (options?: Partial<RegistryOptions>): Promise<Registry> =>
  start(new MemoryNetwork(), 'a', options)

/** Two nodes that see each other. */
async function pair(options?: Partial<RegistryOptions>): Promise<[Registry, Registry]> {
  const network = new MemoryNetwork()
  const nodes: [Registry, Registry] = [await start(network, 'a', options), await start(network, 'b', options)]
  await waitFor(() => {
    for (const node of nodes) expect(node.nodes().map(({ status }) => status)).toEqual(['up', 'up'])
  })
  return nodes
}

/** The system clock, except for timers of `heldMs`. The test runs those. */
function holdTimers(heldMs: number): { readonly clock: Clock; readonly timers: Set<() => void> } {
  const timers = new Set<() => void>()
  const setTimer: Clock['setTimer'] = (callback, ms) => {
    if (ms !== heldMs) return systemClock.setTimer(callback, ms)
    timers.add(callback)
    return { cancel: () => void timers.delete(callback) }
  }
  return { clock: { ...systemClock, setTimer }, timers }
}

const S: ServiceSpec = { name: 'MasterData', version: '2.1.0' }

const brief = (answer: LookupResult): string =>
  answer.ok ? `${answer.service.version} ${answer.service.nodeName}` : answer.error

/** Collects the service events as short lines. Each listener also checks that lookups agree with its event. */
function record(registry: Registry): string[] {
  const lines: string[] = []
  const held = (id: string): Instance | undefined =>
    registry.lookupAll(S.name, '*', { state: 'any' }).find((instance) => instance.id === id)
  registry.on('service_up', ({ instance }) => {
    expect(held(instance.id)).toEqual(instance)
    lines.push(`up ${instance.name} ${instance.nodeName}`)
  })
  registry.on('service_changed', ({ instance, previous }) => {
    expect(held(instance.id)).toEqual(instance)
    expect(previous.id).toBe(instance.id)
    lines.push(`changed ${instance.name} ${previous.state} ${instance.state}`)
  })
  registry.on('service_down', ({ instance, reason }) => {
    expect(held(instance.id)).toBeUndefined()
    lines.push(`down ${instance.name} ${instance.nodeName} ${reason}`)
  })
  return lines
}

describe('register', () => {
  test('a registration, its updates and its end are visible here at once, and on other nodes soon', async () => {
    const [a, b] = await pair()
    const here = record(a)
    const there = record(b)
    const handle = a.register({ ...S, address: 'host:80', metadata: { team: 'x' } })
    expect(brief(a.lookup('MasterData', '2.0.0'))).toBe('2.1.0 a')
    await waitFor(() => expect(brief(b.lookup('MasterData', '2.0.0'))).toBe('2.1.0 a'))
    expect(b.lookup('MasterData')).toMatchObject({ ok: true, service: handle.instance })
    expect(a.lookup('MasterData')).toMatchObject({ ok: true, service: handle.instance })

    handle.update({ state: 'draining' })
    expect(handle.instance).toMatchObject({ state: 'draining', metadata: { team: 'x' } })
    expect(brief(a.lookup('MasterData'))).toBe('noinstance')
    await waitFor(() => expect(brief(b.lookup('MasterData'))).toBe('noinstance'))
    handle.update(({ state }) => ({ state: state === 'draining' ? 'ready' : 'unready' }))
    await waitFor(() => expect(b.lookup('MasterData')).toMatchObject({ ok: true, service: handle.instance }))

    handle.unregister()
    expect(brief(a.lookup('MasterData'))).toBe('noservice')
    await waitFor(() => expect(brief(b.lookup('MasterData'))).toBe('noservice'))
    expect(handle.active).toBe(false)
    expect(handle.instance).toMatchObject({ name: 'MasterData', state: 'ready' })
    handle.unregister()
    expect(() => handle.update({ weight: 2 })).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_NOT_TRACKED' }),
    )
    for (const lines of [here, there]) {
      expect(lines).toEqual([
        'up MasterData a',
        'changed MasterData ready draining',
        'changed MasterData draining ready',
        'down MasterData a unregistered',
      ])
    }
  })

  test('one process can register a service several times', async () => {
    const a = await alone()
    const handles = [a.register(S), a.register(S), a.register({ ...S, version: '3.0.0' })]
    expect(new Set(handles.map(({ instance }) => instance.id)).size).toBe(3)
    expect(a.lookupAll('MasterData').map(({ version }) => version)).toEqual(['3.0.0', '2.1.0', '2.1.0'])
    expect(a.lookupAll('MasterData', '~> 2.0')).toHaveLength(2)
    handles[0]?.unregister()
    expect(a.lookupAll('MasterData', '~> 2.0').map(({ id }) => id)).toEqual([handles[1]?.instance.id])
  })

  test('a monitor ends all of its registrations, but unregister ends only one', async () => {
    const a = await alone()
    const server = new EventEmitter()
    const monitor = Monitor.of(server)
    const first = a.register(S, { monitor })
    const second = a.register({ ...S, name: 'Other' }, { monitor })
    expect(() => a.register(S, { monitor })).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_ALREADY_TRACKED' }),
    )
    first.unregister()
    expect(monitor.closed).toBe(false)
    expect(a.services().map(({ name }) => name)).toEqual(['Other'])
    server.emit('close')
    expect(second.active).toBe(false)
    expect(second.instance.name).toBe('Other')
    expect(a.services()).toEqual([])
    expect(() => a.register(S, { monitor })).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_MONITOR_CLOSED' }),
    )
  })

  test('a registration declared with `await using` ends with its block', async () => {
    const a = await alone()
    {
      await using handle = a.register(S)
      expect(a.services()).toEqual([handle.instance])
    }
    expect(a.services()).toEqual([])
  })

  test('refused arguments change nothing', async () => {
    const a = await alone()
    const lines = record(a)
    const refused = (code: string, call: () => unknown): void =>
      expect(call).toThrow(expect.objectContaining({ code }))
    refused('ROLLCALL_INVALID_VERSION', () => a.register({ ...S, version: '2.1' }))
    refused('ROLLCALL_LIMIT_EXCEEDED', () => a.register({ ...S, metadata: { big: 'x'.repeat(20_000) } }))
    refused('ROLLCALL_INVALID_ARGUMENT', () => a.register(S, { monitor: {} } as object))
    refused('ROLLCALL_INVALID_ARGUMENT', () => a.register(S, { monitors: new Monitor() } as object))
    expect(a.services()).toEqual([])
    const handle = a.register(S)
    const before = handle.instance
    refused('ROLLCALL_INVALID_ARGUMENT', () => handle.update({ state: 'dead' as 'ready' }))
    refused('ROLLCALL_LIMIT_EXCEEDED', () => handle.update({ metadata: { big: 'x'.repeat(20_000) } }))
    refused('ROLLCALL_INVALID_ARGUMENT', () => handle.update({ name: 'Other' } as object))
    expect(() =>
      handle.update(() => {
        throw new Error('mine')
      }),
    ).toThrow('mine')
    expect(handle.instance).toEqual(before)
    expect(a.services()).toEqual([before])
    expect(lines).toEqual(['up MasterData a'])
  })

  test('a listener can change the registration whose change it hears of', async () => {
    const registry = await alone()
    const handle = registry.register(S)
    registry.once('service_changed', () => handle.update({ metadata: { a: 1 } }))
    handle.update({ weight: 2 })
    expect(handle.instance).toMatchObject({ weight: 2, metadata: { a: 1 } })
    expect(registry.services()).toEqual([handle.instance])
  })

  test('a closed registry leaves no lease behind', async () => {
    const { clock, timers } = holdTimers(7_777)
    const registry = await alone({ clock })
    registry.register(S, { lease: 7_777 })
    expect(timers.size).toBe(1)
    await registry.close()
    expect(timers.size).toBe(0)
  })

  test('a refused registration leaves no lease behind, whose timer would keep the process running', async () => {
    const { clock, timers } = holdTimers(7_777)
    const registry = await alone({ clock })
    const health = { readyness: () => true } as object
    expect(() => registry.register(S, { lease: 7_777, health })).toThrow('readyness')
    expect(timers.size).toBe(0)
    registry.register(S, { lease: 7_777 })
    expect(timers.size).toBe(1)
  })

  test('a listener can register and look up, and the events stay in order', async () => {
    const a = await alone()
    const lines = record(a)
    a.once('service_up', () => {
      const handle = a.register({ ...S, version: '2.2.0' })
      expect(handle.instance).toMatchObject({ version: '2.2.0', node: a.tracker.id, nodeName: 'a' })
      handle.update({ state: 'draining' })
      handle.unregister()
    })
    a.register(S)
    expect(lines).toEqual([
      'up MasterData a',
      'up MasterData a',
      'changed MasterData ready draining',
      'down MasterData a unregistered',
    ])
  })
})

test('registrations lists the active registrations of this process, in their order', async () => {
  const [a, b] = await pair()
  const [first, second] = [a.register(S), a.register({ ...S, name: 'Mail' })]
  const list = a.registrations()
  expect(list).toEqual([first, second])
  expect(list[0]).toBe(first)
  expect(Object.isFrozen(list)).toBe(true)
  expect(b.registrations()).toEqual([])
  first.unregister()
  expect(a.registrations()).toEqual([second])
  expect(list).toHaveLength(2)
  await a.close()
  expect(a.registrations()).toEqual([])
})

describe('services of other nodes', () => {
  test('the services of a node that leaves go down with the reason left', async () => {
    const [a, b] = await pair()
    const lines = record(b)
    a.register(S)
    await waitFor(() => expect(b.services(undefined, { node: 'a' })).toHaveLength(1))
    expect(b.services(undefined, { node: a.tracker.id })).toEqual(b.services(undefined, { node: 'a' }))
    expect(b.services(undefined, { node: 'b' })).toEqual([])
    await a.close()
    await waitFor(() => expect(brief(b.lookup('MasterData'))).toBe('noservice'))
    expect(lines).toEqual(['up MasterData a', 'down MasterData a left'])
  })

  test('a new node gets the services that were registered before', async () => {
    const network = new MemoryNetwork()
    const a = await start(network, 'a')
    const handle = a.register({ ...S, zone: 'eu' })
    const b = await start(network, 'b')
    await waitFor(() => expect(b.services()).toEqual([handle.instance]))
    expect(b.lookup('MasterData', undefined, { node: 'a' })).toMatchObject({
      ok: true,
      service: handle.instance,
    })
  })

  test('a node can be found by a name that arrives late', async () => {
    const a = await alone()
    const node = 'memory-late'
    const emit = (event: string, payload: unknown): boolean =>
      EventEmitter.prototype.emit.call(a.tracker, event, payload)
    const joins = [
      {
        node,
        incarnation: 1,
        ref: 1,
        version: 1,
        topic: '$node',
        key: 'late',
        meta: { addresses: [], library: '0' },
      },
      {
        node,
        incarnation: 1,
        ref: 2,
        version: 2,
        topic: '$service',
        key: 'MasterData',
        meta: { version: '1.0.0' },
      },
    ]
    emit('node_up', { node: { id: node, name: '', addresses: [] } })
    emit('diff', { node, joins, leaves: [], updates: [], reason: undefined })
    expect(a.services(undefined, { node: 'late' })).toMatchObject([{ node, nodeName: 'late' }])
    emit('diff', { node, joins: [], leaves: joins, updates: [], reason: 'silent' })
    emit('node_purged', { node: { id: node, name: 'late' } })
    expect(a.services(undefined, { node: 'late' })).toEqual([])
  })

  test('an invalid service is counted, reported and logged, and does not hide valid ones', async () => {
    const warn = vi.fn<(message: string) => void>()
    const silent = (): void => undefined
    const [a, b] = await pair({ logger: { debug: silent, info: silent, warn, error: silent } })
    const rejected: unknown[] = []
    b.on('service_rejected', (event) => rejected.push(event))
    const handle = a.register(S)
    const monitor = new Monitor()
    a.tracker.track(monitor, '$service', 'MasterData', { version: 'nonsense' })
    await waitFor(() => expect(rejected).toHaveLength(1))
    expect(rejected).toEqual([
      {
        node: a.tracker.id,
        name: 'MasterData',
        code: 'ROLLCALL_SERVICE_INVALID',
        message: expect.stringContaining('"nonsense"') as string,
      },
    ])
    expect(b.rejected).toBe(1)
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('a published "MasterData"'))
    expect(b.services()).toEqual([handle.instance])
    expect(b.explain('MasterData').map(({ reason }) => reason)).toEqual(['returned', 'invalid'])
    const lines = record(b)
    a.tracker.update(monitor, '$service', 'MasterData', { version: '1.0.0' })
    await waitFor(() => expect(lines).toEqual(['up MasterData a']))
    a.tracker.update(monitor, '$service', 'MasterData', 5)
    await waitFor(() => expect(lines).toEqual(['up MasterData a', 'down MasterData a invalid']))
    monitor.close()
    await waitFor(() => expect(b.explain('MasterData')).toHaveLength(1))
    expect(lines).toHaveLength(2)
  })

  test('the log says when a service comes and goes', async () => {
    const info = vi.fn<(message: string) => void>()
    const silent = (): void => undefined
    const [a, b] = await pair({ logger: { debug: silent, info, warn: silent, error: silent } })
    info.mockClear()
    const handle = a.register({ ...S, address: 'host:80' })
    await b.waitFor('MasterData')
    handle.unregister()
    await waitFor(() => expect(info).toHaveBeenCalledTimes(4))
    const { id } = a.tracker
    expect(b.services()).toEqual([])
    expect(new Set(info.mock.calls.map(([line]) => splitPosition(line)[0]))).toEqual(
      new Set([
        `MasterData 2.1.0 became available on a (${id}, host:80)`,
        `MasterData 2.1.0 is no longer available on a (${id}, host:80): unregistered`,
      ]),
    )
  })
})

describe('waitFor', () => {
  test('resolves at once, or when the first match appears on any node', async () => {
    const [a, b] = await pair()
    const waiting = b.waitFor('MasterData', '~> 2.2', { timeoutMs: 10_000 })
    const ready = b.waitFor('MasterData', '~> 2.1')
    let settled = false
    void waiting.then(() => (settled = true))
    const old = a.register({ ...S, state: 'starting' })
    await waitFor(() => expect(b.services()).toHaveLength(1))
    old.update({ state: 'ready' })
    expect(await ready).toEqual(old.instance)
    expect(settled).toBe(false)
    const handle = a.register({ ...S, version: '2.2.0' })
    expect(await waiting).toEqual(handle.instance)
    expect(await b.waitFor('MasterData')).toEqual(handle.instance)
  })

  test('rejects on timeout, on abort or when the registry closes, and leaves no listener behind', async () => {
    const a = await alone()
    const { signal } = new AbortController()
    await expect(a.waitFor('MasterData', '~> 2.0', { timeoutMs: 5, signal })).rejects.toMatchObject({
      code: 'ROLLCALL_WAIT_TIMEOUT',
      message: expect.stringContaining('"MasterData"') as string,
    })
    expect(getEventListeners(signal, 'abort')).toEqual([])

    const controller = new AbortController()
    const aborted = a.waitFor('MasterData', undefined, { signal: controller.signal, timeoutMs: 60_000 })
    expect(getEventListeners(controller.signal, 'abort')).toHaveLength(1)
    const reason = new Error('no longer wanted')
    controller.abort(reason)
    await expect(aborted).rejects.toBe(reason)
    await expect(a.waitFor('MasterData', undefined, { signal: controller.signal })).rejects.toBe(reason)
    expect(getEventListeners(controller.signal, 'abort')).toEqual([])

    const closed = a.waitFor('MasterData', undefined, { signal, timeoutMs: 60_000 })
    const outcome = expect(closed).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
    await a.close()
    await outcome
    expect(getEventListeners(signal, 'abort')).toEqual([])
    await expect(a.waitFor('MasterData')).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
  })

  test.each<[string, string | undefined, object]>([
    ['ROLLCALL_INVALID_REQUIREMENT', 'latest', {}],
    ['ROLLCALL_INVALID_ARGUMENT', undefined, { timeoutMs: -1 }],
    ['ROLLCALL_INVALID_ARGUMENT', undefined, { timeoutMs: 2 ** 31 }],
    ['ROLLCALL_INVALID_ARGUMENT', undefined, { signal: {} }],
    ['ROLLCALL_INVALID_ARGUMENT', undefined, { timeout: 5 }],
    ['ROLLCALL_INVALID_ARGUMENT', undefined, { state: 'dead' }],
  ])('rejects with %s for %s, %o', async (code, requirement, options) => {
    const a = await alone()
    await expect(a.waitFor('MasterData', requirement, options)).rejects.toMatchObject({ code })
  })
})

test('every kind of lookup can ask for a capability', async () => {
  const a = await alone()
  const write = { capability: 'write' }
  const waiting = a.waitFor('MasterData', undefined, write)
  const selector = a.select('MasterData', undefined, write)
  const reader = a.register({ ...S, version: '2.2.0', capabilities: { read: 'ready', write: 'unready' } })
  a.register(S)
  expect(brief(a.lookup('MasterData', undefined, write))).toBe('noinstance')
  expect(brief(selector.next())).toBe('noinstance')
  expect(a.lookupAll('MasterData', undefined, write)).toEqual([])
  expect(a.explain('MasterData', undefined, write)).toMatchObject([
    { reason: 'capability', returned: false, text: 'MasterData 2.2.0 on a is not ready for write' },
    { reason: 'capability', returned: false, text: 'MasterData 2.1.0 on a is not ready for write' },
  ])

  reader.update({ capabilities: { read: 'ready', write: 'ready' } })
  expect(await waiting).toEqual(reader.instance)
  expect(a.lookup('MasterData', undefined, write)).toMatchObject({ ok: true, service: reader.instance })
  expect(selector.next()).toMatchObject({ ok: true, service: reader.instance })
  expect(a.lookupAll('MasterData', undefined, write)).toEqual([reader.instance])
  expect(a.explain('MasterData', undefined, write).map(({ reason }) => reason)).toEqual([
    'returned',
    'capability',
  ])
})

describe('calls', () => {
  test('after errors, this node avoids an instance for a while, and other nodes do not', async () => {
    const { clock, timers } = holdTimers(7_777)
    const [a, b] = await pair({ clock, outlierErrors: 2, outlierBackoffMs: 7_777 })
    a.register(S)
    b.register(S)
    await waitFor(() => {
      for (const node of [a, b]) expect(node.services()).toHaveLength(2)
    })
    const reasons = (node: Registry): string[] =>
      node.explain('MasterData').map(({ reason, instance }) => `${instance?.nodeName ?? ''} ${reason}`)
    const fail = (): void => {
      using pick = a.select('MasterData', undefined, { node: 'b' }).acquire()
      pick.report('error')
    }
    const selector = a.select('MasterData')
    const names = (): string[] => [1, 2].map(() => brief(selector.next())).sort()
    fail()
    expect(names()).toEqual(['2.1.0 a', '2.1.0 b'])
    expect(a.diagnostics().services.outliers).toBe(0)
    fail()
    expect(names()).toEqual(['2.1.0 a', '2.1.0 a'])
    expect(a.diagnostics().services.outliers).toBe(1)
    expect(reasons(a).sort()).toEqual(['a returned', 'b outlier'])
    expect(reasons(b).sort()).toEqual(['a returned', 'b returned'])
    expect(timers.size).toBe(1)
    for (const end of timers) end()
    expect(reasons(a).sort()).toEqual(['a returned', 'b returned'])
    expect(a.diagnostics().services.outliers).toBe(0)
  })

  test('closing the registry ends a back-off, and calls in flight no longer count', async () => {
    const { clock, timers } = holdTimers(7_777)
    const a = await alone({ clock, outlierErrors: 1, outlierBackoffMs: 7_777 })
    a.register(S)
    const selector = a.select('MasterData')
    const [first, second] = [selector.acquire(), selector.acquire()]
    first.report('error')
    expect(timers.size).toBe(1)
    await a.close()
    expect(timers.size).toBe(0)
    second.report('error')
    expect(timers.size).toBe(0)
    expect(a.diagnostics().services.outliers).toBe(0)
    expect(selector.acquire().result).toEqual({ ok: false, error: 'noservice', degraded: false })
  })

  test('every kind of lookup can use a key', async () => {
    const a = await alone()
    for (let count = 0; count < 4; count++) a.register(S)
    const options = { balance: 'hash', key: 'user-1' } as const
    const answer = a.lookup('MasterData', undefined, options)
    expect(a.select('MasterData', undefined, { balance: 'hash' }).next('user-1')).toBe(answer)
    expect(a.select('MasterData', undefined, options).acquire().result).toBe(answer)
    expect(await a.waitFor('MasterData', undefined, options)).toBe(answer.ok && answer.service)
    expect(a.explain('MasterData', undefined, { balance: 'hash' })[0]?.text).toContain(
      'its share of the keys',
    )
    await expect(a.waitFor('MasterData', undefined, { balance: 'hash' })).rejects.toMatchObject({
      code: 'ROLLCALL_INVALID_ARGUMENT',
    })
  })
})

describe('reading', () => {
  test('services returns a sorted list, and prints as a table', async () => {
    const a = await alone({ zone: 'eu' })
    a.register({ name: 'b', version: '1.2.0' })
    a.register({ name: 'b', version: '1.10.0', address: 'host:80' })
    a.register({ name: 'a', version: '0.1.0', state: 'draining' })
    const services = a.services()
    expect(services.map(({ name, version }) => `${name} ${version}`)).toEqual([
      'a 0.1.0',
      'b 1.10.0',
      'b 1.2.0',
    ])
    expect(Array.isArray(services)).toBe(true)
    expect(Object.isFrozen(services)).toBe(true)
    expect(JSON.parse(JSON.stringify(services))).toHaveLength(3)
    expect(inspect(services).split('\n')).toEqual([
      'name  version  state     node  address  zone',
      'a     0.1.0    draining  a              eu',
      'b     1.10.0   ready     a     host:80  eu',
      'b     1.2.0    ready     a              eu',
    ])
    expect(inspect(a.services('Nothing'))).toBe('(no services)')
    expect(a.services('b').map(({ version }) => version)).toEqual(['1.10.0', '1.2.0'])
    expect(a.services('b', { node: 'a' })).toEqual(a.services('b', { node: a.tracker.id }))
    expect(a.services('b', { node: 'other' })).toEqual([])
    expect(() => a.services('')).toThrow(expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT' }))
  })

  test('callOptions returns the options of the function, or else those of the service', async () => {
    const [a, b] = await pair()
    const handle = a.register({
      ...S,
      timeoutMs: 900,
      functions: { 'get/1': { retry: { limit: 2, afterMs: 5 } } },
    })
    await b.waitFor('MasterData')
    const options = async (fn: string): Promise<unknown> => b.callOptions(await b.waitFor('MasterData'), fn)
    expect(await options('get/1')).toEqual({ timeoutMs: 900, retry: { limit: 2, afterMs: 5 } })
    expect(await options('put/2')).toEqual({ timeoutMs: 900, retry: { limit: 0, afterMs: 0 } })
    expect(await options('toString/0')).toEqual({ timeoutMs: 900, retry: { limit: 0, afterMs: 0 } })
    handle.update({ timeoutMs: 100 })
    await waitFor(async () =>
      expect(await options('get/1')).toEqual({ timeoutMs: 100, retry: { limit: 2, afterMs: 5 } }),
    )
    expect(() => b.callOptions(handle.instance, 'get')).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT' }),
    )
  })

  test('nothing is kept of a service that is gone, not even which instance is next', async () => {
    const a = await alone({ random: { next: () => 0 } })
    const turn = (): string => {
      const handles = ['1.0.0+a', '1.0.0+b'].map((version) => a.register({ ...S, version }))
      const answer = brief(a.lookup('MasterData', '~> 1.0'))
      for (const handle of handles) handle.unregister()
      return answer
    }
    expect([turn(), turn()]).toEqual(['1.0.0+a a', '1.0.0+a a'])
  })

  test('lookupAll takes the filters of lookup, but not its balance', async () => {
    const a = await alone()
    a.register({ ...S, state: 'unready' })
    a.register({ ...S, version: '1.0.0' })
    expect(a.lookupAll('MasterData').map(({ version }) => version)).toEqual(['1.0.0'])
    expect(a.lookupAll('MasterData', '*', { state: 'any' })).toHaveLength(2)
    expect(a.lookupAll('Nothing')).toEqual([])
    expect(() => a.lookupAll('MasterData', '*', { balance: 'first' } as object)).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT' }),
    )
    expect(() => a.lookupAll('MasterData', '~> x')).toThrow(
      expect.objectContaining({ code: 'ROLLCALL_INVALID_REQUIREMENT' }),
    )
  })

  test('the option compat says what a bare version means', async () => {
    const a = await alone({ compat: '>= 1.0.0' })
    a.register({ ...S, version: '1.5.0' })
    expect(brief(a.lookup('MasterData', '9.0.0'))).toBe('1.5.0 a')
    expect(brief(a.lookup('MasterData', '== 9.0.0'))).toBe('noversion')
  })
})

describe('the end', () => {
  test('close ends all registrations and lookups, and can be called twice', async () => {
    const a = await alone()
    const handle = a.register(S)
    const selector = a.select('MasterData')
    expect(selector.next().ok).toBe(true)
    const closing = a.close()
    expect(a.close()).toBe(closing)
    await closing
    expect(a.closed).toBe(true)
    expect(handle.active).toBe(false)
    handle.unregister()
    expect(brief(a.lookup('MasterData'))).toBe('noservice')
    expect(brief(selector.next())).toBe('noservice')
    expect(() => a.register(S)).toThrow(expect.objectContaining({ code: 'ROLLCALL_CLOSED' }))
    for (const event of ['diff', 'node_up', 'node_purged', 'error'] as const) {
      expect(a.tracker.listenerCount(event)).toBe(0)
    }
  })

  test('when the tracker closes itself, pending waits reject with its error, and the error stays uncaught', async () => {
    const a = await alone()
    const waiting = expect(a.waitFor('MasterData')).rejects.toMatchObject({
      code: 'ROLLCALL_IDENTITY_CONFLICT',
    })
    const failure = { code: 'ROLLCALL_IDENTITY_CONFLICT' }
    const uncaught = once(process, 'uncaughtException')
    const others = process.listeners('uncaughtException').slice(0, -1)
    for (const other of others) process.off('uncaughtException', other)
    EventEmitter.prototype.emit.call(a.tracker, 'error', failure)
    expect(await uncaught).toEqual([failure, 'uncaughtException'])
    for (const other of others) process.on('uncaughtException', other)
    await waiting
    expect(a.closed).toBe(true)
  })
})

test.each([
  [{ logger: {} }, 'logger'],
  [{ logger: null }, 'logger'],
  [{ prerelease: 'maybe' }, 'prerelease'],
  [{ outlierErrors: 0 }, 'outlierErrors'],
  [{ stale: 'keep' }, 'stale'],
  [{ maxStaleMs: 0 }, 'maxStaleMs'],
  [{ maxStaleMs: Infinity }, 'maxStaleMs'],
  [{ outlierErrors: 1.5 }, 'outlierErrors'],
  [{ outlierErrors: '5' }, 'outlierErrors'],
  [{ outlierBackoffMs: 0 }, 'outlierBackoffMs'],
  [{ outlierBackoffMs: Infinity }, 'outlierBackoffMs'],
  [{ outlierBackoffMs: 5_000, maxOutlierBackoffMs: 4_999 }, 'at least outlierBackoffMs (5000)'],
  [{ maxOutlierBackoffMs: Infinity }, 'maxOutlierBackoffMs'],
  [{ compat: '2.1.0' }, 'compat'],
  [{ compat: null }, 'compat'],
])('the options %o are refused before anything starts', async (options, option) => {
  const transport = memoryTransport(new MemoryNetwork())
  const starting = vi.spyOn(transport, 'start')
  await expect(createRegistry({ transport, ...(options as object) })).rejects.toMatchObject({
    code: 'ROLLCALL_INVALID_OPTION',
    message: expect.stringContaining(option) as string,
  })
  expect(starting).not.toHaveBeenCalled()
})

test('console can be the logger', async () => {
  const info = vi.spyOn(console, 'info').mockImplementation(() => undefined)
  const a = await alone({ logger: console })
  a.register(S)
  expect(info).toHaveBeenCalledWith(expect.stringContaining('MasterData 2.1.0 became available on a'))
  info.mockRestore()
})

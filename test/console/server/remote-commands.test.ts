import { describe, expect, test } from 'vitest'
import { runCommand, failureOf } from '../../../src/console/server/remote-commands.ts'
import { RollcallError } from '../../../src/base/errors.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import type { Instance } from '../../../src/registry/api/types.ts'
import { createPubSub } from '../../../src/pubsub/index.ts'
import { startRegistry } from '../fixtures.ts'

type Values = AsyncIterator<unknown, undefined>

const never = new AbortController().signal

/** Runs a command. Returns its values after a round trip through JSON. */
async function run(registry: Registry, command: string, args: object = {}): Promise<unknown[]> {
  const values: unknown[] = []
  for await (const value of await runCommand(registry, command, args as Record<string, unknown>, never)) {
    values.push(JSON.parse(JSON.stringify(value)))
  }
  return values
}

async function iterate(
  registry: Registry,
  command: string,
  args: object = {},
  signal = never,
): Promise<Values> {
  const values = await runCommand(registry, command, args as Record<string, unknown>, signal)
  return (values as AsyncIterable<unknown, undefined>)[Symbol.asyncIterator]()
}

test('services returns all services, or filters them by name or node', async () => {
  const registry = await startRegistry({ prerelease: 'exclude' })
  registry.register({ name: 'Orders', version: '1.2.0' })
  registry.register({ name: 'Orders', version: '2.0.0-rc.1', state: 'unready' })
  registry.register({ name: 'Mail', version: '1.0.0' })
  const versions = async (args: object): Promise<unknown[]> =>
    (await run(registry, 'services', args)).map((each) => (each as Instance).version)
  expect(await versions({})).toEqual(['1.0.0', '2.0.0-rc.1', '1.2.0'])
  expect(await versions({ name: 'Orders' })).toEqual(['2.0.0-rc.1', '1.2.0'])
  expect(await versions({ name: 'Orders', node: 'other' })).toEqual([])
  expect(await versions({ node: 'billing-1' })).toHaveLength(3)
  expect(await versions({ node: 'other' })).toEqual([])
})

test('a tracker without a registry answers pubsubs, but no question about services', async () => {
  const { tracker } = await startRegistry()
  createPubSub(tracker, { name: 'chat' })
  expect(await run(tracker, 'pubsubs')).toMatchObject([
    { name: 'chat', members: [{ nodeName: 'billing-1' }] },
  ])
  expect(await run(tracker, 'pubsubs', { name: 'other', timeoutMs: 2_000 })).toEqual([])
  await expect(run(tracker, 'history')).rejects.toThrow('needs a registry')
})

test('nodes, lookup and explain return the same as the registry', async () => {
  const registry = await startRegistry()
  registry.register({ name: 'Orders', version: '1.2.0', zone: 'a' })
  const query = { name: 'Orders', requirement: '~> 1.0', options: { state: 'ready', zone: 'a' } }
  expect(await run(registry, 'nodes')).toMatchObject([{ name: 'billing-1', self: true }])
  expect(await run(registry, 'lookup', query)).toMatchObject([{ ok: true, service: { version: '1.2.0' } }])
  expect(await run(registry, 'lookup', { ...query, requirement: '~> 2.0' })).toEqual([
    { ok: false, error: 'noversion', degraded: false },
  ])
  expect(await run(registry, 'explain', { ...query, requirement: '~> 2.0' })).toMatchObject([
    { returned: false, reason: 'version' },
  ])
  expect(await run(registry, 'lookup', { ...query, options: { state: 'draining' } })).toMatchObject([
    { error: 'noinstance' },
  ])
})

test('watch yields the current snapshot and one per change, until it is aborted', async () => {
  const registry = await startRegistry()
  const abort = new AbortController()
  const watch = await iterate(registry, 'watch', { name: 'Orders', options: { state: 'any' } }, abort.signal)
  expect((await watch.next()).value).toMatchObject({ service: 'Orders', instances: [] })
  const next = watch.next()
  registry.register({ name: 'Orders', version: '1.2.0', state: 'unready' })
  expect((await next).value).toMatchObject({ instances: [{ version: '1.2.0' }] })
  const last = watch.next()
  abort.abort()
  await expect(last).rejects.toThrow('aborted')
})

test('events yields all new events, and removes its listeners at the end', async () => {
  const registry = await startRegistry()
  const before = countListeners(registry)
  const abort = new AbortController()
  const events = await iterate(registry, 'events', {}, abort.signal)
  const first = events.next()
  expect(countListeners(registry)).toBeGreaterThan(before)
  const registration = registry.register({ name: 'Orders', version: '1.2.0' })
  registration.update({ weight: 2 })
  registration.unregister()
  expect((await first).value).toMatchObject({
    event: 'service_up',
    data: { instance: { name: 'Orders', weight: 1 } },
  })
  expect((await events.next()).value).toMatchObject({
    event: 'service_changed',
    data: { instance: { weight: 2 }, previous: { weight: 1 } },
  })
  expect((await events.next()).value).toMatchObject({
    event: 'service_down',
    data: { reason: 'unregistered' },
  })
  const last = events.next()
  abort.abort()
  await expect(last).rejects.toThrow('aborted')
  expect(countListeners(registry)).toBe(before)
})

/** Counts all listeners of the registry and its tracker. */
const countListeners = (registry: Registry): number =>
  registry.eventNames().reduce((sum, event) => sum + registry.listenerCount(event), 0) +
  registry.tracker.eventNames().reduce((sum, event) => sum + registry.tracker.listenerCount(event), 0)

test('events of the tracker have named fields, and errors are plain data', async () => {
  const registry = await startRegistry()
  const events = await iterate(registry, 'events')
  const first = events.next()
  const fire = Reflect.get(registry.tracker, 'dispatch') as (event: string, payload: object) => void
  fire.call(registry.tracker, 'rejected', { from: 'n1', code: 'ROLLCALL_FRAME_INVALID', message: 'why' })
  fire.call(registry.tracker, 'problem', {
    where: 'host:80',
    error: new RollcallError('ROLLCALL_PEER_UNREACHABLE', 'why'),
  })
  expect((await first).value).toMatchObject({
    event: 'rejected',
    data: { from: 'n1', code: 'ROLLCALL_FRAME_INVALID', message: 'why' },
  })
  expect(JSON.parse(JSON.stringify((await events.next()).value))).toMatchObject({
    event: 'problem',
    data: { where: 'host:80', error: { code: 'ROLLCALL_PEER_UNREACHABLE', message: 'why' } },
  })
  await registry.close()
})

test('events sends all events of one turn, however many there are', async () => {
  const registry = await startRegistry({ maxEntriesPerNode: 20_000 })
  const events = await iterate(registry, 'events')
  const first = events.next()
  for (let each = 0; each < 20_000; each++) registry.register({ name: `s${each}`, version: '1.0.0' })
  await first
  for (let each = 1; each < 20_000; each++) await events.next()
  expect((await events.return?.())?.done).toBe(true)
})

async function drainAll(values: Values): Promise<void> {
  while ((await values.next()).done !== true);
}

test.each(['watch', 'events'])('%s fails when the registry closes', async (command) => {
  const registry = await startRegistry()
  const values = await iterate(registry, command, command === 'watch' ? { name: 'Orders' } : {})
  const first = values.next()
  await registry.close()
  await first.catch(() => undefined)
  await expect(Promise.all([first, drainAll(values)])).rejects.toThrow(
    expect.objectContaining({ code: 'ROLLCALL_CLOSED' }),
  )
})

describe('drain', () => {
  test('drains all registrations, and returns when they are removed', async () => {
    const registry = await startRegistry()
    registry.register({ name: 'Orders', version: '1.2.0' })
    registry.register({ name: 'Mail', version: '1.0.0' })
    const drained = run(registry, 'drain', { graceMs: 30, settleMs: 0 })
    await Promise.resolve()
    expect(registry.services().map(({ state }) => state)).toEqual(['draining', 'draining'])
    expect(await drained).toMatchObject([{ name: 'Orders', state: 'draining' }, { name: 'Mail' }])
    expect(registry.services()).toEqual([])
    expect(registry.closed).toBe(false)
  })

  test('drains only registrations with this name', async () => {
    const registry = await startRegistry()
    registry.register({ name: 'Orders', version: '1.2.0' })
    registry.register({ name: 'Mail', version: '1.0.0' })
    expect(await run(registry, 'drain', { name: 'Mail', graceMs: 0 })).toMatchObject([{ name: 'Mail' }])
    expect(registry.services()).toMatchObject([{ name: 'Orders', state: 'ready' }])
    expect(await run(registry, 'drain', { name: 'Nothing' })).toEqual([])
  })
})

test('metrics returns Prometheus text, also at the second call', async () => {
  const registry = await startRegistry()
  registry.register({ name: 'Orders', version: '1.2.0' })
  const [first] = await run(registry, 'metrics')
  expect(first).toContain('\nrollcall_instances{service="Orders",state="ready"} 1\n')
  registry.register({ name: 'Orders', version: '1.3.0' })
  const [second] = await run(registry, 'metrics')
  expect(second).toContain('\nrollcall_instance_ups_total 1\n')
})

describe('invalid commands are rejected', () => {
  test.each([
    ['evaluate', {}, 'The command is "evaluate": must be one of services, nodes, '],
    ['__proto__', {}, 'The command is "__proto__"'],
    ['nodes', { name: 'X' }, 'The command nodes has an unknown field "name"'],
    ['lookup', {}, 'must not be empty'],
    ['lookup', { name: 1 }, 'must be a string'],
    ['lookup', { name: null }, 'must be a string'],
    ['lookup', { name: 'X', options: { zoen: 'a' } }, 'there is no option "zoen"'],
    ['lookup', { name: 'X', options: 'zone' }, 'must be an object'],
    ['watch', { name: 'X', options: { zone: 'a' } }, 'there is no option "zone"'],
    ['explain', { name: 'X', requirement: 'not one' }, 'not one'],
    ['services', { name: '' }, 'must not be empty'],
  ])('%s %j', async (command, args, message) => {
    const registry = await startRegistry()
    await expect(run(registry, command, args)).rejects.toThrow(message)
    await expect(run(registry, command, args)).rejects.toBeInstanceOf(RollcallError)
  })

  test('a drain with an invalid option drains nothing', async () => {
    const registry = await startRegistry()
    registry.register({ name: 'Orders', version: '1.2.0' })
    await expect(run(registry, 'drain', { graceMs: 'long' })).rejects.toThrow('The option graceMs')
    expect(registry.services()).toMatchObject([{ state: 'ready' }])
  })
})

test('a failure has the code of its error, or ROLLCALL_CONSOLE_FAILED', () => {
  expect(failureOf(new RollcallError('ROLLCALL_CLOSED', 'why'))).toEqual({
    kind: 'failure',
    code: 'ROLLCALL_CLOSED',
    message: 'why',
  })
  expect(failureOf(new TypeError('x is not a function'))).toEqual({
    kind: 'failure',
    code: 'ROLLCALL_CONSOLE_FAILED',
    message: 'TypeError: x is not a function',
  })
})

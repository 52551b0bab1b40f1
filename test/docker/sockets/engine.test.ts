import { expect, onTestFinished, test } from 'vitest'
import { readEngineAddress } from '../../../src/docker/engine-address.ts'
import { Engine } from '../../../src/docker/engine.ts'
import { stall } from '../../support/stall.ts'
import { containerWith, WEB } from '../containers.ts'
import { FakeEngine } from './fake-engine.ts'

async function setUp(timeoutMs?: number) {
  const fake = new FakeEngine()
  fake.set(containerWith(WEB))
  const engine = new Engine(readEngineAddress({ engine: await fake.listen(), env: {} }), timeoutMs)
  const controller = new AbortController()
  onTestFinished(() => controller.abort())
  return { fake, engine, signal: controller.signal }
}

test.each<[string, string | undefined, (path: string) => number | undefined, string]>([
  ['an older engine', '1.41', () => undefined, '/v1.41'],
  ['a newer engine', '1.100', () => undefined, '/v1.44'],
  [
    'an engine that has dropped our version',
    '1.70',
    (path) => (path.startsWith('/v1.44') ? 400 : undefined),
    '/v1.70',
  ],
  ['an engine that tells no version', undefined, () => undefined, ''],
  ['a filter that forbids /_ping', '1.52', (path) => (path === '/_ping' ? 403 : undefined), ''],
  ['a filter that forbids versions', '1.52', (path) => (path.startsWith('/v') ? 403 : undefined), ''],
  ['a filter that forbids /info', '1.52', (path) => (path.endsWith('/info') ? 403 : undefined), '/v1.44'],
])('the version of the API with %s', async (_, version, refusalOf, prefix) => {
  const { fake, engine, signal } = await setUp()
  Object.assign(fake, { version, refusalOf })
  await engine.connect(signal)
  expect(await engine.list(() => true, signal)).toEqual(['c1'])
  await engine.inspect('c1', signal)
  expect(fake.requests.slice(-5)).toEqual(
    ['/info', '/events', '/containers/json', '/containers/c1/json', '/networks/bridge'].map(
      (path) => `GET ${prefix}${path}`,
    ),
  )
})

test('each connection agrees on the version again', async () => {
  const { fake, engine, signal } = await setUp()
  await engine.connect(signal)
  fake.version = '1.43'
  await engine.connect(signal)
  expect(fake.requests.at(-1)).toBe('GET /v1.43/events')
})

test('an engine that refuses every version is an error', async () => {
  const { fake, engine, signal } = await setUp()
  fake.refusalOf = (path) => (path === '/_ping' ? undefined : 403)
  await expect(engine.connect(signal)).rejects.toThrow('the status 403')
})

test('a request has a deadline, but the stream of events may be silent for longer', async () => {
  const { fake, engine, signal } = await setUp(1_000)
  const { events } = await engine.connect(signal)
  fake.held = []
  await expect(engine.inspect('c1', signal)).rejects.toThrow('no answer within 1000 ms')
  fake.emit('c1', 'pause')
  expect((await events[Symbol.asyncIterator]().next()).value).toMatchObject({ action: 'pause' })
})

test('a stall of this process does not count against the engine', async () => {
  const { engine, signal } = await setUp(500)
  const inspection = engine.inspect('c1', signal)
  stall(600)
  expect(await inspection).toMatchObject({ Id: 'c1' })
})

test('an engine that is silent about a network delays only the first inspection', async () => {
  const { fake, engine, signal } = await setUp(2_000)
  fake.ignoresNetworks = true
  await engine.connect(signal)
  await engine.inspect('c1', signal)
  await engine.inspect('c1', signal)
  // The second request for the network is still open, so there is no third one.
  await engine.inspect('c1', signal)
  expect(fake.requests.filter((request) => request.includes('/networks/'))).toHaveLength(2)
})

test('an engine that refuses to describe a network is asked once for each connection', async () => {
  const { fake, engine, signal } = await setUp()
  const task = containerWith({ ...WEB, 'com.docker.swarm.task.id': 'a1' })
  fake.set({ ...task, NetworkSettings: { Networks: { shop: { NetworkID: 'n1' } } } })
  fake.refusalOf = (path) => (path.includes('/networks/') ? 403 : undefined)
  for (const asked of [1, 2]) {
    await engine.connect(signal)
    await engine.inspect('c1', signal)
    await engine.inspect('c1', signal)
    expect(fake.requests.filter((request) => request.includes('/networks/'))).toHaveLength(asked)
  }
})

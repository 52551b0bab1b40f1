import * as fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import type { Snapshot } from '../../../src/registry/api/watches.ts'
import { until } from '../sse-client.ts'
import { settle } from '../../support/settle.ts'
import type { SseClient } from '../sse-client.ts'
import { BATCH_MS, HEARTBEAT_MS, StreamsFixture } from '../streams-fixture.ts'

const S = { name: 's', version: '1.0.0' }

const snapshots = (reader: SseClient): Snapshot[] =>
  reader.events.map(({ data }) => JSON.parse(data) as Snapshot)
const versions = (reader: SseClient): string[] =>
  snapshots(reader).map(({ instances }) => instances.map(({ version }) => version).join())

test('a change reaches many watches over several turns of the event loop', async () => {
  await using fixture = await StreamsFixture.open()
  const readers = Array.from({ length: 300 }, () => fixture.request('/v1/watch/s'))
  const countWith = (events: number) => readers.filter((reader) => reader.events.length === events).length
  await until(() => countWith(1) === readers.length)
  fixture.registry.register(S)
  await new Promise(setImmediate)
  expect(countWith(2)).toBeLessThanOrEqual(100)
  await until(() => countWith(2) === readers.length)
})

describe('a watch', () => {
  test('sends the current snapshot of the registry as JSON, then one after every change', async () => {
    await using fixture = await StreamsFixture.open()
    const { registry } = fixture
    registry.register({ ...S, metadata: { text: 'a\n\u2028b' } })
    const reader = fixture.request('/v1/watch/s')
    await until(() => reader.events.length === 1)
    const loop = registry.watch('s')[Symbol.asyncIterator]()
    const { value } = (await loop.next()) as { value: Snapshot }
    expect(reader.data(0)).toEqual(JSON.parse(JSON.stringify(value)))
    expect(reader.events[0]).toMatchObject({ event: 'snapshot', id: `${value.epoch}:${value.revision}` })
    registry.register({ ...S, version: '2.0.0' })
    await until(() => reader.events.length === 2)
    expect(versions(reader)).toEqual(['1.0.0', '2.0.0,1.0.0'])
    expect(reader.retryMs).toBe(1_000)
    expect(reader.parseErrors).toEqual([])
  })

  test('has headers that stop caches and proxies from storing or buffering it', async () => {
    await using fixture = await StreamsFixture.open()
    const reader = fixture.request('/v1/watch/s')
    await until(() => reader.response !== undefined)
    expect(reader.response).toMatchObject({ statusCode: 200 })
    expect(reader.response!.headers).toMatchObject({
      'content-type': 'text/event-stream',
      'cache-control': 'no-store, no-transform',
      'x-accel-buffering': 'no',
      connection: 'close',
    })
  })

  test('accepts a version requirement and hostile names', async () => {
    await using fixture = await StreamsFixture.open()
    for (const name of ['__proto__', 'a/b?c&d', '<script>', 'a\u2028b', '🦊']) {
      const one = fixture.registry.register({ name, version: '1.0.0' })
      fixture.registry.register({ name, version: '2.0.0' })
      const reader = fixture.request(
        `/v1/watch/${encodeURIComponent(name)}?version=${encodeURIComponent('~> 1.0')}`,
      )
      await until(() => reader.events.length === 1)
      expect(reader.data(0)).toMatchObject({ service: name, instances: [{ version: '1.0.0' }] })
      one.unregister()
      await until(() => reader.events.length === 2)
      expect(reader.data(1)).toMatchObject({ service: name, instances: [] })
    }
  })

  test('an invalid requirement is rejected before anything is sent', async () => {
    await using fixture = await StreamsFixture.open()
    const reader = fixture.request('/v1/watch/s?version=nonsense')
    await until(() => reader.response !== undefined)
    expect(reader.response!.statusCode).toBe(400)
    expect(fixture.streams.size).toBe(0)
    expect(fixture.clock.pending).toBe(0)
  })

  test('encodes a snapshot once for all clients with the same query', async () => {
    await using fixture = await StreamsFixture.open()
    let written = 0
    fixture.registry.register(S)
    const readers = Array.from({ length: 20 }, () => fixture.request('/v1/watch/s'))
    await until(() => readers.every(({ events }) => events.length === 1))
    const plain = JSON.stringify.bind(JSON)
    const stringify = vi.spyOn(JSON, 'stringify').mockImplementation((value: unknown) => {
      written++
      return plain(value)
    })
    try {
      fixture.registry.register({ ...S, version: '2.0.0' })
      await until(() => readers.every(({ events }) => events.length === 2))
    } finally {
      stringify.mockRestore()
    }
    // One call is for the snapshot. The registry itself makes a few more.
    expect(written).toBeLessThan(10)
  })
})

describe('the last event id', () => {
  test('when the id is current, the next snapshot comes with the next change', async () => {
    await using fixture = await StreamsFixture.open()
    fixture.registry.register(S)
    const first = fixture.request('/v1/watch/s')
    await until(() => first.events.length === 1)
    const requests = [
      () => fixture.request('/v1/watch/s', { lastEventId: first.lastId }),
      () => fixture.request(`/v1/watch/s?lastEventId=${encodeURIComponent(first.lastId!)}`),
    ]
    for (const open of requests) {
      const reader = open()
      await until(() => reader.retryMs !== undefined)
      await settle()
      expect(reader.events).toEqual([])
      const registration = fixture.registry.register(S)
      await until(() => reader.events.length === 1)
      expect(reader.names).toEqual(['snapshot'])
      registration.unregister()
      await settle()
    }
  })

  test('when the id is older, the current snapshot comes immediately', async () => {
    await using fixture = await StreamsFixture.open()
    fixture.registry.register(S)
    const first = fixture.request('/v1/watch/s')
    await until(() => first.events.length === 1)
    fixture.registry.register({ ...S, version: '2.0.0' })
    const reader = fixture.request('/v1/watch/s', { lastEventId: first.lastId })
    await until(() => reader.events.length === 1)
    expect(reader.names).toEqual(['snapshot'])
    expect(versions(reader)).toEqual(['2.0.0,1.0.0'])
  })

  test('when the registry was frozen since, the current snapshot comes immediately, and again after its end', async () => {
    await using fixture = await StreamsFixture.open()
    fixture.registry.register(S)
    let last = fixture.request('/v1/watch/s')
    await until(() => last.events.length === 1)
    for (const [change, degraded] of [
      ['freeze', true],
      ['unfreeze', false],
    ] as const) {
      last.disconnect()
      fixture.registry[change]()
      const reader = fixture.request('/v1/watch/s', { lastEventId: last.lastId })
      await until(() => reader.events.length === 1)
      expect(reader.data(0)).toMatchObject({ degraded, reset: false })
      last = reader
    }
  })

  test('clients that return at the same time share one encoded snapshot', async () => {
    await using fixture = await StreamsFixture.open()
    fixture.registry.register(S)
    const stringify = vi.spyOn(JSON, 'stringify')
    const readers = Array.from({ length: 20 }, () =>
      fixture.request('/v1/watch/s', { lastEventId: 'another-process:1' }),
    )
    await until(() => readers.every(({ events }) => events.length === 1))
    const resets = stringify.mock.calls.filter(([value]) => (value as Partial<Snapshot>).reset === true)
    stringify.mockRestore()
    expect(resets).toHaveLength(1)
  })

  test('when the id is too old, unknown or invalid, the current snapshot comes once, as reset', async () => {
    await using old = await StreamsFixture.open()
    const before = old.request('/v1/watch/s')
    await until(() => before.events.length === 1)
    await using fixture = await StreamsFixture.open()
    const first = fixture.request('/v1/watch/s')
    await until(() => first.events.length === 1)
    for (let n = 0; n <= 1_024; n++) fixture.registry.register({ ...S, name: `once-${n}` }).unregister()
    const { epoch } = snapshots(first)[0]!
    for (const lastEventId of [
      before.lastId,
      first.lastId,
      `${epoch}:999999`,
      `${epoch}:-1`,
      ':',
      'nonsense',
    ]) {
      const reader = fixture.request('/v1/watch/s', { lastEventId })
      await until(() => reader.events.length === 1)
      expect(reader.names).toEqual(['reset'])
      expect(reader.data(0)).toMatchObject({ reset: true, instances: [] })
      const registration = fixture.registry.register(S)
      await until(() => reader.events.length === 2)
      expect(reader.names).toEqual(['reset', 'snapshot'])
      registration.unregister()
      reader.disconnect()
    }
  })
})

test('a slow client skips most of 10,000 changes and gets the last', async () => {
  await using fixture = await StreamsFixture.open()
  const handle = fixture.registry.register({ ...S, metadata: { text: 'x'.repeat(1_000) } })
  const reader = fixture.request('/v1/watch/s')
  await until(() => reader.events.length === 1)
  reader.pause()
  for (let turn = 1; turn <= 10_000; turn++) {
    handle.update({ weight: turn })
    if (turn % 10 === 0) await new Promise(setImmediate)
  }
  reader.resume()
  await until(() => snapshots(reader).at(-1)?.instances[0]?.weight === 10_000)
  await settle()
  // The client received only what the buffers of the connection could store, at 1.4 KB per snapshot.
  expect(reader.events.length).toBeLessThan(150)
  expect(snapshots(reader).at(-1)?.instances[0]?.weight).toBe(10_000)
  const weights = snapshots(reader).map(({ instances }) => instances[0]!.weight)
  expect(weights).toEqual([...weights].sort((a, b) => a - b))
})

test('no change during the start of a watch is lost or sent twice', async () => {
  await using fixture = await StreamsFixture.open()
  await fc.assert(
    fc.property(fc.array(fc.nat(3), { minLength: 1, maxLength: 20 }), async (pauses) => {
      const name = 't'
      const handles = [fixture.registry.register({ ...S, name, weight: 0 })]
      const reader = fixture.request('/v1/watch/t')
      for (const [at, turns] of pauses.entries()) {
        for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate)
        handles[0]!.update({ weight: at + 1 })
      }
      await until(() => snapshots(reader).at(-1)?.instances[0]?.weight === pauses.length)
      await settle()
      const revisions = snapshots(reader).map(({ revision }) => revision)
      expect(revisions).toEqual([...new Set(revisions)].sort((a, b) => a - b))
      reader.disconnect()
      handles[0]!.unregister()
    }),
    { numRuns: 30 },
  )
})

test('a slow client receives a complete snapshot of 2 MB', async () => {
  await using fixture = await StreamsFixture.open()
  for (let n = 0; n < 200; n++) fixture.registry.register({ ...S, metadata: { text: 'x'.repeat(10_000) } })
  const reader = fixture.request('/v1/watch/s')
  await until(() => reader.response !== undefined)
  reader.pause()
  await fixture.clock.pass(HEARTBEAT_MS)
  reader.resume()
  await until(() => reader.events.length === 1)
  expect(snapshots(reader)[0]?.instances).toHaveLength(200)
  expect(reader.parseErrors).toEqual([])
})

describe('the end of a watch', () => {
  test('a client that disconnects releases its watch immediately', async () => {
    await using fixture = await StreamsFixture.open()
    const { registry } = fixture
    const watch = registry.watch.bind(registry)
    const iterators: AsyncIterator<Snapshot, undefined>[] = []
    vi.spyOn(registry, 'watch').mockImplementation((...parameters) => {
      const created = watch(...parameters)
      const iterator = created[Symbol.asyncIterator]()
      iterators.push(iterator)
      return { ...created, [Symbol.asyncIterator]: () => iterator }
    })
    const [idle, slow] = [fixture.request('/v1/watch/s'), fixture.request('/v1/watch/s')]
    await until(() => [idle, slow].every(({ events }) => events.length === 1))
    slow.pause()
    for (let n = 0; n < 100; n++) {
      registry.register({ ...S, metadata: { text: 'x'.repeat(10_000) } })
      await settle()
    }
    expect(fixture.streams.size).toBe(2)
    for (const reader of [idle, slow]) reader.disconnect()
    await until(() => fixture.streams.size === 0)
    await fixture.clock.pass(BATCH_MS)
    expect(fixture.clock.pending).toBe(0)
    expect(await Promise.all(iterators.map((iterator) => iterator.next()))).toEqual(
      iterators.map(() => ({ done: true, value: undefined })),
    )
  })

  test('when the registry closes, all clients get the last snapshot, slow ones too', async () => {
    await using fixture = await StreamsFixture.open()
    const [fast, slow] = [fixture.request('/v1/watch/s'), fixture.request('/v1/watch/s')]
    await until(() => [fast, slow].every(({ events }) => events.length === 1))
    slow.pause()
    const handle = fixture.registry.register({ ...S, metadata: { text: 'x'.repeat(5_000) } })
    for (let weight = 1; weight <= 100; weight++) {
      handle.update({ weight })
      await settle()
    }
    handle.update({ weight: 101 })
    await fixture.registry.close()
    await until(() => fast.isClosed)
    expect(snapshots(fast).at(-1)?.instances[0]?.weight).toBe(101)
    slow.resume()
    await until(() => slow.isClosed)
    expect(snapshots(slow).at(-1)?.instances[0]?.weight).toBe(101)
    expect(slow.events.length).toBeLessThan(50)
    expect(fixture.streams.size).toBe(0)
    expect(fixture.clock.pending).toBe(0)
  })
})

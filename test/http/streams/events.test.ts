import { EventEmitter } from 'node:events'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { until } from '../sse-client.ts'
import { settle } from '../../support/settle.ts'
import type { SseClient } from '../sse-client.ts'
import { BATCH_MS, HEARTBEAT_MS, StreamsFixture } from '../streams-fixture.ts'

const S = { name: 's', version: '1.0.0' }

/** Emits an event of a registry or its tracker. */
const fire = (emitter: object, event: string, ...payload: unknown[]): void =>
  void EventEmitter.prototype.emit.call(emitter as EventEmitter, event, ...payload)

const epochOf = (reader: SseClient): string => reader.lastId!.split(':')[0]!
const numbers = (reader: SseClient): number[] => reader.events.map(({ id }) => Number(id?.split(':')[1]))

describe('events', () => {
  test('start with begin; a client that reads the registry after begin misses no change', async () => {
    await using fixture = await StreamsFixture.open()
    fixture.registry.register(S)
    const reader = fixture.request('/v1/events')
    await until(() => reader.events.length === 1)
    const epoch = epochOf(reader)
    // Events before the first client are not logged.
    expect(reader.events[0]).toMatchObject({ event: 'begin', id: `${epoch}:0` })
    expect(reader.data(0)).toEqual({ epoch, number: 0 })
    const handle = fixture.registry.register({ ...S, name: 'next' })
    await fixture.clock.pass(BATCH_MS)
    expect(reader.events[1]).toMatchObject({ event: 'service_up', id: `${epoch}:1` })
    expect(reader.data(1)).toEqual({ instance: JSON.parse(JSON.stringify(handle.instance)) as unknown })
    const later = fixture.request('/v1/events')
    await until(() => later.events.length === 1)
    expect(later.data(0)).toEqual({ epoch, number: 1 })
  })

  test('come from the registry and its tracker, with named payload fields', async () => {
    await using fixture = await StreamsFixture.open()
    const { registry } = fixture
    const reader = fixture.request('/v1/events')
    await until(() => reader.events.length === 1)
    const handle = registry.register(S)
    handle.update({ weight: 2 })
    handle.unregister()
    registry.freeze()
    registry.unfreeze()
    fire(registry, 'service_stale', { name: 's' })
    const node = { id: 'b', name: 'b\n', addresses: [] }
    const fired: [string, object][] = [
      ['node_up', { node }],
      ['node_down', { node, reason: 'refused' }],
      ['node_dead', { node, reason: 'replaced' }],
      ['node_purged', { node }],
      ['node_suspected', { node, reason: 'unanswered' }],
      ['node_recovered', { node }],
      ['node_flapping', { node }],
      ['isolated', { silent: 3, known: 4 }],
      ['isolation_ended', { silent: 2, known: 4 }],
    ]
    for (const [event, payload] of fired) fire(registry.tracker, event, payload)
    await fixture.clock.pass(BATCH_MS)
    const received = reader.events
      .slice(1)
      .map(({ event, data }) => [event, JSON.parse(data) as object] as const)
    expect(received.slice(0, 3)).toMatchObject([
      ['service_up', { instance: { name: 's', weight: 1 } }],
      ['service_changed', { instance: { weight: 2 }, previous: { weight: 1 } }],
      ['service_down', { instance: { weight: 2 }, reason: 'unregistered' }],
    ])
    expect(received.filter(([event]) => event?.startsWith('service_') !== true).slice(0, 2)).toEqual([
      ['degraded', { reason: 'frozen' }],
      ['restored', { reason: 'frozen' }],
    ])
    expect(received).toContainEqual(['service_stale', { name: 's' }])
    // The registry reacts to tracker events with events of its own, so compare those of the tracker only.
    const ofTracker = received.filter(([event]) => /^(node|isol)/.test(event ?? ''))
    expect(ofTracker).toEqual(fired)
  })

  test('events of a burst are sent together after 10 ms', async () => {
    await using fixture = await StreamsFixture.open()
    const reader = fixture.request('/v1/events')
    await until(() => reader.events.length === 1)
    for (let n = 0; n < 10; n++) fixture.registry.register(S)
    await fixture.clock.pass(BATCH_MS - 1)
    expect(reader.events).toHaveLength(1)
    await fixture.clock.pass(1)
    expect(reader.events).toHaveLength(11)
    expect(fixture.clock.pending).toBe(1)
  })

  test('each registry has its own epoch, also in the same process', async () => {
    await using one = await StreamsFixture.open()
    await using other = await StreamsFixture.open()
    const readers = [one, other].map((fixture) => fixture.request('/v1/events'))
    await until(() => readers.every(({ events }) => events.length === 1))
    expect(new Set(readers.map(epochOf)).size).toBe(2)
  })
})

describe('the last event id', () => {
  test('after any number of broken connections, every event arrives once and in order', async () => {
    await using fixture = await StreamsFixture.open()
    const step = fc.constantFrom('event', 'event', 'pass', 'turn', 'leave', 'pause', 'resume')
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), async (steps) => {
        let reader = fixture.request('/v1/events')
        await until(() => reader.events.length === 1)
        const first = numbers(reader)[0]!
        const seen: number[] = []
        const reconnect = (): void => {
          seen.push(...numbers(reader))
          const { lastId } = reader
          reader.disconnect()
          reader = fixture.request('/v1/events', { lastEventId: lastId ?? lastSeen })
          lastSeen = lastId ?? lastSeen
        }
        let lastSeen = reader.lastId
        let fired = 0
        for (const step of steps) {
          if (step === 'event') {
            fire(fixture.registry, 'service_stale', { name: 'x'.repeat(1 + ((fired++ * 997) % 9_000)) })
          } else if (step === 'pass') await fixture.clock.pass(BATCH_MS)
          else if (step === 'turn') await new Promise(setImmediate)
          else if (step === 'leave') reconnect()
          else reader[step]()
        }
        reader.resume()
        reconnect()
        await fixture.clock.pass(BATCH_MS)
        seen.push(...numbers(reader))
        expect(seen).toEqual(Array.from({ length: fired + 1 }, (_, at) => first + at))
        reader.disconnect()
        await settle()
      }),
      { numRuns: 60 },
    )
    expect(fixture.streams.size).toBe(0)
  })

  test('an id that is too old, unknown or invalid gives a reset, then the new events', async () => {
    await using old = await StreamsFixture.open()
    await using fixture = await StreamsFixture.open()
    const [before, first] = [old.request('/v1/events'), fixture.request('/v1/events')]
    await until(() => [before, first].every(({ events }) => events.length === 1))
    const [epoch, firstId] = [epochOf(first), first.lastId]
    for (let n = 0; n <= 1_000; n++) fire(fixture.registry, 'service_stale', { name: 's' })
    await fixture.clock.pass(BATCH_MS)
    for (const lastEventId of [before.lastId, firstId, `${epoch}:1002`, `${epoch}:x`, ':', 'nonsense']) {
      const reader = fixture.request('/v1/events', { lastEventId })
      await until(() => reader.events.length > 0)
      expect(reader.events).toMatchObject([{ event: 'reset', id: `${epoch}:1001`, data: '{}' }])
      reader.disconnect()
    }
    const oldest = fixture.request(`/v1/events?lastEventId=${epoch}:1`)
    await until(() => oldest.events.length === 1_000)
    fire(fixture.registry, 'service_stale', { name: 's' })
    await fixture.clock.pass(BATCH_MS)
    expect(numbers(oldest)).toEqual(Array.from({ length: 1_001 }, (_, at) => at + 2))
  })
})

describe('slow clients', () => {
  test('a client that falls behind the log is disconnected, and others receive all events', async () => {
    await using fixture = await StreamsFixture.open({ maxBufferBytes: 100_000 })
    const [slow, fast] = [fixture.request('/v1/events'), fixture.request('/v1/events')]
    await until(() => [slow, fast].every(({ events }) => events.length === 1))
    slow.pause()
    let fired = 0
    while (fixture.streams.size === 2 && fired < 100) {
      fire(fixture.registry, 'service_stale', { name: 'x'.repeat(5_000) })
      fired++
      await fixture.clock.pass(BATCH_MS)
    }
    // The client can fall behind by as much as the log and the buffers of the connection store.
    expect(fired * 5_000).toBeGreaterThan(100_000)
    expect(fired * 5_000).toBeLessThan(350_000)
    expect(numbers(fast)).toEqual(Array.from({ length: fired + 1 }, (_, at) => at))
    slow.resume()
    await until(() => slow.isClosed)
    const back = fixture.request('/v1/events', { lastEventId: slow.lastId })
    await until(() => back.events.length > 0)
    expect(back.names).toEqual(['reset'])
  })

  test('a burst larger than the log resets all clients and disconnects none', async () => {
    await using fixture = await StreamsFixture.open()
    const reader = fixture.request('/v1/events')
    await until(() => reader.events.length === 1)
    for (let n = 0; n < 2_000; n++) fire(fixture.registry, 'service_stale', { name: 's' })
    await fixture.clock.pass(BATCH_MS)
    expect(reader.names).toEqual(['begin', 'reset'])
    fire(fixture.registry, 'service_stale', { name: 's' })
    await fixture.clock.pass(BATCH_MS)
    expect(numbers(reader)).toEqual([0, 2_000, 2_001])
    expect(reader.isClosed).toBe(false)
  })

  test('a client that reads nothing during two heartbeats is disconnected, a slow one is not', async () => {
    await using fixture = await StreamsFixture.open()
    const readers = [fixture.request('/v1/events'), fixture.request('/v1/events')] as const
    await until(() => readers.every(({ events }) => events.length === 1))
    for (const reader of readers) reader.pause()
    for (let n = 0; n < 60; n++) fire(fixture.registry, 'service_stale', { name: 'x'.repeat(10_000) })
    await fixture.clock.pass(BATCH_MS)
    const [stuck, slow] = readers
    for (let beat = 0; beat < 2; beat++) {
      expect(fixture.streams.size).toBe(2)
      // More events than the client has already buffered.
      for (let n = 0; n < 10; n++) await slow.readNext()
      await fixture.clock.pass(HEARTBEAT_MS)
    }
    expect(fixture.streams.size).toBe(1)
    slow.resume()
    await until(() => slow.events.length === 61)
    stuck.resume()
    await until(() => stuck.isClosed)
    expect(stuck.events.length).toBeLessThan(20)
  })
})

test('when the registry closes, the remaining events are sent before the stream ends', async () => {
  await using fixture = await StreamsFixture.open()
  const reader = fixture.request('/v1/events')
  await until(() => reader.events.length === 1)
  for (let n = 0; n < 20; n++) fire(fixture.registry, 'service_stale', { name: 'x'.repeat(5_000) })
  await fixture.registry.close()
  await until(() => reader.isClosed)
  expect(reader.events.length).toBe(21)
  expect(fixture.streams.size).toBe(0)
  expect(fixture.clock.pending).toBe(0)
})

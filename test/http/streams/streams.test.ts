import { createServer } from 'node:http'
import { describe, expect, test } from 'vitest'
import { Streams } from '../../../src/http/streams/streams.ts'
import { CountedClock } from '../../support/counted-clock.ts'
import { connectTo, SseClient, until } from '../sse-client.ts'
import { settle } from '../../support/settle.ts'
import { createSingleRegistry, HEARTBEAT_MS, countListeners, StreamsFixture } from '../streams-fixture.ts'

const PATHS = ['/v1/events', '/v1/watch/s']

const openAll = async (fixture: StreamsFixture): Promise<SseClient[]> => {
  const readers = PATHS.map((path) => fixture.request(path))
  await until(() => readers.every(({ events }) => events.length === 1))
  return readers
}

test('heartbeats are comments, sent to all clients by one timer', async () => {
  await using fixture = await StreamsFixture.open()
  const readers = await openAll(fixture)
  expect(fixture.clock.pending).toBe(1)
  await fixture.clock.pass(HEARTBEAT_MS - 1)
  expect(readers.map(({ comments }) => comments.length)).toEqual([0, 0])
  await fixture.clock.pass(1)
  expect(readers.map(({ comments }) => comments.length)).toEqual([1, 1])
  await fixture.clock.pass(3 * HEARTBEAT_MS)
  expect(readers.map(({ comments }) => comments.length)).toEqual([4, 4])
  expect(readers.map(({ events, isClosed }) => [events.length, isClosed])).toEqual([
    [1, false],
    [1, false],
  ])
  expect(fixture.clock.pending).toBe(1)
})

test('heartbeats stop with the last client and start again with the next', async () => {
  await using fixture = await StreamsFixture.open()
  const [one, other] = await openAll(fixture)
  one!.disconnect()
  await until(() => fixture.streams.size === 1)
  await fixture.clock.pass(HEARTBEAT_MS)
  expect(other!.comments).toHaveLength(1)
  other!.disconnect()
  await until(() => fixture.streams.size === 0)
  expect(fixture.clock.pending).toBe(0)
  const [next] = await openAll(fixture)
  await fixture.clock.pass(HEARTBEAT_MS)
  expect(next!.comments).toHaveLength(1)
})

test('a stream above maxStreams is refused until another has ended', async () => {
  await using fixture = await StreamsFixture.open({ maxStreams: 2 })
  const [one] = await openAll(fixture)
  for (const path of PATHS) {
    const refused = fixture.request(path)
    await until(() => refused.isClosed)
    expect([refused.response!.statusCode, refused.text]).toEqual([400, 'ROLLCALL_HTTP_BUSY'])
  }
  one!.disconnect()
  await until(() => fixture.streams.size === 1)
  const next = fixture.request('/v1/events')
  await until(() => next.events.length === 1)
})

/** A closed `Streams` must throw before it uses the request, so empty objects are enough. */
function expectClosed(streams: Streams): void {
  const [request, response] = [{ headers: {} } as never, {} as never]
  const error = expect.objectContaining({ code: 'ROLLCALL_CLOSED' }) as Error
  expect(() => streams.events(request, response)).toThrow(error)
  expect(() => streams.watch(request, response, 's', undefined, {})).toThrow(error)
}

describe('close', () => {
  test('ends all streams, removes listeners and timers, and refuses new streams', async () => {
    const registry = await createSingleRegistry()
    const before = countListeners(registry)
    const clock = new CountedClock()
    const streams = new Streams(registry, {
      heartbeatMs: 10,
      maxBufferBytes: 1_000,
      maxStreams: 10,
      maxStreamsPerAddress: 10,
      clock,
    })
    const server = createServer((request, response) => {
      if (request.url === '/v1/events') streams.events(request, response)
      else streams.watch(request, response, 's', undefined, {})
    })
    const readers = PATHS.map((path) => SseClient.open(server, path))
    await until(() => readers.every(({ events }) => events.length === 1))
    registry.register({ name: 's', version: '1.0.0' })
    streams.close()
    streams.close()
    await until(() => readers.every(({ isClosed }) => isClosed))
    expect(readers.map(({ names }) => names)).toEqual([['begin', 'service_up'], ['snapshot']])
    expect(readers.map(({ response }) => response?.complete)).toEqual([true, true])
    expect([streams.size, clock.pending]).toEqual([0, 0])
    expect(countListeners(registry)).toEqual(before)
    expectClosed(streams)
    await registry.close()
  })

  test('happens when the registry closes', async () => {
    await using fixture = await StreamsFixture.open()
    const readers = await openAll(fixture)
    const closed = fixture.registry.close()
    expectClosed(fixture.streams)
    await closed
    await until(() => readers.every(({ isClosed }) => isClosed))
    expect(readers.map(({ response }) => response?.complete)).toEqual([true, true])
    expect([fixture.streams.size, fixture.clock.pending]).toEqual([0, 0])
  })

  test('disconnects a client that does not read within two heartbeats', async () => {
    await using fixture = await StreamsFixture.open()
    const readers = await openAll(fixture)
    for (const reader of readers) reader.pause()
    for (let n = 0; n < 30; n++) {
      fixture.registry.register({ name: 's', version: '1.0.0', metadata: { text: 'x'.repeat(10_000) } })
      await fixture.clock.pass(10)
    }
    await fixture.registry.close()
    await settle()
    expect(fixture.streams.size).toBe(2)
    await fixture.clock.pass(2 * HEARTBEAT_MS)
    expect([fixture.streams.size, fixture.clock.pending]).toEqual([0, 0])
  })

  test('disconnects a client that does not read the last written part', async () => {
    await using fixture = await StreamsFixture.open()
    const reader = fixture.request('/v1/events')
    await until(() => reader.events.length === 1)
    reader.pause()
    for (let n = 0; n < 38; n++) {
      fixture.registry.register({ name: 's', version: '1.0.0', metadata: { text: 'x'.repeat(600) } })
      await fixture.clock.pass(10)
    }
    fixture.streams.close()
    await settle()
    expect(fixture.streams.size).toBe(1)
    await fixture.clock.pass(2 * HEARTBEAT_MS)
    expect([fixture.streams.size, fixture.clock.pending]).toEqual([0, 0])
  })
})

describe('a client that disconnects', () => {
  test('is noticed while an earlier, pipelined response is still being sent', async () => {
    await using fixture = await StreamsFixture.open()
    const near = connectTo(fixture.server)
    const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`
    near.write(get('/v1/events') + get('/v1/events') + get('/v1/watch/s'))
    await until(() => fixture.streams.size === 3)
    near.destroy()
    await until(() => fixture.streams.size === 0)
    expect(fixture.clock.pending).toBe(0)
  })

  test('is noticed before the response has started', async () => {
    await using fixture = await StreamsFixture.open()
    const server = createServer((request, response) => {
      request.socket.destroy()
      setImmediate(() => {
        if (request.url === '/v1/events') fixture.streams.events(request, response)
        else fixture.streams.watch(request, response, 's', undefined, {})
      })
    })
    for (const path of PATHS) {
      const reader = SseClient.open(server, path)
      await until(() => reader.isClosed)
      await settle()
      expect([fixture.streams.size, fixture.clock.pending]).toEqual([0, 0])
    }
  })
})

test('HEAD returns only the headers', async () => {
  await using fixture = await StreamsFixture.open()
  for (const path of PATHS) {
    const reader = fixture.request(path, { method: 'HEAD' })
    await until(() => reader.isClosed)
    expect(reader.response!.headers['content-type']).toBe('text/event-stream')
    expect([fixture.streams.size, fixture.clock.pending]).toEqual([0, 0])
  }
})

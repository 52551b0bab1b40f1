import { beforeEach, describe, expect, test } from 'vitest'
import { backoffMs, Connection } from '../../src/page/data/connection.ts'
import { ReadError } from '../../src/page/data/read-error.ts'
import { VirtualClock } from '../../src/testing/virtual-clock.ts'

/** An event stream controlled by the test. */
class FakeStream {
  readonly lastId: string
  readonly signal: AbortSignal
  readonly body: ReadableStream<Uint8Array>
  #controller!: ReadableStreamDefaultController<Uint8Array>

  constructor(lastId: string, signal: AbortSignal) {
    this.lastId = lastId
    this.signal = signal
    this.body = new ReadableStream({ start: (controller) => void (this.#controller = controller) })
    // The body of a response behaves the same.
    signal.addEventListener('abort', () => {
      this.#controller.error(signal.reason)
    })
  }

  write(written: string | Uint8Array): void {
    this.#controller.enqueue(typeof written === 'string' ? new TextEncoder().encode(written) : written)
  }

  end(): void {
    this.#controller.close()
  }
}

let clock: VirtualClock
let streams: FakeStream[]
let calls: string[]
let openError: Error | undefined
let connection: Connection

beforeEach(() => {
  clock = new VirtualClock()
  streams = []
  calls = []
  openError = undefined
  connection = new Connection({
    open(lastId, signal) {
      if (openError !== undefined) return Promise.reject(openError)
      const stream = new FakeStream(lastId, signal)
      streams.push(stream)
      calls.push(`${clock.now()} opened`)
      return Promise.resolve(stream.body)
    },
    clock,
    random: { next: () => 0 },
    onEvent({ name, data }) {
      if (name === 'bad') throw new Error('it cannot be read')
      calls.push(`${clock.now()} ${name} ${data}`)
    },
    onLost: (reason) => calls.push(`${clock.now()} lost: ${reason}`),
    onUnauthorized: () => calls.push(`${clock.now()} unauthorized`),
  })
})

const UP = 'id: e:1\nevent: node_up\ndata: {}\n\n'

test('reports every event', async () => {
  connection.start()
  await clock.advance(1)
  streams[0]!.write(UP + UP)
  await clock.advance(1)
  expect(calls).toEqual(['0 opened', '1 node_up {}', '1 node_up {}'])
})

test('decodes a character that arrives in several pieces', async () => {
  connection.start()
  await clock.advance(1)
  for (const byte of new TextEncoder().encode('data: 🦊\n\n')) streams[0]!.write(Uint8Array.of(byte))
  await clock.advance(1)
  expect(calls.slice(1)).toEqual(['1 message 🦊'])
})

test('continues after the last event when the stream has ended', async () => {
  connection.start()
  await clock.advance(1)
  streams[0]!.write(UP)
  await clock.advance(1)
  streams[0]!.end()
  await clock.advance(2_000)
  expect(streams.map(({ lastId }) => lastId)).toEqual(['', 'e:1'])
  expect(calls.slice(2)).toEqual(['2 lost: the server ended the stream', '1002 opened'])
})

test('continues after an event that cannot be handled', async () => {
  connection.start()
  await clock.advance(1)
  streams[0]!.write(`${UP}id: e:2\nevent: bad\ndata: {}\n\n${UP}`)
  await clock.advance(2_000)
  expect(streams.map(({ lastId }) => lastId)).toEqual(['', 'e:2'])
  expect(calls).toEqual(['0 opened', '1 node_up {}', '1 lost: it cannot be read', '1001 opened'])
})

test('retries after 1, 2, 4, 8, 15, 15 s, and starts again at 1 s after a success', async () => {
  openError = new Error('connection refused')
  connection.start()
  await clock.advance(46_000)
  const at = [0, 1_000, 3_000, 7_000, 15_000, 30_000, 45_000]
  expect(calls).toEqual(at.map((ms) => `${ms} lost: connection refused`))
  openError = undefined
  await clock.advance(15_000)
  streams[0]!.end()
  await clock.advance(1_000)
  expect(calls.slice(at.length)).toEqual([
    '60000 opened',
    '61000 lost: the server ended the stream',
    '62000 opened',
  ])
})

test('reopens a stream that has received no data for 4 s', async () => {
  connection.start()
  await clock.advance(3_900)
  streams[0]!.write(': beat\n\n')
  await clock.advance(3_900)
  expect(calls).toEqual(['0 opened'])
  await clock.advance(2_000)
  expect(calls.slice(1)).toEqual(['7900 lost: the server stopped sending data', '8900 opened'])
})

test('stop closes the stream, and start continues after the last event that had an id', async () => {
  connection.start()
  for (const event of [UP, 'event: status\ndata: {}\n\n']) {
    await clock.advance(1)
    streams.at(-1)!.write(event)
    await clock.advance(1)
    connection.stop()
    connection.start()
  }
  await clock.advance(3_000)
  expect(streams.map(({ lastId, signal }) => [lastId, signal.aborted])).toEqual([
    ['', true],
    ['e:1', true],
    ['e:1', false],
  ])
  expect(calls.join()).not.toContain('lost')
})

test('a stop and a start during the wait before a retry open only one stream', async () => {
  connection.start()
  await clock.advance(1)
  streams[0]!.end()
  await clock.advance(1)
  connection.stop()
  connection.start()
  await clock.advance(3_000)
  expect(streams).toHaveLength(2)
})

test('closes a stream that has ended', async () => {
  connection.start()
  await clock.advance(1)
  streams[0]!.end()
  await clock.advance(1)
  expect(streams[0]!.signal.aborted).toBe(true)
})

test('a second start opens no second stream', async () => {
  connection.start()
  connection.start()
  await clock.advance(1)
  expect(streams).toHaveLength(1)
})

describe('when a token is missing or wrong', () => {
  test('stops until the next start', async () => {
    openError = new ReadError(401, 'a token is needed')
    connection.start()
    await clock.advance(60_000)
    expect(calls).toEqual(['0 unauthorized'])
    openError = undefined
    connection.start()
    await clock.advance(1)
    expect(calls.slice(1)).toEqual(['60000 opened'])
  })
})

test('the random part shortens the wait by up to half', () => {
  expect(backoffMs(1, 0)).toBe(1_000)
  expect(backoffMs(1, 0.999_999)).toBeCloseTo(500, 0)
  expect(backoffMs(60, 0.5)).toBe(11_250)
})

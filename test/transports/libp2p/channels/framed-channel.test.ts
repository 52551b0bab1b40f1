import { getEventListeners } from 'node:events'
import { multiaddr } from '@multiformats/multiaddr'
import * as fc from 'fast-check'
import { afterEach, describe, expect, test } from 'vitest'
import type { RollcallError } from '../../../../src/base/errors.ts'
import type { ByteStream } from '../../../../src/transports/libp2p/stack/byte-stream.ts'
import type { ConnectionLike } from '../../../../src/transports/libp2p/stack/libp2p-node.ts'
import { FramedChannel } from '../../../../src/transports/libp2p/channels/framed-channel.ts'
import { heapUsed } from '../../../support/heap-used.ts'
import { createDefault, createBorrowed, Recorder, delay, until, type TestTransport } from '../harness.ts'
import { timeoutSignal } from '../../../support/stopwatch.ts'

const cleanups: (() => Promise<unknown>)[] = []
afterEach(async () => {
  await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()))
})

const LIMITS = { maxMessageBytes: 1_000, stallMs: 60_000 }
const END = [0xff, 0xff, 0xff, 0xff]

/** A stream whose other end is the test. */
class FakeStream implements ByteStream {
  readonly written: number[] = []
  aborted: Error | undefined
  closed = false
  /** Whether the peer accepts data. */
  acceptsData = true
  readonly #arriving: (Uint8Array | 'end' | Error)[] = []
  #wake: () => void = () => undefined

  arrive(...items: (readonly number[] | 'end' | Error)[]): void {
    this.#arriving.push(
      ...items.map((item) => (Array.isArray(item) ? Uint8Array.from(item as number[]) : (item as 'end'))),
    )
    this.#wake()
  }

  write(bytes: Uint8Array): Promise<void> {
    if (!this.acceptsData) return new Promise(() => undefined)
    this.written.push(...bytes)
    return Promise.resolve()
  }

  readonly chunks = {
    next: async (): Promise<IteratorResult<Uint8Array>> => {
      while (this.#arriving.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve))
      const item = this.#arriving.shift()!
      if (item instanceof Uint8Array) return { done: false, value: item }
      if (item === 'end') return { done: true, value: undefined }
      throw item
    },
  }

  closeWrite(): Promise<void> {
    this.closed = true
    return Promise.resolve()
  }

  abort(reason: Error): void {
    this.aborted ??= reason
    this.arrive(reason)
  }
}

const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'nothing was thrown',
    (error: unknown) => (error as RollcallError).code,
  )

async function readAll(channel: FramedChannel): Promise<number[][]> {
  const all: number[][] = []
  for await (const message of channel.messages) all.push([...message])
  return all
}

describe('messages', () => {
  test('are sent as length and bytes, then an end mark', async () => {
    const stream = new FakeStream()
    const channel = new FramedChannel(stream, LIMITS)
    await channel.send(Uint8Array.from([7, 8]))
    await channel.send(new Uint8Array(0))
    await channel.close()
    expect(stream.written).toEqual([0, 0, 0, 2, 7, 8, 0, 0, 0, 0, ...END])
    expect(stream.closed).toBe(true)
  })

  test('are read correctly from pieces of any size', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 8 }),
        fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1 }),
        async (messages, cuts) => {
          const source = new FakeStream()
          const sender = new FramedChannel(source, LIMITS)
          for (const message of messages) await sender.send(message)
          await sender.close()
          const target = new FakeStream()
          for (let at = 0, n = 0; at < source.written.length; n += 1) {
            const size = cuts[n % cuts.length]!
            target.arrive(source.written.slice(at, at + size))
            at += size
          }
          target.arrive('end')
          source.arrive(END, 'end')
          await readAll(sender)
          await sender.done
          expect(await readAll(new FramedChannel(target, LIMITS))).toEqual(
            messages.map((message) => [...message]),
          )
        },
      ),
      { numRuns: 50 },
    )
  })

  test('are written in pieces if the stream prefers that', async () => {
    const stream = Object.assign(new FakeStream(), { pieceBytes: 65_400 })
    const channel = new FramedChannel(stream, { ...LIMITS, maxMessageBytes: 1_000_000 })
    const message = Uint8Array.from({ length: 200_000 }, (_, index) => index & 0xff)
    await channel.send(message)
    expect(stream.written.length).toBe(4 + 200_000)
    expect(Buffer.from(stream.written.slice(4)).equals(message)).toBe(true)
  })
})

describe('a fault of the peer breaks the channel', () => {
  test.each<[string, (readonly number[] | 'end' | Error)[], string]>([
    ['the connection drops at once', ['end'], 'ROLLCALL_SYNC_FAILED'],
    ['it drops after a message', [[0, 0, 0, 1, 5], 'end'], 'ROLLCALL_SYNC_FAILED'],
    ['it drops inside a header', [[0, 0], 'end'], 'ROLLCALL_SYNC_FAILED'],
    ['it drops inside a message', [[0, 0, 0, 2, 5], 'end'], 'ROLLCALL_SYNC_FAILED'],
    ['it is reset', [new Error('reset')], 'ROLLCALL_SYNC_FAILED'],
    ['it announces a message above the limit', [[0, 0, 3, 0xe9]], 'ROLLCALL_FRAME_LIMIT'],
    ['it announces 4 GiB', [[0xff, 0xff, 0xff, 0xfe]], 'ROLLCALL_FRAME_LIMIT'],
  ])('%s', async (_what, arriving, code) => {
    const stream = new FakeStream()
    const channel = new FramedChannel(stream, LIMITS)
    stream.arrive(...arriving)
    expect(await codeOf(readAll(channel))).toBe(code)
    expect(stream.aborted).toBeDefined()
    await channel.done
    expect(await codeOf(channel.send(new Uint8Array(1)))).toBe(code)
  })

  test('it neither sends nor accepts data for too long', async () => {
    const silent = new FakeStream()
    const withShortStall = { ...LIMITS, stallMs: 20 }
    expect(await codeOf(readAll(new FramedChannel(silent, withShortStall)))).toBe('ROLLCALL_SYNC_FAILED')
    expect(silent.aborted).toBeDefined()
    const full = new FakeStream()
    full.acceptsData = false
    const channel = new FramedChannel(full, withShortStall)
    const sends = [channel.send(new Uint8Array(1)), channel.send(new Uint8Array(1))]
    expect(await Promise.all(sends.map(codeOf))).toEqual(['ROLLCALL_SYNC_FAILED', 'ROLLCALL_SYNC_FAILED'])
    await expect(channel.close()).resolves.toBeUndefined()
  })

  test('a channel that may be idle waits for a message for any time, but not for the rest of one', async () => {
    const stream = new FakeStream()
    const messages = readAll(new FramedChannel(stream, { ...LIMITS, stallMs: 20, mayBeIdle: true }))
    await delay(100)
    expect(stream.aborted).toBeUndefined()
    stream.arrive([0, 0])
    expect(await codeOf(messages)).toBe('ROLLCALL_SYNC_FAILED')
  })

  test('a slow consumer does not break the channel', async () => {
    const stream = new FakeStream()
    const channel = new FramedChannel(stream, { ...LIMITS, stallMs: 20 })
    stream.arrive([0, 0, 0, 1, 5], [0, 0, 0, 1, 6], END, 'end')
    const got: number[] = []
    for await (const message of channel.messages) {
      got.push(...message)
      await delay(60)
    }
    expect(got).toEqual([5, 6])
  })
})

test('a fault of the caller is rejected and does not break the channel', async () => {
  const stream = new FakeStream()
  const channel = new FramedChannel(stream, LIMITS)
  expect(await codeOf(channel.send(new Uint8Array(1_001)))).toBe('ROLLCALL_LIMIT_EXCEEDED')
  await channel.send(new Uint8Array(1_000))
  stream.arrive(END, 'end')
  expect(await readAll(channel)).toEqual([])
  expect(await codeOf(readAll(channel))).toBe('ROLLCALL_INVALID_ARGUMENT')
  await channel.close()
  await channel.close()
  await channel.done
  expect(stream.aborted).toBeUndefined()
  expect(await codeOf(channel.send(new Uint8Array(1)))).toBe('ROLLCALL_SYNC_FAILED')
})

test('when a reader stops early and closes, the channel discards the rest, so that the peer can close cleanly', async () => {
  const stream = new FakeStream()
  const channel = new FramedChannel(stream, LIMITS)
  stream.arrive([0, 0, 0, 1, 5], [0, 0, 0, 1, 6])
  for await (const message of channel.messages) {
    expect([...message]).toEqual([5])
    break
  }
  await channel.close()
  stream.arrive([0, 0, 0, 1, 7], END, 'end')
  await channel.done
  expect(stream.aborted).toBeUndefined()
})

test('an open channel does not keep old messages in memory', async () => {
  const stream = new FakeStream()
  const channel = new FramedChannel(stream, LIMITS)
  const incoming = channel.messages[Symbol.asyncIterator]()
  const exchange = async (times: number): Promise<void> => {
    for (let n = 0; n < times; n += 1) {
      stream.arrive([0, 0, 0, 1, 7])
      await incoming.next()
      await channel.send(Uint8Array.of(7))
    }
    stream.written.length = 0
  }
  await exchange(1_000)
  const before = await heapUsed()
  await exchange(10_000)
  expect((await heapUsed()) - before).toBeLessThan(1e6)
  channel.abort(new Error('the test is over'))
})

describe.each([
  ['default', createDefault],
  ['borrowed', createBorrowed],
])('on the %s node', (_stack, make) => {
  async function pair(
    options = {},
  ): Promise<{ a: TestTransport; b: TestTransport; atA: Recorder; connection: ConnectionLike }> {
    const a = await make(options)
    const atA = new Recorder()
    cleanups.push(() => a.transport.stop())
    await a.transport.start(atA)
    const b = await make({ ...options, join: a.transport.addresses() })
    cleanups.push(() => b.transport.stop())
    await b.transport.start(new Recorder())
    await until(
      'the nodes are neighbours',
      () => b.transport.neighbours().length + a.transport.neighbours().length === 2,
    )
    const [connection] = b.node.getConnections()
    return { a, b, atA, connection: connection! }
  }

  const syncStreams = (connection: ConnectionLike): number =>
    connection.streams.filter(({ protocol }) => protocol.startsWith('/rollcall/')).length

  test('300 channels in a row leave no open stream', async () => {
    const { a, b, atA, connection } = await pair()
    for (let n = 0; n < 300; n += 1) {
      const near = await b.transport.open(a.transport.id, 'sync', timeoutSignal(5_000))
      await near.send(Uint8Array.from([n & 0xff]))
      await near.close()
      await until('a sees the channel', () => atA.channels.length === n + 1)
      const far = atA.channels[n]!.channel
      const got = []
      for await (const message of far.messages) got.push(...message)
      expect(got).toEqual([n & 0xff])
      await far.close()
      for await (const message of near.messages) expect(message).toBe('nothing')
    }
    await until('no stream is left', () => syncStreams(connection) === 0)
  })

  test('a stalled channel is closed on both sides', async () => {
    const { a, b, atA, connection } = await pair({ channelStallMs: 300 })
    const near = await b.transport.open(a.transport.id, 'sync', timeoutSignal(5_000))
    await until('a sees the channel', () => atA.channels.length === 1)
    // a does not read, so b stalls. Then b sends nothing more, so a stalls.
    const sending = (async () => {
      for (;;) await near.send(new Uint8Array(256 * 1024))
    })()
    expect(await codeOf(sending)).toBe('ROLLCALL_SYNC_FAILED')
    const far = atA.channels[0]!.channel
    const reading = (async () => {
      for await (const message of far.messages) expect(message.length).toBe(256 * 1024)
    })()
    expect(await codeOf(reading)).toBe('ROLLCALL_SYNC_FAILED')
    await until('no stream is left', () => syncStreams(connection) === 0)
  })
})

test('opening a channel on a busy connection leaves no listener on the signal', async () => {
  const [a, b] = [await createBorrowed(), await createBorrowed()]
  for (const { transport } of [a, b]) cleanups.push(() => transport.stop())
  await a.transport.start(new Recorder())
  await b.transport.start(new Recorder())
  await b.node.dial(
    a.transport.addresses().map((address) => multiaddr(address)),
    { signal: timeoutSignal(5_000) },
  )
  await until('the nodes are neighbours', () => b.transport.neighbours().length === 1)
  const { muxer } = b.node.getConnections()[0] as unknown as { muxer: Muxer3 }
  const createStream = muxer.createStream.bind(muxer)
  muxer.createStream = async (options) => {
    const stream = await createStream(options)
    const send = stream.send.bind(stream)
    stream.send = (bytes) => {
      stream.send = send
      send(bytes)
      setTimeout(() => stream.dispatchEvent(new Event('drain')), 10)
      return false
    }
    return stream
  }
  const { signal } = new AbortController()
  await b.transport.open(a.transport.id, 'sync', signal)
  expect(getEventListeners(signal, 'abort')).toEqual([])

  const late = new AbortController()
  const opening = b.transport.open(a.transport.id, 'sync', late.signal)
  late.abort(new Error('too late'))
  await expect(opening).rejects.toThrow('too late')
})

/** The parts of the muxer that the test above replaces. */
interface Muxer3 {
  createStream(options: unknown): Promise<EventTarget & { send(bytes: Uint8Array): boolean }>
}

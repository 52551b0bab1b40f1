import { createServer } from 'node:http'
import { expect, test, vi } from 'vitest'
import { EventStream } from '../../../src/http/streams/event-stream.ts'
import type { TurnLimiter } from '../../../src/base/time/turn-limiter.ts'
import { httpTurns } from '../../../src/http/turns.ts'
import { SseClient, until } from '../sse-client.ts'
import { settle } from '../../support/settle.ts'

/** Opens a stream with a connected client. */
async function openStream(): Promise<[EventStream, SseClient]> {
  let stream: EventStream | undefined
  const server = createServer((request, response) => (stream = new EventStream(request, response)))
  const reader = SseClient.open(server, '/')
  await until(() => reader.retryMs !== undefined)
  return [stream!, reader]
}

const event = (text: string): Buffer => Buffer.from(`data: ${text}\n\n`)
const BIG = event('x'.repeat(1_000_000))

const send = (stream: EventStream, bytes: Buffer, turns?: TurnLimiter): Promise<void> =>
  new Promise((resolve) => stream.send(bytes, resolve, turns))

/** Whether the promise is settled after all pending work. */
async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  let isDone = false
  void promise.finally(() => (isDone = true))
  await settle()
  return isDone
}

test('send is done when the client can receive more, and all data arrives in order', async () => {
  const [stream, reader] = await openStream()
  reader.pause()
  const sent = send(stream, BIG)
  expect(await isSettled(sent)).toBe(false)
  reader.resume()
  await sent
  await send(stream, event('last'))
  await until(() => reader.events.length === 2)
  expect(reader.events.map(({ data }) => data.length)).toEqual([1_000_000, 4])
  stream.end()
  await until(() => reader.isClosed)
  expect(reader.response!.complete).toBe(true)
})

test('send is done immediately once the client has disconnected or the stream has ended', async () => {
  const ends = [
    (_: EventStream, reader: SseClient) => reader.disconnect(),
    (stream: EventStream) => stream.abort(),
  ]
  for (const end of ends) {
    const [stream, reader] = await openStream()
    const closed = vi.fn()
    stream.onClose(closed)
    reader.pause()
    const sent = send(stream, BIG)
    expect(await isSettled(sent)).toBe(false)
    expect(stream.isOpen).toBe(true)
    end(stream, reader)
    expect(await isSettled(sent)).toBe(true)
    expect(stream.isOpen).toBe(false)
    expect(await isSettled(send(stream, BIG))).toBe(true)
    expect(closed).toHaveBeenCalledOnce()
  }
  const [stream] = await openStream()
  stream.end()
  expect(stream.isOpen).toBe(false)
  expect(await isSettled(send(stream, BIG))).toBe(true)
})

test('a send that waits for its turn is done once, although the stream ends before', async () => {
  const [stream] = await openStream()
  const turns = httpTurns()
  for (let task = 0; task < 100; task++) turns.run(() => undefined)
  const done = vi.fn()
  stream.send(BIG, done, turns)
  stream.abort()
  expect(done).not.toHaveBeenCalled()
  await new Promise<void>((resolve) => turns.run(resolve))
  expect(done).toHaveBeenCalledOnce()
})

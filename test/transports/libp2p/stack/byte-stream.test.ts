import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { byteStreamOf, type ByteStream } from '../../../../src/transports/libp2p/stack/byte-stream.ts'
import { timeoutSignal } from '../../../support/stopwatch.ts'
import { createDefault, until } from '../harness.ts'

/** Both ends of a stream between two default nodes. */
async function openStream() {
  const [a, b] = [(await createDefault()).node, (await createDefault()).node]
  for (const node of [a, b]) {
    onTestFinished(() => node.stop())
    await node.start()
  }
  const accepted = Promise.withResolvers<Stream>()
  await b.handle('/test', accepted.resolve, {})
  const connection = await a.dial(multiaddr(String(b.getMultiaddrs()[0])), { signal: timeoutSignal(10_000) })
  return { near: await connection.newStream('/test', {}), far: await accepted.promise, connection }
}

async function countBytes({ chunks }: ByteStream): Promise<number> {
  let count = 0
  for await (const chunk of { [Symbol.asyncIterator]: () => chunks }) count += chunk.length
  return count
}

test('one large write arrives whole, in frames of at most 64 KiB', async () => {
  const { near, far } = await openStream()
  const frames = vi.spyOn(near as Stream & { sendFrame(header: { length: number }): boolean }, 'sendFrame')
  const [writer, counted] = [byteStreamOf(near), countBytes(byteStreamOf(far))]
  await writer.write(new Uint8Array(30_000_001))
  await writer.closeWrite()
  expect(await counted).toBe(30_000_001)
  expect(Math.max(...frames.mock.calls.map(([{ length }]) => length))).toBeLessThanOrEqual(64 * 1024)
})

test('a writer waits for a reader that does not read, and learns of its reset', async () => {
  const { near, far } = await openStream()
  const reader = byteStreamOf(far)
  const writing = byteStreamOf(near).write(new Uint8Array(30_000_000))
  await until('the window is used up', () => near.writeBufferLength > 0 && far.readBufferLength > 150_000)
  // As when other streams have filled and emptied the connection.
  for (let count = 0; count < 100; count++) await setImmediate(near.dispatchEvent(new Event('drain')))
  expect(near.writeBufferLength + far.readBufferLength).toBeLessThan(400_000)
  reader.abort(new Error('enough'))
  await expect(writing).rejects.toMatchObject({ name: 'StreamResetError' })
  await expect(countBytes(reader)).rejects.toThrow('enough')
})

test('a reader that comes after the end of the stream gets its data, and then the end', async () => {
  const { near, far } = await openStream()
  near.send(new Uint8Array(10))
  await near.close()
  await until('the end has arrived', () => far.remoteWriteStatus === 'closed')
  expect(await countBytes(byteStreamOf(far))).toBe(10)
})

test('a waiting reader and a waiting writer end when the connection drops', async () => {
  const { near, far, connection } = await openStream()
  const bytes = byteStreamOf(far)
  byteStreamOf(near)
  const results = Promise.allSettled([countBytes(bytes), bytes.write(new Uint8Array(30_000_000))])
  await until('the writer waits', () => far.writeBufferLength > 0)
  connection.abort(new Error('dropped'))
  expect((await results)[1]).toMatchObject({ status: 'rejected' })
})

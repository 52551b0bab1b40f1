import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { FrameReader, headerOf } from '../../../../src/transports/libp2p/channels/frames.ts'

const framed = (messages: readonly Uint8Array[]): Buffer =>
  Buffer.concat(messages.flatMap((message) => [headerOf(message.length), message]))

test('readers that share their memory keep each message whole until they take the next one', async () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 8 })
  /** Which reader goes on, and how many bytes it gets. With 0, it takes a message. */
  const steps = fc.array(fc.tuple(fc.nat(2), fc.oneof(fc.constant(0), fc.nat(30))), {
    maxLength: 200,
    size: 'max',
  })
  await fc.assert(
    fc.property(fc.tuple(messages, messages, messages), steps, (sent, order) => {
      const readers = sent.map((all) => ({
        all,
        rest: framed(all),
        frames: new FrameReader(40, true),
        count: 0,
      }))
      const held = new Map<object, readonly [got: Uint8Array, expected: Uint8Array]>()
      const ending = readers.flatMap((_, at) =>
        [1_000, ...Array<number>(9).fill(0)].map((bytes) => [at, bytes] as const),
      )
      for (const [at, bytes] of [...order, ...ending]) {
        const reader = readers[at]!
        if (bytes > 0) {
          reader.frames.add(reader.rest.subarray(0, bytes))
          reader.rest = reader.rest.subarray(bytes)
          continue
        }
        const message = reader.frames.take()
        held.delete(reader)
        if (typeof message === 'object') held.set(reader, [message, reader.all[reader.count++]!])
        for (const [got, expected] of held.values()) expect([...got]).toEqual([...expected])
      }
      for (const { all, count, frames } of readers)
        expect([count, frames.isInMessage]).toEqual([all.length, false])
    }),
  )
})

test('long messages use the same memory again', () => {
  const frames = new FrameReader(1_000, true)
  const bytes = framed([Buffer.alloc(1_000)])
  const buffers = new Set<unknown>()
  for (let count = 0; count < 100_000; count++) {
    for (const chunk of [bytes.subarray(0, 500), bytes.subarray(500)]) frames.add(chunk)
    buffers.add((frames.take() as Uint8Array).buffer)
  }
  expect(buffers.size).toBe(1)
})

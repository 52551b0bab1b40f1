import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { checkedYamux } from '../../../../../src/transports/libp2p/stack/internals/frame-check.ts'

const log = Object.assign(() => undefined, { error: () => undefined, trace: () => undefined, enabled: false })

/** Reads all data of a stream. */
async function drain(stream: { readonly source: AsyncIterable<unknown> }): Promise<void> {
  const messages = stream.source[Symbol.asyncIterator]()
  while ((await messages.next()).done !== true);
}

/** Counts the frames with which yamux answers the given frames. */
async function countAnswers(frames: Iterable<Uint8Array>): Promise<number> {
  const muxers = checkedYamux()({ logger: { forComponent: () => log } } as never)
  const muxer = muxers.createStreamMuxer({
    direction: 'inbound',
    onIncomingStream: (stream) => void drain(stream).catch(() => undefined),
  })
  let answers = 0
  const reading = (async () => {
    while ((await muxer.source.next()).done !== true) answers++
  })()
  await muxer.sink(
    (async function* () {
      yield* frames
      await pause(1)
    })(),
  )
  await reading
  return answers
}

/** A yamux frame without data. */
function frame(type: number, flags: number, stream: number): Uint8Array {
  const bytes = Buffer.alloc(12)
  bytes.writeUInt8(type, 1)
  bytes.writeUInt16BE(flags, 2)
  bytes.writeUInt32BE(stream, 4)
  return bytes
}

test.each([
  ['pings', () => frame(2, 1, 0)],
  ['requests to open a stream', (n: number) => frame(1, 1, 2 * n + 1)],
])('a peer that floods this node with %s gets few answers, and is disconnected', async (_what, create) => {
  const flood = Buffer.concat(Array.from({ length: 20_000 }, (_, n) => create(n)))
  // The flood is cut into pieces that do not end where a frame ends.
  const pieces = Array.from({ length: 100 }, (_, n) =>
    flood.subarray(n * 2_400 - (n > 0 ? 5 : 0), (n + 1) * 2_400 - 5),
  )
  let taken = 0
  function* untilDisconnected(): Iterable<Uint8Array> {
    for (const piece of pieces) {
      taken++
      yield piece
    }
  }
  expect(await countAnswers(untilDisconnected())).toBeLessThan(2_500)
  expect(taken).toBeLessThan(pieces.length)
})

test('small messages are not answered one by one, but a peer may send more once half of the window is used', async () => {
  const message = (bytes: number, flags = 0): Uint8Array => {
    const header = Buffer.from(frame(0, flags, 1))
    header.writeUInt32BE(bytes, 8)
    return Buffer.concat([header, Buffer.alloc(bytes)])
  }
  const small = Array.from({ length: 100 }, () => message(100))
  // Yamux also confirms the stream and ends it.
  expect(await countAnswers([message(100, 1), ...small])).toBeLessThan(6)
  const large = Array.from({ length: 20 }, () => message(60_000))
  expect(await countAnswers([message(100, 1), ...large])).toBeGreaterThan(5)
})

import { expect, test } from 'vitest'
import { VirtualClock } from '../../../../src/testing/index.ts'
import type { ByteStream } from '../../../../src/transports/libp2p/stack/byte-stream.ts'
import { PacedStream } from '../../../../src/transports/libp2p/channels/paced-stream.ts'

/** Sends bytes over a link in virtual time. */
async function send(total: number, bytesPerMs: number, roundTripMs: number) {
  const clock = new VirtualClock()
  const seen = { freeAt: 0, queueMs: 0, receipts: 0, isDone: false }
  const write: ByteStream['write'] = ({ length }) => {
    seen.freeAt = Math.max(seen.freeAt, clock.now()) + length / bytesPerMs
    seen.queueMs = Math.max(seen.queueMs, seen.freeAt - clock.now())
    return Promise.resolve()
  }
  const askReceipt = (): Promise<void> => {
    seen.receipts++
    return new Promise((resolve) =>
      clock.setTimer(resolve, Math.max(0, seen.freeAt - clock.now()) + roundTripMs),
    )
  }
  const stream = new PacedStream({ write } as ByteStream, askReceipt, clock)
  void (async () => {
    for (let sent = 0; sent < total;) {
      const piece = new Uint8Array(Math.min(stream.pieceBytes, 65_536, total - sent))
      await stream.write(piece)
      sent += piece.length
    }
    seen.isDone = true
  })()
  await clock.advance(100_000)
  expect(seen.isDone).toBe(true)
  return seen
}

test.each([
  [32, 1],
  [32, 300],
  [125, 1],
  [125, 300],
  [1_250, 300],
])(
  'a link of %d bytes per ms with a round trip of %d ms stays busy, and its queue stays short',
  async (bytesPerMs, roundTripMs) => {
    const { freeAt, queueMs } = await send(30_000 * bytesPerMs, bytesPerMs, roundTripMs)
    expect(freeAt).toBeLessThan(1.15 * 30_000)
    expect(queueMs).toBeLessThan(1_000)
  },
)

test('a small sync needs no receipt, and a fast link needs few', async () => {
  expect((await send(16_000, 100_000, 1)).receipts).toBe(0)
  expect((await send(20_000_000, 100_000, 1)).receipts).toBeLessThan(15)
})

test('on a link that is known to be full, a sync begins with 4 KiB', async () => {
  const write = () => Promise.resolve()
  let receipts = 0
  const stream = new PacedStream(
    { write } as never,
    () => new Promise(() => receipts++),
    new VirtualClock(),
    true,
  )
  await stream.write(new Uint8Array(4_096))
  expect([receipts, stream.pieceBytes]).toEqual([0, 1_024])
  void stream.write(new Uint8Array(1))
  await expect.poll(() => receipts).toBe(1)
})

import { setImmediate } from 'node:timers/promises'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { expect, onTestFinished, test, vi } from 'vitest'
import { checkedYamux } from '../../../../src/transports/libp2p/stack/flood-check.ts'

/** Gives the pieces to a muxer whose streams read all data. Returns how many frames it has sent in answer. */
async function receive(pieces: readonly Uint8Array[]) {
  const [, connection] = multiaddrConnectionPair()
  const muxer = checkedYamux().createStreamMuxer(connection)
  onTestFinished(() => connection.abort(new Error('the test has ended')))
  muxer.addEventListener('stream', ({ detail }) => detail.addEventListener('message', () => undefined))
  await setImmediate()
  const send = vi.spyOn(connection, 'send').mockReturnValue(true)
  for (const piece of pieces) (connection as unknown as { onData(bytes: Uint8Array): void }).onData(piece)
  return { answers: send.mock.calls.length, isOpen: connection.status === 'open' }
}

/** A yamux frame. */
function frame(type: number, flags: number, stream: number, data = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(12)
  header.writeUInt8(type, 1)
  header.writeUInt16BE(flags, 2)
  header.writeUInt32BE(stream, 4)
  header.writeUInt32BE(data.length, 8)
  return Buffer.concat([header, data])
}

/** Pieces that do not end where a frame ends. */
function cut(frames: readonly Buffer[]): Buffer[] {
  const all = Buffer.concat(frames)
  return Array.from({ length: Math.ceil(all.length / 2_395) }, (_, n) =>
    all.subarray(n * 2_395, (n + 1) * 2_395),
  )
}

const ping = () => frame(2, 1, 0)

test.each([
  ['pings', ping],
  ['requests to open a stream', (_: unknown, n: number) => frame(1, 1, 2 * n + 1)],
])('a peer that floods this node with %s gets few answers, and is disconnected', async (_what, create) => {
  const { answers, isOpen } = await receive(cut(Array.from({ length: 20_000 }, create)))
  expect(answers).toBeLessThan(2_500)
  expect(isOpen).toBe(false)
})

test('a flood is noticed after data that spans pieces, and after a window update', async () => {
  const update = frame(1, 0, 1)
  update.writeUInt32BE(1_000_000, 8)
  const before = [frame(0, 1, 1, Buffer.of(1)), frame(0, 0, 1, Buffer.alloc(10_001, 255)), update]
  const pings = (count: number) => Array.from({ length: count }, ping)
  expect(await receive(cut([...before, ...pings(400)]))).toMatchObject({ isOpen: true })
  expect(await receive(cut([...before, ...pings(5_000)]))).toMatchObject({ isOpen: false })
})

test('data that looks like pings does not count', async () => {
  const pings = Buffer.concat(Array.from({ length: 500 }, ping))
  const data = Array.from({ length: 20 }, () => frame(0, 0, 1, pings))
  expect(await receive(cut([frame(1, 1, 1), ...data]))).toMatchObject({ isOpen: true })
})

test('a frame above the largest window ends the connection before its data is stored', async () => {
  const header = frame(0, 1, 1)
  header.writeUInt32BE(4 * 1024 * 1024 + 1, 8)
  expect(await receive([header])).toMatchObject({ isOpen: false })
})

test('small messages are not answered one by one, but a peer may send more once half of the window is used', async () => {
  const messages = (count: number, bytes: number) => [
    frame(1, 1, 1),
    ...Array.from({ length: count }, () => frame(0, 0, 1, Buffer.alloc(bytes))),
  ]
  const small = await receive(messages(2_000, 10))
  expect(small.answers).toBeLessThan(3)
  expect(small.isOpen).toBe(true)
  expect(await receive(messages(20, 60_000))).toMatchObject({ isOpen: true })
})

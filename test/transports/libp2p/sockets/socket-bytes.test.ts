import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { expect, test } from 'vitest'
import { bytesOfSocket } from '../../../../src/transports/libp2p/sockets/socket-bytes.ts'

/** As a TLS socket, it finishes each write in a later turn, and takes all that has waited at once. */
function lateSocket() {
  const writes: Buffer[] = []
  const socket = new Duplex({
    read: () => undefined,
    writev(chunks, done) {
      writes.push(Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer)))
      setImmediate(done)
    },
  })
  return { socket, writes, stream: bytesOfSocket(socket as Socket) }
}

test.for([10, 5_000])('messages with parts of %i bytes are written one by one', async (bytes) => {
  const { stream, writes } = lateSocket()
  const messages = [1, 2, 3, 4, 5].map((number) => [Buffer.of(number), Buffer.alloc(bytes, number)])
  for (const parts of messages) await stream.writeParts!(parts, 1 + bytes)
  await stream.closeWrite()
  expect(writes).toEqual(messages.map((parts) => Buffer.concat(parts)))
})

test('a write that waits is rejected when the socket breaks, and so is each later one', async () => {
  const { socket, stream } = lateSocket()
  await stream.write(Buffer.of(1))
  const waiting = stream.write(Buffer.of(2))
  socket.on('error', () => undefined).destroy(new Error('reset'))
  await expect(waiting).rejects.toThrow('reset')
  await expect(stream.write(Buffer.of(3))).rejects.toThrow('reset')
})

test('a read that waits ends when the socket closes', async () => {
  const { socket, stream } = lateSocket()
  const read = stream.chunks.next()
  socket.destroy()
  expect(await read).toEqual({ done: true, value: undefined })
})

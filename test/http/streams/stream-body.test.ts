import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { ChunkedBody } from '../../../src/http/streams/stream-body.ts'

function open() {
  const socket = new PassThrough({ highWaterMark: 100 })
  return { socket, body: new ChunkedBody(socket as unknown as Socket) }
}

test('each chunk starts with its bytes in hexadecimal, and one empty chunk ends the body', async () => {
  const { socket, body } = open()
  body.write('é'.repeat(8))
  body.write(Buffer.from('x'))
  body.end()
  body.end()
  expect(await text(socket)).toBe('10\r\néééééééé\r\n1\r\nx\r\n0\r\n\r\n')
})

test('write returns false when the socket is full, and drain follows when it is read', async () => {
  const { socket, body } = open()
  expect([body.write('x'), body.write('x'.repeat(1_000)), body.writableNeedDrain]).toEqual([
    true,
    false,
    true,
  ])
  socket.resume()
  await new Promise<void>((resolve) => body.on('drain', resolve))
  expect(body.writableNeedDrain).toBe(false)
})

import type { Socket } from 'node:net'
import type { ByteStream } from '../stack/byte-stream.ts'

/** Above so many unread bytes, the socket is paused. A pause costs two system calls, so a reader that keeps up causes none. */
const MAX_UNREAD_BYTES = 256 * 1024
/** So few bytes are copied into a pool of Node, which costs less than to write them in parts. */
const MAX_JOINED_BYTES = 4_096
const DONE: IteratorResult<Uint8Array> = { done: true, value: undefined }
const ROOM = Promise.resolve()

/** A socket with back-pressure in both directions. */
export function bytesOfSocket(socket: Socket): ByteStream {
  const unread: Buffer[] = []
  let unreadBytes = 0
  let reader: ((step: IteratorResult<Uint8Array>) => void) | undefined
  let writer: PromiseWithResolvers<void> | undefined
  const closed = (): Error => socket.errored ?? new Error('the socket is closed')
  const give = (step: IteratorResult<Uint8Array>): void => {
    const waiting = reader
    reader = undefined
    waiting?.(step)
  }
  socket.on('data', (value: Buffer) => {
    if (reader !== undefined) {
      give({ done: false, value })
      return
    }
    unread.push(value)
    unreadBytes += value.length
    if (unreadBytes > MAX_UNREAD_BYTES) socket.pause()
  })
  socket.on('drain', () => {
    writer?.resolve()
    writer = undefined
  })
  socket.on('close', () => {
    writer?.reject(closed())
    give(DONE)
  })
  const write = (bytes: Uint8Array): Promise<void> => {
    if (!socket.writable) return Promise.reject(closed())
    return socket.write(bytes) ? ROOM : (writer ??= Promise.withResolvers()).promise
  }
  return {
    write,
    writeParts(parts, length) {
      if (length <= MAX_JOINED_BYTES) return write(Buffer.concat(parts, length))
      socket.cork()
      for (const part of parts.slice(0, -1)) socket.write(part)
      const written = write(parts.at(-1) ?? Buffer.of())
      socket.uncork()
      return written
    },
    chunks: {
      next() {
        const value = unread.shift()
        if (value === undefined) {
          if (socket.isPaused()) socket.resume()
          return socket.destroyed ? Promise.resolve(DONE) : new Promise((resolve) => (reader = resolve))
        }
        unreadBytes -= value.length
        return Promise.resolve({ done: false, value })
      },
    },
    closeWrite: () => new Promise((resolve) => socket.end(resolve)),
    abort: () => void socket.destroy(),
  }
}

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
  socket.on('close', () => give(DONE))
  // Node joins all writes that wait, and TLS hands over only whole records of up to 16 KiB. Joined messages would arrive at the same
  // moment, which looks like a fast link. So there is no room while one message waits.
  const writeParts = (parts: readonly Uint8Array[], length: number): Promise<void> => {
    if (!socket.writable) return Promise.reject(socket.errored ?? new Error('the socket is closed'))
    const turn: PromiseWithResolvers<void> | undefined =
      socket.writableLength > 0 ? Promise.withResolvers() : undefined
    const written = turn && ((error?: Error | null) => (error ? turn.reject(error) : turn.resolve()))
    if (length <= MAX_JOINED_BYTES) socket.write(Buffer.concat(parts, length), written)
    else {
      socket.cork()
      parts.forEach((part, index) => socket.write(part, index === parts.length - 1 ? written : undefined))
      socket.uncork()
    }
    return turn?.promise ?? ROOM
  }
  return {
    write: (bytes) => writeParts([bytes], bytes.length),
    writeParts,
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

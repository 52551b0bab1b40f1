import type { IncomingMessage } from 'node:http'
import { clearTimeout, setTimeout } from '../../base/timers.ts'

/** nginx's `lingering_time` and `lingering_timeout`. */
const MAX_LINGER_MS = 30_000
const MAX_SILENCE_MS = 5_000

/**
 * Keeps the connection open after this response, and discards the rest of the request (RFC 9112, section 9.6). Closing it
 * with unread bytes would reset it, and a client that is still sending would lose the response.
 */
export function closeAfterUpload(request: IncomingMessage): void {
  const { socket } = request
  const close = socket.destroySoon.bind(socket)
  // The server calls this after the last response of a connection.
  socket.destroySoon = () => {
    if (request.complete) {
      close()
      return
    }
    const timer = setTimeout(() => socket.destroy(), MAX_LINGER_MS)
    socket.once('close', () => clearTimeout(timer))
    socket.setTimeout(MAX_SILENCE_MS).end()
    // `resume` has no effect while the upload to the instance waits for a chunk.
    const discard = (): void => {
      while (request.read() !== null);
    }
    request.on('readable', discard).once('end', close)
    discard()
  }
}

import type { Socket } from 'node:net'

/** The first bytes of a socket for messages. TLS alone could not be told from the random bytes of a node with a secret. */
export const MARKER = Buffer.from('\0rollcall tls 1\n', 'latin1')

/**
 * Reads until it is clear whether a connection begins with the marker, and calls back unless it closes before. The socket is then
 * paused, and has all bytes but the marker.
 */
export function readMarker(socket: Socket, onResult: (isMarked: boolean) => void): void {
  let start = Buffer.alloc(0)
  const read = (chunk: Buffer): void => {
    start = Buffer.concat([start, chunk])
    const isMarked = MARKER.subarray(0, start.length).equals(start.subarray(0, MARKER.length))
    if (isMarked && start.length < MARKER.length) return
    socket.off('data', read).pause()
    socket.unshift(start.subarray(isMarked ? MARKER.length : 0))
    onResult(isMarked)
  }
  socket.on('data', read)
}

import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { yamux } from '@libp2p/yamux'
import { RateLimiter } from '../../../base/rate-limiter.ts'
import { systemClock } from '../../../base/time/system.ts'

/** Version, type, flags (2 bytes), stream (4 bytes) and length (4 bytes), in the order of the yamux specification. */
const HEADER_BYTES = 12
const DATA = 0
const PING = 2
const OPEN_FLAG = 1

/** Time between two pings of yamux, ms. They only measure the round trip, from which yamux chooses its window. */
export const KEEP_ALIVE_MS = 300_000

/** Also the largest frame that yamux accepts. It is enough for 40 MB/s at a round trip of 100 ms. */
const MAX_WINDOW_BYTES = 4 * 1024 * 1024
/**
 * Frames per second that need an answer: pings, and requests to open a stream. A healthy neighbour sends a few. While
 * a whole cluster joins, it sends some dozens.
 */
const MAX_REQUESTS_PER_SECOND = 500

/**
 * The stream muxer yamux, which closes the connection of a peer that floods it. Yamux itself stores any number of answers
 * for a peer that does not read them, up to @libp2p/yamux 8.0.16.
 */
export function checkedYamux(): StreamMuxerFactory {
  const streamOptions = { maxStreamWindowSize: MAX_WINDOW_BYTES }
  const factory = yamux({ keepAliveInterval: KEEP_ALIVE_MS, streamOptions })()
  return {
    ...factory,
    createStreamMuxer(connection) {
      limitRequests(connection)
      return factory.createStreamMuxer(connection)
    },
  }
}

/** Reads the headers of the frames as they pass. */
function limitRequests(connection: MessageStream): void {
  const limiter = new RateLimiter(MAX_REQUESTS_PER_SECOND, systemClock)
  const header = Buffer.alloc(HEADER_BYTES)
  /** Bytes of the current header that have arrived. */
  let headerBytes = 0
  /** Bytes of the current frame that are still to come. */
  let dataBytes = 0
  const isWithinLimit = (bytes: Uint8Array): boolean => {
    for (let at = 0; at < bytes.length;) {
      if (dataBytes > 0) {
        const skipped = Math.min(dataBytes, bytes.length - at)
        dataBytes -= skipped
        at += skipped
        continue
      }
      const part = bytes.subarray(at, at + HEADER_BYTES - headerBytes)
      header.set(part, headerBytes)
      headerBytes += part.length
      at += part.length
      if (headerBytes < HEADER_BYTES) continue
      headerBytes = 0
      const type = header.readUInt8(1)
      if (type === DATA) dataBytes = header.readUInt32BE(8)
      const isRequest = type === PING || (header.readUInt16BE(2) & OPEN_FLAG) !== 0
      if (isRequest && limiter.take(undefined) > 0) return false
    }
    return true
  }
  connection.addEventListener('message', ({ data }) => {
    if (!isWithinLimit(data.subarray()))
      connection.abort(new Error('the peer sends too many pings, or opens too many streams'))
  })
}

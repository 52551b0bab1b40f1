import { yamux } from '@chainsafe/libp2p-yamux'
import { RateLimiter } from '../../../../base/rate-limiter.ts'
import { systemClock } from '../../../../base/time/system.ts'
import { delayWindowUpdates } from './window-updates.ts'

type Muxers = ReturnType<typeof yamux>
type Muxer = ReturnType<ReturnType<Muxers>['createStreamMuxer']>
type Source = Parameters<Muxer['sink']>[0]

/** Version, type, flags (2 bytes), stream (4 bytes) and length (4 bytes), in the order of the yamux specification. */
const HEADER_BYTES = 12
const DATA = 0
const PING = 2
const OPEN_FLAG = 1

/** Time between two pings of yamux, ms. They only measure the round trip, from which yamux chooses its window. */
export const KEEP_ALIVE_MS = 300_000

/** Libp2p sends frames of at most 64 KiB. */
const MAX_FRAME_BYTES = 1024 * 1024
/**
 * Frames per second that need an answer: pings, and requests to open a stream. A healthy neighbour sends a few. While
 * a whole cluster joins, it sends some dozens.
 */
const MAX_REQUESTS_PER_SECOND = 500

/**
 * The stream muxer yamux, which closes the connection of a peer that floods it. Yamux itself stores up to 4 GB for one
 * frame, and any number of answers for a peer that does not read them. No version ends this, up to @libp2p/yamux 8.0.3.
 */
export const checkedYamux = (): Muxers => (components) => {
  const factory = yamux({ keepAliveInterval: KEEP_ALIVE_MS })(components)
  delayWindowUpdates(factory)
  checkEachMuxer(factory)
  return factory
}

function checkEachMuxer(factory: ReturnType<Muxers>): void {
  const createStreamMuxer = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = (init) => {
    const muxer = createStreamMuxer(init)
    const sink = muxer.sink.bind(muxer)
    muxer.sink = (source) => sink(checkFrames(source))
    return muxer
  }
}

/** Passes on the bytes of a connection. Throws at the first frame that breaks a limit. */
async function* checkFrames(source: Source): AsyncGenerator<Uint8Array> {
  const limiter = new RateLimiter(MAX_REQUESTS_PER_SECOND, systemClock)
  const header = Buffer.alloc(HEADER_BYTES)
  /** Bytes of the current header that have arrived. */
  let headerBytes = 0
  /** Bytes of the current frame that are still to come. */
  let dataBytes = 0
  for await (const chunk of source) {
    const bytes = chunk.subarray()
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
      if (dataBytes > MAX_FRAME_BYTES) throw new Error(`the peer sends a frame of ${String(dataBytes)} bytes`)
      const isRequest = type === PING || (header.readUInt16BE(2) & OPEN_FLAG) !== 0
      if (isRequest && limiter.take(undefined) > 0)
        throw new Error('the peer sends too many pings, or opens too many streams')
    }
    yield bytes
  }
}

import type { yamux } from '@chainsafe/libp2p-yamux'

type Factory = ReturnType<ReturnType<typeof yamux>>
type Muxer = ReturnType<Factory['createStreamMuxer']>

/** What yamux 7 keeps of a stream. Its types do not name these fields. */
interface YamuxStream {
  /** Value 3: both sides have confirmed the stream. */
  readonly state: number
  /** Bytes that the peer may send after an update. */
  readonly recvWindow: number
  /** Bytes that the peer may still send. */
  readonly recvWindowCapacity: number
  sendWindowUpdate: () => void
}

const ESTABLISHED = 3

/**
 * Lets yamux tell the peer that it may send more only when half of the window is used. Yamux itself does so after every
 * message, which doubles the packets of a node that sends small messages. No version ends this, up to @libp2p/yamux 8.0.3.
 */
export function delayWindowUpdates(factory: Factory): void {
  const create = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = (init = {}) => {
    const muxer = create({
      ...init,
      onIncomingStream: (stream) => {
        delay(stream)
        init.onIncomingStream?.(stream)
      },
    })
    const open = muxer.newStream.bind(muxer)
    muxer.newStream = (name) => {
      const stream = open(name) as Awaited<ReturnType<Muxer['newStream']>>
      delay(stream)
      return stream
    }
    return muxer
  }
}

function delay(opened: object): void {
  const stream = opened as YamuxStream
  const update = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    const { state, recvWindow, recvWindowCapacity } = stream
    if (state !== ESTABLISHED || recvWindowCapacity <= recvWindow / 2) update()
  }
}

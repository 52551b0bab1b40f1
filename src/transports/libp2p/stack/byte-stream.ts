import type { Stream } from '@libp2p/interface'

/**
 * Yamux sends all that a stream holds as one frame, as far as the window allows. Other streams wait behind that frame. With its
 * headers, one of this size fits into one message of Noise, which has at most 65,535 bytes.
 */
export const FRAME_BYTES = 65_400

/** A libp2p stream with back-pressure in both directions. */
export interface ByteStream {
  /** Resolves when the stream has room again. Rejects when the stream is closed. Call it again only after that. */
  write(bytes: Uint8Array): Promise<void>
  /** As `write`, for parts that nobody changes any more, with this length in all. It may be called at any time, and is not timed. */
  writeParts?(parts: readonly Uint8Array[], length: number): Promise<void>
  /** The size for the next `write`, if the stream prefers small ones. A slow link then shows its progress. */
  readonly pieceBytes?: number
  /** Received bytes. Ends when the peer closed its side or the connection dropped. Throws when the stream was reset. */
  readonly chunks: AsyncIterator<Uint8Array>
  /** Closes this side. Bytes already written still arrive. */
  closeWrite(): Promise<void>
  abort(reason: Error): void
}

/** By itself, a stream of libp2p stores all that is sent, and its iterator all that arrives. */
export function byteStreamOf(stream: Stream): ByteStream {
  const unread: Uint8Array[] = []
  const waiting: (() => void)[] = []
  let failure: Error | undefined
  const nextEvent = (): Promise<void> => new Promise((resolve) => waiting.push(resolve))
  stream.addEventListener('message', ({ data }) => {
    unread.push(data.subarray())
    // The peer can then send only what is left of its window.
    if (stream.readStatus === 'readable') stream.pause()
  })
  stream.addEventListener('close', ({ error }) => (failure = error))
  for (const type of ['message', 'remoteCloseWrite', 'end', 'close', 'drain'] as const)
    stream.addEventListener(type, () => waiting.splice(0).forEach((wake) => wake()))
  const mayBringMore = (): boolean =>
    stream.readStatus === 'readable' && (stream.remoteWriteStatus !== 'closed' || stream.readBufferLength > 0)
  return {
    async write(bytes) {
      for (let at = 0; at < bytes.length; at += FRAME_BYTES) {
        stream.send(bytes.subarray(at, at + FRAME_BYTES))
        while (stream.writableNeedsDrain && stream.writeStatus === 'writable') await nextEvent()
        if (stream.writeStatus !== 'writable') throw failure ?? new Error('the stream is closed')
      }
    },
    chunks: {
      async next() {
        for (;;) {
          const value = unread.shift()
          if (value !== undefined) return { done: false, value }
          if (stream.readStatus === 'paused') stream.resume()
          else if (mayBringMore()) await nextEvent()
          else if (failure === undefined) return { done: true, value: undefined }
          else throw failure
        }
      },
    },
    closeWrite: () => stream.close(),
    abort: (reason) => stream.abort(reason),
  }
}

import type { ByteStream } from './framed-channel.ts'
import type {
  ConnectionLike,
  MajorVersion,
  V3Stream,
  NodeLike,
  V2Stream,
  StreamLike,
} from '../stack/libp2p-node.ts'

/**
 * Must exceed the largest yamux window (16 MiB). A paused reader buffers up to one window, and libp2p
 * aborts the stream when the buffer overflows.
 */
const READ_BUFFER_BYTES = 20 * 1024 * 1024

/** One yamux window: enough to keep the stream busy until the writer resumes. */
const WRITE_BUFFER_BYTES = 256 * 1024

/** libp2p 2: the sink pulls the next piece when the window has taken the last one. */
function fromV2Stream(stream: V2Stream): ByteStream {
  let next:
    | { readonly bytes: Uint8Array; readonly done: () => void; readonly fail: (e: Error) => void }
    | undefined
  let isEnded = false
  let failure: Error | undefined
  let wake: () => void = () => undefined
  async function* outgoing(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const piece = next
      if (piece !== undefined) {
        yield piece.bytes
        next = undefined
        piece.done()
      } else if (isEnded) return
      else await new Promise<void>((resolve) => (wake = resolve))
    }
  }
  const close = (error?: Error): void => {
    failure = error ?? new Error('the stream is closed')
    next?.fail(failure)
    wake()
  }
  const sunk = stream.sink(outgoing()).then(() => close(), close)
  const incoming = stream.source[Symbol.asyncIterator]()
  return {
    write: (bytes) =>
      new Promise((done, fail) => {
        if (failure !== undefined) fail(failure)
        else {
          next = { bytes, done, fail }
          wake()
        }
      }),
    chunks: {
      async next() {
        const step = await incoming.next()
        return step.done === true ? step : { done: false, value: step.value.subarray() }
      },
    },
    async closeWrite() {
      isEnded = true
      wake()
      await sunk
    },
    abort: (reason) => stream.abort(reason),
  }
}

/** libp2p 3: `send` never blocks, so `write` waits until the buffer has room. `pause` stops the peer. */
function fromV3Stream(stream: V3Stream): ByteStream {
  const queue: Uint8Array[] = []
  let failure: Error | undefined
  let isEnded = false
  let waiting: (() => void)[] = []
  const wakeAll = (): void => {
    const woken = waiting
    waiting = []
    for (const wake of woken) wake()
  }
  const wait = (): Promise<void> => new Promise((resolve) => waiting.push(resolve))
  stream.maxReadBufferLength = READ_BUFFER_BYTES
  stream.addEventListener('message', ({ data }) => {
    queue.push(data.subarray())
    if (stream.readStatus === 'readable') stream.pause()
    wakeAll()
  })
  for (const type of ['remoteCloseWrite', 'end', 'close']) {
    stream.addEventListener(type, ({ error }) => {
      isEnded = true
      failure ??= error
      wakeAll()
    })
  }
  for (const type of ['drain', 'idle']) stream.addEventListener(type, wakeAll)
  return {
    async write(bytes) {
      stream.send(bytes)
      while (stream.writeBufferLength > WRITE_BUFFER_BYTES && stream.writeStatus === 'writable') await wait()
      if (stream.writeStatus !== 'writable') throw failure ?? new Error('the stream is closed')
    },
    chunks: {
      async next() {
        for (;;) {
          const value = queue.shift()
          if (value !== undefined) return { done: false, value }
          if (stream.readStatus === 'paused') stream.resume()
          else if (!isEnded) await wait()
          else if (failure !== undefined) throw failure
          else return { done: true, value: undefined }
        }
      },
    },
    closeWrite: () => stream.close(),
    abort: (reason) => stream.abort(reason),
  }
}

/** Hides the differences between libp2p 2 and 3. The node must have passed `checkStack`. */
export class StreamAdapter {
  readonly #major: MajorVersion

  constructor(major: MajorVersion) {
    this.#major = major
  }

  #byteStreamOf(stream: StreamLike): ByteStream {
    return this.#major === 2 ? fromV2Stream(stream as V2Stream) : fromV3Stream(stream as V3Stream)
  }

  /** Accepts incoming streams of `protocol`, at most `limit` at the same time. */
  async handle(node: NodeLike, protocol: string, limit: number, onStream: StreamHandler): Promise<void> {
    const handler =
      this.#major === 2
        ? ({ stream, connection }: { stream: StreamLike; connection: ConnectionLike }) =>
            onStream(connection, this.#byteStreamOf(stream))
        : (stream: StreamLike, connection: ConnectionLike) => onStream(connection, this.#byteStreamOf(stream))
    await node.handle(protocol, handler, { maxInboundStreams: limit, maxOutboundStreams: limit })
  }

  /** Opens a stream of `protocol` on a connection. The signal aborts only the opening. */
  async open(
    connection: ConnectionLike,
    protocol: string,
    limit: number,
    signal: AbortSignal,
  ): Promise<ByteStream> {
    // libp2p 3 may never remove its listener from the signal, which then keeps the connection in memory.
    const opening = new AbortController()
    const abort = (): void => opening.abort(signal.reason)
    signal.addEventListener('abort', abort)
    try {
      const stream = await connection.newStream(protocol, {
        signal: opening.signal,
        maxOutboundStreams: limit,
      })
      return this.#byteStreamOf(stream)
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }
}

type StreamHandler = (connection: ConnectionLike, stream: ByteStream) => void

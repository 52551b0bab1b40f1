import { clearTimeout, setTimeout } from '../../../base/timers.ts'
import { RollcallError } from '../../../base/errors.ts'
import type { Channel } from '../../../tracker/ports.ts'
import { setDeadline } from '../../../base/time/deadline.ts'
import { systemClock } from '../../../base/time/system.ts'
import type { ByteStream } from '../stack/byte-stream.ts'

/** In place of a length: the sender has finished. Without it, a dropped connection would look like a clean end. */
const END_MARK = 0xffff_ffff
const HEADER_BYTES = 4
/**
 * Messages are written in pieces. A slow link then shows progress, so that only a link without progress is a stall.
 * With its headers, a piece fits into one message of Noise, which has at most 65,535 bytes.
 */
const PIECE_BYTES = 65_400
/** How long a closed channel waits for its peer to close in order. After that the stream is reset. */
const LINGER_MS = 5_000

type ProgressListener = Parameters<NonNullable<Channel['onProgress']>>[0]

export interface ChannelLimits {
  readonly maxMessageBytes: number
  /** How long the peer may neither send nor take anything, ms. */
  readonly stallMs: number
  /** The peer may be silent between two messages for any time. */
  readonly mayBeIdle?: boolean
}

function syncError(why: string, cause?: unknown): RollcallError {
  return new RollcallError('ROLLCALL_SYNC_FAILED', why, { cause })
}

function header(length: number): Uint8Array {
  return Uint8Array.of(length >>> 24, length >>> 16, length >>> 8, length)
}

/** `slice` of a Buffer shares its memory, which callers of a `Uint8Array` do not expect. */
const plain = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array =>
  new Uint8Array(buffer, byteOffset, length)

function concat(pieces: readonly Uint8Array[], length: number): Uint8Array {
  const all = plain(Buffer.allocUnsafe(length))
  let at = 0
  for (const piece of pieces) {
    all.set(piece, at)
    at += piece.length
  }
  return all
}

/**
 * Sends whole messages over a stream of bytes.
 *
 * Each message is sent as its length (uint32, big endian) and its bytes. The length 0xFFFFFFFF ends one direction.
 * The channel breaks when the peer neither sends nor takes anything for `stallMs`.
 */
export class FramedChannel implements Channel {
  readonly messages: AsyncIterable<Uint8Array>
  /** Resolves when both directions have ended or the channel broke. */
  readonly done: Promise<void>

  readonly #stream: ByteStream
  readonly #limits: ChannelLimits
  readonly #heard: (() => void) | undefined
  #resolveDone: () => void = () => undefined
  /**
   * Each function rejects one pending read or write when the channel breaks. One promise shared by all of them would
   * leak memory: it would keep all their results for as long as the channel lives.
   */
  readonly #pending = new Set<(error: Error) => void>()
  #onProgress: ProgressListener | undefined
  #error: Error | undefined
  #writing: Promise<void> = Promise.resolve()
  #closing: Promise<void> | undefined
  #reader: 'none' | 'busy' | 'left' = 'none'
  /** The peer's end mark arrived. */
  #hasEnded = false
  /** The stream itself ended after the end mark. */
  #hasStreamEnded = false
  #linger: NodeJS.Timeout | undefined
  #buffered: Uint8Array = new Uint8Array(0)

  /** @param heard - called whenever bytes have arrived */
  constructor(stream: ByteStream, limits: ChannelLimits, heard?: () => void) {
    this.#heard = heard
    this.#stream = stream
    this.#limits = limits
    this.done = new Promise((resolve) => (this.#resolveDone = resolve))
    this.messages = { [Symbol.asyncIterator]: () => this.#read() }
  }

  async send(message: Uint8Array): Promise<void> {
    const { maxMessageBytes } = this.#limits
    if (message.length > maxMessageBytes) {
      const sizes = `${String(message.length)} bytes, maxMessageBytes is ${String(maxMessageBytes)}`
      throw new RollcallError('ROLLCALL_LIMIT_EXCEEDED', `the message has ${sizes}`)
    }
    if (this.#error !== undefined) throw this.#error
    if (this.#closing !== undefined) throw syncError('the channel is closed')
    const turn = this.#writing.then(() => this.#write(message.length, message))
    this.#writing = turn.catch(() => undefined)
    return turn
  }

  close(): Promise<void> {
    if (this.#error !== undefined) return Promise.resolve()
    this.#closing ??= this.#finish()
    return this.#closing
  }

  abort(reason: Error): void {
    this.#fail(syncError(reason.message, reason))
  }

  onProgress(listener: ProgressListener): void {
    this.#onProgress = listener
  }

  #fail(error: Error): Error {
    if (this.#error !== undefined) return this.#error
    this.#error = error
    for (const reject of this.#pending) reject(error)
    this.#stream.abort(error)
    this.#settleDone()
    return error
  }

  /** Waits for the stream. Breaks the channel with `message` when nothing happens for `stallMs`. */
  #withStallTimeout<T>(work: Promise<T>, message: string, isTimed = true): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const stalled = (): Error => this.#fail(syncError(message))
    const timer = isTimed ? setDeadline(systemClock, stalled, this.#limits.stallMs) : undefined
    const end = (error?: Error): void => {
      timer?.cancel()
      this.#pending.delete(end)
      if (error !== undefined) reject(error)
    }
    this.#pending.add(end)
    if (this.#error !== undefined) end(this.#error)
    work.then(
      (value) => {
        end()
        resolve(value)
      },
      (error: unknown) =>
        end(this.#fail(error instanceof RollcallError ? error : syncError('the stream broke', error))),
    )
    return promise
  }

  async #write(length: number, message: Uint8Array): Promise<void> {
    if (this.#error !== undefined) throw this.#error
    let at = 0
    do {
      const part = message.subarray(at, at + Math.min(PIECE_BYTES, this.#stream.pieceBytes ?? Infinity))
      const piece = at === 0 ? concat([header(length), part], HEADER_BYTES + part.length) : part.slice()
      await this.#withStallTimeout(this.#stream.write(piece), 'the peer takes no data')
      this.#onProgress?.(piece.length, 'sent')
      at += part.length
    } while (at < message.length)
  }

  async #finish(): Promise<void> {
    await this.#writing
    try {
      await this.#write(END_MARK, new Uint8Array(0))
      await this.#withStallTimeout(this.#stream.closeWrite(), 'the peer takes no data')
    } catch {
      return
    }
    if (this.#hasStreamEnded) this.#settleDone()
    if (this.#hasEnded) return
    if (this.#reader !== 'busy') this.#startLinger()
    if (this.#reader === 'left') void this.#drain()
  }

  /** The peer has `LINGER_MS` from now to close its side. */
  #startLinger(): void {
    this.#linger ??= setTimeout(
      () => this.#fail(syncError('the peer did not close its side of the channel')),
      LINGER_MS,
    )
    this.#linger.unref()
  }

  #settleDone(): void {
    clearTimeout(this.#linger)
    this.#resolveDone()
  }

  /** Reads and drops the remaining messages, so that the peer can finish sending and close in order. */
  async #drain(): Promise<void> {
    try {
      while ((await this.#readMessage()) !== undefined);
    } catch {
      // The channel broke, which `done` reports already.
    }
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    if (this.#reader !== 'none')
      throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', 'a channel can have only one reader')
    this.#reader = 'busy'
    if (!this.#hasEnded) {
      clearTimeout(this.#linger)
      this.#linger = undefined
    }
    try {
      for (;;) {
        const message = await this.#readMessage()
        if (message === undefined) return
        yield message
      }
    } finally {
      this.#reader = 'left'
      if (this.#closing !== undefined && !this.#hasEnded && this.#error === undefined) {
        this.#startLinger()
        void this.#drain()
      }
    }
  }

  /** Returns the next message, or undefined at the end mark. */
  async #readMessage(): Promise<Uint8Array | undefined> {
    if (this.#hasEnded) return undefined
    const { buffer, byteOffset } = await this.#readBytes(HEADER_BYTES, this.#limits.mayBeIdle)
    const length = new DataView(buffer, byteOffset).getUint32(0)
    if (length === END_MARK) {
      this.#hasEnded = true
      void this.#readStreamEnd()
      return undefined
    }
    const { maxMessageBytes } = this.#limits
    if (length > maxMessageBytes) {
      const sizes = `${String(length)} bytes, maxMessageBytes is ${String(maxMessageBytes)}`
      throw this.#fail(new RollcallError('ROLLCALL_FRAME_LIMIT', `the peer sends a message of ${sizes}`))
    }
    return this.#readBytes(length)
  }

  /** Reads exactly `count` bytes. Memory is allocated as bytes arrive, never for an announced length. */
  async #readBytes(count: number, mayBeIdle = false): Promise<Uint8Array> {
    const pieces = this.#buffered.length > 0 ? [this.#buffered] : []
    let have = this.#buffered.length
    while (have < count) {
      const isTimed = have > 0 || !mayBeIdle
      const step = await this.#withStallTimeout(this.#stream.chunks.next(), 'the peer sends no data', isTimed)
      if (step.done === true)
        throw this.#fail(syncError('the connection dropped before the peer closed the channel'))
      pieces.push(step.value)
      have += step.value.length
      this.#heard?.()
      this.#onProgress?.(step.value.length, 'received')
    }
    const all = pieces.length > 1 ? concat(pieces, have) : plain(pieces[0] ?? this.#buffered)
    this.#buffered = all.subarray(count)
    return all.subarray(0, count)
  }

  /** Reads until the stream itself ends. Otherwise libp2p would count the stream as open for ever. */
  async #readStreamEnd(): Promise<void> {
    this.#startLinger()
    try {
      while ((await this.#stream.chunks.next()).done !== true);
    } catch {
      // A reset after the end mark counts as an end.
    }
    clearTimeout(this.#linger)
    this.#hasStreamEnded = true
    if (this.#closing === undefined) return
    await this.#closing
    this.#settleDone()
  }
}

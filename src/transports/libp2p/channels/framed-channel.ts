import { clearTimeout, setTimeout } from '../../../base/timers.ts'
import { RollcallError } from '../../../base/errors.ts'
import type { Channel } from '../../../tracker/ports.ts'
import { setDeadline } from '../../../base/time/deadline.ts'
import { systemClock } from '../../../base/time/system.ts'
import type { ByteStream } from '../stack/byte-stream.ts'
import { END_MARK, FrameReader, HEADER_BYTES, headerOf } from './frames.ts'

/** How long a closed channel waits for its peer to close in order. After that the stream is reset. */
const LINGER_MS = 5_000

type ProgressListener = Parameters<NonNullable<Channel['onProgress']>>[0]

export interface ChannelLimits {
  readonly maxMessageBytes: number
  /** How long the peer may neither send nor take anything, ms. May be `Infinity`. */
  readonly stallMs: number
  /** The peer may be silent between two messages for any time. */
  readonly mayBeIdle?: boolean
  /** A received message is valid only until the next one is read. */
  readonly lendsMessages?: boolean
}

function syncError(why: string, cause?: unknown): RollcallError {
  return new RollcallError('ROLLCALL_SYNC_FAILED', why, { cause })
}

/**
 * Sends whole messages over a stream of bytes.
 *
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
  readonly #frames: FrameReader

  /** @param heard - called whenever bytes have arrived */
  constructor(stream: ByteStream, limits: ChannelLimits, heard?: () => void) {
    this.#heard = heard
    this.#stream = stream
    this.#limits = limits
    this.#frames = new FrameReader(limits.maxMessageBytes, limits.lendsMessages)
    this.done = new Promise((resolve) => (this.#resolveDone = resolve))
    this.messages = { [Symbol.asyncIterator]: () => this.#read() }
  }

  send(message: Uint8Array): Promise<void> {
    return this.sendParts([message])
  }

  sendParts(parts: readonly Uint8Array[]): Promise<void> {
    const { maxMessageBytes } = this.#limits
    let length = 0
    for (const part of parts) length += part.length
    if (length > maxMessageBytes) {
      const sizes = `${String(length)} bytes, maxMessageBytes is ${String(maxMessageBytes)}`
      return Promise.reject(new RollcallError('ROLLCALL_LIMIT_EXCEEDED', `the message has ${sizes}`))
    }
    if (this.#error !== undefined) return Promise.reject(this.#error)
    if (this.#closing !== undefined) return Promise.reject(syncError('the channel is closed'))
    const frame = [headerOf(length), ...parts]
    if (this.#stream.writeParts !== undefined) return this.#stream.writeParts(frame, HEADER_BYTES + length)
    const turn = this.#writing.then(() => this.#write(Buffer.concat(frame)))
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
    const timer =
      isTimed && this.#limits.stallMs < Infinity
        ? setDeadline(systemClock, stalled, this.#limits.stallMs)
        : undefined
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
      (error: unknown) => end(this.#failWith(error)),
    )
    return promise
  }

  #failWith(error: unknown): Error {
    return this.#fail(error instanceof RollcallError ? error : syncError('the stream broke', error))
  }

  async #write(frame: Buffer): Promise<void> {
    if (this.#error !== undefined) throw this.#error
    for (let at = 0; at < frame.length;) {
      const { pieceBytes = Infinity } = this.#stream
      const piece = frame.length <= pieceBytes && at === 0 ? frame : frame.subarray(at, at + pieceBytes)
      await this.#withStallTimeout(this.#stream.write(piece), 'the peer takes no data')
      this.#onProgress?.(piece.length, 'sent')
      at += piece.length
    }
  }

  async #finish(): Promise<void> {
    try {
      await this.#writing
      await this.#write(headerOf(END_MARK))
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
      while (!this.#hasEnded) if (this.#takeMessage() === undefined) await this.#readMore()
    } catch (error) {
      this.#failWith(error)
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
      while (!this.#hasEnded) {
        const message = this.#takeMessage()
        if (message !== undefined) yield message
        else if (this.#limits.stallMs < Infinity) await this.#readMore()
        else if (!(this.#hasEnded as boolean)) this.#arrived(await this.#stream.chunks.next())
      }
    } catch (error) {
      throw this.#failWith(error)
    } finally {
      this.#reader = 'left'
      if (this.#closing !== undefined && !this.#hasEnded && this.#error === undefined) {
        this.#startLinger()
        void this.#drain()
      }
    }
  }

  /** Undefined if no whole message has arrived, and at the end mark. */
  #takeMessage(): Uint8Array | undefined {
    const message = this.#frames.take()
    if (message !== 'end') return message
    this.#hasEnded = true
    void this.#readStreamEnd()
    return undefined
  }

  async #readMore(): Promise<void> {
    if (this.#hasEnded) return
    const isTimed = this.#frames.isInMessage || this.#limits.mayBeIdle !== true
    this.#arrived(await this.#withStallTimeout(this.#stream.chunks.next(), 'the peer sends no data', isTimed))
  }

  #arrived(step: IteratorResult<Uint8Array>): void {
    if (step.done === true) throw syncError('the connection dropped before the peer closed the channel')
    this.#frames.add(step.value)
    this.#heard?.()
    this.#onProgress?.(step.value.length, 'received')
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

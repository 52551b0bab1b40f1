import type { Clock } from '../../../base/time/clock.ts'
import type { ByteStream } from './framed-channel.ts'

/** A stream that sends no more than this needs no receipt. Most syncs are that small. */
const FREE_BYTES = 16 * 1024
/** With a smaller window, the receipts would take more than a twentieth of the link. */
const MIN_WINDOW_BYTES = 16 * 1024
/** A link may let a short burst pass at once. So one receipt raises the window by this factor at most. */
const MAX_GROWTH = 4
/** How long the data of a stream may delay other messages, beyond one round trip. */
const QUEUE_MS = 200
/** Noise hands over a piece only when all of it has arrived. So a slow link needs small ones to show progress. */
const PIECES_PER_WINDOW = 4

/** Resolves when the peer has read all that was sent over the connection, or when the signal aborts. Never rejects. */
export type AskReceipt = (signal: AbortSignal) => Promise<void>

/**
 * Writes only as fast as the link delivers. All streams to a peer share one TCP connection, and yamux lets each of them
 * queue at least 256 KiB there. On a slow link, probes and beats would wait behind that for seconds.
 *
 * The window is the number of bytes that may be on their way. It follows the speed that the receipts show.
 */
export class PacedStream implements ByteStream {
  readonly chunks: AsyncIterator<Uint8Array>
  readonly #stream: ByteStream
  readonly #askReceipt: AskReceipt
  readonly #clock: Clock
  readonly #aborted = new AbortController()
  readonly #receipts = new Set<Promise<void>>()
  #windowBytes = MIN_WINDOW_BYTES
  /** Bytes since the start: written, covered by a request for a receipt, and covered by a receipt. */
  #written = 0
  #asked = 0
  #delivered = 0
  #roundTripMs: number | undefined

  constructor(stream: ByteStream, askReceipt: AskReceipt, clock: Clock) {
    this.chunks = stream.chunks
    this.#stream = stream
    this.#askReceipt = askReceipt
    this.#clock = clock
  }

  get pieceBytes(): number {
    return Math.floor(this.#windowBytes / PIECES_PER_WINDOW)
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#stream.write(bytes)
    this.#written += bytes.length
    if (this.#written <= FREE_BYTES) return
    if (this.#asked === 0) await this.#measure()
    if (this.#written - this.#asked >= 2 * this.pieceBytes) this.#ask()
    while (this.#receipts.size > 0 && this.#written - this.#delivered >= this.#windowBytes)
      await Promise.race(this.#receipts)
  }

  async closeWrite(): Promise<void> {
    await this.#stream.closeWrite()
    // The time that the peer has to close its side must not begin while the data is on its way.
    await Promise.all(this.#receipts)
  }

  abort(reason: Error): void {
    this.#aborted.abort(reason)
    this.#stream.abort(reason)
  }

  /** Only a receipt with no data before it shows the round trip. So the first window must arrive before one is asked. */
  async #measure(): Promise<void> {
    this.#ask()
    await Promise.all(this.#receipts)
    this.#ask()
  }

  #ask(): void {
    const [askedAt, written, delivered] = [this.#clock.now(), this.#written, this.#delivered]
    this.#asked = written
    const receipt = this.#askReceipt(this.#aborted.signal).then(() => {
      this.#receipts.delete(receipt)
      this.#delivered = Math.max(this.#delivered, written)
      this.#adapt(written - delivered, Math.max(1, this.#clock.now() - askedAt))
    })
    this.#receipts.add(receipt)
  }

  /** One half of the window must keep the link busy while the receipt for the other half returns. */
  #adapt(bytes: number, tookMs: number): void {
    if (bytes === 0 || tookMs < (this.#roundTripMs ?? 0)) this.#roundTripMs = tookMs
    if (bytes === 0) return
    const fitting = (bytes / tookMs) * (2 * (this.#roundTripMs ?? 0) + QUEUE_MS)
    this.#windowBytes = Math.max(MIN_WINDOW_BYTES, Math.min(MAX_GROWTH * this.#windowBytes, fitting))
  }
}

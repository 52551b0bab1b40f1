import type { Clock } from '../../../base/time/clock.ts'
import { LinkWindow } from '../../../base/link-window.ts'
import { FRAME_BYTES, type ByteStream } from '../stack/byte-stream.ts'

/**
 * A stream that sends no more than its first window needs no receipt, and most syncs are that small. On a link that is known to be full,
 * even that would be a burst of which TCP loses most.
 */
const WINDOW_BYTES = { usual: 16 * 1024, onFullLink: 4 * 1024 }
/** A probe that waits behind a sync is hardly later than usual. */
const QUEUE_MS = 200
/** Noise hands over a piece only when all of it has arrived. So a slow link needs small ones to show progress. */
const PIECES_PER_WINDOW = 4

/** Resolves when the peer has read all that was sent over the connection, or when the signal aborts. Never rejects. */
export type AskReceipt = (signal: AbortSignal) => Promise<void>

/** A stream that writes only as fast as the link delivers, so that probes and beats do not wait behind its data. */
export class PacedStream implements ByteStream {
  readonly chunks: AsyncIterator<Uint8Array>
  readonly #stream: ByteStream
  readonly #aborted = new AbortController()
  readonly #window: LinkWindow
  #freeBytes: number
  #isMeasured = false

  constructor(stream: ByteStream, askReceipt: AskReceipt, clock: Clock, isLinkFull = false) {
    this.chunks = stream.chunks
    this.#stream = stream
    const bytes = isLinkFull ? WINDOW_BYTES.onFullLink : WINDOW_BYTES.usual
    this.#freeBytes = bytes
    this.#window = new LinkWindow(clock, () => askReceipt(this.#aborted.signal), {
      firstBytes: bytes,
      leastBytes: bytes,
      queueMs: QUEUE_MS,
    })
  }

  get pieceBytes(): number {
    return Math.min(FRAME_BYTES, this.#stepBytes)
  }

  get #stepBytes(): number {
    return Math.floor(this.#window.bytes / PIECES_PER_WINDOW)
  }

  async write(bytes: Uint8Array): Promise<void> {
    const window = this.#window
    await this.#stream.write(bytes)
    window.wrote(bytes.length)
    this.#freeBytes -= bytes.length
    if (this.#freeBytes >= 0) return
    if (!this.#isMeasured) await this.#measure()
    if (window.unaskedBytes >= 2 * this.#stepBytes) void window.ask()
    while (!window.hasRoom) await Promise.race(window.openReceipts)
  }

  async closeWrite(): Promise<void> {
    await this.#stream.closeWrite()
    // The time that the peer has to close its side must not begin while the data is on its way.
    await Promise.all(this.#window.openReceipts)
  }

  abort(reason: Error): void {
    this.#aborted.abort(reason)
    this.#stream.abort(reason)
  }

  /** Only a receipt with no data before it shows the round trip. So the first window must arrive before one is asked. */
  async #measure(): Promise<void> {
    this.#isMeasured = true
    await this.#window.ask()
    void this.#window.ask()
  }
}

import type { Clock } from './time/clock.ts'

/** A link may let a short burst pass at once. So the window is at most so many times what a receipt has confirmed. */
const MAX_GROWTH = 4
/**
 * The window also holds no more than what is written in this time, beyond two round trips. A fast link that becomes slow must carry all of
 * it before anything else.
 */
const MAX_WRITING_MS = 2_000
/** A longer round trip is rather a link that was full from the start. */
const MAX_ROUND_TRIP_MS = 1_000

export interface WindowSettings {
  /** The window before the first receipt. */
  readonly firstBytes: number
  /** The smallest window. Each half of it costs a receipt, which is about 400 bytes on the link. */
  readonly leastBytes: number
  /** How long the data on the link may delay other messages, beyond one round trip. */
  readonly queueMs: number
}

/** The receipts that arrive within a round trip and half of `queueMs` after a first one. */
interface Round {
  readonly startedAt: number
  /** Bytes that the first receipt confirmed, since the start of the window. */
  readonly delivered: number
  /** The window that its receipts justify. */
  fitting: number
}

/**
 * Limits the bytes that are on their way to a peer. All streams to a peer share one TCP connection. yamux lets each of them queue at
 * least 256 KiB there, and the buffers of the kernel and of proxies take that without any back-pressure. On a slow link, probes
 * would wait behind it for many seconds. Only the peer knows what has arrived, so it is asked for receipts.
 *
 * A late receipt does not prove a slow link, because either process may have been busy. The receipts after it show the difference. A
 * busy process reads all that has arrived in one go, so they follow at once. A slow link delivers one after the other. So the window
 * follows the best speed within a round of receipts, and falls by at most half from one round to the next.
 */
export class LinkWindow {
  readonly #clock: Clock
  readonly #askReceipt: () => Promise<unknown>
  readonly #receipts = new Set<Promise<void>>()
  readonly #settings: WindowSettings
  #bytes: number
  /** Bytes since the start: written, covered by a request for a receipt, and covered by a receipt. */
  #written = 0
  #asked = 0
  #delivered = 0
  #askedAt = -Infinity
  #roundTripMs: number | undefined
  #round: Round = { startedAt: -Infinity, delivered: 0, fitting: 0 }

  /**
   * @param askReceipt - resolves when the peer has read all that was sent before, or cannot be asked. Never rejects. If the link
   * may be full in both directions, it resolves with the clock of the peer at that moment, ms. Receipts that have waited on their way
   * back follow each other at once, which would look like a fast link
   */
  constructor(clock: Clock, askReceipt: () => Promise<unknown>, settings: WindowSettings) {
    this.#settings = settings
    this.#bytes = settings.firstBytes
    this.#clock = clock
    this.#askReceipt = askReceipt
  }

  /** The size of the window. */
  get bytes(): number {
    return this.#bytes
  }

  /** Bytes that were written, and for which no receipt was requested yet. */
  get unaskedBytes(): number {
    return this.#written - this.#asked
  }

  /** Two receipts may always be open, however long the messages are. One alone could not show how quickly the next one follows. */
  get hasRoom(): boolean {
    return this.#receipts.size < 2 || this.#written - this.#delivered < this.#bytes
  }

  /** The shortest round trip so far. */
  get roundTripMs(): number {
    return this.#roundTripMs ?? 0
  }

  get openReceipts(): ReadonlySet<Promise<void>> {
    return this.#receipts
  }

  /**
   * A question to the peer was answered after this time. The round trip never rises: a longer one looks the same as a queue of another
   * stream, and two windows would then enlarge each other until probes time out. The price is that a link whose delay grows by more than
   * `queueMs` is not filled until the next window begins.
   */
  measured(ms: number): void {
    this.#roundTripMs = Math.min(ms, this.#roundTripMs ?? MAX_ROUND_TRIP_MS)
  }

  wrote(bytes: number): void {
    this.#written += bytes
  }

  /** Requests a receipt for all that was written, and resolves with it. If nothing is on its way, it measures the round trip. */
  ask(): Promise<void> {
    const [askedAt, written, delivered] = [this.#clock.now(), this.#written, this.#delivered]
    const writtenPerMs =
      this.#asked === 0 ? Infinity : this.unaskedBytes / Math.max(1, askedAt - this.#askedAt)
    this.#asked = written
    this.#askedAt = askedAt
    const receipt = this.#askReceipt().then((peerMs) => {
      this.#receipts.delete(receipt)
      const tookMs = Math.max(1, this.#clock.now() - askedAt)
      if (written === delivered || tookMs < this.roundTripMs) this.measured(tookMs)
      const readAt = typeof peerMs === 'number' ? peerMs : this.#clock.now()
      if (written > this.#delivered) this.#adapt(written, written - delivered, tookMs, writtenPerMs, readAt)
    })
    this.#receipts.add(receipt)
    return receipt
  }

  /** One half of the window must keep the link busy while the receipt for the other half returns. */
  #adapt(delivered: number, bytes: number, tookMs: number, writtenPerMs: number, now: number): void {
    const fullMs = 2 * this.roundTripMs + this.#settings.queueMs
    const fit = (count: number, ms: number): number => count * Math.min(MAX_GROWTH, fullMs / Math.max(1, ms))
    if (now - this.#round.startedAt > fullMs / 2) {
      this.#bytes = Math.max(this.#settings.leastBytes, this.#bytes / 2, this.#round.fitting)
      this.#round = { startedAt: now, delivered, fitting: 0 }
    }
    this.#delivered = delivered
    const round = this.#round
    const byRound = fit(delivered - round.delivered, now - round.startedAt)
    const byReceipt = Math.min(fit(bytes, tookMs), writtenPerMs * (MAX_WRITING_MS + 2 * this.roundTripMs))
    round.fitting = Math.max(round.fitting, byReceipt, byRound)
    this.#bytes = Math.max(this.#bytes, round.fitting)
  }
}

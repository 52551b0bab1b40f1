import Denque from 'denque'
import type { Clock } from '../../base/time/clock.ts'

/** The bytes that may be on their way. Most nodes never fill the first window, and the smallest is half a second at 128 kbit/s. */
const WINDOW_BYTES = { first: 64 * 1024, least: 8 * 1024, most: 1024 * 1024 }
/** The window holds what the link delivers in this time and one round trip. While a receipt takes longer, the window is closed. */
const DELIVERY_MS = 1_000
/** A link may let a short burst pass at once. So one receipt raises the window by this factor at most. */
const MAX_GROWTH = 4
/** A message waits so long for room. A busy link is also checked this often, because it may have become slow. */
const MAX_WAIT_MS = 2_000
/** Longest time for which the window of a full link stays closed, so that the link is free for syncs and probes. */
const MAX_REST_MS = 10_000
/** Hints and heartbeats are no longer than this. They are never dropped, and the next heartbeat shows the peer what it missed. */
const SMALL_BYTES = 256

interface Waiting {
  readonly bytes: number
  readonly until: number
  readonly send: () => void
}

/**
 * Sends gossip to one neighbour only as fast as the link delivers it, and drops the beats that find no room in time. The buffers of
 * TCP and yamux would hold a minute of them on a slow link, and probes and syncs would wait behind them. One sync replaces
 * them all, with only the last write of each entry.
 */
export class GossipWindow {
  readonly #clock: Clock
  readonly #askReceipt: () => Promise<unknown>
  readonly #waiting = new Denque<Waiting>()
  #windowBytes = WINDOW_BYTES.first
  /** Bytes that were sent, and that no receipt has covered yet. */
  #openBytes = 0
  #askedAt = -Infinity
  /** The quickest receipt so far. It has a limit, because the link may have been full from the start. */
  #roundTripMs = DELIVERY_MS
  #isAsking = false
  #wasSlow = false
  #closedUntil = -Infinity
  #isWakeDue = false

  /** @param askReceipt - resolves when the neighbour has read all that was sent before, or cannot be asked. Never rejects */
  constructor(clock: Clock, askReceipt: () => Promise<unknown>) {
    this.#clock = clock
    this.#askReceipt = askReceipt
  }

  get #deliveryMs(): number {
    return DELIVERY_MS + this.#roundTripMs
  }

  /** Calls `send` now, later or never. The order of the messages stays. */
  add(bytes: number, send: () => void): void {
    this.#waiting.push({ bytes, send, until: this.#clock.now() + MAX_WAIT_MS })
    this.#sendWaiting()
  }

  /** Sends all that waits. */
  flush(): void {
    while (!this.#waiting.isEmpty()) this.#waiting.shift()?.send()
  }

  #sendWaiting(): void {
    const now = this.#clock.now()
    for (let next = this.#waiting.peekFront(); next !== undefined; next = this.#waiting.peekFront()) {
      const isClosed = now < this.#closedUntil || (this.#isAsking && now - this.#askedAt > this.#deliveryMs)
      const maySend = next.bytes <= SMALL_BYTES || (this.#openBytes < this.#windowBytes && !isClosed)
      if (!maySend && Math.max(now, this.#closedUntil) < next.until) {
        if (!this.#isWakeDue) this.#clock.setTimer(this.#wake, Math.ceil(next.until - now))
        this.#isWakeDue = true
        break
      }
      this.#waiting.shift()
      if (!maySend) continue
      this.#openBytes += next.bytes
      next.send()
    }
    const isDue = this.#openBytes >= WINDOW_BYTES.least && now - this.#askedAt >= MAX_WAIT_MS
    if (!this.#isAsking && (isDue || this.#openBytes >= this.#windowBytes / 2)) void this.#ask()
  }

  readonly #wake = (): void => {
    this.#isWakeDue = false
    this.#sendWaiting()
  }

  async #ask(): Promise<void> {
    const bytes = this.#openBytes
    this.#isAsking = true
    this.#askedAt = this.#clock.now()
    await this.#askReceipt()
    const tookMs = Math.max(1, this.#clock.now() - this.#askedAt)
    this.#roundTripMs = Math.min(this.#roundTripMs, tookMs)
    const isSlow = tookMs > this.#deliveryMs
    // One late receipt may be a pause of the peer. Two show a full link, on which TCP loses packets and stalls for seconds.
    if (isSlow && this.#wasSlow) this.#closedUntil = this.#clock.now() + Math.min(MAX_REST_MS, 4 * tookMs)
    this.#wasSlow = isSlow
    // A quick receipt for a few bytes does not show how much more the link could carry.
    const least = isSlow ? WINDOW_BYTES.least : this.#windowBytes
    const fitting = Math.min(
      (bytes / tookMs) * this.#deliveryMs,
      MAX_GROWTH * this.#windowBytes,
      WINDOW_BYTES.most,
    )
    this.#windowBytes = Math.max(least, fitting)
    this.#openBytes -= bytes
    this.#isAsking = false
    this.#sendWaiting()
  }
}

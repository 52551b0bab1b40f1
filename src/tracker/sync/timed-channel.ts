import { RollcallError, toError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Channel } from '../ports.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { NO_LOAD, type Load } from '../../base/time/load.ts'
import type { TrafficCounter } from '../traffic-counter.ts'

/**
 * Slowest rate of a sync, bytes per ms. A slower peer would occupy one of the few places for syncs. The slowest mobile
 * networks reach three times as much.
 */
const MIN_RATE = 4

/**
 * A channel that is aborted by the signal, after `timeoutMs` without progress, or if it stays below `MIN_RATE` for longer
 * than `timeoutMs`. Progress means that bytes were sent or received. Also counts the traffic. Call `stop` when the channel is no longer needed: it cancels all timers.
 */
export class TimedChannel implements Channel {
  readonly messages: AsyncIterable<Uint8Array>
  readonly #channel: Channel
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #traffic: TrafficCounter
  readonly #removeAbortListener: () => void
  /** Undefined after `stop`. */
  #timeoutTimer: Timer | undefined
  #idleTimer: Timer | undefined
  /** When bytes were last sent or received, on the clock. */
  lastProgressAt: number
  /** The longest time between two moments of progress. A pause that still lasts does not count. */
  longestPauseMs = 0
  receivedBytes = 0
  /** Stretches the time-out. */
  load: Load = NO_LOAD
  /** Called after `receivedBytes` has grown. */
  onReceived: (() => void) | undefined
  /** When the channel falls below `MIN_RATE`, if no further bytes move. Each byte postpones this by `1 / MIN_RATE` ms. */
  #dueAt: number

  constructor(
    channel: Channel,
    clock: Clock,
    timeoutMs: number,
    signal: AbortSignal,
    traffic: TrafficCounter,
  ) {
    this.#channel = channel
    this.#clock = clock
    this.#timeoutMs = timeoutMs
    this.#traffic = traffic
    this.lastProgressAt = clock.now()
    this.#dueAt = this.lastProgressAt + timeoutMs
    this.messages = this.#receive()
    channel.onProgress?.((bytes, direction) => this.#progressed(bytes, direction))
    const abort = (): void => {
      this.stop()
      channel.abort(toError(signal.reason))
    }
    signal.addEventListener('abort', abort)
    this.#removeAbortListener = () => signal.removeEventListener('abort', abort)
    this.#startTimeout()
  }

  async send(message: Uint8Array): Promise<void> {
    this.#traffic.send(message)
    await this.#channel.send(message)
    this.#completed(message, 'sent')
  }

  close(): Promise<void> {
    return this.#channel.close()
  }

  abort(reason: Error): void {
    this.#channel.abort(reason)
  }

  /** Calls back once, after `ms` without progress. Never after `stop`. */
  onIdle(ms: number, callback: () => void): void {
    if (this.#timeoutTimer === undefined) return
    const startedAt = this.lastProgressAt
    this.#idleTimer?.cancel()
    this.#idleTimer = this.#clock.setTimer(
      () => {
        if (this.lastProgressAt > startedAt) this.onIdle(ms, callback)
        else callback()
      },
      startedAt + ms - this.#clock.now(),
    )
  }

  stop(): void {
    this.#timeoutTimer?.cancel()
    this.#timeoutTimer = undefined
    this.#idleTimer?.cancel()
    this.#removeAbortListener()
  }

  async *#receive(): AsyncGenerator<Uint8Array, void> {
    for await (const message of this.#channel.messages) {
      this.#traffic.receive(message)
      this.#completed(message, 'received')
      yield message
    }
  }

  #completed({ length }: Uint8Array, direction: 'sent' | 'received'): void {
    this.#progressed(this.#channel.onProgress === undefined ? length : 0, direction)
  }

  #progressed(bytes: number, direction: 'sent' | 'received'): void {
    const now = this.#clock.now()
    this.longestPauseMs = Math.max(this.longestPauseMs, now - this.lastProgressAt)
    this.lastProgressAt = now
    this.#dueAt += bytes / MIN_RATE
    if (direction === 'sent') return
    this.receivedBytes += bytes
    this.onReceived?.()
  }

  get #extraMs(): number {
    return (this.load.stretch - 1) * this.#timeoutMs
  }

  /** Progress can only postpone the deadline. So the timer is set again when it fires, and not for each message. */
  #startTimeout(): void {
    const { lastProgressAt } = this
    const dueAt = this.#dueAt
    const idleAt = lastProgressAt + this.#timeoutMs
    const what =
      dueAt < idleAt ? `less than ${MIN_RATE} bytes per ms` : `no progress for ${this.#timeoutMs} ms`
    const now = this.#clock.now()
    const extraMs = this.#extraMs
    const endsAt = Math.max(now, Math.min(dueAt, idleAt) + extraMs)
    const onExpiry = (): void => {
      const hasProgress = this.lastProgressAt > lastProgressAt || this.#dueAt > dueAt
      // If the timer fired late, this process was blocked and could not read. That time must not count against the rate of the peer.
      this.#dueAt += Math.max(0, this.#clock.now() - endsAt)
      if (hasProgress || this.#extraMs > extraMs + 1) this.#startTimeout()
      else this.abort(new RollcallError('ROLLCALL_SYNC_FAILED', what))
    }
    this.#timeoutTimer = setDeadline(this.#clock, onExpiry, endsAt - now)
  }
}

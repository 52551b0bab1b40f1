import { createParser } from 'eventsource-parser'
import type { Clock, Random } from '../../base/time/clock.ts'
import { isUnauthorized, messageOf } from './read-error.ts'

/** A stream without data for this long is broken. The server sends its status every 1.5 s. */
const MAX_SILENCE_MS = 4_000

const MIN_BACKOFF_MS = 1_000
const MAX_BACKOFF_MS = 15_000

/**
 * Time to wait after a number of failures in a row, in ms. Doubles with each failure, up to 15 s.
 *
 * @param random - in [0, 1). Shortens the time by up to half, so that clients do not all reconnect together after a restart.
 */
export const backoffMs = (failures: number, random: number): number =>
  Math.min(MIN_BACKOFF_MS * 2 ** (failures - 1), MAX_BACKOFF_MS) * (1 - random / 2)

/** One server-sent event. */
export interface StreamEvent {
  readonly name: string
  readonly data: string
}

export interface ConnectionOptions {
  /** Opens the stream after the event `lastId`. '': starts with new events. The signal closes the stream. */
  readonly open: (lastId: string, signal: AbortSignal) => Promise<ReadableStream<Uint8Array>>
  readonly clock: Clock
  readonly random: Random
  readonly onEvent: (event: StreamEvent) => void
  /** The stream could not be opened, or it ended. The connection retries. */
  readonly onLost: (reason: string) => void
  /** The token is missing or wrong. The connection stops until the next call of `start`. */
  readonly onUnauthorized: () => void
}

/** Reads an event stream and reopens it after a failure. Unlike the browser's `EventSource`, it can send a token. */
export class Connection {
  readonly #options: ConnectionOptions
  #lastId = ''
  #failures = 0
  /** Aborted by `stop`. Undefined while the connection does not run. */
  #running: AbortController | undefined

  constructor(options: ConnectionOptions) {
    this.#options = options
  }

  /** Idempotent. After `stop`, it continues after the last event. */
  start(): void {
    if (this.#running !== undefined) return
    this.#running = new AbortController()
    void this.#run(this.#running.signal)
  }

  /** Closes the stream until the next `start`. Idempotent. */
  stop(): void {
    this.#running?.abort()
    this.#running = undefined
  }

  async #run(stopped: AbortSignal): Promise<void> {
    const { clock, random, onLost, onUnauthorized } = this.#options
    do {
      const error = await this.#readStream(stopped).catch((thrown: unknown) => thrown)
      if (stopped.aborted) return
      if (isUnauthorized(error)) {
        this.stop()
        onUnauthorized()
        return
      }
      onLost(messageOf(error))
      const waitMs = backoffMs(++this.#failures, random.next())
      await new Promise<void>((resolve) => clock.setTimer(resolve, waitMs))
    } while (this.#running?.signal === stopped)
  }

  /** Rejects with the reason why the stream has ended. */
  async #readStream(stopped: AbortSignal): Promise<never> {
    const { open, clock, onEvent } = this.#options
    const attempt = new AbortController()
    const abort = (): void => attempt.abort(new Error('the server stopped sending data'))
    stopped.addEventListener('abort', abort)
    let timeout = clock.setTimer(abort, MAX_SILENCE_MS)
    try {
      const reader = (await open(this.#lastId, attempt.signal)).getReader()
      this.#failures = 0
      const parser = createParser({
        onEvent: ({ event: name = 'message', data, id }) => {
          this.#lastId = id ?? this.#lastId
          onEvent({ name, data })
        },
      })
      const decoder = new TextDecoder()
      for (;;) {
        const { done, value } = await reader.read()
        if (done) throw new Error('the server ended the stream')
        timeout.cancel()
        timeout = clock.setTimer(abort, MAX_SILENCE_MS)
        parser.feed(decoder.decode(value, { stream: true }))
      }
    } finally {
      timeout.cancel()
      stopped.removeEventListener('abort', abort)
      abort()
    }
  }
}

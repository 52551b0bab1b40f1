import type { IncomingMessage, ServerResponse } from 'node:http'
import { COMMON_HEADERS } from '../responses/response.ts'
import type { Turns } from '../turns.ts'
import { CHUNK_BYTES } from './sse.ts'

/** A client that cannot receive this many heartbeats in a row, because it reads nothing, is disconnected. */
const MAX_MISSED_HEARTBEATS = 2

/** `no-transform` and `X-Accel-Buffering` stop proxies and middleware from buffering the stream. */
const HEADERS = {
  ...COMMON_HEADERS,
  'Content-Type': 'text/event-stream',
  'Cache-Control': 'no-store, no-transform',
  'X-Accel-Buffering': 'no',
}

/** Tells the client to reconnect after 1 s. */
const RETRY = 'retry: 1000\n\n'
/** An empty comment. */
const HEARTBEAT = ':\n\n'

/** A response that sends server-sent events. It ends when either side closes it, or when the client stops reading. */
export class EventStream {
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  #closeListeners: readonly (() => void)[] = []
  #closed = false
  #isSending = false
  #missedHeartbeats = 0
  /** Continues a `send` that waits for the client. */
  #resume: (() => void) | undefined

  constructor(request: IncomingMessage, response: ServerResponse) {
    this.#request = request
    this.#response = response
    // The connection then ends together with the response. Its `close` event also comes when the client disconnects while an
    // earlier, pipelined response is still being sent.
    response.shouldKeepAlive = false
    request.socket.on('close', this.#end)
    response.on('drain', this.#onDrain)
    response.cork()
    // Node keeps the head. Unless it is written alone, it stays a chain of 30 strings.
    response.writeHead(200, HEADERS).flushHeaders()
    response.write(RETRY)
    response.uncork()
    // The `close` event has already been emitted.
    if (request.socket.destroyed) queueMicrotask(this.#end)
  }

  /** Whether more events can be sent. */
  get isOpen(): boolean {
    return !this.#closed && !this.#response.writableEnded
  }

  /** The listener is called once, when the connection has ended. */
  onClose(listener: () => void): void {
    // `push` would reserve room for 16 more in each of thousands of streams.
    this.#closeListeners = this.#closeListeners.concat(listener)
  }

  /**
   * Resolves when the client can receive more, or when the stream has ended. Wait for it before the next call.
   *
   * @param turns - each chunk waits for its turn, because a fast client takes megabytes without a pause
   */
  async send(bytes: Buffer, turns?: Turns): Promise<void> {
    this.#isSending = true
    for (let at = 0; at < bytes.length && this.isOpen; at += CHUNK_BYTES) {
      if (turns !== undefined) await new Promise<void>((resolve) => turns.run(resolve))
      const hasRoom =
        this.#closed ||
        this.#response.writableEnded ||
        this.#response.write(bytes.subarray(at, at + CHUNK_BYTES))
      if (!hasRoom) await new Promise<void>((resolve) => (this.#resume = resolve))
    }
    this.#isSending = false
  }

  /** Sends the text, unless the client is still receiving earlier data. So it never interrupts a `send`. Returns whether it did. */
  offer(text: string): boolean {
    if (!this.isOpen || this.#isSending || this.#response.writableNeedDrain) return false
    this.#response.write(text)
    return true
  }

  /** Sends a heartbeat, or disconnects a client that has read nothing since the previous one. */
  readonly heartbeat = (): void => {
    if (this.offer(HEARTBEAT) || this.#closed) return
    // It waits for its turn, not for the client.
    if (this.isOpen && !this.#response.writableNeedDrain) return
    this.#missedHeartbeats++
    if (this.#missedHeartbeats >= MAX_MISSED_HEARTBEATS) this.abort()
  }

  /** Ends the stream after everything already written. */
  end(): void {
    this.#response.end()
  }

  /** Disconnects the client immediately. */
  abort(): void {
    this.#end()
    const { socket } = this.#request
    try {
      // A reset makes the operating system discard the unread data. After a normal close it would keep that data.
      socket.resetAndDestroy()
    } catch {
      // Only a plain TCP socket can be reset.
      socket.destroy()
    }
  }

  readonly #onDrain = (): void => {
    this.#missedHeartbeats = 0
    this.#resume?.()
  }

  readonly #end = (): void => {
    if (this.#closed) return
    this.#closed = true
    this.#resume?.()
    for (const listener of this.#closeListeners) listener()
  }
}

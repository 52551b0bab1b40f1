import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { queueMicrotask } from '../../base/timers.ts'
import { COMMON_HEADERS } from '../responses/response.ts'
import type { TurnLimiter } from '../../base/time/turn-limiter.ts'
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

/** A call of `send` that is in progress. */
interface Sending {
  readonly bytes: Buffer
  readonly done: () => void
  readonly turns: TurnLimiter | undefined
  /** Start of the next chunk. */
  at: number
  waitsForClient: boolean
}

/** A response that sends server-sent events. It ends when either side closes it, or when the client stops reading. */
export class EventStream {
  readonly #socket: Socket
  readonly #response: ServerResponse
  #closeListeners: readonly ((stream: EventStream) => void)[] = []
  #closed = false
  #sending: Sending | undefined
  #missedHeartbeats = 0

  constructor({ socket }: IncomingMessage, response: ServerResponse) {
    this.#socket = socket
    this.#response = response
    // The connection then ends together with the response.
    response.shouldKeepAlive = false
    response.writeHead(200, HEADERS).flushHeaders()
    response.write(RETRY)
    response.on('drain', this.#onDrain)
    // This event also comes when the client disconnects while an earlier, pipelined response is still being sent.
    socket.on('close', this.#end)
    // The `close` event has already been emitted.
    if (socket.destroyed) queueMicrotask(this.#end)
  }

  /** Whether more events can be sent. */
  get isOpen(): boolean {
    return !this.#closed && !this.#response.writableEnded
  }

  /** The listener is called once, when the connection has ended. */
  onClose(listener: (stream: EventStream) => void): void {
    // `push` would reserve room for 16 more in each of thousands of streams.
    this.#closeListeners = this.#closeListeners.concat(listener)
  }

  /**
   * Sends the bytes in chunks, as fast as the client reads them.
   *
   * @param done - called when the client can receive more, or when the stream has ended. Wait for it before the next call.
   * @param turns - each chunk waits for its turn, because a fast client takes megabytes without a pause
   */
  send(bytes: Buffer, done: () => void, turns?: TurnLimiter): void {
    this.#sending = { bytes, done, turns, at: 0, waitsForClient: false }
    this.#continue(this.#sending)
  }

  /** Sends the text, unless the client is still receiving earlier data. So it never interrupts a `send`. Returns whether it did. */
  offer(text: string): boolean {
    if (!this.isOpen || this.#sending !== undefined || this.#response.writableNeedDrain) return false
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
    if (!this.#closed) this.#response.end()
  }

  /** Disconnects the client immediately. */
  abort(): void {
    this.#end()
    try {
      // A reset makes the operating system discard the unread data. After a normal close it would keep that data.
      this.#socket.resetAndDestroy()
    } catch {
      // Only a plain TCP socket can be reset.
      this.#socket.destroy()
    }
  }

  #continue(sending: Sending): void {
    sending.waitsForClient = false
    if (sending.at >= sending.bytes.length || !this.isOpen) {
      this.#sending = undefined
      sending.done()
    } else if (sending.turns === undefined) this.#writeChunk()
    else sending.turns.run(() => this.#writeChunk())
  }

  #writeChunk(): void {
    const sending = this.#sending
    if (sending === undefined) return
    const chunk = sending.bytes.subarray(sending.at, (sending.at += CHUNK_BYTES))
    sending.waitsForClient = this.isOpen && !this.#response.write(chunk)
    if (!sending.waitsForClient) this.#continue(sending)
  }

  readonly #onDrain = (): void => {
    this.#missedHeartbeats = 0
    if (this.#sending?.waitsForClient === true) this.#continue(this.#sending)
  }

  readonly #end = (): void => {
    if (this.#closed) return
    this.#closed = true
    for (const listener of this.#closeListeners) listener(this)
    if (this.#sending?.waitsForClient === true) this.#continue(this.#sending)
  }
}

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { hasBody } from '../node-http.ts'
import type { Clock } from '../time/clock.ts'

/** Bun before 1.5 counts no bytes. */
export const COUNTS_BYTES = !('bun' in process.versions)

/** The caller of one open request, as the server sees it. */
export class WaitingCaller {
  readonly #clock: Clock
  /** As it arrived. A router may change `request.url`. */
  readonly #path: string
  readonly #response: ServerResponse | ServerHttp2Stream
  /** Undefined with HTTP/2. */
  readonly #socket: Socket | undefined
  /** Its `bytesWritten` when the request came. */
  readonly #bytesBefore: number
  /** When the request came, or the end of its body. The time-out of the caller counts from there. */
  #since: number
  #wasUnanswered = false

  /** With HTTP/2, the stream is both the request and the response. */
  constructor(
    clock: Clock,
    path: string | undefined,
    request: IncomingMessage | ServerHttp2Stream,
    response: ServerResponse | ServerHttp2Stream,
  ) {
    this.#clock = clock
    this.#path = path ?? ''
    this.#response = response
    this.#socket = 'socket' in request ? request.socket : undefined
    this.#bytesBefore = this.#socket?.bytesWritten ?? 0
    this.#since = clock.now()
    if ('socket' in request ? hasBody(request) : !request.endAfterHeaders) this.#restartAtEnd(request)
  }

  #restartAtEnd(body: NodeJS.EventEmitter): void {
    body.on('end', () => (this.#since = this.#clock.now()))
  }

  /**
   * How much longer it waits for a response, ms. It is 0 or less once the response has begun. The exception is a request that an
   * earlier call found unanswered, and that has got its whole response since: sending that may take the rest of the time.
   */
  leftMs(timeoutMs: (path: string) => number): number {
    if (!this.#hasResponse) this.#wasUnanswered = true
    else if (!this.#wasUnanswered || !this.#response.writableEnded) return 0
    return this.#since + timeoutMs(this.#path) - this.#clock.now()
  }

  get #hasResponse(): boolean {
    const response = this.#response
    if (!response.headersSent) return false
    // With HTTP/1, `writeHead` sets `headersSent`, but the headers leave only with the first part of the body.
    const isHeldBack = COUNTS_BYTES && this.#socket?.bytesWritten === this.#bytesBefore
    return response.writableEnded || !isHeldBack
  }
}

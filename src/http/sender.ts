import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Clock } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { AddressLimit } from './requests/address-limit.ts'
import { hasBody } from '../base/node-http.ts'
import { problem } from './responses/problem.ts'
import { COMMON_HEADERS } from './responses/response.ts'
import type { HttpResponse } from './responses/response.ts'

/**
 * How long a client may keep sending a body that nobody needs, before the connection ends. A client that needs longer may
 * miss the response. Nginx also waits 5 s (`lingering_timeout`).
 */
const LINGER_MS = 5_000

/** Shorter responses are not counted, because a connection buffers this much anyway. */
const SMALL_BYTES = 16_384
/** Limit for the longer responses that clients have not received yet, all clients together. */
const MAX_PENDING_BYTES = 67_108_864
/** What one remote address may have of these. It may go above it by one response. */
const MAX_PENDING_BYTES_PER_ADDRESS = MAX_PENDING_BYTES / 2
/** Time in which a client must receive a longer response. */
const MAX_PENDING_MS = 30_000

/** Sends responses. Slow clients use a bounded amount of time and memory, however many there are. */
export class Sender {
  readonly #clock: Clock
  readonly #perAddress = new AddressLimit(MAX_PENDING_BYTES_PER_ADDRESS)
  #pendingBytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Does nothing when the client has disconnected. */
  send(request: IncomingMessage, response: ServerResponse, content: HttpResponse): void {
    // A response that waits behind another one of a closed connection is not `destroyed`.
    if (response.destroyed || request.socket.destroyed || response.headersSent) return
    const bytes = Buffer.byteLength(content.text)
    const isLong = bytes > SMALL_BYTES
    const isAboveLimit =
      // A single response may be longer. Otherwise nobody could ever get it.
      (this.#pendingBytes > 0 && this.#pendingBytes + bytes > MAX_PENDING_BYTES) ||
      this.#perAddress.isReached(request.socket.remoteAddress)
    if (isLong && isAboveLimit) {
      const detail = 'Too many clients are slow to receive their responses: try again later'
      this.send(request, response, problem(503, 'ROLLCALL_HTTP_BUSY', detail))
      return
    }
    const hasUnreadBody = hasBody(request) && !request.readableEnded
    response.writeHead(content.status, {
      ...COMMON_HEADERS,
      ...(content.type === undefined ? {} : { 'Content-Type': content.type, 'Content-Length': bytes }),
      ...(hasUnreadBody ? { Connection: 'close' } : {}),
      ...content.headers,
    })
    if (isLong) this.#countPending(request, response, bytes)
    if (hasUnreadBody) this.#discardBody(request, response, content.text)
    else response.end(content.text)
  }

  #countPending({ socket }: IncomingMessage, response: ServerResponse, bytes: number): void {
    let isPending = true
    this.#pendingBytes += bytes
    const received = this.#perAddress.open(socket.remoteAddress, bytes)
    const timer = setDeadline(this.#clock, () => socket.destroy(), MAX_PENDING_MS)
    const end = (): void => {
      if (!isPending) return
      isPending = false
      response.off('close', end)
      socket.off('close', end)
      timer.cancel()
      this.#pendingBytes -= bytes
      received()
    }
    response.once('close', end)
    // A response that waits behind another one on the same connection has no `close` of its own.
    socket.setMaxListeners(0).once('close', end)
  }

  /**
   * Sends the response, discards the rest of the request body, then ends the connection. Closing a connection while the
   * client still sends can destroy the response before the client reads it.
   */
  #discardBody(request: IncomingMessage, response: ServerResponse, text: string): void {
    const end = (): void => {
      timer.cancel()
      request.off('end', end).off('close', end)
      response.end()
    }
    const timer = setDeadline(this.#clock, end, LINGER_MS)
    if (text !== '') response.write(text)
    request.on('end', end).on('close', end).resume()
  }
}

import type { Duplex } from 'node:stream'
import type { Dispatcher } from 'undici'
import { clearTimeout, setTimeout } from '../../base/timers.ts'
import type { Context } from '../../base/context.ts'
import { closeOf, type Close, type Connections } from './connections.ts'
import type { Http2Request } from './http2.ts'
import { rawHeadersOf } from './legacy-handler.ts'

type Handler = Dispatcher.DispatchHandler
type Controller = Dispatcher.DispatchController
export type Headers = Parameters<NonNullable<Handler['onResponseStart']>>[2]

/** The call that an attempt belongs to. The handler of the caller sees it as the controller of its request. */
export interface AttemptOwner extends Controller {
  /**
   * The async context of the caller. A connection serves many callers, so its events do not run in that context by
   * themselves.
   */
  readonly context: Context
  /** The final response begins. Returns false if another attempt follows. */
  responded(status: number, headers: Headers): boolean
  /** The response is complete, or the connection was upgraded with this status. */
  completed(upgradeStatus?: number): void
  failed(why: 'unreachable' | 'reset', error: Error): void
  /** Ends the call, because no further attempt could help. */
  fail(error: Error): void
  /** The instance has ended the request, and has sent no byte of a response. */
  closed(how: Close, error: Error): void
  /** Returns the `Location` that the caller gets for this one. */
  locationFor(location: string): string
}

/** A longer body of an unwanted response is not read to its end. Its connection is closed instead. */
const MAX_DISCARDED_BYTES = 65_536

/** Errors of undici that the request itself causes. */
const REQUEST_FAULTS: readonly unknown[] = [
  'UND_ERR_INVALID_ARG',
  'UND_ERR_NOT_SUPPORTED',
  'UND_ERR_REQ_CONTENT_LENGTH_MISMATCH',
]

/** Receives the events of one attempt from undici. It passes the response on to the caller while the attempt is wanted. */
export class AttemptHandler implements Handler {
  /** Undefined until there is a connection. */
  controller: Controller | undefined
  readonly #caller: Handler
  readonly #followHttp2: Connections['followHttp2']
  #http2: Http2Request | undefined
  /** Undefined when the attempt is no longer wanted. */
  #owner: AttemptOwner | undefined
  #cancelled: Error | undefined
  /** Undefined until the first byte of a response, and 0 until its status. */
  #status: number | undefined
  /** The bytes of the body that have not arrived yet. NaN if the response has no `Content-Length`. */
  #missingBytes = NaN
  #discardedBytes = 0
  #discardTimer: NodeJS.Timeout | undefined

  constructor(owner: AttemptOwner, caller: Handler, followHttp2: Connections['followHttp2']) {
    this.#owner = owner
    this.#caller = caller
    this.#followHttp2 = followHttp2
  }

  /** Whether the instance may have got the request. */
  get isSent(): boolean {
    return this.controller !== undefined
  }

  /** Whether HTTP/2 has refused it. undici may then try to send it again, and report only that it cannot connect. */
  get isRefused(): boolean {
    return this.#status === undefined && this.#http2?.isRefused === true
  }

  cancel(reason: Error): void {
    this.#owner = undefined
    this.#cancelled = reason
    if (this.#status === undefined) this.#http2?.giveUp()
    this.controller?.abort(reason)
  }

  onRequestStart(controller: Controller): void {
    this.controller = controller
    if (this.#cancelled !== undefined) controller.abort(this.#cancelled)
    // undici also sends a request again if a GOAWAY only has the code of a refusal.
    else if (this.#http2?.hasStream === true && !this.isRefused)
      controller.abort(new Error('the server has ended the connection, and may have processed the request'))
    else this.#http2 = this.#followHttp2?.()
  }

  onResponseStarted(): void {
    this.#status = 0
  }

  onResponseStart({ rawHeaders }: Controller, status: number, headers: Headers, statusText?: string): void {
    this.#status = status
    this.#missingBytes = Number(headers['content-length'])
    const owner = this.#owner
    if (owner === undefined) return
    owner.context.runInAsyncScope(() => {
      if (status >= 200 && !owner.responded(status, headers)) {
        // Another attempt follows, so nobody wants this response. Its body is still read, so that the connection can be
        // used again. It usually arrives with the headers, and gets a second at most.
        this.#discardTimer = setTimeout(() => this.#stopDiscarding(), 1_000).unref()
        this.#owner = undefined
        return
      }
      const { location } = headers
      const passed =
        typeof location === 'string' ? { ...headers, location: owner.locationFor(location) } : headers
      // `fetch` reads only the raw headers.
      owner.rawHeaders = (passed === headers ? rawHeaders : undefined) ?? rawHeadersOf(passed)
      this.#caller.onResponseStart?.(owner, status, passed, statusText)
    })
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    const owner = this.#owner
    if (owner !== undefined) owner.context.runInAsyncScope(() => this.#caller.onResponseData?.(owner, chunk))
    else if ((this.#discardedBytes += chunk.length) > MAX_DISCARDED_BYTES) this.#stopDiscarding()
    // The caller may pause at the last bytes of the body. If the server closed the connection during that pause, the
    // response would fail although it is complete. So it goes on to its end.
    if ((this.#missingBytes -= chunk.length) === 0) controller.resume()
  }

  onResponseEnd({ rawTrailers }: Pick<Controller, 'rawTrailers'>, trailers: Headers): void {
    this.#finish((owner) => {
      if (this.#http2?.isCut === true && this.#missingBytes !== 0) {
        owner.failed('reset', new Error('the server has reset the stream before the end of the response'))
        return
      }
      owner.completed()
      owner.rawTrailers = rawTrailers ?? null
      this.#caller.onResponseEnd?.(owner, trailers)
    })
  }

  onRequestUpgrade({ rawHeaders }: Controller, status: number, headers: Headers, socket: Duplex): void {
    this.#finish((owner) => {
      owner.completed(status)
      owner.rawHeaders = rawHeaders ?? rawHeadersOf(headers)
      this.#caller.onRequestUpgrade?.(owner, status, headers, socket)
    })
  }

  onResponseError(_: Controller, error: NodeJS.ErrnoException): void {
    // A 204 or 304 has no body, but may have a `Content-Length`. undici then reports a missing body as an error,
    // although the response is complete.
    if (this.#status === 304 || this.#status === 204) {
      this.onResponseEnd({}, {})
      return
    }
    this.#finish((owner) => {
      const close = this.#status === undefined ? this.#closeOf(error) : undefined
      if (REQUEST_FAULTS.includes(error.code)) owner.fail(error)
      else if (!this.isSent) owner.failed('unreachable', error)
      else if (close !== undefined) owner.closed(close, error)
      else owner.failed('reset', error)
    })
  }

  #closeOf(error: Error): Close | undefined {
    if (this.isRefused) return 'refused'
    return this.#http2?.leaveIfFull() === true ? 'abrupt' : closeOf(error)
  }

  #stopDiscarding(): void {
    this.cancel(new Error('the response is not needed'))
  }

  /** @param tell - is called if the caller gets this end */
  #finish(tell: (owner: AttemptOwner) => void): void {
    const owner = this.#owner
    this.#owner = undefined
    if (this.#discardTimer !== undefined) clearTimeout(this.#discardTimer)
    if (owner !== undefined) owner.context.runInAsyncScope(tell, undefined, owner)
  }
}

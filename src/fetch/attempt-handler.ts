import type { Duplex } from 'node:stream'
import { util, type Dispatcher } from 'undici'
import { clearTimeout, setTimeout } from '../base/timers.ts'
import type { Context } from '../base/context.ts'
import { closeOf, type Close } from './connections.ts'
import { LegacyHandler, rawHeadersOf, type LegacyMethods } from './legacy-handler.ts'
import { ACCEPTS_LEGACY } from './undici-api.ts'

type Handler = Dispatcher.DispatchHandler
type Controller = Dispatcher.DispatchController
type Headers = Parameters<NonNullable<Handler['onResponseStart']>>[2]

/** The call that an attempt belongs to. The handler of the caller sees it as the controller of its request. */
export interface AttemptOwner extends Controller {
  /** That of the caller. A connection serves many callers, and its events have the context of none. */
  readonly context: Context
  /** The final response begins. Returns false if another attempt follows. */
  responded(status: number, retryAfter: Headers[string]): boolean
  /** The response is complete, or the connection was upgraded with this status. */
  completed(upgradeStatus?: number): void
  failed(why: 'unreachable' | 'reset', error: Error): void
  /** The instance closed a connection that had served before, and sent no byte of a response. */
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

/**
 * Returns the handler that a pool gets for one attempt. If the pool and the caller both have the old methods, nothing is
 * translated. Otherwise undici would parse all headers, and the caller would parse them again.
 */
export function attemptHandler(owner: AttemptOwner, caller: Handler): AttemptHandler {
  if (ACCEPTS_LEGACY && caller instanceof LegacyHandler) return new LegacyAttempt(owner, caller)
  return new ModernAttempt(owner, caller)
}

/** Receives the events of one attempt from undici. It passes the response on to the caller while the attempt is wanted. */
export abstract class AttemptHandler {
  /** Undefined until there is a connection. With the old methods it is always undefined. */
  controller: Controller | undefined
  protected readonly context: Context
  /** Undefined when the attempt is no longer wanted. */
  #owner: AttemptOwner | undefined
  /** Undefined until there is a connection. */
  #abort: ((reason: Error) => void) | undefined
  #cancelled: Error | undefined
  /** Undefined until the first byte of a response, and 0 until its status. */
  #status: number | undefined
  #discardedBytes = 0
  #discardTimer: NodeJS.Timeout | undefined

  constructor(owner: AttemptOwner) {
    this.#owner = owner
    this.context = owner.context
  }

  /** Whether the instance may have got the request. */
  get isSent(): boolean {
    return this.#abort !== undefined
  }

  cancel(reason: Error): void {
    this.#owner = undefined
    this.#cancelled = reason
    this.#abort?.(reason)
  }

  onResponseStarted(): void {
    this.#status = 0
  }

  protected connected(abort: (reason: Error) => void): void {
    this.#abort = abort
    if (this.#cancelled !== undefined) abort(this.#cancelled)
  }

  /** Returns the owner, if the caller gets this response. */
  protected responded(status: number, retryAfter: Headers[string]): AttemptOwner | undefined {
    this.#status = status
    if (status < 200 || this.#owner?.responded(status, retryAfter) !== false) return this.#owner
    // Its body is read, so that the connection can be used again. It has arrived with the headers, as a rule.
    this.#discardTimer = setTimeout(() => this.#stopDiscarding(), 1_000).unref()
    return (this.#owner = undefined)
  }

  /** Returns the owner, if the caller gets this chunk. */
  protected received(chunk: Buffer): AttemptOwner | undefined {
    if (this.#owner === undefined && (this.#discardedBytes += chunk.length) > MAX_DISCARDED_BYTES)
      this.#stopDiscarding()
    return this.#owner
  }

  /** Returns the owner, if the caller gets this end. */
  protected completed(upgradeStatus?: number): AttemptOwner | undefined {
    const owner = this.#finish()
    owner?.completed(upgradeStatus)
    return owner
  }

  protected failed(error: Error & { readonly code?: unknown }): void {
    // These responses are complete at their headers. undici 7 misses a body if they have a `Content-Length`.
    if (this.#status === 304 || this.#status === 204) {
      this.endWithoutBody()
      return
    }
    const owner = this.#finish()
    const close = this.#status === undefined ? closeOf(error) : undefined
    if (REQUEST_FAULTS.includes(error.code)) owner?.abort(error)
    else if (!this.isSent) owner?.failed('unreachable', error)
    else if (close !== undefined) owner?.closed(close, error)
    else owner?.failed('reset', error)
  }

  protected abstract endWithoutBody(): void

  #stopDiscarding(): void {
    this.cancel(new Error('the response is not needed'))
  }

  #finish(): AttemptOwner | undefined {
    const owner = this.#owner
    this.#owner = undefined
    if (this.#discardTimer !== undefined) clearTimeout(this.#discardTimer)
    return owner
  }
}

class ModernAttempt extends AttemptHandler implements Handler {
  readonly #caller: Handler

  constructor(owner: AttemptOwner, caller: Handler) {
    super(owner)
    this.#caller = caller
  }

  onRequestStart(controller: Controller): void {
    this.controller = controller
    this.connected((reason) => controller.abort(reason))
  }

  onResponseStart({ rawHeaders }: Controller, status: number, headers: Headers, statusText?: string): void {
    this.context.runInAsyncScope(() => {
      const owner = this.responded(status, headers['retry-after'])
      if (owner === undefined) return
      const { location } = headers
      const passed =
        typeof location === 'string' ? { ...headers, location: owner.locationFor(location) } : headers
      // Early versions of undici 7 give no raw headers, and a newer `fetch` reads only those.
      owner.rawHeaders = (passed === headers ? rawHeaders : undefined) ?? rawHeadersOf(passed)
      this.#caller.onResponseStart?.(owner, status, passed, statusText)
    })
  }

  onResponseData(_: Controller, chunk: Buffer): void {
    this.context.runInAsyncScope(() => {
      const owner = this.received(chunk)
      if (owner !== undefined) this.#caller.onResponseData?.(owner, chunk)
    })
  }

  onResponseEnd({ rawTrailers }: Pick<Controller, 'rawTrailers'>, trailers: Headers): void {
    this.context.runInAsyncScope(() => {
      const owner = this.completed()
      if (owner === undefined) return
      owner.rawTrailers = rawTrailers ?? null
      this.#caller.onResponseEnd?.(owner, trailers)
    })
  }

  onRequestUpgrade({ rawHeaders }: Controller, status: number, headers: Headers, socket: Duplex): void {
    this.context.runInAsyncScope(() => {
      const owner = this.completed(status)
      if (owner === undefined) return
      owner.rawHeaders = rawHeaders ?? rawHeadersOf(headers)
      this.#caller.onRequestUpgrade?.(owner, status, headers, socket)
    })
  }

  onResponseError(_: Controller, error: Error): void {
    this.context.runInAsyncScope(() => this.failed(error))
  }

  protected endWithoutBody(): void {
    this.onResponseEnd({}, {})
  }
}

class LegacyAttempt extends AttemptHandler implements LegacyMethods {
  readonly #caller: LegacyHandler

  constructor(owner: AttemptOwner, caller: LegacyHandler) {
    super(owner)
    this.#caller = caller
  }

  onConnect(abort: (reason: Error) => void): void {
    this.connected(abort)
  }

  onHeaders(status: number, rawHeaders: Buffer[], resume: () => void, statusText: string): boolean {
    return this.context.runInAsyncScope(() => {
      // Only an error can ask for a retry.
      const retryAfter = status < 400 ? undefined : util.parseHeaders(rawHeaders)['retry-after']
      const owner = this.responded(status, retryAfter)
      if (owner === undefined) return true
      this.#caller.legacy.onResponseStarted?.()
      return (
        this.#caller.legacy.onHeaders?.(status, withLocation(rawHeaders, owner), resume, statusText) !== false
      )
    })
  }

  onData(chunk: Buffer): boolean {
    return this.context.runInAsyncScope(
      () => this.received(chunk) === undefined || this.#caller.legacy.onData?.(chunk) !== false,
    )
  }

  onComplete(rawTrailers: Buffer[]): void {
    this.context.runInAsyncScope(() => {
      const owner = this.completed()
      if (owner === undefined) return
      owner.rawTrailers = rawTrailers
      this.#caller.onResponseEnd(owner)
    })
  }

  onUpgrade(status: number, rawHeaders: Buffer[], socket: Duplex): void {
    this.context.runInAsyncScope(() => {
      if (this.completed(status) !== undefined) this.#caller.legacy.onUpgrade?.(status, rawHeaders, socket)
    })
  }

  onError(error: Error): void {
    this.context.runInAsyncScope(() => this.failed(error))
  }

  protected endWithoutBody(): void {
    this.onComplete([])
  }
}

const isLocation = (text: Buffer, at: number): boolean =>
  at % 2 === 0 && text.length === 8 && text.toString('latin1').toLowerCase() === 'location'

function withLocation(rawHeaders: Buffer[], owner: AttemptOwner): Buffer[] {
  const at = rawHeaders.findIndex(isLocation) + 1
  if (at === 0) return rawHeaders
  const location = owner.locationFor(rawHeaders[at]?.toString('latin1') ?? '')
  return rawHeaders.with(at, Buffer.from(location, 'latin1'))
}

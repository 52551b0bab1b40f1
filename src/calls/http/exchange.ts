import type { Dispatcher } from 'undici'
import { currentContext, outside, type Context } from '../../base/context.ts'
import { RollcallError, toError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { inBackground } from '../../base/time/system.ts'
import { queueMicrotask } from '../../base/timers.ts'
import type { LookupHit } from '../../registry/api/lookups.ts'
import type { Instance } from '../../registry/api/types.ts'
import type { Registry } from '../../registry/registry.ts'
import { AttemptHandler, type AttemptOwner, type Headers } from './attempt-handler.ts'
import { CallError } from './attempts.ts'
import type { Call } from './call.ts'
import type { Close } from './connections.ts'
import { pathAtInstance, serviceLocation, type Destination } from './links.ts'
import type { InstancePool, Pools, PoolUse } from './pools.ts'
import type { Wish } from './slots.ts'
import type { CallResult } from './tracing.ts'
import { undici } from './undici-api.ts'
import { isLong, LongBody, Upload, type UploadOwner } from './upload.ts'

/** Gets the response of a call. */
export interface CallHandler extends Dispatcher.DispatchHandler {
  /** Whether its caller waits for bytes of the body. Default: unless it has paused. */
  readonly isReading?: boolean
  /** `deadlineMs` ends with the headers. */
  readonly takesLongBodies?: boolean
}

type Controller = Dispatcher.DispatchController

/** A request as undici takes it. A body that is an async iterable can be read only once. */
export type HttpRequest = Omit<Dispatcher.DispatchOptions, 'body'> & {
  readonly body?: Dispatcher.DispatchOptions['body'] | AsyncIterable<unknown>
  readonly servername?: string | undefined
}

export const isStream = (body: unknown): body is AsyncIterable<unknown> =>
  typeof body === 'object' && body !== null && Symbol.asyncIterator in body

export interface ExchangeParts {
  readonly pools: Pools
  readonly clock: Clock
  readonly unanswered: Registry['internals']['lifecycle']['unanswered']
  readonly onEnd: (exchange: Exchange) => void
}

/** See `tieContextTo`. */
const contexts = new WeakMap<object, Context>()

/**
 * Runs the attempts of one call with undici. To the handler of the caller they look like a single request: it starts once, and
 * gets one response or one error.
 */
export class Exchange implements AttemptOwner, UploadOwner, CallResult {
  rawHeaders: NonNullable<Controller['rawHeaders']> | null = null
  rawTrailers: NonNullable<Controller['rawTrailers']> | null = null
  reason: Error | null = null
  /** With which the call has ended. */
  error: Error | undefined
  /** The same, unless the program has aborted the call. */
  failure: Error | undefined
  /** Of the response that the caller has got. */
  status: number | undefined
  #context: Context | WeakRef<Context> = currentContext()
  readonly #call: Call
  readonly #parts: ExchangeParts
  readonly #handler: CallHandler
  #request: HttpRequest
  #upload: Upload | undefined
  /** Those of the last attempt. */
  #instance: Instance | undefined
  #target: InstancePool | undefined
  #isIdempotent = false
  #isResent = false
  /** Undefined between two attempts, and after the end. */
  #attempt: AttemptHandler | undefined
  /** For whatever the call waits for: an instance, a slot, a response, or the end of a pause. */
  #timer: Timer | undefined
  /** Undefined until the caller has a response. */
  #hasLength: boolean | undefined
  #isOver = false

  constructor(call: Call, parts: ExchangeParts, request: HttpRequest, handler: CallHandler) {
    this.#call = call
    this.#parts = parts
    this.#request = request
    this.#handler = handler
    parts.unanswered.add()
  }

  /** @param replayedBytes - reads a streamed body of this length into memory first, so that it can be sent again */
  start(isIdempotent: boolean, replayedBytes: number | undefined): void {
    this.#isIdempotent = isIdempotent
    this.#handler.onRequestStart?.(this, undefined)
    const { body } = this.#request
    if (isStream(body) && replayedBytes !== undefined) {
      this.#beginInMemory(body, replayedBytes).catch((error: unknown) => this.fail(toError(error)))
      return
    }
    if (isStream(body)) this.#upload = new Upload(body, this)
    if (isLong(body)) this.#beginWith(body)
    else this.#begin()
  }

  get context(): Context {
    return 'deref' in this.#context ? (this.#context.deref() ?? outside) : this.#context
  }

  /**
   * From now on, only the body keeps the context of the caller. A store of that context may refer to the response. The
   * connection would then keep a body that nobody reads, and so itself, for ever.
   */
  tieContextTo(body: object): void {
    if (this.#isOver) return
    contexts.set(body, this.context)
    this.#context = new WeakRef(this.context)
  }

  get instance(): Instance | undefined {
    return this.#instance
  }

  /** Where the last attempt went. */
  get destination(): Destination {
    const { origin = '', prefix = '' } = this.#target ?? {}
    return {
      origin,
      prefix,
      path: pathAtInstance(this.#request.path, prefix),
      servername: this.#call.servername,
    }
  }

  get aborted(): boolean {
    return this.reason !== null
  }

  get paused(): boolean {
    return this.#attempt?.controller?.paused ?? false
  }

  pause(): void {
    this.#attempt?.controller?.pause()
  }

  resume(): void {
    this.#attempt?.controller?.resume()
  }

  abort(reason: Error = new DOMException('The call was aborted', 'AbortError')): void {
    this.#cancel(reason, isFailure(reason) ? reason : undefined)
  }

  fail(error: Error): void {
    this.#cancel(error, error)
  }

  #cancel(reason: Error, failure: Error | undefined): void {
    if (this.#isOver) return
    this.reason = reason
    this.failure = failure
    this.context.runInAsyncScope(() => {
      this.#attempt?.cancel(reason)
      this.#end(reason)
      this.#handler.onResponseError?.(this, reason)
    })
  }

  async #beginInMemory(body: AsyncIterable<unknown>, maxBytes: number): Promise<void> {
    this.#timeOutAt(this.#call.deadline)
    const chunks: Uint8Array[] = []
    let left = maxBytes
    for await (const chunk of body) {
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : (chunk as Uint8Array)
      left -= bytes.length
      // A body that is longer than its `Content-Length` aborts the call. A `throw` would first leave the loop, and with
      // a stream of `fetch` that can wait for ever.
      if (left < 0) this.fail(new (undici().errors.RequestContentLengthMismatchError)())
      if (this.#isOver) return
      chunks.push(bytes)
    }
    this.#beginWith(Buffer.concat(chunks))
  }

  #beginWith(body: HttpRequest['body']): void {
    this.#request = { ...this.#request, body: isLong(body) ? (new LongBody(body, this) as never) : body }
    this.#begin()
  }

  /** @param offer - ends a wait for a slot */
  #begin(offer?: { readonly wish: Wish; readonly free: LookupHit }): void {
    if (this.#isOver) return
    this.#timer?.cancel()
    const call = this.#call
    try {
      const wish = offer?.wish ?? call.choose()
      if (wish === undefined) {
        this.#timer = call.wait(() => this.#beginLater())
        return
      }
      const use = this.#request.upgrade ? 'upgrade' : 'shared'
      const slots = use === 'shared' ? this.#parts.pools.slotsOf(call.servername) : undefined
      const hit = offer?.free ?? (slots === undefined ? wish.chosen : slots.find(wish))
      if (hit !== undefined) {
        call.begin(wish, hit)
        this.#send((this.#instance = hit.service), use)
      } else if (slots !== undefined) {
        const wake = (free: LookupHit | undefined): void => this.#beginLater(free && { wish, free })
        this.#timer = call.queue(slots, wish, wake, (error) => this.fail(error))
      }
    } catch (error) {
      this.fail(toError(error))
    }
  }

  #beginLater(offer?: { readonly wish: Wish; readonly free: LookupHit }): void {
    this.context.runInAsyncScope(() => this.#begin(offer))
  }

  #send(instance: Instance, use: PoolUse): void {
    const given = this.#request
    const name = this.#call.servername
    const target = this.#parts.pools.of(instance, given.upgrade ? 'upgrade' : use, name)
    if (target instanceof Error) {
      this.failed('unreachable', target)
      return
    }
    this.#target = target
    const attempt = (this.#attempt = new AttemptHandler(this, this.#handler, target.followHttp2))
    this.#timeOutAt(this.#call.connectDueAt)
    const path = pathAtInstance(given.path, target.prefix)
    // The request needs only the path at the instance, because the pool supplies the origin.
    let request = path === given.path ? given : { ...given, path }
    if (name !== undefined && target.origin.startsWith('https:'))
      request = { ...request, servername: given.servername ?? name }
    if (this.#upload !== undefined)
      request = { ...request, body: this.#upload.read(this.#isIdempotent || target.mayRefuse) }
    target.dispatch(request as Dispatcher.DispatchOptions, attempt)
  }

  /** Replaces the timer. A stall of this process does not count. Infinity: there is none. */
  #timeOutAt(dueAt: number): void {
    this.#timer?.cancel()
    if (dueAt === Infinity) return
    // Once the caller has a response, it may never read the body. The timer of that body must not keep the process
    // alive.
    const clock = this.#hasLength === undefined ? this.#parts.clock : inBackground(this.#parts.clock)
    // A timer of Node may fire a little early.
    const onExpiry = (): void =>
      clock.now() < dueAt ? this.#timeOutAt(dueAt) : this.context.runInAsyncScope(() => this.#timedOut())
    this.#timer = setDeadline(clock, onExpiry, Math.max(0, Math.ceil(dueAt - clock.now())))
  }

  #timedOut(): void {
    const [call, attempt] = [this.#call, this.#attempt]
    if (this.#hasLength !== undefined) {
      // The body has timed out. That is no fault of the instance if the caller was not reading, or if the response has
      // no length, because it may be a stream that is meant to stay open.
      if (!this.#hasLength || !(this.#handler.isReading ?? !this.paused)) call.excuse()
    } else if (attempt !== undefined && this.#parts.clock.now() < call.dueAt) {
      // The timer was for connecting, and the attempt itself still has time. It goes on if it has a connection by now,
      // or if there is no other instance to try.
      if (this.#isSent || !call.failOver(true)) {
        this.#timeOutAt(call.dueAt)
        return
      }
    }
    attempt?.cancel(new Error('no response came in time'))
    this.failed('timeout')
  }

  /** Stops the time-out while the source has no bytes. Otherwise a slow source would count against the instance. */
  waitsFor(side: 'source' | 'instance'): void {
    if (this.#attempt === undefined || this.#hasLength !== undefined) return
    this.#call.waitsFor(side)
    this.#timeOutAt(this.#call.dueAt)
  }

  responded(status: number, headers: Headers): boolean {
    const pauseMs = this.#call.answered(status, headers['retry-after'])
    if (pauseMs !== undefined) {
      this.#retry(pauseMs)
      return false
    }
    this.status = status
    this.#parts.unanswered.remove()
    this.#hasLength = headers['content-length'] !== undefined
    this.#timeOutAt(this.#handler.takesLongBodies === true ? Infinity : this.#call.bodyDueAt)
    // An instance that refuses an upload with a 4xx may close the connection at once, and so cut off its own answer.
    // That must not count as a failure of the instance.
    if (status >= 400 && status < 500 && (this.#request.body ?? null) !== null) this.#call.excuse()
    return true
  }

  locationFor(location: string): string {
    const { origin } = this.#request
    // Requests of the proxy have no origin. It rewrites `Location` by its own rules.
    return origin === undefined
      ? location
      : serviceLocation(location, this.destination, new URL(origin).origin)
  }

  /**
   * A server may close an idle connection at any time, even while a request is on its way (RFC 9112, section 9.3.1).
   *
   * An idempotent request is then sent again on a new connection, as part of the same attempt. So is any request that HTTP/2 has
   * refused, unless another instance can take it. That also works for a stream of which at most 64 KiB were sent.
   */
  closed(how: Close, error: Error): void {
    const canRestart = this.#canRestart
    const isUnsent = how === 'refused' && canRestart
    if (isUnsent && (this.#isResent || this.#call.failOver(false))) this.failed('unreachable', error, false)
    else if (
      canRestart &&
      (isUnsent || this.#isIdempotent) &&
      !this.#isResent &&
      this.#instance !== undefined
    ) {
      this.#isResent = true
      // The server may have closed its other idle connections too, so the request goes over a new one.
      this.#send(this.#instance, 'once')
    } else {
      // Any server may close an idle connection, so that does not count against it. It does count if it also closes the
      // new connection on which the request was sent again.
      if (how === 'idle' && !this.#isResent) this.#call.excuse()
      this.failed('reset', error)
    }
  }

  get #canRestart(): boolean {
    return this.#upload?.canRestart ?? !isIterator(this.#request.body)
  }

  /** A refused request counts as unsent, if its body can be sent again. */
  get #isSent(): boolean {
    return this.#attempt?.isSent === true && !(this.#attempt.isRefused && this.#canRestart)
  }

  completed(upgradeStatus?: number): void {
    if (upgradeStatus !== undefined) this.#call.answered((this.status = upgradeStatus), undefined)
    this.#end()
  }

  failed(why: 'unreachable' | 'reset' | 'timeout', error?: Error, isSent = this.#isSent): void {
    const next = this.#call.failed(why, isSent, error)
    if (typeof next === 'number') this.#retry(next)
    else {
      this.failure = next
      this.#end(next)
      this.#handler.onResponseError?.(this, next)
    }
  }

  #retry(pauseMs: number): void {
    this.#timer?.cancel()
    this.#attempt = undefined
    const again = (): void => this.#beginLater()
    if (pauseMs === 0) queueMicrotask(again)
    else this.#timer = this.#parts.clock.setTimer(again, pauseMs)
  }

  #end(error?: Error): void {
    this.#isOver = true
    this.error = error
    this.#timer?.cancel()
    this.#attempt = undefined
    this.#upload?.end()
    this.#call.end(error)
    if (this.#hasLength === undefined) this.#parts.unanswered.remove()
    this.#parts.onEnd(this)
  }
}

/**
 * Whether the reason of an abort is a time-out, or an error of rollcall's own, as from the proxy. A program can abort with any
 * value, also with the error of another call.
 */
const isFailure = (reason: Error | null): boolean =>
  reason?.name === 'TimeoutError' || (reason instanceof RollcallError && !(reason instanceof CallError))

/** A generator can be read only once. */
export const isIterator = (body: unknown): boolean =>
  typeof body === 'object' && body !== null && 'next' in body

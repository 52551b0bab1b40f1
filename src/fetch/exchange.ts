import { errors, type Dispatcher } from 'undici'
import { clearTimeout, performance, setTimeout } from '../base/timers.ts'
import { currentContext } from '../base/context.ts'
import { toError } from '../base/errors.ts'
import type { Instance } from '../registry/api/types.ts'
import type { Timer } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { systemClock } from '../base/time/system.ts'
import { attemptHandler, type AttemptHandler, type AttemptOwner } from './attempt-handler.ts'
import type { Call } from './call.ts'
import { asQueued, dispatchIn, type Close } from './connections.ts'
import { pathAtInstance, serviceLocation, type Destination } from './links.ts'
import type { InstancePool, Pools, PoolUse } from './pools.ts'
import { Upload, type UploadOwner } from './upload.ts'

type Handler = Dispatcher.DispatchHandler
type Controller = Dispatcher.DispatchController

/** A request as undici takes it. A body that is an async iterable can be read only once. */
export type HttpRequest = Omit<Dispatcher.DispatchOptions, 'body'> & {
  readonly body?: Dispatcher.DispatchOptions['body'] | AsyncIterable<unknown>
  readonly servername?: string | undefined
}

export const isStream = (body: unknown): body is AsyncIterable<unknown> =>
  typeof body === 'object' && body !== null && Symbol.asyncIterator in body

/**
 * Runs the attempts of one call with undici. To the handler of the caller they look like a single request: it starts once, and
 * gets one response or one error.
 */
export class Exchange implements AttemptOwner, UploadOwner {
  rawHeaders: NonNullable<Controller['rawHeaders']> | null = null
  rawTrailers: NonNullable<Controller['rawTrailers']> | null = null
  reason: Error | null = null
  readonly context = currentContext()
  readonly #call: Call
  readonly #pools: Pools
  readonly #handler: Handler
  readonly #onEnd: (exchange: Exchange) => void
  #request: HttpRequest
  #upload: Upload | undefined
  /** Those of the last attempt. */
  #instance: Instance | undefined
  #target: InstancePool | undefined
  /** Whether `closed` can send the request again, or has done so. */
  #resend: 'never' | 'possible' | 'done' = 'never'
  /** Undefined between two attempts, and after the end. */
  #attempt: AttemptHandler | undefined
  /** For the pause after an attempt. */
  #pauseTimer: NodeJS.Timeout | undefined
  #timeOut: Timer | undefined
  /** When the attempt times out. If the timer fires before this, it is set again. */
  #dueAt = Infinity
  /** The pool in which the attempt waits for a free connection. */
  #queuedIn: InstancePool | undefined
  #hasResponse = false
  #isOver = false

  constructor(
    call: Call,
    pools: Pools,
    request: HttpRequest,
    handler: Handler,
    onEnd: (exchange: Exchange) => void,
  ) {
    this.#call = call
    this.#pools = pools
    this.#request = request
    this.#handler = handler
    this.#onEnd = onEnd
  }

  /** @param replayedBytes - reads a streamed body of this length into memory first, so that it can be sent again */
  start(mayResend: boolean, replayedBytes: number | undefined): void {
    if (mayResend) this.#resend = 'possible'
    this.#handler.onRequestStart?.(this, undefined)
    const { body } = this.#request
    if (!isStream(body)) this.#begin()
    else if (replayedBytes === undefined)
      this.#beginWith((this.#upload = new Upload(body, this, mayResend)).read())
    else this.#beginInMemory(body, replayedBytes).catch((error: unknown) => this.abort(toError(error)))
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
    if (this.#isOver) return
    this.reason = reason
    this.context.runInAsyncScope(() => {
      this.#attempt?.cancel(reason)
      this.#end(reason)
      this.#handler.onResponseError?.(this, reason)
    })
  }

  async #beginInMemory(body: AsyncIterable<unknown>, maxBytes: number): Promise<void> {
    this.#call.startEarly()
    this.#timeOutAt(this.#call.deadline)
    const chunks: Uint8Array[] = []
    let left = maxBytes
    for await (const chunk of body) {
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : (chunk as Uint8Array)
      left -= bytes.length
      // It does not throw, because leaving the loop may wait for ever for a stream of `fetch`.
      if (left < 0) this.abort(new errors.RequestContentLengthMismatchError())
      if (this.#isOver) return
      chunks.push(bytes)
    }
    this.#beginWith(Buffer.concat(chunks))
  }

  #beginWith(body: HttpRequest['body']): void {
    this.#request = { ...this.#request, body }
    this.#begin()
  }

  #begin(): void {
    if (this.#isOver) return
    try {
      const instance = this.#call.begin()
      if (instance !== undefined) this.#send((this.#instance = instance), 'shared')
      else {
        this.#timeOut?.cancel()
        this.#timeOut = this.#call.wait(() => this.context.runInAsyncScope(() => this.#begin()))
      }
    } catch (error) {
      this.abort(toError(error))
    }
  }

  #send(instance: Instance, use: PoolUse): void {
    const given = this.#request
    const name = this.#call.servername
    const target = this.#pools.of(instance, given.upgrade ? 'upgrade' : use, name)
    if (target instanceof Error) {
      this.failed('unreachable', target)
      return
    }
    this.#target = target
    const attempt = (this.#attempt = attemptHandler(this, this.#handler))
    this.#setDueAt(this.#call.attemptDueAt())
    const path = pathAtInstance(given.path, target.prefix)
    const isNamed = name !== undefined && target.origin.startsWith('https:')
    // A pool knows its origin.
    let request = path === given.path ? given : { ...given, path }
    if (isNamed) request = { ...request, servername: given.servername ?? name }
    if (this.#pools.isLimited) {
      this.#queuedIn = target
      this.#call.waitsFor('queue')
      request = asQueued(request, { context: this.context, takeTurn: () => this.#takeTurn(attempt, target) })
    }
    dispatchIn(this.context, target.pool, request as Dispatcher.DispatchOptions, attempt)
  }

  #takeTurn(attempt: AttemptHandler, pool: InstancePool): boolean {
    if (this.#attempt !== attempt) return false
    const now = performance.now()
    // The calls ahead of it time out first, and so free their connections before its own timer has run.
    const isOverdue = now >= this.#call.attemptDueAt() && pool.answeredAt < now - this.#call.timeoutMs
    if (isOverdue && pool.hasTimedOut && this.context.runInAsyncScope(() => this.#findsBetter(pool, false))) {
      this.#giveUp()
      return false
    }
    this.#queuedIn = undefined
    // The running timer stays, because it knows how long this process has stalled.
    this.#dueAt = this.#call.leftQueue(pool.answeredAt, this.#dueAt > this.#call.attemptDueAt())
    return true
  }

  #setDueAt(dueAt: number): void {
    if (this.#attempt !== undefined && !this.#hasResponse) this.#timeOutAt(dueAt)
  }

  /** Replaces the time-out. A stall of this process does not count. Infinity: there is none. */
  #timeOutAt(dueAt: number): void {
    this.#timeOut?.cancel()
    this.#dueAt = dueAt
    if (dueAt === Infinity) return
    // A timer of Node may fire a little early, and the attempt may have left its queue.
    const onExpiry = (): void =>
      performance.now() < this.#dueAt ? this.#timeOutAt(this.#dueAt) : this.#timedOut()
    this.#timeOut = setDeadline(systemClock, onExpiry, Math.max(0, Math.ceil(dueAt - performance.now())))
  }

  /** An attempt that has waited in its pool for a whole time-out keeps its place until the deadline, or until it finds a better one. */
  #keepsPlace(pool: InstancePool): boolean {
    const now = (pool.congestedAt = performance.now())
    const isOnlyBusy = pool.answeredAt >= now - this.#call.timeoutMs
    const { deadline } = this.#call
    // An upload may have no deadline. It must not wait for ever behind responses that never end.
    const hasTime = deadline === Infinity ? isOnlyBusy : now < deadline
    if (hasTime && !this.#findsBetter(pool, isOnlyBusy)) return true
    if (isOnlyBusy) this.#call.excuse()
    return false
  }

  /**
   * Picks the instance for the next attempt. A call leaves a busy one only for one without such a queue, and a silent one for any
   * other. It returns to one only if that answers again.
   */
  #findsBetter(pool: InstancePool, isOnlyBusy: boolean): boolean {
    const since = (pool.congestedAt = performance.now()) - this.#call.timeoutMs
    const isBetter = (other: Instance): boolean => !isOnlyBusy || !this.#pools.isCongested(other, since)
    return (
      this.#call.failOver(isBetter) ||
      (this.#instance !== undefined &&
        this.#call.failOver((other) => this.#pools.hasRecovered(other) && isBetter(other), [this.#instance]))
    )
  }

  #timedOut(): void {
    const pool = this.#queuedIn
    if (pool === undefined && this.#target !== undefined) this.#target.hasTimedOut = true
    if (pool !== undefined && this.context.runInAsyncScope(() => this.#keepsPlace(pool)))
      this.#setDueAt(this.#call.attemptDueAt(performance.now()))
    else this.#giveUp()
  }

  #giveUp(): void {
    this.#attempt?.cancel(new Error('no response came in time'))
    this.context.runInAsyncScope(() => this.failed('timeout'))
  }

  /** Stops the time-out while the source has no bytes. Otherwise a slow source would count against the instance. */
  waitsFor(side: 'source' | 'instance'): void {
    this.#call.waitsFor(side)
    this.#setDueAt(side === 'source' ? this.#call.deadline : this.#call.attemptDueAt(performance.now()))
  }

  responded(status: number, retryAfter: string | readonly string[] | undefined): boolean {
    this.#noteAnswer()
    const pauseMs = this.#call.answered(status, retryAfter)
    if (pauseMs !== undefined) {
      this.#retry(pauseMs)
      return false
    }
    this.#setDueAt(Infinity)
    this.#hasResponse = true
    // An instance that refuses an upload may close at once, and so cut its own answer.
    if (status >= 400 && status < 500 && (this.#request.body ?? null) !== null) this.#call.excuse()
    return true
  }

  locationFor(location: string): string {
    const { origin } = this.#request
    // The proxy has no origin, and its own rules.
    return origin === undefined
      ? location
      : serviceLocation(location, this.destination, new URL(origin).origin)
  }

  /**
   * A server may close an idle connection at any time, even while a request is on its way (RFC 9112, section 9.3.1).
   *
   * An idempotent request is then sent again on a new connection, as part of the same attempt. That also works for a stream
   * of which at most 64 KiB were sent.
   */
  closed(how: Close, error: Error): void {
    if (this.#resend !== 'possible' || this.#upload?.canRestart === false || this.#instance === undefined) {
      // Twice in one call is a failure.
      if (how === 'idle' && this.#resend !== 'done') this.#call.excuse()
      this.failed('reset', error)
      return
    }
    this.#resend = 'done'
    if (this.#upload !== undefined) this.#request = { ...this.#request, body: this.#upload.read() }
    // The other idle connections may be closed too.
    this.#send(this.#instance, 'once')
  }

  completed(upgradeStatus?: number): void {
    this.#noteAnswer()
    if (upgradeStatus !== undefined) this.#call.answered(upgradeStatus, undefined)
    this.#end()
  }

  failed(why: 'unreachable' | 'reset' | 'timeout', error?: Error): void {
    const next = this.#call.failed(why, this.#attempt?.isSent === true, error)
    if (typeof next === 'number') this.#retry(next)
    else {
      this.#end(next)
      this.#handler.onResponseError?.(this, next)
    }
  }

  #noteAnswer(): void {
    if (this.#target === undefined || !this.#pools.isLimited) return
    this.#target.answeredAt = performance.now()
    this.#target.hasTimedOut = false
  }

  #retry(pauseMs: number): void {
    this.#setDueAt(Infinity)
    this.#attempt = this.#queuedIn = undefined
    this.#pauseTimer = setTimeout(() => this.context.runInAsyncScope(() => this.#begin()), pauseMs)
  }

  #end(error?: Error): void {
    this.#isOver = true
    this.#timeOut?.cancel()
    this.#attempt = undefined
    if (this.#pauseTimer !== undefined) clearTimeout(this.#pauseTimer)
    this.#upload?.end()
    this.#call.end(error)
    this.#onEnd(this)
  }
}

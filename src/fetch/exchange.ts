import { errors, type Dispatcher } from 'undici'
import { toError } from '../errors.ts'
import { attemptHandler, type AttemptHandler, type AttemptOwner } from './attempt-handler.ts'
import type { Call } from './call.ts'
import type { Pools } from './pools.ts'
import type { RunningCall, RunningCalls } from './running-calls.ts'

type Handler = Dispatcher.DispatchHandler
type Controller = Dispatcher.DispatchController

/** A request as undici takes it. A body that is an async iterable can be read only once. */
export type HttpRequest = Omit<Dispatcher.DispatchOptions, 'body'> & {
  readonly body?: Dispatcher.DispatchOptions['body'] | AsyncIterable<unknown>
}

export const isStream = (body: unknown): body is AsyncIterable<unknown> =>
  typeof body === 'object' && body !== null && Symbol.asyncIterator in body

/**
 * Runs the attempts of one call with undici. To the handler of the caller they look like a single request: it starts once, and
 * gets one response or one error.
 */
export class Exchange implements AttemptOwner, RunningCall {
  rawHeaders: NonNullable<Controller['rawHeaders']> | null = null
  rawTrailers: NonNullable<Controller['rawTrailers']> | null = null
  reason: Error | null = null
  older: this | undefined
  newer: this | undefined
  dueAt = Infinity
  readonly #call: Call
  readonly #pools: Pools
  readonly #handler: Handler
  readonly #running: RunningCalls<Exchange>
  #request: HttpRequest
  /** Undefined between two attempts, and after the end. */
  #attempt: AttemptHandler | undefined
  /** For the pause after an attempt. */
  #pauseTimer: NodeJS.Timeout | undefined
  #hasResponse = false
  #isOver = false

  constructor(
    call: Call,
    pools: Pools,
    request: HttpRequest,
    handler: Handler,
    running: RunningCalls<Exchange>,
  ) {
    this.#call = call
    this.#pools = pools
    this.#request = request
    this.#handler = handler
    this.#running = running
  }

  /** @param replayedBytes - reads a streamed body of this length into memory first, so that it can be sent again */
  start(replayedBytes: number | undefined): void {
    this.#handler.onRequestStart?.(this, undefined)
    const { body } = this.#request
    if (!isStream(body)) this.#begin()
    else if (replayedBytes === undefined) this.#beginWith(this.#timed(body))
    else this.#beginInMemory(body, replayedBytes).catch((error: unknown) => this.abort(toError(error)))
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
    this.#attempt?.cancel(reason)
    this.#end(reason)
    this.#handler.onResponseError?.(this, reason)
  }

  async #beginInMemory(body: AsyncIterable<unknown>, maxBytes: number): Promise<void> {
    this.#call.startEarly()
    this.#running.setDueAt(this, this.#call.deadline)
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
      const target = this.#pools.of(this.#call.begin())
      if (target instanceof Error) {
        this.failed('unreachable', target)
        return
      }
      const { pool, prefix } = target
      this.#attempt = attemptHandler(this, this.#handler)
      this.#setDueAt(this.#call.attemptDueAt())
      // A pool knows its origin.
      const request = prefix === '' ? this.#request : { ...this.#request, path: prefix + this.#request.path }
      pool.dispatch(request as Dispatcher.DispatchOptions, this.#attempt as Handler)
    } catch (error) {
      this.abort(toError(error))
    }
  }

  #setDueAt(dueAt: number): void {
    if (this.#attempt !== undefined && !this.#hasResponse) this.#running.setDueAt(this, dueAt)
  }

  timedOut(): void {
    this.#attempt?.cancel(new Error('no response came in time'))
    this.failed('timeout')
  }

  /** Stops the time-out while the source has no bytes. Otherwise a slow source would count against the instance. */
  async *#timed(body: AsyncIterable<unknown>): AsyncIterable<unknown> {
    try {
      this.#setDueAt(this.#call.deadline)
      for await (const chunk of body) {
        this.#setDueAt(this.#call.attemptDueAt(performance.now()))
        yield chunk
        this.#setDueAt(this.#call.deadline)
      }
      this.#setDueAt(this.#call.attemptDueAt(performance.now()))
    } catch (error) {
      this.abort(toError(error))
      throw error
    }
  }

  responded(status: number, retryAfter: string | readonly string[] | undefined): boolean {
    const pauseMs = this.#call.answered(status, retryAfter)
    if (pauseMs !== undefined) {
      this.#retry(pauseMs)
      return false
    }
    this.#setDueAt(Infinity)
    this.#hasResponse = true
    return true
  }

  completed(upgradeStatus?: number): void {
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

  #retry(pauseMs: number): void {
    this.#setDueAt(Infinity)
    this.#attempt = undefined
    this.#pauseTimer = setTimeout(() => this.#begin(), pauseMs)
  }

  #end(error?: Error): void {
    this.#isOver = true
    this.#attempt = undefined
    if (this.#pauseTimer !== undefined) clearTimeout(this.#pauseTimer)
    this.#call.end(error)
    this.#running.delete(this)
  }
}

import { Readable } from 'node:stream'
import { RollcallError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Registry } from '../../registry/registry.ts'
import type { ServiceRef } from '../../registry/api/types.ts'
import { nameOf } from '../../registry/lookup/query.ts'
import { GenerationCache } from '../../registry/versions/generation-cache.ts'
import { Call, type CallContext, type CallRequest } from './call.ts'
import {
  Exchange,
  isIterator,
  isStream,
  type CallHandler,
  type ExchangeParts,
  type HttpRequest,
} from './exchange.ts'
import { nonEmptyPath } from './links.ts'
import type { OneService } from './one-service.ts'
import { followsOwner, type CallPlan, type ResolvedCallerOptions } from './options.ts'
import { Pools } from './pools.ts'
import { QueueCutoff } from './queue-cutoff.ts'
import { RetryBudget } from './retry-budget.ts'
import { tracers, type CallResult } from './tracing.ts'
import { undici } from './undici-api.ts'
import { isLong } from './upload.ts'

/** RFC 9110, section 9.2.2. */
const isIdempotentMethod = (method: string): boolean =>
  method === 'GET' || ['HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE'].includes(method)

/** A longer body of `fetch` is not kept in memory for a retry. */
const MAX_REPLAYED_BYTES = 1_048_576

/** Services whose retry budget and cutoff are remembered. */
const MAX_SERVICES = 1_024

function forEachService<Value>(create: () => Value): (service: string) => Value {
  const values = new GenerationCache<string, Value>(MAX_SERVICES)
  return (service) => {
    let value = values.get(service)
    if (value === undefined) values.set(service, (value = create()))
    return value
  }
}

/** Sends requests to services. Its calls share the connections and the retry budgets. */
export class Caller {
  readonly clock: Clock
  readonly #context: CallContext
  readonly #parts: ExchangeParts
  /** With what to tell the span of each. */
  readonly #running = new Map<Exchange, ((result: CallResult) => void) | undefined>()
  readonly #tracers = tracers()
  /** The calls inside `admit`. */
  #admitted = 0
  /** The global `fetch` and the number of pauses when the connections were opened. */
  #fetch: unknown = globalThis.fetch
  #pauses = 0
  #closing: Promise<void> | undefined
  #onIdle = (): void => undefined

  constructor(registry: Registry, options: ResolvedCallerOptions, oneService?: OneService) {
    // Loading takes time, which the first call should not have to wait for.
    undici()
    const clock = (this.clock = registry.internals.clock)
    const budgetOf = forEachService(() => new RetryBudget(options))
    const cutoffOf = forEachService(() => new QueueCutoff())
    const { unanswered } = registry.internals.lifecycle
    this.#context = { registry, clock, budgetOf, cutoffOf, oneService }
    this.#parts = { pools: new Pools(registry, options.pool), clock, unanswered, onEnd: this.#onEnd }
  }

  /**
   * Runs a call of a `fetch`, which may encode its body before it uses `send`, and may follow redirects. It counts as begun from now
   * on, so `close` does not refuse these steps. Rejects with `ROLLCALL_CLOSED`.
   */
  async admit(call: () => Promise<Response>): Promise<Response> {
    if (this.#isClosed) throw closedError()
    const { unanswered } = this.#parts
    this.#admitted++
    unanswered.add()
    try {
      return await call()
    } finally {
      this.#admitted--
      unanswered.remove()
      this.#checkIdle()
    }
  }

  get #isClosed(): boolean {
    return this.#closing !== undefined || !this.#context.registry.internals.lifecycle.allowsCalls
  }

  /** Starts a call. Never throws: the handler gets every error. */
  send(
    service: ServiceRef,
    plan: CallPlan,
    request: HttpRequest,
    handler: CallHandler,
    findService?: CallRequest['findService'],
  ): Exchange {
    const trace = this.#tracers.get(this.#context.registry)
    return trace === undefined
      ? this.#start(service, plan, request, handler, findService, undefined)
      : trace(nameOf(service), request.method, (onEnd) =>
          this.#start(service, plan, request, handler, findService, onEnd),
        )
  }

  #start(
    service: ServiceRef,
    plan: CallPlan,
    request: HttpRequest,
    handler: CallHandler,
    findService: CallRequest['findService'],
    onEnd: ((result: CallResult) => void) | undefined,
  ): Exchange {
    this.#renewConnections()
    const { method, headers, body } = request
    const path = nonEmptyPath(request.path)
    const isIdempotent = plan.idempotent ?? request.idempotent ?? isIdempotentMethod(method)
    const isOnce = isStream(body) || isIterator(body)
    const replayedBytes =
      isOnce && (isIdempotent || followsOwner(plan)) ? lengthOfShortFetchBody(request) : undefined
    const isStreamed = isOnce && replayedBytes === undefined
    const isRepeatable = isIdempotent && !isStreamed
    const call = new Call(this.#context, {
      service,
      findService,
      plan: this.#context.oneService?.planFor(plan, path) ?? plan,
      method,
      path,
      headers,
      isRepeatable,
      isStreamed,
      isUpload: isStreamed || isLong(body),
    })
    const exchange = new Exchange(call, this.#parts, request, handler)
    this.#running.set(exchange, onEnd)
    // A caller that uses `admit` uses it for all its calls.
    if (this.#admitted === 0 && this.#isClosed) exchange.fail(closedError())
    else exchange.start(isIdempotent, replayedBytes)
    return exchange
  }

  /**
   * Drops all open connections in two cases. If the global `fetch` was replaced, a test may have installed a mock that
   * also intercepts sockets, but only new ones. And if this process was paused, a server may have closed a connection,
   * although Node has not read that yet.
   */
  #renewConnections(): void {
    const { pauses } = this.#context.registry.internals.local.knowledge.state
    const { fetch } = globalThis
    if ((this.#fetch === fetch && this.#pauses === pauses) || this.#closing !== undefined) return
    this.#pauses = pauses
    this.#fetch = fetch
    this.#parts.pools.close()
  }

  /** Refuses new calls, waits for the others, and closes all connections. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= new Promise<void>((resolve) => {
      this.#onIdle = resolve
      this.#checkIdle()
      this.#context.oneService?.close()
    }).then(this.#parts.pools.close)
    return this.#closing
  }

  /** Like `close`, but aborts the running calls. */
  destroy(reason: Error = new RollcallError('ROLLCALL_CLOSED', 'The caller was destroyed')): Promise<void> {
    const closing = this.close()
    for (const exchange of this.#running.keys()) exchange.abort(reason)
    return closing
  }

  readonly #onEnd = (exchange: Exchange): void => {
    this.#running.get(exchange)?.(exchange)
    this.#running.delete(exchange)
    this.#checkIdle()
  }

  #checkIdle(): void {
    if (this.#running.size + this.#admitted === 0) this.#onIdle()
  }
}

const closedError = (): Error => new RollcallError('ROLLCALL_CLOSED', 'The registry or this caller is closed')

/** `fetch` turns every body into a generator. It sets the length only for a body that was in memory, such as a string. */
function lengthOfShortFetchBody({ body, headers }: HttpRequest): number | undefined {
  if (!isStream(body) || body instanceof Readable) return undefined
  const header = Object.entries(headers ?? {}).find(([name]) => name.toLowerCase() === 'content-length')
  const length = Number(header?.[1])
  return length <= MAX_REPLAYED_BYTES ? length : undefined
}

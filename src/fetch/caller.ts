import { Readable } from 'node:stream'
import { Agent, type Dispatcher } from 'undici'
import { RollcallError } from '../base/errors.ts'
import { printValue } from '../base/validation.ts'
import type { Registry } from '../registry/registry.ts'
import type { ServiceRef } from '../registry/api/types.ts'
import { GenerationCache } from '../registry/versions/generation-cache.ts'
import { CallError } from './attempts.ts'
import { Call, type CallContext, type CallRequest } from './call.ts'
import { Exchange, isStream, type HttpRequest } from './exchange.ts'
import { hostHandler } from './host-handler.ts'
import { nonEmptyPath } from './links.ts'
import type { OneService } from './one-service.ts'
import type { CallPlan, ResolvedCallerOptions } from './options.ts'
import { Pools } from './pools.ts'
import { RetryBudget } from './retry-budget.ts'
import { checkUndici } from './undici-api.ts'
import { internalsOf } from '../tracker/internals.ts'

/** RFC 9110, section 9.2.2. */
const isIdempotentMethod = (method: string): boolean =>
  method === 'GET' || ['HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE'].includes(method)

/** A longer body of `fetch` is not kept in memory for a retry. */
const MAX_REPLAYED_BYTES = 1_048_576

/** Services whose retry budget is remembered. */
const MAX_BUDGETS = 1_024

/** Sends requests to services. Its calls share the connections and the retry budgets. */
export class Caller {
  readonly #context: CallContext
  readonly #pools: Pools
  readonly #running = new Set<Exchange>()
  #agent: Agent | undefined
  readonly #fetchInUse: () => unknown
  /** The `fetch` and the number of pauses when the connections were opened. */
  #fetch: unknown
  #pauses = 0
  #closing: Promise<void> | undefined
  #onIdle = (): void => undefined

  /** @param fetch - the function that the calls pass, if that is not the global `fetch` */
  constructor(registry: Registry, options: ResolvedCallerOptions, fetch?: unknown, oneService?: OneService) {
    checkUndici()
    this.#fetchInUse = () => fetch ?? globalThis.fetch
    this.#fetch = this.#fetchInUse()
    const budgets = new GenerationCache<string, RetryBudget>(MAX_BUDGETS)
    const budgetOf = (service: string): RetryBudget => {
      let budget = budgets.get(service)
      if (budget === undefined) budgets.set(service, (budget = new RetryBudget(options)))
      return budget
    }
    this.#context = { registry, budgetOf, oneService }
    this.#pools = new Pools(registry, options.pool)
  }

  /** Starts a call. Never throws: the handler gets every error. */
  send(
    service: ServiceRef,
    plan: CallPlan,
    request: HttpRequest,
    handler: Dispatcher.DispatchHandler,
    findService?: CallRequest['findService'],
  ): void {
    this.#renewConnections()
    const { method, headers, body } = request
    const path = nonEmptyPath(request.path)
    const isIdempotent = plan.idempotent ?? request.idempotent ?? isIdempotentMethod(method)
    const isOnce = isReadOnce(body)
    const replayedBytes = isOnce && isIdempotent ? lengthOfShortFetchBody(request) : undefined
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
    })
    const exchange = new Exchange(call, this.#pools, request, handler, this.#onEnd)
    this.#running.add(exchange)
    if (this.#closing !== undefined || !this.#context.registry.lifecycle.allowsCalls)
      exchange.abort(new RollcallError('ROLLCALL_CLOSED', 'The registry or this caller is closed'))
    else exchange.start(isIdempotent && (!isOnce || isStream(body)), replayedBytes)
  }

  /** Sends a request to a host that is not a service, for example after a redirect. Throws a `CallError` for a client of one service. */
  sendToHost(request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean {
    const name = this.#context.oneService?.definition.name
    if (name !== undefined) {
      const problem = `was redirected to ${printValue(String(request.origin))}, but a client sends only to its service. With redirect: 'manual', it returns the redirect`
      throw new CallError('ROLLCALL_CALL_FAILED', name, problem, [])
    }
    this.#renewConnections()
    return (this.#agent ??= new Agent()).dispatch(request, hostHandler(handler))
  }

  /**
   * A mock that replaces `fetch` may intercept sockets too, but only new ones. And after a pause of this process, a connection
   * may be closed although Node has not read that yet.
   */
  #renewConnections(): void {
    const { pauses } = internalsOf(this.#context.registry.tracker).thaw
    const fetch = this.#fetchInUse()
    if ((this.#fetch === fetch && this.#pauses === pauses) || this.#closing !== undefined) return
    this.#pauses = pauses
    this.#fetch = fetch
    this.#pools.close()
    this.#agent?.close(() => undefined)
    this.#agent = undefined
  }

  /** Refuses new calls, waits for the others, and closes all connections. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= new Promise<void>((resolve) => {
      this.#onIdle = resolve
      if (this.#running.size === 0) resolve()
      this.#context.oneService?.close()
    }).then(async () => {
      this.#pools.close()
      if (this.#agent?.destroyed === false) await this.#agent.close()
    })
    return this.#closing
  }

  /** Like `close`, but aborts the running calls. */
  destroy(reason: Error = new RollcallError('ROLLCALL_CLOSED', 'The caller was destroyed')): Promise<void> {
    const closing = this.close()
    for (const exchange of this.#running) exchange.abort(reason)
    void this.#agent?.destroy(reason)
    return closing
  }

  readonly #onEnd = (exchange: Exchange): void => {
    this.#running.delete(exchange)
    if (this.#running.size === 0) this.#onIdle()
  }
}

/** A stream, or a generator. */
const isReadOnce = (body: unknown): boolean =>
  typeof body === 'object' && body !== null && (Symbol.asyncIterator in body || 'next' in body)

/** `fetch` turns every body into a generator. It sets the length only for a body that was in memory, such as a string. */
function lengthOfShortFetchBody({ body, headers }: HttpRequest): number | undefined {
  if (!isStream(body) || body instanceof Readable) return undefined
  const header = Object.entries(headers ?? {}).find(([name]) => name.toLowerCase() === 'content-length')
  const length = Number(header?.[1])
  return length <= MAX_REPLAYED_BYTES ? length : undefined
}

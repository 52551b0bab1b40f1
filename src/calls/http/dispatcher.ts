import type { Dispatcher } from 'undici'
import { hasTag, isError } from '../../base/realms.ts'
import { checkOptions } from '../../base/validation.ts'
import type { Registry } from '../../registry/registry.ts'
import { Caller } from './caller.ts'
import type { HttpRequest } from './exchange.ts'
import { modernHandler } from './legacy-handler.ts'
import { followsOwner, DEFAULT_DOMAIN, planOf, REQUEST_FIELDS, resolveFetchOptions } from './options.ts'
import type { CallPlan, FetchOptions, RequestOptions } from './options.ts'
import { OtherHosts } from './other-hosts.ts'
import { globalFetch } from './other-urls.ts'
import { Route, withOneLength, type ClientParts } from './route.ts'
import { undici } from './undici-api.ts'

/**
 * Creates an undici dispatcher that calls services. `http://billing.rollcall/invoices/7` goes to an instance of `Billing`.
 * Use it with `undici.request`, `fetch` or `setGlobalDispatcher`.
 *
 * Other URLs go to the global dispatcher of that moment, so they take the same proxy as with `fetch`. If the global one is this one,
 * also through `compose`, they go to the dispatcher that was global when this one was created, so keep that one open. The same holds
 * for a wrapper that becomes global later, such as a `RetryAgent`, because it may contain this one. So set a wrapper around a proxy
 * before you call this function. If the earlier global one is of rollcall too, also in a `RetryAgent`, it is left out.
 *
 * A failed call gives a `CallError`. A request of `fetch` is retried only if its body has at most 1 MiB. Throws as `registry.lookup` for invalid options.
 *
 * The global `fetch` wraps every error in a `TypeError`, whose `cause` is the `CallError`. A host name has no upper case, so
 * a call fails if two services differ only in case. Under a wrapper of `fetch` that merges or caches requests, as in
 * Next.js, use `createFetch` instead: calls with different options have the same URL.
 *
 * @example
 * await fetch('http://billing.rollcall/invoices/7', { dispatcher: dispatcher(registry) })
 */
export function dispatcher(registry: Registry, options: FetchOptions = {}): ServiceDispatcher {
  const resolved = resolveFetchOptions(registry, options)
  const caller = new Caller(registry, resolved.caller)
  const { domain = DEFAULT_DOMAIN } = options
  return new ServiceDispatcher(
    { registry, clock: caller.clock, caller, domain, isBound: false, fetchOther: globalFetch },
    resolved.plan,
    new OtherHosts(),
  )
}

/** Each request of a `fetch` has this header. Another one that has it too only gets fewer repeats after a 421. */
const isOfFetch = ({ headers }: Dispatcher.DispatchOptions): boolean =>
  Object.keys(headers ?? {}).some((name) => name.toLowerCase() === 'accept-language')

/** While a mock is active, `fetch` passes a form as it is, with the headers of an encoding that it has not passed. */
function withEncodedForm(request: Dispatcher.DispatchOptions): HttpRequest {
  const { body } = request
  if (!hasTag(body, 'FormData')) return request
  const headers = Object.entries(request.headers ?? {})
  const others = headers.filter(
    ([name, value]) => !/^content-type:.*boundary=/i.test(`${name}:${String(value)}`),
  )
  if (others.length === headers.length) return request
  // Each undici knows only its own class. It makes boundaries of one length, so `Content-Length` stays right.
  const encoded =
    body instanceof undici().FormData ? new (undici().Response)(body) : new Response(body as never)
  return { ...request, body: encoded.body, headers: Object.fromEntries([...others, ...encoded.headers]) }
}

const Base: typeof Dispatcher = undici().Dispatcher

/** See `dispatcher`. */
export class ServiceDispatcher extends Base {
  // Not `#private`: `compose` of undici wraps a dispatcher in a proxy.
  private readonly parts: ClientParts
  private readonly route: Route
  private readonly otherHosts: OtherHosts

  /** @internal Use `dispatcher`. */
  constructor(parts: ClientParts, plan: CallPlan, otherHosts: OtherHosts) {
    super()
    this.otherHosts = otherHosts
    this.parts = parts
    this.route = new Route(parts, plan)
  }

  /**
   * Returns a dispatcher with further options, such as the `key` of one call. It is cheap, and shares the connections with this
   * one. Throws `ROLLCALL_INVALID_ARGUMENT`.
   */
  with(options: RequestOptions): ServiceDispatcher {
    checkOptions(options, REQUEST_FIELDS)
    return new ServiceDispatcher(this.parts, planOf(options, this.route.plan), this.otherHosts)
  }

  /** @internal undici reads these three from the dispatcher that it is given. */
  get isMockActive(): unknown {
    return this.otherHosts.read('isMockActive')
  }

  /** @internal */
  get webSocketOptions(): object {
    return this.otherHosts.webSocketOptions
  }

  /** @internal */
  get eventSourceOptions(): unknown {
    return this.otherHosts.read('eventSourceOptions')
  }

  override dispatch(options: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean {
    // `request` of undici 7 leaves its option `dispatcher` in here, and undici 8 refuses that.
    const request = withOneLength(
      'dispatcher' in options ? ({ ...options, dispatcher: undefined } as never) : options,
    )
    const modern = modernHandler(handler)
    const exchange = this.route.send(
      withEncodedForm(request),
      modern,
      followsOwner(this.route.plan) && isOfFetch(request) ? 'real' : undefined,
    )
    return exchange !== undefined || this.otherHosts.dispatch(request, modern)
  }

  /** Refuses new calls, waits for the running ones, and closes the connections to all instances. Requests to other hosts go on. */
  override close(): Promise<void>
  override close(callback: () => void): void
  override close(callback?: () => void): Promise<void> {
    return this.parts.caller.close().then(callback)
  }

  /** Like `close`, but aborts the running calls. */
  override destroy(error?: Error | null): Promise<void>
  override destroy(...args: [callback: () => void] | [error: Error | null, callback: () => void]): void
  override destroy(...args: (Error | null | undefined | (() => void))[]): Promise<void> {
    const error = args.find((arg) => isError(arg))
    return this.parts.caller.destroy(error).then(args.find((arg) => typeof arg === 'function'))
  }
}

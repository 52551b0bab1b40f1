import { argumentError, isRecord } from '../../base/validation.ts'
import { toServiceRef } from '../../registry/definition/definition.ts'
import { nameOf } from '../../registry/lookup/query.ts'
import type { Registry } from '../../registry/registry.ts'
import type { ServiceRef } from '../../registry/api/types.ts'
import { toError } from '../../base/errors.ts'
import { Caller } from './caller.ts'
import { FailureTracer } from './failure-tracer.ts'
import { OneService, type OneServiceOptions } from './one-service.ts'
import {
  planOf,
  resolveFetchOptions,
  type CallPlan,
  type FetchOptions,
  type RequestOptions,
} from './options.ts'
import { globalFetch } from './other-urls.ts'
import { isUsual } from './outgoing.ts'
import { ownFetch } from './own-fetch.ts'
import { initOf, isRequest, urlOf } from './request-fields.ts'
import { Route, type ClientParts } from './route.ts'
import { ServiceOrigins } from './service-origins.ts'
import { fetchOfUndici, throughFetch } from './through-fetch.ts'
import { tracers } from './tracing.ts'

/** The options of `fetch`, and those of a call. */
export interface ServiceRequestInit<Service = string>
  extends Omit<RequestInit, 'dispatcher'>, RequestOptions<Service> {}

/** A `fetch` that also calls services. Like `fetch`, it resolves with a response of any status. */
export interface ServiceFetch {
  /** `service://Billing/invoices/7` calls the service `Billing`. So does a URL from its response. Other URLs are fetched as usual. */
  (input: string | URL | Request, init?: ServiceRequestInit): Promise<Response>
  /** Calls a service by its definition. Its types and its schema apply, as in a lookup. */
  <Service extends Exclude<ServiceRef, string>>(
    service: Service,
    path: string,
    init?: ServiceRequestInit<Service>,
  ): Promise<Response>
  /** Refuses new calls, waits for the running ones, and closes the connections. They also close with the registry. */
  close(): Promise<void>
}

interface Target {
  readonly service: ServiceRef
  /** Path and query. */
  readonly path: string
}

const SCHEME = 'service://'

/** Their own `fetch` ignores the option `dispatcher`. */
const IS_OTHER_RUNTIME = 'bun' in process.versions || 'deno' in process.versions

/**
 * Creates a `fetch` that calls services. Each attempt chooses an instance, and has the time-out that the instance declares.
 * A request that may be repeated gets the declared retries, each at another instance.
 *
 * A failed call rejects with a `CallError`. Throws as `registry.lookup` for invalid options.
 *
 * Write unusual characters of a name with `encodeURIComponent`. Without a matching instance, a call fails at once, unless
 * this process was paused and its node has not caught up yet.
 *
 * The URL of a response is an HTTP URL such as `http://billing.rollcall/invoices/7`, which the same `fetch` can call again.
 * A name that is no valid host name is replaced by a hash. A `Location` that leads to the instance becomes such a URL too,
 * so a redirect is a call of the service, with the same credentials, options and `deadlineMs`. For an instance at
 * `http://10.0.0.7:4000/api`:
 * - `http://10.0.0.7:4000/api/items` becomes `http://billing.rollcall/items`, and `/api/items` becomes `/items`.
 * - `/login`, which is outside `/api`, becomes `/~root-…/login`. That path calls `/login`, but only from this process.
 * - A URL of another host stays as it is. It is fetched without credentials.
 *
 * A call of a service never passes the global `fetch`. Other URLs go to the option `fetch`, or else to the global one of that moment.
 *
 * @example
 * const fetch = createFetch(registry)
 * const response = await fetch('service://Billing/invoices/7', { requirement: '~> 2.0' })
 */
export function createFetch(registry: Registry, defaults: FetchOptions = {}): ServiceFetch {
  return createServiceFetch(registry, defaults).fetch
}

interface FetchParts {
  readonly fetch: ServiceFetch
  /** @param input - the first argument of the caller. If it is a `Request`, only its URL is not used. */
  readonly callService: (target: Target, given?: ServiceRequestInit, input?: unknown) => Promise<Response>
}

/** @internal With `one`, it is the inside of `createClient`. */
export function createServiceFetch(
  registry: Registry,
  defaults: FetchOptions,
  one?: OneServiceOptions,
): FetchParts {
  const { caller: callerOptions, plan } = resolveFetchOptions(registry, defaults, ['fetch'])
  const caller = new Caller(registry, callerOptions, one && new OneService(registry, one))
  const { domain, fetch: fetchOther = globalFetch } = defaults
  const sender = IS_OTHER_RUNTIME && defaults.fetch === globalThis.fetch ? undefined : defaults.fetch
  const parts: ClientParts = {
    registry,
    clock: caller.clock,
    caller,
    domain,
    isBound: one !== undefined,
    fetchOther,
  }
  const origins = new ServiceOrigins()
  const allTracers = tracers()

  /** Starts the deadline. */
  function planFor(given: ServiceRequestInit | undefined): CallPlan {
    const own = given === undefined ? plan : planOf(given, plan)
    return own.deadlineMs === undefined ? own : { ...own, deadlineAt: parts.clock.now() + own.deadlineMs }
  }

  /**
   * @param origin - stands for the service, whatever its host name is
   * @param input - the first argument of the caller. If it is a `Request`, `url` replaces its URL.
   */
  function call(
    service: ServiceRef,
    origin: string | undefined,
    url: URL,
    given: ServiceRequestInit | undefined,
    input?: unknown,
  ): Promise<Response> {
    const request = isRequest(given) ? given : isRequest(input) ? input : undefined
    const trace = allTracers.get(registry)
    const failures =
      trace &&
      new FailureTracer(trace, nameOf(service), {
        method: given?.method ?? request?.method,
        signal: given?.signal ?? request?.signal,
      })
    const begin = (): Promise<Response> =>
      send(new Route(parts, planFor(given), service, origin, failures), url, given, request)
    return failures === undefined ? begin() : failures.watch(begin)
  }

  function send(
    route: Route,
    url: URL,
    given: ServiceRequestInit | undefined,
    request: Request | undefined,
  ): Promise<Response> {
    refuseVersion(given)
    const sendWith = (init: RequestInit): Promise<Response> =>
      sender === undefined && isUsual(init)
        ? ownFetch(route, url, init)
        : throughFetch(
            sender ?? ((...args) => fetchOfUndici(...args, route.failures?.report)),
            route,
            url,
            init,
          )
    return caller.admit(() =>
      request === undefined ? sendWith(given ?? {}) : initOf(request, given).then(sendWith),
    )
  }

  function callService(
    { service, path }: Target,
    given?: ServiceRequestInit,
    input?: unknown,
  ): Promise<Response> {
    const origin = origins.originOf(service)
    origins.remember(origin, service)
    return call(service, origin, new URL(origin + path), given, input)
  }

  function callUrl(input: Request, given: ServiceRequestInit | undefined): Promise<Response> {
    const text = urlOf(input)
    const target = parseServiceUrl(text) ?? returnedTargetOf(text)
    if (target !== undefined) return callService(target, given, input)
    const url = domain !== undefined && URL.canParse(text) ? new URL(text) : undefined
    const service = url && new Route(parts, plan).serviceAt(url.origin)
    if (url === undefined || service === undefined) return fetchOther(input, given)
    return call(service, undefined, url, given, input)
  }

  /** The service of a URL that has the origin of an earlier response. */
  function returnedTargetOf(url: string): Target | undefined {
    const [origin = ''] = /^http:\/\/[^/?#]+/i.exec(url) ?? []
    const service = origins.serviceAt(origin.toLowerCase())
    return service === undefined ? undefined : { service, path: url.slice(origin.length) }
  }

  function serviceFetch(first: unknown, second?: unknown, third?: unknown): Promise<Response> {
    try {
      // A `Request` and a `URL` have no name.
      if (isRecord(first) && 'name' in first) {
        const service = toServiceRef(first as unknown as ServiceRef)
        return callService({ service, path: checkPath(second) }, third ?? undefined)
      }
      return Promise.resolve(callUrl(first as Request, second ?? undefined))
    } catch (error) {
      return Promise.reject(toError(error))
    }
  }

  return { fetch: Object.assign(serviceFetch, { close: () => caller.close() }), callService }
}

/** `fetch` ignores unknown options. With this one, the call would reach another version in silence. */
function refuseVersion(given: ServiceRequestInit | undefined): void {
  const { version } = (given ?? {}) as { readonly version?: unknown }
  if (version !== undefined)
    throw argumentError('The option version', version, 'a call has no such option, so name it requirement')
}

/** Undefined for any other URL. Throws `ROLLCALL_INVALID_ARGUMENT`. */
function parseServiceUrl(url: string): Target | undefined {
  if (!url.startsWith(SCHEME) && url.slice(0, SCHEME.length).toLowerCase() !== SCHEME) return undefined
  let end = SCHEME.length
  while (end < url.length && url[end] !== '/' && url[end] !== '?' && url[end] !== '#') end++
  const name = url.slice(SCHEME.length, end)
  const path = url.slice(end)
  try {
    return { service: name.includes('%') ? decodeURIComponent(name) : name, path }
  } catch {
    throw argumentError('The URL', url, 'the name of the service must be percent-encoded UTF-8')
  }
}

function checkPath(path: unknown): string {
  if (typeof path === 'string' && path.startsWith('/')) return path
  throw argumentError('The path', path, 'must begin with /')
}

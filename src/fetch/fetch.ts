import { isError } from '../base/realms.ts'
import { RollcallError, toError } from '../base/errors.ts'
import { argumentError } from '../registry/api/check.ts'
import { isDefinition, refuseLookalike } from '../registry/definition/definition.ts'
import type { Registry } from '../registry/registry.ts'
import type { ServiceDefinition, ServiceRef } from '../registry/api/types.ts'
import { nameOf } from '../registry/lookup/query.ts'
import { GenerationCache } from '../registry/versions/generation-cache.ts'
import { markOf } from './call-mark.ts'
import { Caller } from './caller.ts'
import { explained } from './dispatcher-support.ts'
import { labelOf, ServiceDispatcher } from './dispatcher.ts'
import { GlobalFetch, isPreparedAlready } from './wrapper-guesses/global-fetch.ts'
import { OneService, type OneServiceOptions } from './one-service.ts'
import {
  planOf,
  resolveFetchOptions,
  type CallPlan,
  type FetchOptions,
  type RequestOptions,
} from './options.ts'
import { openCallOf, type Passed } from './wrapper-guesses/passed-call.ts'
import { initOf, isRequest, urlOf } from './request-fields.ts'
import { adaptedOption, type Fetch } from './runtime-fetch.ts'
import { ServiceOrigins } from './service-origins.ts'
import { Deadline, untilAbort } from './waiting.ts'

/** The options of `fetch`, and those of a call. */
export interface ServiceRequestInit<Service = string>
  extends Omit<RequestInit, 'dispatcher'>, RequestOptions<Service> {}

/** A `fetch` that also calls services. Like `fetch`, it resolves with a response of any status. */
export interface ServiceFetch {
  /** `service://Billing/invoices/7` calls the service `Billing`. So does a URL from its response. Other URLs are fetched as usual. */
  (input: string | URL | Request, init?: ServiceRequestInit): Promise<Response>
  /** Calls a service by its definition. Its types and its schema apply, as in a lookup. */
  <Service extends ServiceDefinition<object>>(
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

/** The service of the last URL. */
interface LastUrl {
  readonly service: ServiceRef
  /** The URL up to the first slash of its path, with that slash. */
  readonly start: string
}

/** What the `fetch` of Node needs to call one service. */
interface Route {
  readonly origin: string
  readonly mark: string
  readonly dispatcher: ServiceDispatcher
  readonly deadline: Deadline | undefined
}

/** @param open - see `GlobalFetch.send` */
type Send = (url: string, init: RequestInit, open: Passed | undefined) => Promise<Response>

const MAX_ROUTES = 256
const SCHEME = 'service://'

/**
 * Creates a `fetch` that calls services. Each attempt chooses an instance, and has the time-out that the instance declares.
 * A request that may be repeated gets the declared retries, each at another instance.
 *
 * A failed call rejects with a `CallError`. Throws as `registry.lookup` for invalid options, and
 * `ROLLCALL_PACKAGE_MISMATCH` if undici is too old.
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
 * - A URL of another host stays as it is. `fetch` follows it without credentials.
 *
 * Without the option `fetch`, each call passes the global `fetch` of that moment, except on Bun and Deno. A wrapper there
 * may hold the call until its `signal` aborts or its `deadlineMs` ends, and an error of the wrapper reaches the caller as it
 * is. The wrapper sees a URL with a fragment, which is a hash of the options of the call. A cache must keep that fragment in
 * its key, and its answers are not shared between processes. No instance sees the fragment.
 *
 * Once a client has been the global `fetch` itself, it takes every later wrapper or mock to be around it. A direct call of
 * the client then skips that wrapper without a warning, so call the global `fetch`.
 *
 * @example
 * const fetch = createFetch(registry)
 * const response = await fetch('service://Billing/invoices/7', { requirement: '~> 2.0' })
 */
export function createFetch(registry: Registry, defaults: FetchOptions = {}): ServiceFetch {
  return createServiceFetch(registry, defaults)
}

/** @internal With `one`, it is the `fetch` inside `createClient`. */
export function createServiceFetch(
  registry: Registry,
  defaults: FetchOptions,
  one?: OneServiceOptions,
): ServiceFetch {
  const { caller: callerOptions, plan } = resolveFetchOptions(registry, defaults, ['fetch'])
  const caller = new Caller(registry, callerOptions, defaults.fetch, one && new OneService(registry, one))
  const { send: sendOn, sendReturned, onDispatch } = senderOf(defaults.fetch, serviceFetch)
  const parts = { registry, caller, domain: defaults.domain, onDispatch }
  const routes = new GenerationCache<ServiceRef, Route>(MAX_ROUTES)
  const origins = new ServiceOrigins()
  let last: LastUrl | undefined

  /** Calls to one service often follow each other. Its name is then not parsed again. */
  function targetOf(url: string): Target | undefined {
    if (last !== undefined && url.startsWith(last.start))
      return { service: last.service, path: url.slice(last.start.length - 1) }
    const target = parseServiceUrl(url)
    if (target === undefined) return returnedTargetOf(url)
    if (target.path.startsWith('/'))
      last = { service: target.service, start: url.slice(0, url.length - target.path.length + 1) }
    return target
  }

  /** The service of a URL that has the origin of an earlier response. */
  function returnedTargetOf(url: string): Target | undefined {
    const [origin = ''] = /^http:\/\/[^/?#]+/i.exec(url) ?? []
    const service = origins.serviceAt(origin.toLowerCase())
    return service === undefined ? undefined : { service, path: url.slice(origin.length) }
  }

  function newRoute(service: ServiceRef, own: CallPlan): Route {
    const origin = origins.originOf(service)
    const started = fromNow(own)
    const dispatcher = new ServiceDispatcher(parts, started, { origin, service })
    return { origin, mark: markOf(registry, service, own), dispatcher, deadline: started.deadline }
  }

  /** Calls without options of their own share a route for each service. */
  function routeOf(service: ServiceRef, own: CallPlan): Route {
    if (own !== plan || own.deadlineMs !== undefined) return newRoute(service, own)
    let route = routes.get(service)
    if (route === undefined) routes.set(service, (route = newRoute(service, plan)))
    return route
  }

  function call({ service, path }: Target, given?: ServiceRequestInit, input?: unknown): Promise<Response> {
    refuseVersion(given)
    const { origin, mark, dispatcher, deadline } = routeOf(
      service,
      given === undefined ? plan : planOf(given, plan),
    )
    origins.remember(origin, service)
    const answer = sendTo(toService, origin + path, mark, dispatcher, given, input)
    return deadline?.limit(answer, nameOf(service)) ?? answer
  }

  const toHost: Send = (url, init, open) => Promise.resolve(sendOn(url, init, open))
  const toService: Send = (url, init, open) =>
    Promise.resolve(sendOn(url, init, open)).catch((error: unknown) => {
      throw explained(error, url)
    })

  /** @param input - the first argument of the caller. If it is a `Request`, `url` replaces its URL. */
  function sendTo(
    fetch: Send,
    url: string,
    mark: string,
    dispatcher: ServiceDispatcher,
    given?: ServiceRequestInit,
    input?: unknown,
  ): Promise<Response> {
    // A URL loses the white space at its end, but not that before a fragment.
    const marked = url.trimEnd() + mark
    const request = isRequest(given) ? given : isRequest(input) ? input : undefined
    // A wrapper that makes this call may have answered by the time that the body is read.
    const open = openCallOf(given)
    if (request === undefined) return send(fetch, marked, dispatcher, open, given)
    return initOf(request, given, defaults.fetch).then((init) => send(fetch, marked, dispatcher, open, init))
  }

  function send(
    fetch: Send,
    url: string,
    dispatcher: ServiceDispatcher,
    open: Passed | undefined,
    given?: ServiceRequestInit,
  ): Promise<Response> {
    // The types of Node have their own copy of undici's types.
    const own: RequestInit = { dispatcher: dispatcher as never }
    // With `...`, each copy would have a hidden class of its own on Node 20.
    return fetch(url, given === undefined ? own : Object.assign({}, given, own), open).catch(throwCause)
  }

  function callUrl(input: Request, given: ServiceRequestInit | undefined): Promise<Response> {
    const returned = sendReturned(input, given)
    if (returned !== undefined) return returned
    if (isPreparedAlready({ input, init: given })) return sendOn(input, given)
    const url = urlOf(input)
    const target = targetOf(url)
    if (target !== undefined) return call(target, given, input)
    if (parts.domain === undefined) return sendOn(input, given)
    const own = planOf(given ?? {}, plan)
    const started = fromNow(own)
    const dispatcher = new ServiceDispatcher(parts, started)
    const { hostname = '', origin = '' } = URL.canParse(url) ? new URL(url) : {}
    if (!hostname.endsWith(`.${parts.domain}`)) return sendTo(toHost, url, '', dispatcher, given, input)
    refuseVersion(given)
    const label = labelOf(origin, parts.domain)
    const answer = sendTo(toService, url, markOf(registry, '', own), dispatcher, given, input)
    return label === undefined ? answer : (started.deadline?.limit(answer, label) ?? answer)
  }

  function serviceFetch(first: unknown, second?: unknown, third?: unknown): Promise<Response> {
    try {
      if (typeof first !== 'string' && isDefinition(first)) {
        const given: ServiceRequestInit | undefined = third ?? undefined
        return untilAbort(call({ service: first, path: checkPath(second) }, given), given?.signal)
      }
      refuseLookalike(first)
      const given: ServiceRequestInit | undefined = second ?? undefined
      const signal = given?.signal === undefined && isRequest(first) ? first.signal : given?.signal
      return untilAbort(callUrl(first as Request, given), signal)
    } catch (error) {
      return Promise.reject(toError(error))
    }
  }

  return Object.assign(serviceFetch, { close: () => caller.close() })
}

/** The way of a client's calls to the network. See `GlobalFetch`. */
interface Sender {
  readonly send: GlobalFetch['send']
  readonly sendReturned: GlobalFetch['sendReturned']
  readonly onDispatch?: () => void
}

function senderOf(fetch: Fetch | undefined, client: unknown): Sender {
  if (fetch !== undefined) {
    const send = adaptedOption(fetch)
    return { send: (input, init) => send(input, init), sendReturned: () => undefined }
  }
  const global = new GlobalFetch(client)
  return {
    send: global.send.bind(global),
    sendReturned: global.sendReturned.bind(global),
    onDispatch: () => global.noteDispatch(),
  }
}

/** `fetch` ignores unknown options. With this one, the call would reach another version in silence. */
function refuseVersion(given: ServiceRequestInit | undefined): void {
  const { version } = (given ?? {}) as { readonly version?: unknown }
  if (version !== undefined)
    throw argumentError('The option version', version, 'a call has no such option, so name it requirement')
}

/** Starts the deadline. */
const fromNow = (plan: CallPlan): CallPlan =>
  plan.deadlineMs === undefined ? plan : { ...plan, deadline: new Deadline(plan.deadlineMs) }

/** `fetch` hides every error behind a `TypeError`. */
function throwCause(error: unknown): never {
  throw isError(error) && error.name === 'TypeError' && error.cause instanceof RollcallError
    ? error.cause
    : error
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

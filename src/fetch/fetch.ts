import { RollcallError } from '../errors.ts'
import { argumentError } from '../registry/check.ts'
import { isDefinition } from '../registry/definition/definition.ts'
import { nameOf } from '../registry/lookup/query.ts'
import type { Registry } from '../registry/registry.ts'
import type { ServiceDefinition, ServiceRef } from '../registry/types.ts'
import { GenerationCache } from '../registry/versions/generation-cache.ts'
import { Caller } from './caller.ts'
import { ServiceDispatcher } from './dispatcher.ts'
import {
  DEFAULT_DOMAIN,
  planOf,
  resolveFetchOptions,
  type FetchOptions,
  type RequestOptions,
} from './options.ts'

/** The options of `fetch`, and those of a call. */
export interface ServiceRequestInit<Service = string>
  extends Omit<RequestInit, 'dispatcher'>, RequestOptions<Service> {}

/** A `fetch` that also calls services. Like `fetch`, it resolves with a response of any status. */
export interface ServiceFetch {
  /** `service://Billing/invoices/7` calls the service `Billing`. Other URLs are fetched as usual. */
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

const MAX_DISPATCHERS = 256

/**
 * Creates a `fetch` that calls services. Each attempt chooses an instance, and has the time-out that the instance declares.
 * A request that may be repeated gets the declared retries, each at another instance.
 *
 * A failed call rejects with a `CallError`. Throws as `registry.lookup` for invalid options.
 *
 * @example
 * const fetch = createFetch(registry)
 * const response = await fetch('service://Billing/invoices/7', { requirement: '~> 2.0' })
 */
export function createFetch(registry: Registry, defaults: FetchOptions = {}): ServiceFetch {
  const { caller: callerOptions, plan } = resolveFetchOptions(registry, defaults)
  const caller = new Caller(registry, callerOptions)
  const parts = { registry, caller, domain: defaults.domain }
  // Taken now, because the program may put the result in its place.
  const { fetch } = globalThis
  const plain = new GenerationCache<ServiceRef, ServiceDispatcher>(MAX_DISPATCHERS)

  /** Calls without options of their own share a dispatcher for each service. */
  function dispatcherFor(service: ServiceRef | undefined, init: ServiceRequestInit): ServiceDispatcher {
    const own = planOf(init, plan)
    const isPlain = own === plan && service !== undefined
    const known = isPlain ? plain.get(service) : undefined
    if (known !== undefined) return known
    const made = new ServiceDispatcher(
      parts,
      own,
      service === undefined ? undefined : { origin: originOf(service), service },
    )
    if (isPlain) plain.set(service, made)
    return made
  }

  async function serviceFetch(first: unknown, second?: unknown, third?: unknown): Promise<Response> {
    const isTyped = isDefinition(first)
    const init = ((isTyped ? third : second) ?? {}) as ServiceRequestInit
    const target = isTyped ? { service: first, path: checkPath(second) } : parseServiceUrl(first)
    if (target === undefined && parts.domain === undefined) return fetch(first as Request, init)
    const dispatcher = dispatcherFor(target?.service, init)
    const url = target && `${dispatcher.bound?.origin ?? ''}${target.path}`
    // `...` does not copy the fields of a `Request`.
    const request = [init, first].find((each) => each instanceof Request)
    const input =
      request === undefined ? (url ?? (first as string)) : new Request(url ?? (first as Request), request)
    try {
      // The types of Node have their own copy of undici's types.
      return await fetch(input, { ...init, dispatcher: dispatcher as never })
    } catch (error) {
      // `fetch` hides every error behind a `TypeError`.
      throw error instanceof TypeError && error.cause instanceof RollcallError ? error.cause : error
    }
  }

  return Object.assign(serviceFetch, { close: () => caller.close() })
}

/** Undefined for any other URL. Throws `ROLLCALL_INVALID_ARGUMENT`. */
function parseServiceUrl(input: unknown): Target | undefined {
  const url = input instanceof Request ? input.url : String(input)
  const [, name, path = ''] = /^service:\/\/([^/?#]*)(.*)$/is.exec(url) ?? []
  if (name === undefined) return undefined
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

/** The `fetch` of Node accepts only HTTP URLs. The `url` of the response has this origin too. */
function originOf(service: ServiceRef): string {
  const name = nameOf(service).toLowerCase()
  return `http://${/^[a-z\d]+(?:[._-][a-z\d]+)*$/.test(name) ? name : 'service'}.${DEFAULT_DOMAIN}`
}

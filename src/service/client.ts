import { readTable, ANY, FLAG, matching, whole, orInfinity, type OptionTable } from '../base/option-table.ts'
import { RollcallError, toError } from '../base/errors.ts'
import { createServiceFetch, type ServiceRequestInit } from '../calls/http/fetch.ts'
import { CALLER_FIELDS, REQUEST_FIELDS } from '../calls/http/options.ts'
import type { CallerOptions, FetchOptions, RequestOptions } from '../calls/http/options.ts'
import { isRequest, urlOf } from '../calls/http/request-fields.ts'
import { ServiceOrigins } from '../calls/http/service-origins.ts'
import { argumentError, checkOptions } from '../base/validation.ts'
import type { ServiceDefinition, ServiceSpec } from '../registry/api/types.ts'
import { defineService } from '../registry/definition/definition.ts'
import type { Registry } from '../registry/registry.ts'
import type { JsonObject } from '../core/json.ts'

/** The defaults for all calls of a client. */
export interface ClientOptions<Service = string>
  extends RequestOptions<Service>, CallerOptions, Pick<FetchOptions, 'fetch'> {
  /** The version requirement. A bare `2.1.0` means any 2.x, and `'*'` any version. Default: the version of the definition. */
  readonly requirement?: string | undefined
  /**
   * If the definition declares the function of a path, choose only instances that declare it too. Default: true.
   *
   * The balance `owner` ignores this, because all calls with a key must reach the same instance.
   */
  readonly matchFunction?: boolean | undefined
  /** How many calls may wait for an instance at the same time. Further ones fail at once. 0: none waits. Default: 1,000. */
  readonly maxWaiting?: number | undefined
  /** The path below which the functions are, such as `/trpc`. Then `/trpc/pay` is `pay/0`. It is not added to a call. Default: `/`. */
  readonly basePath?: string | undefined
  /** Headers for every call. A header of a call replaces the one with its name. Default: none. */
  readonly headers?: RequestInit['headers'] | undefined
}

/** Libraries such as tRPC pass fields that are `undefined`. */
type AllowUndefined<Fields> = { readonly [Field in keyof Fields]?: Fields[Field] | undefined }

/** A `fetch` for one service. Like `fetch`, it resolves with a response of any status. */
export interface ServiceClient<Service = string> {
  /** Takes a path that begins with `/`, or a URL or `Request` below `url`. */
  (input: string | URL | Request, init?: AllowUndefined<ServiceRequestInit<Service>>): Promise<Response>
  /** The base URL for a library that builds URLs, such as `http://billing.rollcall`. Only this client can fetch it. */
  readonly url: string
  /** Refuses new calls, fails those that wait for an instance, waits for the others, and closes the connections. `await using` calls it. */
  close(): Promise<void>
}

const MAX_WAITING = 1_000

const OPTIONS = {
  matchFunction: [FLAG, true],
  maxWaiting: [orInfinity(whole(0)), MAX_WAITING],
  basePath: [matching(/^(?:\/[^\s?#]*)?$/, 'must be a path that begins with /, without a query'), ''],
  headers: [ANY],
} as const satisfies OptionTable<ClientOptions>

/**
 * Creates a `fetch` for one service. Each attempt chooses an instance, as with `createFetch`. It never sends to another host: a
 * redirect that leaves the service fails the call, unless the call has `redirect: 'manual'`.
 *
 * A call that finds no instance, or can connect to none, waits for one. Its method does not matter, because nothing was sent.
 * It waits as long as all its attempts could take by the `timeoutMs` and `retry` of the definition, by default 5 s. From its first
 * attempt on, it has the time that this instance declares. `deadlineMs` replaces both times.
 *
 * A failed call rejects with a `CallError`, which says why no instance was found. Throws as `defineService` and `createFetch`.
 *
 * @example
 * const billing = createClient(registry, { name: 'Billing', version: '2.1.0' })
 * const response = await billing('/invoices/7')
 */
export function createClient<Metadata extends object = JsonObject, Fn extends string = string>(
  registry: Registry,
  definition: ServiceSpec<Metadata, Fn>,
  options?: ClientOptions<ServiceDefinition<Metadata, Fn>>,
): ServiceClient<ServiceDefinition<Metadata, Fn>> & AsyncDisposable
export function createClient(
  registry: Registry,
  definition: ServiceSpec,
  options: ClientOptions = {},
): ServiceClient & AsyncDisposable {
  const service = defineService(definition)
  checkOptions(options, [...REQUEST_FIELDS, ...CALLER_FIELDS, 'fetch', ...Object.keys(OPTIONS)])
  const { matchFunction, maxWaiting, basePath, headers } = readTable(OPTIONS, options)
  const defaults = Object.fromEntries(Object.entries(options).filter(([option]) => !(option in OPTIONS)))
  const defaultHeaders = headers === undefined ? undefined : readHeaders(headers)
  const one = { service, matchFunction, maxWaiting, basePath: basePath.replace(/\/$/, '') }
  const { fetch, callService } = createServiceFetch(registry, defaults, one)
  const url = new ServiceOrigins().originOf(service)

  function client(input: string | URL | Request, init?: ServiceRequestInit): Promise<Response> {
    try {
      const target = { service, path: pathBelow(url, urlOf(input)) }
      if (defaultHeaders === undefined) return callService(target, init ?? undefined, input)
      const [given, request] = isRequest(init) ? [undefined, init] : [init, input]
      const own = given?.headers ?? (isRequest(request) ? request.headers : undefined)
      const all = { ...defaultHeaders, ...(own && Object.fromEntries(new Headers(own))) }
      return callService(target, { ...given, headers: all }, request)
    } catch (error) {
      return Promise.reject(toError(error))
    }
  }

  const close = (): Promise<void> => fetch.close()
  return Object.assign(client, { url, close, [Symbol.asyncDispose]: close }) as ServiceClient &
    AsyncDisposable
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. Unlike the error of `Headers`, it does not show a value, which may be a token. */
function readHeaders(headers: NonNullable<RequestInit['headers']>): Readonly<Record<string, string>> {
  try {
    return Object.fromEntries(new Headers(headers))
  } catch {
    const rule = 'must be as for fetch: names without spaces, and values in Latin-1 without line breaks'
    throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', `The option headers ${rule}`)
  }
}

/** Throws `ROLLCALL_INVALID_ARGUMENT` for a URL that leads elsewhere. */
function pathBelow(origin: string, text: string): string {
  if (text.startsWith('/')) return text
  const href = URL.canParse(text) ? new URL(text).href : ''
  if (href.startsWith(`${origin}/`)) return href.slice(origin.length)
  throw argumentError('The URL', text, `must be a path that begins with /, or a URL below ${origin}`)
}

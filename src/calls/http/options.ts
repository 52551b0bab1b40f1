import {
  readTable,
  defaultsOf,
  rule,
  ANY,
  FLAG,
  FUNCTION,
  OBJECT,
  matching,
  between,
  type OptionTable,
} from '../../base/option-table.ts'
import { isAgreed } from '../../registry/balance/balancer.ts'
import { isIP } from 'node:net'
import type { Pool } from 'undici'
import { FIELD_FAULTS } from '../../registry/definition/validation.ts'
import { LOOKUP_FIELDS } from '../../registry/lookup/query.ts'
import type { LookupOptions } from '../../registry/api/lookups.ts'
import type { Registry } from '../../registry/registry.ts'
import type { RetryOptions } from '../../registry/api/types.ts'
import { checkRegistry } from '../../base/checks.ts'
import { checkOptions } from '../../base/validation.ts'

/** Options of one call, or defaults for all. The options of a lookup choose the instance. */
export interface RequestOptions<Service = string> extends LookupOptions<Service> {
  /** The version requirement. Default: the major version of a definition, or any version for a name. */
  readonly requirement?: string | undefined
  /** How long one attempt waits for the headers of the response, or for an upload to make progress, ms. Default: what the instance declares. */
  readonly timeoutMs?: number | undefined
  /** `{ limit, afterMs }`: the number of retries, and the pause before each. Default: what the instance declares. */
  readonly retry?: RetryOptions | undefined
  /**
   * Limit for the whole call, with its redirects and the body of its response, ms. Default: the sum of all attempts and pauses, as
   * the first instance declares them, and no limit for the body.
   */
  readonly deadlineMs?: number | undefined
  /** Whether the request may be sent twice. Default: true for GET, HEAD, OPTIONS, TRACE, PUT and DELETE. */
  readonly idempotent?: boolean | undefined
  /** The name that the certificate of an `https` instance must have. It is sent as SNI. Default: the host of its address. */
  readonly servername?: string | undefined
}

/** Options for all calls together. */
export interface CallerOptions {
  /**
   * Retries to one service, as a share of its calls in the last 10 s.
   *
   * Higher hides more faults, and adds more load to a broken service.
   */
  readonly retryBudget?: number | undefined
  /** Retries that are allowed in addition to `retryBudget`, so that a service with few calls has some. */
  readonly minRetriesPerSecond?: number | undefined
  /**
   * Options of undici's `Pool`, for example `connections` or `connect` (TLS). `connectTimeout` is 2 s unless you set
   * it, and `allowH2` is false.
   *
   * Each instance has its own pool.
   */
  readonly pool?: (Pool.Options & { readonly useH2c?: boolean }) | undefined
}

export interface FetchOptions extends RequestOptions, CallerOptions {
  /** `http://<name>.<domain>/` calls a service. Default: `rollcall` for a dispatcher, and none for `createFetch`. */
  readonly domain?: string | undefined
  /**
   * Only for `createFetch` and `createClient`: a `fetch` that sends all calls, and gets the option `dispatcher` for those of a
   * service. Set it if the client becomes the global `fetch`. Default: none for a service, and the global `fetch` for other URLs.
   */
  readonly fetch?: typeof globalThis.fetch | undefined
}

/** The defaults of Finagle's `RetryBudget`. Envoy's budget is 20 % too. */
const CALLER_OPTIONS = {
  retryBudget: [between(0, 1_000), 0.2],
  minRetriesPerSecond: [between(0, 1_000_000), 10],
  pool: [OBJECT],
} as const satisfies OptionTable<CallerOptions>

export const CALLER_DEFAULTS = defaultsOf(CALLER_OPTIONS)

export const DEFAULT_DOMAIN = 'rollcall'

/** Checked options of a call. */
export interface CallPlan extends Pick<RequestOptions, keyof typeof CALL_OPTIONS> {
  /** Undefined without any, because that is the fastest lookup. */
  readonly lookup: LookupOptions | undefined
  /** That of `createClient`, without a slash at its end. */
  readonly basePath?: string
  /** When `deadlineMs` ends, on the clock of the registry. Redirects share it. Default: it begins with the request. */
  readonly deadlineAt?: number
  /** Set if the request comes from a `fetch`, which repeats it once after a 421. `own` leaves that to the call. */
  readonly fetch?: 'own' | 'real'
}

/** Whether an instance answers 421 to say that the key of the call has another owner. */
export const followsOwner = ({ lookup }: CallPlan): boolean =>
  lookup?.balance !== undefined && isAgreed(lookup.balance)

export interface ResolvedCallerOptions {
  readonly retryBudget: number
  readonly minRetriesPerSecond: number
  readonly pool: PoolOptions
}

export type PoolOptions = NonNullable<CallerOptions['pool']>

const isHostName = (name: unknown): boolean =>
  typeof name === 'string' && /^[\w-]+(?:\.[\w-]+)*$/.test(name) && isIP(name) === 0

const CALL_OPTIONS = {
  requirement: [ANY],
  timeoutMs: [FIELD_FAULTS.timeoutMs],
  retry: [FIELD_FAULTS.retry],
  deadlineMs: [between(1)],
  idempotent: [FLAG],
  servername: [rule('must be a host name without a port, and not an IP address', isHostName)],
} as const satisfies OptionTable<RequestOptions>

const FETCH_OPTIONS = {
  fetch: [FUNCTION],
  domain: [matching(/^(?:[a-z\d-]+\.)*[a-z][a-z\d-]*$/, 'must be a domain name in lower case')],
} as const satisfies OptionTable<FetchOptions>

export const REQUEST_FIELDS = [...Object.keys(CALL_OPTIONS), ...LOOKUP_FIELDS]
export const CALLER_FIELDS = Object.keys(CALLER_OPTIONS)

const PLAN_FIELDS: ReadonlySet<string> = new Set(REQUEST_FIELDS)
const NO_PLAN: CallPlan = { lookup: undefined }

/**
 * Adds options to a plan. Other fields are ignored, and the registry checks those of the lookup. Throws
 * `ROLLCALL_INVALID_ARGUMENT`.
 */
export function planOf(options: RequestOptions, base = NO_PLAN): CallPlan {
  if (!Object.keys(options).some((field) => PLAN_FIELDS.has(field))) return base
  readTable(CALL_OPTIONS, options)
  let { lookup } = base
  for (const field of LOOKUP_FIELDS) {
    if (options[field] !== undefined) lookup = { ...lookup, [field]: options[field] }
  }
  return {
    lookup,
    requirement: options.requirement ?? base.requirement,
    timeoutMs: options.timeoutMs ?? base.timeoutMs,
    retry: options.retry ?? base.retry,
    deadlineMs: options.deadlineMs ?? base.deadlineMs,
    idempotent: options.idempotent ?? base.idempotent,
    servername: options.servername?.toLowerCase() ?? base.servername,
  }
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveCallerOptions(options: CallerOptions): ResolvedCallerOptions {
  return { ...readTable(CALLER_OPTIONS, options), pool: options.pool ?? {} }
}

/** Checks all options of `createFetch` and `dispatcher`. Throws as `registry.lookup`. */
export function resolveFetchOptions(
  registry: Registry,
  options: FetchOptions,
  ownFields: readonly 'fetch'[] = [],
): { readonly caller: ResolvedCallerOptions; readonly plan: CallPlan } {
  checkRegistry(registry)
  checkOptions(options, [...REQUEST_FIELDS, ...CALLER_FIELDS, 'domain', ...ownFields])
  readTable(FETCH_OPTIONS, options)
  const plan = planOf(options)
  // Finds a wrong default now, and not at the first call.
  registry.select('any', plan.requirement, plan.lookup)
  return { caller: resolveCallerOptions(options), plan }
}

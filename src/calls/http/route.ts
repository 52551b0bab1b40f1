import type { Dispatcher } from 'undici'
import type { Clock } from '../../base/time/clock.ts'
import { printValue } from '../../base/validation.ts'
import type { ServiceRef } from '../../registry/api/types.ts'
import { nameOf } from '../../registry/lookup/query.ts'
import type { Registry } from '../../registry/registry.ts'
import { CallError } from './attempts.ts'
import type { Caller } from './caller.ts'
import type { CallHandler, Exchange, HttpRequest } from './exchange.ts'
import type { FailureTracer } from './failure-tracer.ts'
import { HostNames } from './host-names.ts'
import { followsOwner, type CallPlan } from './options.ts'

/** What all calls of one client or dispatcher share. */
export interface ClientParts {
  readonly registry: Registry
  readonly clock: Clock
  readonly caller: Caller
  /** Undefined: no host name stands for a service. */
  readonly domain: string | undefined
  /** It is a client for one service, which sends to no other host. */
  readonly isBound: boolean
  readonly fetchOther: typeof globalThis.fetch
}

/** Tells the requests to services from all others, and starts their calls. */
export class Route {
  readonly #parts: ClientParts
  readonly plan: CallPlan
  readonly service: ServiceRef | undefined
  /** Defined for the route of one call of a `fetch`, if calls are traced. */
  readonly failures: FailureTracer | undefined
  readonly #origin: string | undefined

  /** @param origin - stands for this service, whatever its host name is */
  constructor(
    parts: ClientParts,
    plan: CallPlan,
    service?: ServiceRef,
    origin?: string,
    failures?: FailureTracer,
  ) {
    this.failures = failures
    this.#parts = parts
    this.plan = plan
    this.service = service
    this.#origin = origin
  }

  get clock(): Clock {
    return this.#parts.clock
  }

  get fetchOther(): ClientParts['fetchOther'] {
    return this.#parts.fetchOther
  }

  /** Until `deadlineMs` ends, if that has begun. */
  get leftMs(): number | undefined {
    const { deadlineAt } = this.plan
    return deadlineAt === undefined ? undefined : Math.max(0, Math.ceil(deadlineAt - this.clock.now()))
  }

  /** Undefined if the request is for another host. A client for one service throws a `CallError` then. */
  send(request: HttpRequest, handler: CallHandler, fetch?: CallPlan['fetch']): Exchange | undefined {
    const plan = fetch !== undefined && followsOwner(this.plan) ? { ...this.plan, fetch } : this.plan
    const { origin = '' } = request
    const find = (): ServiceRef | undefined =>
      this.serviceAt(typeof origin === 'string' ? origin : origin.origin)
    const service = find()
    const exchange =
      service === undefined ? undefined : this.#parts.caller.send(service, plan, request, handler, find)
    if (this.failures !== undefined) this.failures.last = exchange
    if (exchange !== undefined || !this.#parts.isBound) return exchange
    const problem = `was redirected to ${printValue(String(origin))}, but a client sends only to its service. With redirect: 'manual', it returns the redirect`
    throw new CallError('ROLLCALL_CALL_FAILED', nameOf(this.service ?? ''), problem, [])
  }

  /** Throws `ROLLCALL_INVALID_ARGUMENT` if two services fit. */
  serviceAt(origin: string): ServiceRef | undefined {
    if (origin === this.#origin) return this.service
    const { domain, registry } = this.#parts
    const [, host = ''] = /^http:\/\/([^/]+)\/?$/.exec(origin.toLowerCase()) ?? []
    if (domain === undefined || !host.endsWith(`.${domain}`)) return undefined
    return HostNames.of(registry).serviceOf(host.slice(0, -domain.length - 1))
  }
}

/** A `fetch` of undici before version 8 may append its own length to a `Content-Length` of the caller. undici 8 refuses that. */
export function withOneLength(request: Dispatcher.DispatchOptions): Dispatcher.DispatchOptions {
  if (request.method === 'GET' || !request.headers || Symbol.iterator in request.headers) return request
  const [name = '', value] =
    Object.entries(request.headers).find(([each]) => each.toLowerCase() === 'content-length') ?? []
  const [, length] = /^(\d+), \d+$/.exec(String(value)) ?? []
  return length === undefined ? request : { ...request, headers: { ...request.headers, [name]: length } }
}

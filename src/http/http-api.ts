import type { IncomingMessage, ServerResponse } from 'node:http'
import { RollcallError } from '../base/errors.ts'
import type { Registry } from '../registry/registry.ts'
import { throwUncaught } from '../base/uncaught.ts'
import { HTTP_DEFAULTS, type ResolvedHttpOptions } from './options.ts'
import { Auth } from './requests/auth.ts'
import { readBody } from './requests/body.ts'
import { checkHost } from './requests/hosts.ts'
import { readQueryString } from './requests/query-string.ts'
import { RateLimiter } from '../base/rate-limiter.ts'
import { HttpError, problemFromError } from './responses/problem.ts'
import { Sender } from './sender.ts'
import { discoveryHandlers } from './routes/discovery-routes.ts'
import { healthHandlers } from './routes/health-routes.ts'
import { metricsHandlers } from './routes/metrics-routes.ts'
import { LeasedRegistrations } from './routes/leased-registrations.ts'
import { questionHandlers } from './routes/question-routes.ts'
import { registrationHandlers } from './routes/registration-routes.ts'
import type { Route, Routes } from './routes/route.ts'
import { decodeParameter, Router } from './routes/router.ts'
import type { Match } from './routes/router.ts'
import { apiRoutes, pageRoutes } from './routes/routes.ts'
import { streamHandlers } from './routes/stream-routes.ts'
import { Streams } from './streams/streams.ts'

/** Calls the next middleware. */
export type Next = (error?: unknown) => void

type Methods = Routes[string]

interface Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly beforeBody: () => void
}

/** The HTTP API of one registry: checks each request, finds its route and sends the response. */
export class HttpApi {
  readonly #registry: Registry
  readonly #options: ResolvedHttpOptions
  readonly #auth: Auth
  readonly #rateLimiter: RateLimiter
  readonly #sender: Sender
  readonly #registrations: LeasedRegistrations
  readonly #streams: Streams
  readonly #router: Router<Methods>
  #closed = false

  constructor(registry: Registry, options: ResolvedHttpOptions) {
    this.#registry = registry
    this.#options = options
    this.#auth = new Auth(options)
    this.#rateLimiter = new RateLimiter(options.requestsPerSecond, options.clock)
    this.#sender = new Sender(options.clock)
    this.#registrations = new LeasedRegistrations(registry, options)
    this.#streams = new Streams(registry, options)
    const routes = apiRoutes({
      ...questionHandlers(registry),
      ...discoveryHandlers(registry),
      ...registrationHandlers(this.#registrations),
      ...streamHandlers(this.#streams),
      ...healthHandlers(registry),
      ...metricsHandlers(options.metrics),
    })
    this.#router = new Router<Methods>({ ...routes, ...(options.page && pageRoutes()) })
    registry.tracker.once('close', this.#end)
  }

  /**
   * Handles one request.
   *
   * @param next - called for an unknown path; without it, the response is 404.
   * @param beforeBody - called when the request has passed all checks and its body is about to be read.
   */
  handle(
    request: IncomingMessage,
    response: ServerResponse,
    next: Next | undefined,
    beforeBody: () => void = () => undefined,
  ): void {
    const target = targetOf(request)
    const match = this.#router.find(target.path)
    if (match === undefined && next !== undefined) {
      next()
      return
    }
    try {
      const result = this.#dispatch({ request, response, beforeBody }, match, target.search)
      if (result instanceof Promise) {
        result.then(
          (later) => this.#sender.send(request, response, later),
          (error: unknown) => this.#fail(request, response, error),
        )
      } else if (result !== undefined) this.#sender.send(request, response, result)
    } catch (error) {
      this.#fail(request, response, error)
    }
  }

  /** Ends the streams, and refuses new ones. The other routes still answer. Idempotent. */
  endStreams(): void {
    this.#streams.close()
  }

  /** Idempotent. */
  close(): void {
    this.#registry.tracker.off('close', this.#end)
    this.#end()
  }

  readonly #end = (): void => {
    this.#closed = true
    this.#registrations.close()
    this.#streams.close()
  }

  /** Undefined: the route writes the response itself. */
  #dispatch(
    { request, response, beforeBody }: Exchange,
    match: Match<Methods> | undefined,
    search: string,
  ): ReturnType<Route['handle']> {
    const route = match && routeOf(match, request)
    const isUnconditional = route?.isUnconditional === true
    if (!isUnconditional) this.#checkClient(request)
    if (match === undefined) throw notFound()
    if (route === undefined) throw methodNotAllowed(match.target)
    this.#auth.check(route, request)
    if ((this.#closed || this.#registry.closed) && !isUnconditional) {
      throw new RollcallError('ROLLCALL_CLOSED')
    }
    const parameter = decodeParameter(match.parameter)
    const query = readQueryString(search, route.queryParameters ?? [])
    const body = (): Promise<unknown> => readBody(request, bodyLimitOf(route, this.#options), beforeBody)
    return route.handle({ parameter, query, body, request, response })
  }

  #checkClient(request: IncomingMessage): void {
    checkHost(request.headers, this.#options.hosts)
    const waitMs = this.#rateLimiter.take(request.socket.remoteAddress)
    if (waitMs === 0) return
    throw new HttpError(
      'ROLLCALL_HTTP_RATE',
      429,
      `Too many requests from this address: at most ${this.#options.requestsPerSecond} per second (see the option requestsPerSecond)`,
      { 'Retry-After': String(Math.ceil(waitMs / 1_000)) },
    )
  }

  /** The client learns nothing about an internal fault except that it happened. */
  #fail(request: IncomingMessage, response: ServerResponse, error: unknown): void {
    if (!(error instanceof RollcallError)) throwUncaught(error)
    this.#sender.send(request, response, problemFromError(error))
  }
}

/** Path and query string of a request. A proxy may send an absolute URL. */
function targetOf({ url = '/' }: IncomingMessage): { readonly path: string; readonly search: string } {
  const target = url.startsWith('/') ? url : url.replace(/^https?:\/\/[^/?]*/i, '')
  const at = target.indexOf('?')
  return at < 0 ? { path: target, search: '' } : { path: target.slice(0, at), search: target.slice(at + 1) }
}

const routeOf = ({ target }: Match<Methods>, { method = '' }: IncomingMessage): Route | undefined => {
  const routeMethod = method === 'HEAD' ? 'GET' : method
  return target[routeMethod as keyof Methods]
}

const bodyLimitOf = ({ longBodyBytes = 0 }: Route, { maxBodyBytes }: ResolvedHttpOptions): number =>
  maxBodyBytes < HTTP_DEFAULTS.maxBodyBytes ? maxBodyBytes : Math.max(maxBodyBytes, longBodyBytes)

const notFound = (): HttpError =>
  new HttpError(
    'ROLLCALL_HTTP_NOT_FOUND',
    404,
    'There is nothing at this path: see /openapi.json for all paths',
  )

function methodNotAllowed(methods: Methods): HttpError {
  const allowed = Object.keys(methods).flatMap((method) => (method === 'GET' ? ['GET', 'HEAD'] : [method]))
  const Allow = allowed.join(', ')
  return new HttpError('ROLLCALL_HTTP_METHOD', 405, `The method must be one of ${Allow}`, { Allow })
}

import type { CommandName } from '../../console/server/remote-commands.ts'
import { RollcallError } from '../../base/errors.ts'
import { systemClock } from '../../base/time/system.ts'
import { isRecord } from '../../base/validation.ts'

/** The arguments of a command, as a console gets them. */
export type Args = Readonly<Record<string, unknown>>

/** What a command asks of the HTTP API. */
export interface RouteRequest {
  /** Default: GET. Every other method needs the token of an administrator. */
  readonly method?: 'POST' | 'DELETE'
  /** Percent-encoded. */
  readonly path: string
  /** Undefined values are left out. */
  readonly query?: Args
  /** Sent as JSON. */
  readonly body?: unknown
}

/** How a command runs over HTTP. Its values must equal those of the command in a console. */
export interface Route {
  readonly request: (args: Args) => RouteRequest
  /** The field of the response that lists the values. Default: the response is the only value. */
  readonly list?: string
  /** The response is text or a stream of events. Default: JSON. */
  readonly type?: 'text/plain' | 'text/event-stream'
  /** Returns the value of an event, or undefined to skip it. Default: its data. */
  readonly valueOfEvent?: (event: string, data: Args) => unknown
  /** Returns the value of a problem response that is a result, or undefined for an error. */
  readonly valueOfProblem?: (problem: Args) => unknown
}

const lookupRequest =
  (route: string) =>
  ({ name, requirement, options }: Args): RouteRequest => ({
    path: `/v1/${route}/${encodeURIComponent(String(name))}`,
    query: { version: requirement, ...(isRecord(options) && options) },
  })

/** The route of each command. A text says what to do about a command that has none. */
const ROUTES: Readonly<Partial<Record<CommandName, Route | string>>> = {
  services: { request: (query) => ({ path: '/v1/services', query }), list: 'services' },
  nodes: { request: () => ({ path: '/v1/nodes' }), list: 'nodes' },
  lookup: {
    request: lookupRequest('lookup'),
    // Only a miss has the field `degraded`.
    valueOfProblem: ({ code, degraded }) =>
      degraded === undefined ? undefined : { ok: false, error: code, degraded },
  },
  explain: { request: lookupRequest('explain'), list: 'explanations' },
  why: { request: lookupRequest('why') },
  history: {
    request: ({ name, since, limit }) => ({ path: '/v1/history', query: { service: name, since, limit } }),
    list: 'records',
  },
  watch: { request: lookupRequest('watch'), type: 'text/event-stream' },
  events: {
    request: () => ({ path: '/v1/events' }),
    type: 'text/event-stream',
    valueOfEvent: (event, data) =>
      event === 'begin' ? undefined : { event, at: systemClock.wallNow(), data },
  },
  levers: { request: () => ({ path: '/v1/levers' }), list: 'levers' },
  pull: { request: ({ spec }) => ({ method: 'POST', path: '/v1/levers', body: spec }) },
  release: {
    request: ({ id }) => ({ method: 'DELETE', path: `/v1/levers/${encodeURIComponent(String(id))}` }),
  },
  doctor: { request: (query) => ({ path: '/v1/cluster', query }) },
  pubsubs: { request: (query) => ({ path: '/v1/pubsubs', query }), list: 'pubsubs' },
  metrics: { request: () => ({ path: '/metrics' }), type: 'text/plain' },
  topics: 'Run it on the machine of the process',
  list: 'Run it on the machine of the process',
  drain: 'Run it on the machine of the process, or use "rollcall lever out-of-service"',
}

/** Returns the route of a command. Throws `ROLLCALL_URL_NO_ROUTE`. */
export function routeOf(command: CommandName): Route {
  const route = ROUTES[command]
  if (typeof route === 'object') return route
  throw noRouteError(command, route)
}

/** The error for a command that cannot run over HTTP. */
export const noRouteError = (command: string, advice = 'Run it without --url'): RollcallError =>
  new RollcallError('ROLLCALL_URL_NO_ROUTE', `The command ${command} has no HTTP route. ${advice}`)

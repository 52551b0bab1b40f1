import { QUESTIONS, type QuestionName, type QuestionRoute } from '../../questions/questions.ts'
import { RollcallError } from '../../base/errors.ts'
import { systemClock } from '../../base/time/system.ts'
import { isRecord } from '../../base/validation.ts'

/** The arguments of a command, as a console gets them. */
export type Args = Readonly<Record<string, unknown>>

/** What a command asks of the HTTP API. */
export interface RouteRequest extends Pick<QuestionRoute, 'method'> {
  /** Percent-encoded. */
  readonly path: string
  /** Undefined values are left out. */
  readonly query?: Args
  /** Sent as JSON. */
  readonly body?: unknown
}

/** How a command runs over HTTP. Its values must equal those of the command in a console. */
export interface Route extends Pick<QuestionRoute, 'list' | 'type'> {
  readonly request: (args: Args) => RouteRequest
  /** Returns the value of an event, or undefined to skip it. Default: its data. */
  readonly valueOfEvent?: (event: string, data: Args) => unknown
  /** Returns the value of a problem response that is a result, or undefined for an error. */
  readonly valueOfProblem?: (problem: Args) => unknown
}

/** Where the values of a route differ from its response. */
const READINGS: Partial<Record<QuestionName, Partial<Route>>> = {
  // Only a miss has the field `degraded`.
  lookup: {
    valueOfProblem: ({ code, degraded }) =>
      degraded === undefined ? undefined : { ok: false, error: code, degraded },
  },
  events: {
    valueOfEvent: (event, data) =>
      event === 'begin' ? undefined : { event, at: systemClock.wallNow(), data },
  },
}

/** Returns the route of a command. Throws `ROLLCALL_URL_NO_ROUTE`. */
export function routeOf(command: QuestionName): Route {
  const { route, args = {} } = QUESTIONS[command]
  if (typeof route === 'string') throw noRouteError(command, route)
  const request = ({ spec, options, ...given }: Args): RouteRequest => {
    const fields = Object.entries({ ...given, ...(isRecord(options) && options) })
    const inQuery = fields.filter(([name]) => !route.path.includes(`{${name}}`))
    return {
      ...route,
      path: route.path.replace(/\{(\w+)\}/, (_, name: string) => encodeURIComponent(String(given[name]))),
      query: Object.fromEntries(inQuery.map(([name, value]) => [args[name]?.inUrl ?? name, value])),
      body: spec,
    }
  }
  return { ...route, ...READINGS[command], request }
}

/** The error for a command that cannot run over HTTP. */
export const noRouteError = (command: string, advice = 'Run it without --url'): RollcallError =>
  new RollcallError('ROLLCALL_URL_NO_ROUTE', `The command ${command} has no HTTP route. ${advice}`)

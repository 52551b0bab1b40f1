import type { IncomingMessage, ServerResponse } from 'node:http'
import type { RouteSpec } from '../openapi/route-table.ts'
import type { QueryString } from '../requests/query-string.ts'
import type { HttpResponse } from '../responses/response.ts'

export interface RouteRequest {
  /** The path parameter, decoded. '' when the path has none. */
  readonly parameter: string
  readonly query: QueryString
  /** Reads the JSON body. Rejects with `ROLLCALL_HTTP_BODY`. */
  readonly body: () => Promise<unknown>
  readonly request: IncomingMessage
  readonly response: ServerResponse
}

/** Handler of one method at one path. */
export interface Route extends Omit<RouteSpec, 'line' | 'summary' | 'responses'> {
  /** Names of the accepted query parameters. Default: none. */
  readonly queryParameters?: readonly string[]
  /** Returns undefined when it writes the response itself. Throws or rejects with a `RollcallError`. */
  readonly handle: (request: RouteRequest) => HttpResponse | Promise<HttpResponse> | undefined
}

type Method = 'GET' | 'PUT' | 'POST' | 'DELETE'

/** Routes by path and method. One segment of a path may be a parameter (`:name`). */
export type Routes = Readonly<Record<string, Readonly<Partial<Record<Method, Route>>>>>

/** By the id of the operation in `ROUTES`. */
export type Handlers = Readonly<Record<string, Route['handle']>>

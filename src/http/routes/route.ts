import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Guard } from '../requests/auth.ts'
import type { QueryString } from '../requests/query-string.ts'
import type { HttpResponse } from '../responses/response.ts'

interface RouteRequest {
  /** The path parameter, decoded. '' when the path has none. */
  readonly parameter: string
  readonly query: QueryString
  /** Reads the JSON body. Rejects with `ROLLCALL_HTTP_BODY`. */
  readonly body: () => Promise<unknown>
  readonly request: IncomingMessage
  readonly response: ServerResponse
}

/** Handler of one method at one path. */
export interface Route extends Guard {
  /** Names of the accepted query parameters. Default: none. */
  readonly queryParameters?: readonly string[]
  /** A body may have so many bytes, unless the user has set `maxBodyBytes` below its default. */
  readonly longBodyBytes?: number
  /**
   * Skips the checks of the `Host` header, the request rate and the closed registry. A supervisor must always get the health of
   * the process.
   */
  readonly isUnconditional?: boolean
  /** Returns undefined when it writes the response itself. Throws or rejects with a `RollcallError`. */
  readonly handle: (request: RouteRequest) => HttpResponse | Promise<HttpResponse> | undefined
}

type Method = 'GET' | 'PUT' | 'POST' | 'DELETE'

/** Routes by path and method. One segment of a path may be a parameter (`:name`). */
export type Routes = Readonly<Record<string, Readonly<Partial<Record<Method, Route>>>>>

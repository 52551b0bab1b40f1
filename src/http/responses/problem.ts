import { http } from '../../base/node-http.ts'
import { RollcallError } from '../../base/errors.ts'
import type { RollcallErrorCode } from '../../base/errors.ts'
import type { HttpResponse } from './response.ts'

type Headers = Readonly<Record<string, string>>

/** An error with an HTTP status and headers of its own. It never leaves the HTTP API. */
export class HttpError extends RollcallError {
  readonly status: number
  readonly headers: Headers

  constructor(code: RollcallErrorCode, status: number, detail: string, headers: Headers = {}) {
    super(code, detail)
    this.status = status
    this.headers = headers
  }
}

/** Status by error code. All other codes are errors of the client: 400. */
const STATUSES: Partial<Record<RollcallErrorCode, number>> = {
  ROLLCALL_CLOSED: 503,
  ROLLCALL_HTTP_BUSY: 503,
  ROLLCALL_HTTP_FAILED: 500,
  ROLLCALL_LEVER_FORBIDDEN: 403,
  ROLLCALL_LEVER_UNKNOWN: 404,
  ROLLCALL_METRICS_ABSENT: 501,
}

/** Converts an error to a problem response. Errors that are not from rollcall reveal nothing: they become `ROLLCALL_HTTP_FAILED`. */
export function problemFromError(error: unknown): HttpResponse {
  if (!(error instanceof RollcallError)) return problemFromError(new RollcallError('ROLLCALL_HTTP_FAILED'))
  const { code, message } = error
  return error instanceof HttpError
    ? problem(error.status, code, message, {}, error.headers)
    : problem(STATUSES[code] ?? 400, code, message)
}

/**
 * A problem response (RFC 9457).
 *
 * @param extraFields - further fields of the JSON body.
 */
export function problem(
  status: number,
  code: string,
  detail: string,
  extraFields: Readonly<Record<string, unknown>> = {},
  headers: Headers = {},
): HttpResponse {
  const title = http().STATUS_CODES[status] ?? ''
  return {
    status,
    type: 'application/problem+json',
    text: JSON.stringify({ type: 'about:blank', title, status, detail, code, ...extraFields }),
    headers,
  }
}

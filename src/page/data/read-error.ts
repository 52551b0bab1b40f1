/** The server responded with an error. */
export class ReadError extends Error {
  override readonly name = 'ReadError'
  /** HTTP status. 0: the request was not sent. */
  readonly status: number
  /** The `code` of the problem. '': the response had none. */
  readonly code: string

  constructor(status: number, message: string, code = '') {
    super(message)
    this.status = status
    this.code = code
  }
}

/** Whether the token is missing or wrong. */
export const isUnauthorized = (error: unknown): boolean => error instanceof ReadError && error.status === 401

/** Whether the token is wrong, or does not allow the request. */
export const isTokenRefused = (error: unknown): boolean =>
  isUnauthorized(error) || (error instanceof ReadError && error.code === 'ROLLCALL_HTTP_FORBIDDEN')

/** Why a request has failed. Browsers have their own words for a network error, such as `Failed to fetch` or `Load failed`. */
export function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  if (error.name === 'TypeError') return 'the connection failed'
  return error.name === 'TimeoutError' ? 'the answer took too long' : error.message
}

/** Why a write has failed. Only a problem with a code is from the node. Without one, the node may have done the write. */
export const writeFailureOf = (error: unknown): string =>
  error instanceof ReadError && error.code !== ''
    ? error.message
    : `No answer from the node (${messageOf(error)}). The request may have taken effect.`

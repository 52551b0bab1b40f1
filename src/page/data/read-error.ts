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

/** The message of anything that was thrown. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

/** Why a write has failed. Only a problem with a code is from the node. Without one, the node may have done the write. */
export const writeFailureOf = (error: unknown): string =>
  error instanceof ReadError && error.code !== ''
    ? error.message
    : `No answer from the node (${messageOf(error)}). The request may have taken effect.`

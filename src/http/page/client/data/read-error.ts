/** The server responded with an error. */
export class ReadError extends Error {
  override readonly name = 'ReadError'
  /** HTTP status. 0: the request was not sent. */
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** Whether the token is missing or wrong. */
export const isUnauthorized = (error: unknown): boolean => error instanceof ReadError && error.status === 401

/** The message of anything that was thrown. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

import { RollcallError } from '../base/errors.ts'
import { isError } from '../base/realms.ts'

/** Causes can form a circle. */
const MAX_CAUSES = 8

/**
 * The error for a failed call to a service. Its host name is only known to our dispatcher. So if DNS was asked for it, a
 * wrapper of `fetch` has dropped that option. Any other error stays as it is.
 */
export function explained(error: unknown, url: string): unknown {
  let cause = error
  for (let depth = 0; depth < MAX_CAUSES && isError(cause) && !(cause instanceof RollcallError); depth++) {
    const [, host] = /\bgetaddrinfo \w+ (\S+)/.exec(cause.message) ?? []
    if (host !== undefined && host === new URL(url).hostname)
      return new RollcallError(
        'ROLLCALL_FETCH_UNSUPPORTED',
        `The fetch that this client uses ignores the option dispatcher, and has asked DNS for ${host}. Let its wrapper pass the call on with all options, or choose an instance with registry.acquire`,
        { cause: error },
      )
    cause = cause.cause
  }
  return error
}

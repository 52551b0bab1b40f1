import { RollcallError } from '../../base/errors.ts'
import { isRecord } from '../../base/validation.ts'

/**
 * Reads the options of a server of Socket.IO. Its types declare the getter `_opts` as public.
 *
 * An adapter can give its sockets only values, and not what the parser of another server has made of them. Which values a parser
 * tells apart cannot be known, so only the default one works. Throws `ROLLCALL_INVALID_OPTION` for any other.
 */
export function readServerOptions(server: unknown): { readonly asksForRecovery: boolean } {
  const options = isRecord(server) ? server['_opts'] : undefined
  if (!isRecord(options)) {
    const text =
      'The server of Socket.IO does not show its options. The adapter needs socket.io 4.6 or a later 4.x'
    throw new RollcallError('ROLLCALL_PACKAGE_MISMATCH', text)
  }
  if (options['parser']) {
    const why =
      'Values travel between servers as JSON, so the clients of other servers would get different ones, such as a string for a Date'
    const text = `The option parser of Socket.IO does not work with this adapter. ${why}. Remove it from the servers and the clients`
    throw new RollcallError('ROLLCALL_INVALID_OPTION', text)
  }
  return { asksForRecovery: Boolean(options['connectionStateRecovery']) }
}

import { RollcallError } from '../../base/errors.ts'
import { isRecord } from '../../base/validation.ts'
import type { ParserOption } from './parser.ts'

/** Reads the options of a server of Socket.IO. Its types declare the getter `_opts` as public. */
export function readServerOptions(server: unknown): {
  readonly asksForRecovery: boolean
  readonly parser: ParserOption | undefined
} {
  const options = isRecord(server) ? server['_opts'] : undefined
  if (!isRecord(options)) {
    const text =
      'The server of Socket.IO does not show its options. The adapter needs socket.io 4.6 or a later 4.x'
    throw new RollcallError('ROLLCALL_PACKAGE_MISMATCH', text)
  }
  const parser = options['parser'] ? (options['parser'] as ParserOption) : undefined
  return { asksForRecovery: Boolean(options['connectionStateRecovery']), parser }
}

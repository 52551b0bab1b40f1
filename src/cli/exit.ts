import { RollcallError } from '../base/errors.ts'
import type { RollcallErrorCode } from '../base/errors.ts'

/** The exit codes of the command. */
export const EXIT = {
  ok: 0,
  failed: 1,
  usage: 2,
  ended: 3,
  absent: 4,
  untrusted: 5,
  notFound: 6,
  warning: 7,
  critical: 8,
} as const

export type Exit = (typeof EXIT)[keyof typeof EXIT]

/** Texts for `--exit-codes` and the documentation. After a change run `npm run generate`. */
export const EXIT_MEANINGS: Readonly<Record<Exit, string>> = {
  0: 'success, or you ended the session',
  1: 'any other error, or a node ignores the lever that you pulled',
  2: 'invalid arguments, or several consoles are open',
  3: 'the process ended or closed its console',
  4: 'no open console found, or no answer from the process or the URL',
  5: 'other users control the socket or its folder',
  6: 'no instance matches the lookup',
  7: 'the doctor found warnings, and nothing critical',
  8: 'the doctor found something critical',
}

/** The command line is invalid. The message is for people. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

const EXIT_BY_CODE: Partial<Record<RollcallErrorCode, Exit>> = {
  ROLLCALL_INVALID_ARGUMENT: EXIT.usage,
  ROLLCALL_INVALID_REQUIREMENT: EXIT.usage,
  ROLLCALL_CLOSED: EXIT.ended,
  ROLLCALL_CONSOLE_ENDED: EXIT.ended,
  ROLLCALL_CONSOLE_ABSENT: EXIT.absent,
  ROLLCALL_CONSOLE_TIMEOUT: EXIT.absent,
  ROLLCALL_CONSOLE_UNTRUSTED: EXIT.untrusted,
  ROLLCALL_URL_NO_ROUTE: EXIT.usage,
  ROLLCALL_URL_ENDED: EXIT.ended,
  ROLLCALL_URL_UNREACHABLE: EXIT.absent,
  ROLLCALL_URL_TIMEOUT: EXIT.absent,
}

export function exitOf(error: unknown): Exit {
  if (error instanceof UsageError) return EXIT.usage
  return (error instanceof RollcallError ? EXIT_BY_CODE[error.code] : undefined) ?? EXIT.failed
}

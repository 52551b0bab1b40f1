import { isBytes } from '../../base/realms.ts'
import { isRecord, printValue } from '../../base/validation.ts'
import type { ProbeRun } from './types.ts'

/** Causes may form a circle. */
const MAX_DEPTH = 3
const MAX_LENGTH = 500
/** A program may copy the message of a failed command into its own. Nothing shows where the command line ends. */
const COMMAND_LINE = /(Command (?:failed|failed with exit code \d+|timed out after \d+ milliseconds)): .*/s

/** Why a run has failed, on one line. It may hold a password, so it must not be sent to other nodes. */
export function describeFailure({ error }: ProbeRun): string {
  if (error === undefined) return 'the check returned false'
  const text = messagesOf(error, MAX_DEPTH)
    .filter((message) => message !== '')
    .join(': ')
  return text.slice(0, MAX_LENGTH).replaceAll(/\p{Cc}+/gu, ' ') || 'an error without a message'
}

/** `fetch` and `net` name the real problem only in `cause` or `errors`. */
function messagesOf(error: unknown, depth: number): string[] {
  if (!isRecord(error))
    return [typeof error === 'string' ? error.replace(COMMAND_LINE, '$1') : printValue(error)]
  if (isOfCommand(error)) return describeCommand(error)
  const { message, code, cause, errors } = error
  const inner: unknown = Array.isArray(errors) ? errors[0] : cause
  const own = [message, code].find((text) => typeof text === 'string')?.replace(COMMAND_LINE, '$1') ?? ''
  const causes = inner === undefined || depth === 0 ? [] : messagesOf(inner, depth - 1)
  return [own, ...causes.filter((text) => !own.includes(text))]
}

/** The errors of `exec`, of `execSync` and of the package `execa`. Their messages have the whole command line. */
const isOfCommand = (error: Readonly<Record<string, unknown>>): boolean =>
  ('cmd' in error && 'killed' in error) ||
  ('pid' in error && 'stderr' in error && !('syscall' in error)) ||
  'escapedCommand' in error

function describeCommand({
  message,
  cmd,
  code,
  status,
  exitCode,
  signal,
  stderr,
}: Readonly<Record<string, unknown>>): string[] {
  const end = [exitCode, status, code, signal].find(
    (each) => typeof each === 'number' || typeof each === 'string',
  )
  // The callback of `exec` gets the output only behind the command line.
  const start = `Command failed: ${String(cmd)}\n`
  const rest = typeof message === 'string' && message.startsWith(start) ? message.slice(start.length) : ''
  const said = [stderr, rest].map(textOf).find((text) => text !== '') ?? ''
  return [
    `its command failed with ${typeof end === 'number' ? `exit code ${end}` : (end ?? 'an error')}`,
    said,
  ]
}

function textOf(output: unknown): string {
  if (isBytes(output)) return new TextDecoder().decode(output).trim()
  return typeof output === 'string' ? output.trim() : ''
}

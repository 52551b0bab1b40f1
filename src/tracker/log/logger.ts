import { maskedError } from '../../base/masked-error.ts'
import { hidePasswords } from '../../base/passwords.ts'
import { isError } from '../../base/realms.ts'
import { throwUncaught } from '../../base/uncaught.ts'
import { checkOption } from '../../base/validation.ts'

/** Receives log lines. `console` and the loggers of pino and winston fit. */
export interface Logger {
  debug(message: string): void
  info(message: string): void
  warn(message: string): void
  /**
   * If a handler of `serve` has thrown an `Error`, a copy is the second argument. A logger of pino gets it as the first. The copy
   * has the name, the message, the stack and the causes, with hidden passwords, and no other field. `onError` gets the original.
   */
  error(message: string, error?: Error): void
  /** @internal Receives the warnings about an event `problem` in place of `warn`. The agent logs the details as fields. */
  warnOfProblem?(message: string, details: ProblemDetails): void
}

export interface ProblemDetails {
  readonly code: string
  readonly where: string
}

export type LogLevel = (typeof LEVELS)[number]

const LEVELS = ['debug', 'info', 'warn', 'error'] as const satisfies readonly (keyof Logger)[]

/** Throws `ROLLCALL_INVALID_OPTION` unless the option is undefined or a logger. */
export function checkLogger(logger: Logger | null | undefined): void {
  const isValid =
    logger === undefined || (logger !== null && LEVELS.every((level) => typeof logger[level] === 'function'))
  checkOption(isValid, 'logger', logger, `must have the methods ${LEVELS.join(', ')}, or be false`)
}

const ignore = (): void => undefined
// oxlint-disable-next-line no-console -- Unlike `process.stderr`, it ignores a closed pipe.
const toStderr = (line: string): void => console.error('rollcall: %s', line)
const STDERR_LOGGER: Logger = { debug: ignore, info: ignore, warn: toStderr, error: toStderr }
const NO_LOGGER: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** The logger that the option `logger` means outside the simulation. Throws `ROLLCALL_INVALID_OPTION`. */
export function resolveLogger(option: Logger | false = STDERR_LOGGER): Logger {
  if (option === false) return NO_LOGGER
  checkLogger(option)
  return option
}

/** False if a line of this level would be dropped, so that the work for it can be saved. */
export const isLogged = (logger: Logger | undefined, level: LogLevel): boolean =>
  logger !== undefined && logger[level] !== ignore

/** The logger of each tracker, or of its registry. */
export const LOGGERS = new WeakMap<object, Logger | undefined>()

/** Warns once of something that the program must not miss: in the log of a tracker. A simulated node without one warns through the process. */
export function warn(tracker: object, line: string, level: 'warn' | 'error' = 'warn'): void {
  const logger = LOGGERS.get(tracker)
  if (logger === undefined) process.emitWarning(hidePasswords(line), 'RollcallWarning')
  else writeLine(logger, level, line)
}

interface Pino {
  error(error: Error, message: string): void
}

/** Every logger of pino has this documented property. */
const PINO = Symbol.for('pino.serializers')
/** A format placeholder. `console` and winston would use the next argument, the error, as its value. The path `/caf%c3%a9` contains `%c`. */
const PLACEHOLDER = /%[cdfijoOs%]/

/**
 * Logs an error of the program, and gives the logger a masked copy, from which it can report the stack.
 *
 * @param text - describes the error in its first line. The stack follows, for loggers that take only one argument
 */
export function logError(tracker: object, text: string, error: unknown): void {
  const logger = LOGGERS.get(tracker)
  try {
    // Only an `Error` is passed to the logger. Any other thrown value may be a request or a response, with secrets in its fields.
    if (logger !== undefined && logger !== STDERR_LOGGER && isError(error)) {
      writeError(logger, hidePasswords(text), maskedError(error))
      return
    }
  } catch {
    // The error may be a proxy that throws. If the logger is to blame, it fails again below, where that is reported.
  }
  warn(tracker, text, 'error')
}

function writeError(logger: Logger, text: string, error: Error): void {
  // pino drops an error that comes after the message.
  if (PINO in logger) (logger as unknown as Pino).error(error, text.replace(/\n.*/s, ''))
  else if (!PLACEHOLDER.test(text)) logger.error(text, error)
  else {
    logger.error(text)
    logger.error('the error of the last entry:', error)
  }
}

/** Loggers whose last line could not be written. */
const failing = new WeakSet<Logger>()

/**
 * Gives a line to a logger. If it cannot write, as on a full disk, the process gets one warning until it can again. Any other
 * error of the logger becomes an `uncaughtException`.
 */
export function writeLine(logger: Logger, level: LogLevel, line: string, details?: ProblemDetails): void {
  try {
    if (details !== undefined && logger.warnOfProblem !== undefined)
      logger.warnOfProblem(hidePasswords(line), details)
    else logger[level](hidePasswords(line))
    failing.delete(logger)
  } catch (error) {
    if (!(isError(error) && 'syscall' in error)) throwUncaught(error)
    else if (!failing.has(logger)) {
      failing.add(logger)
      process.emitWarning(`The logger cannot write: ${error.message}`, 'RollcallWarning')
    }
  }
}

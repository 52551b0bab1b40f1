import { hidePasswords } from './passwords.ts'
import { RollcallError, type RollcallErrorCode } from './errors.ts'

/** Longest delay of `setTimeout`: 24.8 days. With a longer one it fires at once. */
export const MAX_TIMER_MS = 2_147_483_647

/** Throws `ROLLCALL_INVALID_OPTION` unless `holds`. The message names the option, its value and the rule. */
export function checkOption(holds: boolean, option: string, value: unknown, rule: string): void {
  if (!holds) throw optionError(option, value, rule)
}

export const optionError = (option: string, value: unknown, rule: string): RollcallError =>
  new RollcallError('ROLLCALL_INVALID_OPTION', `${option} ${rule}, not ${printValue(value)}`)

/** An error whose message names the value and the rule. */
export const argumentError = (
  what: string,
  value: unknown,
  rule: string,
  code: RollcallErrorCode = 'ROLLCALL_INVALID_ARGUMENT',
): RollcallError => new RollcallError(code, `${what} is ${printValue(value)}: ${rule}`)

export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

export const hasMethods = (value: unknown, names: readonly string[]): boolean =>
  isRecord(value) && names.every((name) => typeof value[name] === 'function')

/** The methods of a `Clock`. */
export const CLOCK_METHODS = ['now', 'wallNow', 'setTimer'] as const

/** Throws `ROLLCALL_INVALID_ARGUMENT` unless `value` is an object with known fields only. Finds spelling mistakes. */
export function checkKeys(what: string, value: unknown, known: readonly string[]): void {
  if (!isRecord(value)) throw argumentError(what, value, 'must be an object')
  for (const key of Object.keys(value)) {
    if (known.includes(key)) continue
    throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', `${what} has an unknown field ${printValue(key)}`)
  }
}

/**
 * Throws `ROLLCALL_INVALID_ARGUMENT` unless `options`, the argument of a method, is an object with known options only.
 * Finds spelling mistakes.
 */
export function checkOptions(options: unknown, known: readonly string[]): void {
  if (!isRecord(options)) {
    const message = `The options must be an object, not ${printValue(options)}`
    throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', message)
  }
  for (const option of Object.keys(options)) {
    if (known.includes(option)) continue
    throw new RollcallError(
      'ROLLCALL_INVALID_ARGUMENT',
      `there is no option ${printValue(option)}. The options are ${known.join(', ')}`,
    )
  }
}

/** Puts a text into quotes, and escapes its control characters. On Windows, a path keeps its single backslashes. */
export function quote(text: string): string {
  const json = JSON.stringify(text)
  // A browser has no process.
  const isWindows = typeof process !== 'undefined' && process.platform === 'win32'
  return isWindows ? json.replaceAll('\\\\', '\\') : json
}

/** Prints any value for an error message, short and on one line. */
export function printValue(value: unknown): string {
  switch (typeof value) {
    case 'string': {
      // Before the cut, which could remove the @ after a password.
      const text = hidePasswords(value.slice(0, 4_096))
      return quote(text.length > 64 ? `${text.slice(0, 61)}...` : text)
    }
    case 'number':
    case 'boolean':
    case 'undefined':
      return String(value)
    case 'bigint':
      return `${String(value)}n`
    case 'object':
      return value === null ? 'null' : Array.isArray(value) ? 'an array' : 'an object'
    case 'function':
    case 'symbol':
      return `a ${typeof value}`
  }
}

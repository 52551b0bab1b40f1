import type { RollcallError } from './errors.ts'
import { isAbortSignal } from './realms.ts'
import { argumentError, checkOptions, isRecord, MAX_TIMER_MS, optionError } from './validation.ts'

/** Returns what a value must be, or undefined if it is valid. It never gets undefined. */
export type Rule = (value: never) => string | undefined

/** The rule of each option, and its default. Rules between options come after it, so that a wrong value is named first. */
export type OptionTable<Options> = { readonly [Name in keyof Options]?: readonly [Rule, Options[Name]?] }

/** The options of a table with their values. */
export type Resolved<Options, Table> = {
  readonly [Name in keyof Table & keyof Options]: Table[Name] extends readonly [unknown, unknown]
    ? NonNullable<Options[Name]>
    : Options[Name]
}

type Refuse = (option: string, value: unknown, rule: string) => RollcallError

/** `ROLLCALL_INVALID_ARGUMENT`. The options of a node are refused with `optionError`. */
export const refuseArgument: Refuse = (option, value, rule) =>
  argumentError(`The option ${option}`, value, rule)

/** Checks the options that the table has, and fills in their defaults. It ignores all others. */
export function readTable<Options extends object, const Table extends OptionTable<Options>>(
  table: Table,
  options: Options,
  refuse = refuseArgument,
): Resolved<Options, Table> {
  const values: Record<string, unknown> = {}
  for (const [name, [rule, fallback]] of Object.entries(table) as [string, [Rule, unknown]][]) {
    const value: unknown = Reflect.get(options, name)
    const fault = value === undefined ? undefined : rule(value as never)
    if (fault !== undefined) throw refuse(name, value, fault)
    values[name] = value === undefined ? fallback : value
  }
  return values as Resolved<Options, Table>
}

/** As `readTable`, but an option that the table lacks throws `ROLLCALL_INVALID_ARGUMENT`. */
export const readAll: typeof readTable = (table, options, refuse) => {
  checkOptions(options, Object.keys(table))
  return readTable(table, options, refuse)
}

/** As `readAll`, with `ROLLCALL_INVALID_OPTION` for a wrong value. */
export const readSettings: typeof readTable = (table, options) => readAll(table, options, optionError)

export const defaultsOf = <const Table extends object>(
  table: Table,
): {
  readonly [
    Name in keyof Table as Table[Name] extends readonly [unknown, unknown] ? Name : never
  ]: Table[Name] extends readonly [unknown, infer Value] ? Value : never
} =>
  Object.fromEntries(
    Object.entries(table).flatMap(([name, row]: [string, unknown[]]) =>
      row.length > 1 ? [[name, row[1]]] : [],
    ),
  ) as never

export const rule =
  (text: string, holds: (value: unknown) => boolean): Rule =>
  (value) =>
    holds(value) ? undefined : text

/** For an option that other code checks. */
export const ANY: Rule = () => undefined
export const FLAG = rule('must be true or false', (value) => typeof value === 'boolean')
export const FUNCTION = rule('must be a function', (value) => typeof value === 'function')
export const OBJECT = rule('must be an object', isRecord)
export const SIGNAL = rule('must be an AbortSignal', isAbortSignal)
export const HOST = rule(
  'must be an address or a host name',
  (value) => typeof value === 'string' && value !== '',
)
/** It accepts `Infinity`, which turns a limit off. */
export const POSITIVE = rule('must be a number above 0', (value) => typeof value === 'number' && value > 0)
export const FINITE = rule('must be a number above 0', (value) => Number.isFinite(value) && Number(value) > 0)

export const matching = (pattern: RegExp, text: string): Rule =>
  rule(text, (value) => typeof value === 'string' && pattern.test(value))

export const among = (...values: readonly string[]): Rule =>
  rule(`must be one of ${values.join(', ')}`, (value) => values.includes(value as string))

export const between = (min: number, max = MAX_TIMER_MS): Rule =>
  rule(
    `must be a number from ${min} to ${max}`,
    (value) => typeof value === 'number' && value >= min && value <= max,
  )

export const period = (max = MAX_TIMER_MS): Rule =>
  rule(
    `must be a number above 0 and at most ${max}`,
    (value) => typeof value === 'number' && value > 0 && value <= max,
  )

export const whole = (min: number, max = Infinity): Rule =>
  rule(
    `must be a whole number ${max === Infinity ? `of at least ${min}` : `from ${min} to ${max}`}`,
    (value) => Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max,
  )

export const orInfinity =
  (finite: Rule): Rule =>
  (value) => {
    const fault = value === Infinity ? undefined : finite(value)
    return fault && `${fault}, or Infinity`
  }

import { RollcallError } from './errors.ts'
import { hidePasswords } from './passwords.ts'
import { isError } from './realms.ts'

/** The most causes of one copy. They may form a circle. */
const MAX_CAUSES = 20

/**
 * Copies an error of the program for a log. The copy has the name, the message and the stack, with hidden passwords. Its `cause`,
 * the `errors` of an `AggregateError` and the two errors of a `SuppressedError` are such copies too. It has no other field, because the errors of HTTP clients and
 * database drivers hold whole requests and their credentials.
 */
export function maskedError(error: Error, budget = { causes: MAX_CAUSES }): Error {
  const [name, message, stack] = [textOf(error, 'name'), textOf(error, 'message'), textOf(error, 'stack')]
  // pino reports the name of the class.
  const kind = fieldOf(error, 'constructor')
  const value = hidePasswords(
    typeof kind === 'function' && kind !== Error ? textOf(kind, 'name') || name : name,
  )
  const Copy = Object.defineProperty(class extends Error {}, 'name', { value })
  const copy = new Copy(hidePasswords(message))
  const set = (field: string, value: unknown): unknown =>
    Object.defineProperty(copy, field, { value, writable: true, configurable: true })
  const copiesOf = (values: readonly unknown[]): Error[] =>
    values.flatMap((each) => (isError(each) && budget.causes-- > 0 ? maskedError(each, budget) : []))

  set('name', hidePasswords(name))
  // The head of the stack may have an earlier message, which the program has replaced.
  const frames = stack.replace(message, '').match(/\n +at .*/g) ?? []
  set('stack', String(copy) + hidePasswords(frames.join('')))
  const [cause] = copiesOf([fieldOf(error, 'cause')])
  if (cause !== undefined) set('cause', cause)
  const errors = fieldOf(error, 'errors')
  if (Array.isArray(errors)) set('errors', copiesOf(errors))
  // A logger that does not know these two fields shows them only if they are enumerable.
  for (const field of fieldOf(error, 'suppressed') === undefined ? [] : ['error', 'suppressed'])
    for (const inner of copiesOf([fieldOf(error, field)])) Reflect.set(copy, field, inner)
  return copy
}

/** Makes a warning of the process from an error that is, or was caused by, one of the program. Programs often log these warnings. */
export function warnOfError(error: unknown): void {
  if (!isError(error)) process.emitWarning(hidePasswords(String(error)))
  else
    process.emitWarning(
      Object.assign(maskedError(error), error instanceof RollcallError && { code: error.code }),
    )
}

function fieldOf(error: object, field: string): unknown {
  try {
    return Reflect.get(error, field)
  } catch {
    // A getter can throw.
    return undefined
  }
}

function textOf(error: object, field: string): string {
  const value = fieldOf(error, field)
  return typeof value === 'string' ? value : ''
}

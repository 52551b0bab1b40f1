import { inspect } from 'node:util'
import { editDistance } from '../../base/edit-distance.ts'
import { printable } from '../output/table.ts'

/** Starts the text of an error, so that `withoutPrefix` finds it. Nobody prints this by accident. */
const MARK = '\0error\0'

/** Most typing mistakes are one or two wrong characters. */
const MAX_DISTANCE = 2

/**
 * Returns the `writer` of a `repl`: it prints an error as one line without its stack, and other values with `print`.
 * `commands` are the names that it suggests.
 */
export const writerFor =
  (commands: readonly string[], print: (value: unknown) => string) =>
  (value: unknown): string =>
    Error.isError(value) ? MARK + printReplError(value, commands) : print(value)

/** Removes the mark of an error, and the word `Uncaught` that a `repl` puts before it. */
export const withoutPrefix = (text: string): string =>
  text.includes(MARK) ? text.replace(/(?:Uncaught:?\s)?\0error\0/, '') : text

/** Formats an error as one line: `code: message`, or `name: message`. Suggests a command for an unknown name. */
function printReplError(error: Error & { readonly code?: unknown }, commands: readonly string[]): string {
  const { name, code, message } = error
  const label = typeof code === 'string' ? code : name
  // The messages of system errors already start with their code.
  const text = message.startsWith(`${label}: `) ? message : `${label}: ${message}`
  return printable(text.replaceAll(/\s*\n\s*/g, ' ')) + suggestionFor(error, commands)
}

function suggestionFor({ name, message }: Error, commands: readonly string[]): string {
  const [, unknown] = (name === 'ReferenceError' && /^(\S+) is not defined$/.exec(message)) || []
  if (unknown === undefined) return ''
  const closest = closestTo(unknown, commands)
  return closest === undefined ? '. help() lists the commands' : `. Did you mean ${closest}?`
}

/** Returns the name that needs the fewest changes to become `text`. Undefined if every name needs too many. */
function closestTo(text: string, names: readonly string[]): string | undefined {
  const [closest] = names
    // A variable can have any length. A name that is much longer is no typing mistake.
    .filter((name) => Math.abs(name.length - text.length) <= MAX_DISTANCE)
    .map((name) => ({ name, distance: editDistance(text.toLowerCase(), name.toLowerCase()) }))
    .filter(({ name, distance }) => distance <= MAX_DISTANCE && distance < name.length / 2)
    .sort((a, b) => a.distance - b.distance)
  return closest?.name
}

/** Formats any value that was thrown. Never throws. */
export function printThrown(error: unknown, commands: readonly string[]): string {
  try {
    return Error.isError(error) ? printReplError(error, commands) : `Uncaught ${inspect(error)}`
  } catch {
    return 'Uncaught error that cannot be printed'
  }
}

/** Carries a thrown value that takes no new properties. */
class Sealed {
  readonly value: unknown

  constructor(value: unknown) {
    this.value = value
  }
}

export const unsealed = (value: unknown): unknown => (value instanceof Sealed ? value.value : value)

/** The domain of a `repl` adds properties to what was thrown. If that fails, the process ends. */
export function acceptSealedErrors(repl: object): void {
  const domain = Reflect.get(repl, '_domain') as object | undefined
  const handle = Reflect.get(domain ?? {}, '_errorHandler') as ((error: unknown) => boolean) | undefined
  if (domain === undefined || handle === undefined) return
  Reflect.set(domain, '_errorHandler', (error: unknown): boolean =>
    handle.call(domain, Object(error) === error && !Object.isExtensible(error) ? new Sealed(error) : error),
  )
}

/** The error for a command without its closing bracket, such as `services(`. Other statements may span lines. */
export function openCommandError(code: string, commands: readonly string[]): Error | undefined {
  const [, command = ''] = /^\s*(\w+)\(\s*$/.exec(code) ?? []
  return commands.includes(command) ? new SyntaxError(`${command}( has no closing bracket`) : undefined
}

import { inspect } from 'node:util'
import { editDistance } from '../../base/edit-distance.ts'
import { printable } from '../output/table.ts'

/** Most typing mistakes are one or two wrong characters. */
const MAX_DISTANCE = 2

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

/** Formats any value that was thrown, and suggests one of the `commands` for an unknown name. Never throws. */
export function printThrown(error: unknown, commands: readonly string[]): string {
  try {
    return Error.isError(error) ? printReplError(error, commands) : `Uncaught ${inspect(error)}`
  } catch {
    return 'Uncaught error that cannot be printed'
  }
}

/** The error for a command without its closing bracket, such as `services(`. Other statements may span lines. */
export function openCommandError(code: string, commands: readonly string[]): SyntaxError | undefined {
  const [, command = ''] = /^\s*(\w+)\(\s*$/.exec(code) ?? []
  return commands.includes(command) ? new SyntaxError(`${command}( has no closing bracket`) : undefined
}

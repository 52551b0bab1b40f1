import {
  fileSource,
  readText,
  sourceError,
  splitLines,
  variableSource,
  type Source,
  type Warn,
} from './text-file.ts'
import { readLines, unknownKey } from './key-lines.ts'
import { trim } from './values.ts'

/** What a token may look like. */
export interface TokenSyntax {
  readonly pattern: RegExp
  readonly rule: string
}

/**
 * Reads a file with one token. Throws `ROLLCALL_CONFIG_FILE`, or `ROLLCALL_INVALID_ARGUMENT` for a malformed token.
 *
 * @param warn - for a server, which also starts if the file has only other settings
 */
export function readTokenFile(path: string, syntax: TokenSyntax, warn?: Warn): string {
  // A token is ASCII, so the encoding matters only in comments.
  const text = readText(path, () => undefined)
  return findToken(text, fileSource(path), syntax, warn)
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export const readTokenVariable = (name: string, text: string, syntax: TokenSyntax, warn?: Warn): string =>
  findToken(text, asArgument(variableSource(name)), syntax, warn)

/** The code that `serveHttp` has for a token. */
const asArgument = (source: Source): Source => ({ ...source, code: 'ROLLCALL_INVALID_ARGUMENT' })

function findToken(text: string, source: Source, { pattern, rule }: TokenSyntax, warn?: Warn): string {
  const lines = readLines(splitLines(text), /^ROLLCALL_(?:READ_|ADMIN_)?TOKEN$/)
  const keys = lines.filter(({ kind }) => kind === 'key')
  // Base64 can begin with // or --, but no token begins with #.
  const [first, second] =
    keys.length > 0 ? keys : lines.filter((line) => line.kind === 'ambiguous' && !line.text.startsWith('#'))
  const setting = lines.find(({ kind }) => kind === 'setting')
  if (first === undefined && setting !== undefined) {
    const fault = 'sets another variable, and has no token. Write the token alone'
    if (warn === undefined) throw sourceError(source, fault, setting.number)
    warn(`${source.place(setting.number)} ${fault}. Until then, each request that needs it is refused`)
    return unknownKey()
  }
  if (first === undefined && trim(text) !== '') throw sourceError(source, 'has only comments, and no token')
  if (first === undefined || first.value === '') throw sourceError(source, 'must not be empty')
  if (second !== undefined) throw sourceError(source, 'has a second token: it must have one', second.number)
  const token = first.value.replace(/^Bearer +/i, '')
  if (pattern.test(token)) return token
  const fault = /\s/.test(token) ? 'a token with white space' : 'a malformed token'
  throw sourceError(asArgument(source), `has ${fault}: it ${rule}`, first.number)
}

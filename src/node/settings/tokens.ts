import { refusePlaceholder } from '../../base/placeholders.ts'
import { readKeyLines, readOnlyLine, type Line } from './key-lines.ts'
import { fileSource, readText, sourceError, variableSource, type Source, type Warn } from './text-file.ts'

const OWN_NAME = /^ROLLCALL_(?:READ_|ADMIN_)?TOKEN$/

/** The code that `serveHttp` has for a token. */
const INVALID = 'ROLLCALL_INVALID_ARGUMENT'

/** What a token may look like. */
export interface TokenSyntax {
  readonly pattern: RegExp
  readonly rule: string
}

const ignore: Warn = () => undefined

/** Reads a file with one token. Throws `ROLLCALL_CONFIG_FILE`, or `ROLLCALL_INVALID_ARGUMENT` for a malformed token. */
export function readTokenFile(path: string, syntax: TokenSyntax, warn = ignore): string {
  const source = fileSource(path)
  return tokenOf(findLine(readText(path), source, warn), source, syntax)
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function readTokenVariable(name: string, text: string, syntax: TokenSyntax, warn = ignore): string {
  const source: Source = { ...variableSource(name, text), code: INVALID }
  const only = readOnlyLine(text, OWN_NAME, source)
  const isToken = only !== undefined && syntax.pattern.test(only.value)
  return tokenOf(isToken ? only : findLine(text, source, warn), source, syntax)
}

function findLine(text: string, source: Source, warn: Warn): Line {
  const [line, second] = readKeyLines(text, OWN_NAME, source, warn)
  // `readKeyLines` takes a single line such as `#abc` for the key, because a secret may begin with #. A token cannot,
  // so here it is a comment.
  if (line.text.startsWith('#')) throw sourceError(source, 'has only comments, and no token', line.number)
  if (second !== undefined)
    throw sourceError(source, 'has a second token: it must have one, on one line', second.number)
  if (line.value === '') throw sourceError(source, 'must not be empty')
  return line
}

function tokenOf({ number, value }: Line, source: Source, { pattern, rule }: TokenSyntax): string {
  const token = value.replace(/^Bearer +/i, '')
  refusePlaceholder(source.place(number), token, INVALID)
  if (pattern.test(token)) return token
  const fault = /\s/.test(token) ? 'a token with white space' : 'a malformed token'
  throw sourceError({ ...source, code: INVALID }, `has ${fault}: it ${rule}`, number)
}

import {
  fileSource,
  readText,
  sourceError,
  splitLines,
  variableSource,
  type Source,
  type Warn,
} from './text-file.ts'
import {
  COMMENT_SIGN,
  isDoubtful,
  readLines,
  readOnlyLine,
  unknownKey,
  withBlockComments,
} from './key-lines.ts'
import { trim } from './values.ts'
import { findWrappedKey, WRAPPED } from './wrapped-key.ts'

const OWN_NAME = /^ROLLCALL_(?:READ_|ADMIN_)?TOKEN$/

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
export function readTokenVariable(name: string, text: string, syntax: TokenSyntax, warn?: Warn): string {
  const only = readOnlyLine(splitLines(text), OWN_NAME)
  if (only !== undefined && syntax.pattern.test(only.value)) return only.value
  return findToken(text, asArgument(variableSource(name)), syntax, warn)
}

/** The code that `serveHttp` has for a token. */
const asArgument = (source: Source): Source => ({ ...source, code: 'ROLLCALL_INVALID_ARGUMENT' })

function findToken(text: string, source: Source, { pattern, rule }: TokenSyntax, warn?: Warn): string {
  const all = splitLines(text)
  const lines = withBlockComments(readLines(all, OWN_NAME), all)
  // There is only one token, so a line with a comment sign never counts beside a plain one.
  const keys = lines.filter((line) => line.kind === 'key' && !COMMENT_SIGN.test(line.text))
  // Base64 can begin with // or --, but no token begins with #.
  const [first, second] =
    keys.length > 0 ? keys : lines.filter((line) => line.kind !== 'setting' && !line.text.startsWith('#'))
  const setting = lines.find((line) => line.kind === 'setting' && !COMMENT_SIGN.test(line.text))
  if (first === undefined && setting !== undefined) {
    const fault = 'sets another variable, and has no token. Write the token alone'
    if (warn === undefined) throw sourceError(source, fault, setting.number)
    warn(`${source.place(setting.number)} ${fault}. Until then, each request that needs it is refused`)
    return unknownKey()
  }
  if (first === undefined && trim(text) !== '') throw sourceError(source, 'has only comments, and no token')
  if (first === undefined || first.value === '') throw sourceError(source, 'must not be empty')
  const wrapped = findWrappedKey(all)
  if (wrapped !== undefined) {
    if (second !== undefined) throw sourceError(source, WRAPPED, wrapped)
    warn?.(`${source.place(wrapped)} ${WRAPPED}`)
  }
  if (second !== undefined) throw sourceError(source, 'has a second token: it must have one', second.number)
  const token = first.value.replace(/^Bearer +/i, '')
  if (pattern.test(token)) {
    if (isDoubtful(first))
      warn?.(
        `${source.place(first.number)} counts as the token, but looks like a comment or a setting. If it is the token, put it in quotes`,
      )
    return token
  }
  const fault = /\s/.test(token) ? 'a token with white space' : 'a malformed token'
  throw sourceError(asArgument(source), `has ${fault}: it ${rule}`, first.number)
}

import { refusePlaceholder } from '../../base/placeholders.ts'
import { readKeyLines, readOnlyLine, type Line } from './key-lines.ts'
import { fileSource, readText, sourceError, variableSource, type Source, type Warn } from './text-file.ts'
import { trim, unquote } from './values.ts'

/** Options of `createRegistry`. */
export interface SecretOptions {
  readonly secret: string | readonly string[]
  readonly fallbackSecret?: readonly string[]
}

type Key = Pick<Line, 'number' | 'value'>

const OWN_NAME = /^ROLLCALL_SECRET$/
const MIN_BYTES = 16
const USE_FILE = 'Put the secrets into a file, and set ROLLCALL_SECRET_FILE'

/** Reads a file with one secret on each line. Throws `ROLLCALL_CONFIG_FILE`. */
export function readSecretFile(path: string, warn: Warn): SecretOptions {
  const source = fileSource(path)
  return { secret: secretOf(readSecretLines(readText(path), source, warn), source) }
}

/**
 * Reads one secret, a list in JSON, or keys in hex or Base64 with commas between them. A variable of several lines is read
 * like a file. Throws `ROLLCALL_INVALID_OPTION`.
 */
export function readSecretVariable(name: string, text: string, warn: Warn): SecretOptions {
  const source = variableSource(name, text)
  const only = readOnlyLine(text, OWN_NAME, source)
  const parts = unquote(text).split(',').map(trim)
  if (parts.length > 1 && parts.every(isEncodedKey)) return { secret: secretOf(parts.map(keyOf), source) }
  const secret = secretOf(keysOfVariable(text, only, source, warn), source)
  // Another node may pass the raw variable to the option `secret`, with its quotes or spaces. That text is accepted as
  // a fallback, so that both nodes can connect.
  return secret === text ? { secret } : { secret, fallbackSecret: [text] }
}

function keysOfVariable(text: string, only: Line | undefined, source: Source, warn: Warn): readonly Key[] {
  // Formatted JSON has its brackets on lines of their own.
  const formatted = /^\s*\[\s*\n[^\\]*\n\s*\]\s*$/.test(text) ? parseList(text) : undefined
  if (formatted?.every(isEncodedKey) === true) return formatted.map(keyOf)
  return (only === undefined ? readSecretLines(text, source, warn) : [only]).flatMap(({ number, value }) => {
    const fault = listFault(value)
    if (fault !== undefined) throw sourceError(source, fault, number)
    return (parseList(value) ?? [value]).map((each) => ({ number, value: each }))
  })
}

function readSecretLines(text: string, source: Source, warn: Warn): readonly Line[] {
  const lines = readKeyLines(text, OWN_NAME, source, warn)
  // `openssl` and `base64` wrap a long key after 64 and 76 characters. Two separate keys can look the same, so this is
  // a warning and not an error.
  const [wrapped] = /^(?![\da-f]+\s)(?:[a-z\d+/]{64}|[a-z\d+/]{76})\s+[a-z\d+/]+=+$/im.exec(text) ?? []
  if (wrapped !== undefined)
    warn(
      `${source.place(lines.find(({ value }) => wrapped.startsWith(value))?.number)} looks like a key that is wrapped over several lines, but each line counts by itself. If they are several secrets, put each in quotes`,
    )
  return lines
}

const keyOf = (value: string): Key => ({ number: 1, value })

/** A key in hex or Base64. It cannot contain a separator, as a password can. */
const isEncodedKey = (text: string): boolean => /^(?=.{16})[\w+/-]+=*$/.test(text)

/** The items of a list of texts in JSON. */
function parseList(text: string): readonly string[] | undefined {
  try {
    const list: unknown = JSON.parse(text)
    const isText = (item: unknown): item is string => typeof item === 'string'
    return Array.isArray(list) && list.length > 0 && list.every(isText) ? list : undefined
  } catch {
    return undefined
  }
}

/** Why a line is neither one secret nor a valid list. Undefined if it is one of the two. */
function listFault(text: string): string | undefined {
  const list = parseList(text)
  if (list === undefined) {
    if (/^["']?\[\s*["'].{16,}["'][\s,]*\]["']?\s*(?:[#;]|\/[/*])/.test(text))
      return 'has a comment after its list. Remove the comment'
    return resemblesList(text)
      ? 'looks like a list. Write ["first", "second"], or ["secret"] for one'
      : undefined
  }
  // One setting could give different secrets, depending on the tool that passes it on.
  if (text.includes('\\'))
    return `has a backslash in its list, which some shells and env files remove. ${USE_FILE}`
  if (/\s;\S/.test(text))
    return `has a space and a semicolon in its list, where some files begin a comment. ${USE_FILE}`
  return undefined
}

const QUOTED_OR_ENCODED = /"[^"]*"|'[^']*'|[“„][^“”]*[“”]|‘[^’]*’|[\w+/=-]{16,}/g

/** Only keys with brackets and separators, or a key in hex beside a separator. A separator alone says nothing: passwords have them. */
function resemblesList(text: string): boolean {
  const between = text.replaceAll(/\\[rn]|\\(?=")/g, ' ').split(QUOTED_OR_ENCODED)
  const hasStructure = between.length !== 2 || /["'\s]|^[[{(].*[\]})]$/.test(text)
  if (hasStructure && /^[\s,;|[\]{}()-]*$/.test(between.join(''))) return true
  return /^\[\s*".*"\s*\]$|[\da-f]{32}[\s,;|:]|[\s,;|:][\da-f]{32}/is.test(text)
}

function secretOf(keys: readonly Key[], source: Source): SecretOptions['secret'] {
  const secrets = keys.map(({ number, value }) => {
    refusePlaceholder(source.place(number), value, source.code)
    const bytes = Buffer.byteLength(value)
    if (bytes >= MIN_BYTES) return value
    const fault = `has a secret that is too short: it must have at least ${MIN_BYTES} bytes, not ${bytes}`
    throw sourceError(source, `${fault}. Write each secret on one line`, number)
  })
  const [first, second] = secrets
  return first !== undefined && second === undefined ? first : secrets
}

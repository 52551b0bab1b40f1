import {
  COMMENT_SIGN,
  earlierValueOf,
  isDoubtful,
  readLines,
  readOnlyLine,
  unknownKey,
  withBlockComments,
  type Line,
} from './key-lines.ts'
import { isEncodedKey, resemblesList, splitKeys } from './key-list.ts'
import {
  decodeUnicode,
  fileSource,
  readBytes,
  sourceError,
  splitLines,
  variableSource,
  type Source,
  type Warn,
} from './text-file.ts'
import { trim, unquote } from './values.ts'
import { findWrappedKey, WRAPPED } from './wrapped-key.ts'

/** Options of `createRegistry`. */
export interface SecretOptions {
  readonly secret: string | readonly string[]
  readonly fallbackSecret?: readonly string[]
}

const OWN_NAME = /^ROLLCALL_SECRET$/
const MIN_BYTES = 16
const QUOTE_ADVICE = 'If a secret looks like a comment or a setting, put it in quotes'

const isLongEnough = (secret: string): boolean => Buffer.byteLength(secret) >= MIN_BYTES

/**
 * Reads a file with one secret on each line. Throws `ROLLCALL_CONFIG_FILE`. The rules are:
 *
 * 1. Outer spaces, quotes, a `#` comment after the secret, and `ROLLCALL_SECRET=` before it do not count.
 * 2. A line that begins with `#`, `//`, `/*`, `;`, `--`, `::`, `<!--` or `REM ` is a comment.
 * 3. `NAME=value` and `NAME: value` are settings. Whole, valid Base64 that ends in `=` is a secret, also if it begins with `//`.
 * 4. A line in quotes is always a secret.
 * 5. A password such as `#abc…` or `aB=c…` looks like a comment or a setting. If the file has no other secret, that line is the
 *    secret, and a warning asks for quotes.
 * 6. A `ROLLCALL_` variable that is commented out is never a secret, also inside a block comment. But a key on a line of its own
 *    in such a block is still a secret, with a warning.
 *
 * The file can be UTF-8 or UTF-16, can be a pipe, and can have up to 4 MiB.
 *
 * Older agents take each line as it stands, as UTF-8, and dial with the first. So a line with a secret is also a
 * fallback secret. A comment never is, because a stranger can guess it.
 *
 * @param warnOfOlder - is told if older agents with this file cannot dial this node
 */
export function readSecretFile(path: string, warn: Warn, warnOfOlder?: Warn): SecretOptions {
  const source = fileSource(path)
  const bytes = readBytes(path)
  const asUtf8 = bytes
    .toString()
    .replace(/\r?\n$/, '')
    .split(/\r?\n/)
  const text = decodeUnicode(bytes)
  // Random bytes, or a code page: no guess of the encoding may change the secret.
  const lines = text === undefined ? asUtf8 : splitLines(text)
  const secrets = findSecrets(lines, source, warn)
  if (secrets.length === 0) return { secret: unknownKey() }
  const damaged = secrets.find(({ value }) => value.includes('\uFFFD'))
  if (damaged !== undefined) {
    warn(
      `${source.place(damaged.number)} is not UTF-8, so a part of the secret does not count. Make a new one with: openssl rand -hex 32`,
    )
  }

  // With a shorter line, an older agent does not start.
  const older = asUtf8.every(isLongEnough) ? asUtf8 : []
  // An older agent does not end a line at CR, so its lines can have other numbers.
  const untidy = older.length === 1 ? older : withSecret(older, secrets)
  if (older[0] !== undefined && !untidy.includes(older[0])) {
    warnOfOlder?.(
      `${source.place(1)} is no secret, but older agents dial with it. This node refuses that: while they run, it must join one of them. To end this warning, begin the file with the secret`,
    )
  }
  return optionsOf(valuesOf(secrets), untidy, secrets)
}

/** Of the lines that were read as UTF-8, those that contain a secret, also if the file is UTF-16. */
function withSecret(asUtf8: readonly string[], secrets: readonly Line[]): string[] {
  const bare = (text: string): string => text.replaceAll('\0', '').replace(/^[\uFEFF\uFFFD]+/, '')
  const forms = new Set(
    secrets.flatMap(({ whole }) => {
      const utf16 = Buffer.from(whole, 'utf16le')
      return [whole, utf16.toString(), utf16.swap16().toString()].map(bare)
    }),
  )
  return asUtf8.filter((line) =>
    [line, ...line.split('\r')].some((part) => bare(part) !== '' && forms.has(bare(part))),
  )
}

/**
 * Reads one secret, or a list such as `["a", "b"]`. Throws `ROLLCALL_INVALID_OPTION`, also for a value such as `${NAME}`.
 *
 * Keys in hex or Base64 need no quotes: `a,b`, `a b` and `[a b]` are lists too. Any other line is one secret, with a warning if it
 * seems to contain several keys. A variable of one line is never a comment or a setting, so only the first rule of `readSecretFile`
 * holds for it. A variable of several lines is read like a file.
 */
export function readSecretVariable(name: string, text: string, warn: Warn): SecretOptions {
  const source = variableSource(name)
  if (/^\$(?:\(\w+\)|\{\w+\})$/.test(unquote(text)))
    throw sourceError(source, 'has the name of another variable in place of its value')
  // A comma can be a part of a password. So it separates only keys in hex or Base64.
  const parts = unquote(text).split(',').map(trim)
  if (parts.length > 1 && parts.every((part) => isEncodedKey(part) && !/=[^=]/.test(part)))
    return { secret: parts }
  // Formatted JSON has its brackets on lines of their own.
  const lines = splitLines(text).map((line) => line.replace(/^\s*[[\]]\s*$/, ''))
  const place = (line?: number): string =>
    line === undefined || lines.length === 1 ? source.place() : `${source.place()}, line ${line},`
  const only = readOnlyLine(lines, OWN_NAME)
  const secrets =
    only === undefined ? findSecrets(lines, { ...source, place }, warn) : asSecret(only, source, warn)
  if (secrets.length === 0) return { secret: unknownKey() }
  const keys = secrets.flatMap(({ value, number }) => {
    const list = splitKeys(value)
    if (list === undefined && !value.includes('\n') && resemblesList(value))
      warn(
        `${place(number)} looks like a list, but counts as one secret. Write ["first", "second"] for two, or ["secret"] for one`,
      )
    return list ?? value
  })
  // A program that passes the variable to the option `secret` uses it as it stands.
  return optionsOf(keys, [text], secrets)
}

/** The secret of a variable of one line. Empty, after a warning, for a short text with which released nodes start. */
function asSecret(line: Line, source: Source, warn: Warn): Line[] {
  const { kind, whole, text, value } = line
  if (kind === 'setting' && !isLongEnough(whole)) {
    warn(`${source.place()} ${tooShort(value)}. So this node joins no other`)
    return []
  }
  // A generated password can begin and end with a quote.
  const needsQuotes = whole === text && value === unquote(text) && !isLongEnough(value) && isLongEnough(text)
  return [needsQuotes ? { ...line, value: text } : checkLength(line, source, warn)]
}

const valuesOf = (lines: readonly Line[]): string[] => lines.map(({ value }) => value)

/** The fallbacks are what released nodes read in the same lines. */
function optionsOf(
  secrets: readonly string[],
  untidy: readonly string[],
  lines: readonly Line[],
): SecretOptions {
  const [first, second] = secrets
  const earlier = lines.filter(({ kind }) => kind !== 'setting').map(earlierValueOf)
  const fallbacks = new Set([...untidy, ...earlier.filter(isLongEnough)])
  for (const secret of secrets) fallbacks.delete(secret)
  // Nodes of 0.2.0 skip Base64 that begins with //, so a dial to them needs the next key.
  const plain = lines.find(({ text }) => !COMMENT_SIGN.test(text))
  if (plain !== undefined && plain !== lines[0]) fallbacks.add(plain.value)
  const fallbackSecret = [...fallbacks]
  return {
    secret: first !== undefined && second === undefined ? first : secrets,
    ...(fallbackSecret.length > 0 && { fallbackSecret }),
  }
}

/** Empty, after a warning, if there are only other settings. */
function findSecrets(all: readonly string[], source: Source, warn: Warn): Line[] {
  const lines = withBlockComments(readLines(all, OWN_NAME), all)
  const keys = lines.filter(({ kind }) => kind === 'key')
  const others = lines.filter(({ kind, whole }) => kind !== 'key' && isLongEnough(whole))
  const chosen = keys.length > 0 ? keys : inPlaceOfKeys(others.filter(({ kind }) => kind === 'ambiguous'))
  const wrapped = findWrappedKey(all)
  if (wrapped !== undefined) {
    const fault = `${source.place(wrapped)} ${WRAPPED}. Until then,`
    // With such a short line, they cannot be several secrets.
    if (keys.some(({ whole }) => !isLongEnough(whole))) {
      warn(`${fault} the whole text is the secret, with its line breaks`)
      const text = trim(all.join('\n'))
      return [{ number: wrapped, kind: 'key', whole: text, text, value: text }]
    }
    warn(`${fault} each line counts by itself. If they are several secrets, put each in quotes`)
  }
  const [first] = chosen
  if (first === undefined) {
    const setting = lines.find(({ kind }) => kind === 'setting')
    if (setting !== undefined) {
      warn(
        `${source.place(setting.number)} sets another variable or is commented out, and is no secret. So this node joins no other. ${QUOTE_ADVICE}`,
      )
      return []
    }
    const isEmpty = trim(all.join('')) === ''
    throw sourceError(source, isEmpty ? 'must not be empty' : `has only comments. ${QUOTE_ADVICE}`)
  }
  const secrets = new Set(chosen)
  const doubtful = keys.filter((line) => isDoubtful(line) && splitKeys(line.value) === undefined)
  for (const line of [...others, ...doubtful]) {
    const isSecret = secrets.has(line)
    // A sentence that counts as a comment surprises nobody.
    if (!isSecret && /^#.*\s/.test(line.value)) continue
    const verdict = isSecret
      ? 'a secret, but looks like a comment or a setting. If it is a secret, put it in quotes. If not, begin it with # and a space'
      : `a comment or a setting. Older nodes may accept it as a secret, so remove it. ${QUOTE_ADVICE}`
    warn(`${source.place(line.number)} counts as ${verdict}`)
  }
  if (chosen === keys || chosen.length === 1 || chosen.every(isSignAndKey))
    return chosen.map((line) => checkLength(line, source, warn))
  // Each of them may be a comment, so none may open the cluster alone.
  warn(
    `${source.place()} has several lines that may be the secret, so they count only together. ${QUOTE_ADVICE}`,
  )
  const text = valuesOf(chosen).join('')
  return [{ ...first, whole: text, text, value: text }]
}

const isSignAndKey = ({ value }: Line): boolean => /^(?:#|\/\/)[a-z\d+/]{32,}=*$/i.test(value)

/** For a file without a plain key: hex or Base64 comes before another word, and a word before a sentence. */
const inPlaceOfKeys = (lines: Line[]): Line[] =>
  [lines.filter(isSignAndKey), lines.filter(({ value }) => !/\s/.test(value))].find(
    (each) => each.length > 0,
  ) ?? lines

const tooShort = (secret: string): string =>
  `has a secret that is too short: it must have at least ${MIN_BYTES} bytes, not ${Buffer.byteLength(secret)}`

/** Keeps the whole line if only that is long enough. */
function checkLength(line: Line, source: Source, warn: Warn): Line {
  const { number, value, whole } = line
  if (isLongEnough(value)) return line
  const fault = tooShort(value)
  if (value === '' || !isLongEnough(whole)) throw sourceError(source, fault, number)
  warn(`${source.place(number)} ${fault}. So the whole line counts, with its spaces and quotes`)
  return { ...line, value: whole }
}

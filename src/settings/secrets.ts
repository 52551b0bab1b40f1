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
import { trim, unquote, valueLines, type Line } from './values.ts'

/** Options of `createRegistry`. */
export interface SecretOptions {
  readonly secret: string | readonly string[]
  readonly fallbackSecret?: readonly string[]
}

const MIN_BYTES = 16
const QUOTE_ADVICE = 'Put a secret that begins with # in quotes'

const isLongEnough = (secret: string): boolean => Buffer.byteLength(secret) >= MIN_BYTES

/**
 * Reads a file with one secret on each line. Throws `ROLLCALL_CONFIG_FILE`.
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
  const { secrets, doubtful } = findSecrets(lines, source, warn)
  const damaged = secrets.find(({ value }) => value.includes('\uFFFD'))
  if (damaged !== undefined) {
    warn(
      `${source.place(damaged.number)} is not UTF-8, so a part of the secret does not count. Make a new one with: openssl rand -hex 32`,
    )
  }

  // With a shorter line, an older agent does not start.
  const older = asUtf8.every(isLongEnough) ? asUtf8 : []
  // If lines end with CR alone, an older agent takes the whole file as one secret.
  const untidy =
    older.length === 1 ? older : [...secrets, ...doubtful].flatMap(({ number }) => older[number - 1] ?? [])
  if (older[0] !== undefined && !untidy.includes(older[0])) {
    warnOfOlder?.(
      `${source.place(1)} is no secret, but older agents dial with it. This node refuses that: while they run, it must join one of them. To end this warning, begin the file with the secret`,
    )
  }
  return optionsOf(valuesOf(secrets), [...untidy, ...valuesOf(doubtful)])
}

/** Reads one secret, or several with line breaks or commas between them. Throws `ROLLCALL_INVALID_OPTION`. */
export function readSecretVariable(name: string, text: string, warn: Warn): SecretOptions {
  const source = variableSource(name)
  if (/^\$(?:\(\w+\)|\{\w+\})$/.test(unquote(text)))
    throw sourceError(source, 'has the name of another variable in place of its value')
  // A comma can be a part of a password. So it separates only keys in hex or Base64.
  const parts = unquote(text).split(',').map(trim)
  if (parts.length > 1 && parts.every((part) => /^[\w+/=-]{16,}$/.test(part))) return { secret: parts }
  const { secrets, doubtful } = findSecrets(splitLines(text), source, warn)
  // A program that passes the variable to the option `secret` uses it as it stands.
  return optionsOf(valuesOf(secrets), [text, ...valuesOf(doubtful)])
}

const valuesOf = (lines: readonly Line[]): string[] => lines.map(({ value }) => value)

function optionsOf(secrets: readonly string[], fallbacks: readonly string[]): SecretOptions {
  const [first, second] = secrets
  const fallbackSecret = [...new Set(fallbacks)].filter((each) => !secrets.includes(each))
  return {
    secret: first !== undefined && second === undefined ? first : secrets,
    ...(fallbackSecret.length > 0 && { fallbackSecret }),
  }
}

interface Found {
  readonly secrets: readonly Line[]
  /** They may be secrets or comments, and nobody can guess them. */
  readonly doubtful: readonly Line[]
}

/** A line such as `#abc` can be a comment or a secret, so the other lines decide. */
function findSecrets(all: readonly string[], source: Source, warn: Warn): Found {
  const lines = valueLines(all)
  const plain = lines.filter(({ text }) => !text.startsWith('#'))
  const hashed = lines.filter(({ text, whole }) => text.startsWith('#') && isLongEnough(whole))
  const random = hashed.filter(({ value }) => looksRandom(value) && isLongEnough(value))
  // The last one, because a comment stands above what it explains.
  const chosen = [plain, random, hashed.slice(-1)].find((each) => each.length > 0)
  if (chosen === undefined) {
    const isEmpty = trim(all.join('')) === ''
    throw sourceError(source, isEmpty ? 'must not be empty' : `has only comments. ${QUOTE_ADVICE}`)
  }
  for (const line of hashed) {
    const isSecret = chosen.includes(line) || random.includes(line)
    // These need no warning: a sentence that counts as a comment, and the only word of its file.
    if (/\s/.test(line.value) ? !isSecret : lines.length === 1) continue
    const verdict = isSecret
      ? 'a secret. If it is a comment, put a space after the #'
      : `a comment. ${QUOTE_ADVICE}`
    warn(`${source.place(line.number)} begins with #, and counts as ${verdict}`)
  }
  return {
    secrets: chosen.map((line) => checkLength(line, source, warn)),
    doubtful: random.filter((line) => !chosen.includes(line)),
  }
}

/** Letters and digits change places more often in a random text than in words such as `k8s-production`. */
const looksRandom = (text: string): boolean =>
  !/\s/.test(text) && (text.match(/[a-z](?=\d)|\d(?=[a-z])/gi)?.length ?? 0) >= 3

/** Keeps the whole line if only that is long enough. */
function checkLength(line: Line, source: Source, warn: Warn): Line {
  const { number, value, whole } = line
  if (isLongEnough(value)) return line
  const fault = `has a secret that is too short: it must have at least ${MIN_BYTES} bytes, not ${Buffer.byteLength(value)}`
  if (value === '' || !isLongEnough(whole)) throw sourceError(source, fault, number)
  warn(`${source.place(number)} ${fault}. So the whole line counts, with its spaces and quotes`)
  return { ...line, value: whole }
}

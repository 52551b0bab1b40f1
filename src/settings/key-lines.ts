import { randomBytes } from 'node:crypto'
import { trim, unquote } from './values.ts'

/** A line of a secret file or a token file. */
export interface Line {
  /** From 1. */
  readonly number: number
  readonly whole: string
  /** Without outer spaces. */
  readonly text: string
  /** Without quotes, a comment after it, and the name of its variable before it. */
  readonly value: string
  /**
   * A `setting` sets another variable or is a `ROLLCALL_` variable in a comment, and is never a key. An `ambiguous`
   * line begins like a comment or a setting, as a password can: `#abc`, `//abc`, `aB=c`. It never counts beside a `key`.
   */
  readonly kind: 'key' | 'ambiguous' | 'setting'
  readonly isInBlockComment?: boolean
}

export const COMMENT_SIGN = /^\uFFFD*(?:#|\/[/*]|;|--|<!--|::)/

/** As shells, env files, Dockerfiles and YAML write it. */
const ASSIGNMENT =
  /^(?:(?:export|set|env|readonly|declare -x|-)\s+|\$env:)?([a-z_][\w.-]*)\s*(?:=|:\s|:$)\s*/i

/** `#` and then a space or nothing, or words after the sign of another language. */
const isComment = (text: string): boolean =>
  /^(?:#+(?:\s|$)|(?:\/[/*]|;|--).*\s|rem(?:\s|$))/i.test(text) || /^[-/;=*]+$/.test(text)

/** Base64 with its padding. `LOG_LEVEL=` is an empty variable. */
function beginsWithBase64(text: string): boolean {
  const [word] = /^[\w-]+=+(?=$|[\s,;|\\])/.exec(text) ?? []
  if (word === undefined || /^(?=.*[_-])(?:[^a-z]+|[^A-Z]+)$/.test(word)) return false
  return word.length >= 16 || (word === text && word.length % 4 === 0)
}

/** Whole and valid, with padding. A comment sign before such a key makes its length invalid. */
export const isPaddedBase64 = (text: string): boolean =>
  text.length >= 16 &&
  text.length % 4 === 0 &&
  (/^[a-z\d+/]+==?$/i.test(text) || (/^[\w-]+==?$/.test(text) && beginsWithBase64(text)))

/** Whether the writer may have meant the value as a comment or a setting. Quotes end the doubt. */
export function isDoubtful({ kind, text, value, isInBlockComment = false }: Line): boolean {
  if (kind !== 'key' || (isInBlockComment && text.startsWith(value))) return true
  if (isPaddedBase64(value)) return false
  // For a shell, `NAME= #text` is an empty variable and a comment.
  if (value.startsWith('#') && /^[^#]*[=:]\s+#/.test(text)) return true
  return text.startsWith(value) ? ASSIGNMENT.test(value) : text.endsWith(value) && isComment(value)
}

const valueOf = (text: string): string => unquote(text.replace(/^(\S+)\s+#.*/, '$1'))

/** Takes the place of a missing key. So the node starts, and lets nobody in. */
export const unknownKey = (): string => randomBytes(32).toString('hex')

/** What the release 06e5e51 reads in a line. */
export const earlierValueOf = ({ text }: Line): string =>
  valueOf(text.replace(/^(?:export\s+)?ROLLCALL_[A-Z_]+\s*=\s*/, ''))

/**
 * The lines that are neither blank nor surely comments.
 *
 * @param ownName - matches the variables whose value is a key
 */
export const readLines = (lines: readonly string[], ownName: RegExp): Line[] =>
  lines.flatMap((whole, index) => {
    const text = trim(whole)
    const isSkipped = text === '' || (isComment(text) && !isPaddedBase64(valueOf(text)))
    return isSkipped ? [] : { number: index + 1, whole, text, ...read(text, ownName) }
  })

/** A `ROLLCALL_` variable between the start and the end of a block comment is commented out. */
export function withBlockComments(lines: readonly Line[], all: readonly string[]): Line[] {
  const inside = new Set<number>()
  let open: { readonly at: number; readonly end: string } | undefined
  for (const [at, text] of all.map(trim).entries()) {
    if (open === undefined && /^(?:\/\*|<!--)/.test(text)) open = { at, end: text[0] === '/' ? '*/' : '-->' }
    if (open === undefined || !text.includes(open.end)) continue
    for (let index = open.at; index <= at; index += 1) inside.add(index + 1)
    open = undefined
  }
  return lines.map((line) =>
    inside.has(line.number)
      ? { ...line, isInBlockComment: true, kind: line.text.includes('ROLLCALL_') ? 'setting' : line.kind }
      : line,
  )
}

/** The line of a variable that has only one. Nobody sets a variable to a comment, so its value is meant as the key. */
export function readOnlyLine(lines: readonly string[], ownName: RegExp): Line | undefined {
  const [whole, second] = lines.filter((line) => trim(line) !== '')
  if (whole === undefined || second !== undefined) return undefined
  const text = trim(whole)
  return { number: lines.indexOf(whole) + 1, whole, text, ...read(text, ownName) }
}

function read(text: string, ownName: RegExp): Pick<Line, 'kind' | 'value'> {
  const value = valueOf(text)
  if (COMMENT_SIGN.test(text)) {
    if (value.includes('ROLLCALL_')) return { kind: 'setting', value }
    return { kind: isPaddedBase64(value) ? 'key' : 'ambiguous', value }
  }
  const [start = '', name] = ASSIGNMENT.exec(text) ?? []
  if (name === undefined || beginsWithBase64(text)) return { kind: 'key', value }
  if (ownName.test(name)) return { kind: 'key', value: valueOf(text.slice(start.length)) }
  return { kind: /^[A-Z][A-Z\d_]{3,}$/.test(name) ? 'setting' : 'ambiguous', value }
}

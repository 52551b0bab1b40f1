import { sourceError, splitLines, type Source, type Warn } from './text-file.ts'
import { trim, unquote } from './values.ts'

/** A line of a secret or a token. */
export interface Line {
  /** From 1. */
  readonly number: number
  /** Without outer spaces. */
  readonly text: string
  /** Without quotes, a comment after it, and the name of its variable before it. */
  readonly value: string
  /** A `doubtful` line begins like a comment or a setting, as a password can: `#abc`, `//abc`, `aB=c`. */
  readonly kind: 'key' | 'doubtful' | 'ignored'
}

/** The comments of other languages, and rows of signs. */
const OTHER_COMMENT = /^(?:\/[/*]|;|--|<!--|::|rem(?:\s|$)|\uFFFD|[-/;=*]+$)/i

/** As shells, env files, Dockerfiles and YAML write it. */
const ASSIGNMENT =
  /^(?:(?:export|set|env|readonly|declare -x|-)\s+|\$env:)?([a-z_][\w.-]*)\s*(?:=|:\s|:$)\s*/i

/** A control character that is neither a tab nor the start of a colour. */
// oxlint-disable-next-line no-control-regex -- A colour begins with ESC.
const CONTROL = /(?!\t|\u001B\[(?:\d{1,3}(?:;\d{1,3})*)?m)\p{Cc}/u

const QUOTE_IT = 'If it is a key, put it in quotes. If not, begin the line with # and a space'

/**
 * Returns the lines with a key, at least one. docs/security.md has the table of their forms. Throws for every other form,
 * because nodes that read one text differently would split the cluster.
 *
 * @param ownName - matches the variables whose value is a key
 */
export function readKeyLines(text: string, ownName: RegExp, source: Source, warn: Warn): [Line, ...Line[]] {
  const lines = readLines(text, ownName, source)
  const refuse = ({ number }: Line): never => {
    throw sourceError(source, `may be a key, a comment or a setting. ${QUOTE_IT}`, number)
  }
  const [first, ...others] = lines.filter(({ kind }) => kind === 'key')
  const doubtful = lines.filter(({ kind }) => kind === 'doubtful')
  const unclear = lines.find(isUnclear)
  if (unclear !== undefined) refuse(unclear)
  if (first !== undefined) {
    for (const line of doubtful) {
      if (OTHER_COMMENT.test(line.text)) refuse(line)
      // This line is skipped as a comment or a setting. But one long word without spaces may be a random password, so
      // that gets a warning.
      if (/^\S{16,}$/.test(line.value))
        warn(`${source.place(line.number)} counts as a comment or a setting. ${QUOTE_IT}`)
    }
    return [first, ...others]
  }
  const [only, second] = doubtful
  if (only === undefined) {
    const fault = lines.length === 0 ? 'must not be empty' : 'has only comments or other settings, and no key'
    throw sourceError(source, fault, lines[0]?.number)
  }
  if (second !== undefined || /\s/.test(only.text)) refuse(second ?? only)
  warn(`${source.place(only.number)} counts as the key, but looks like a comment or a setting. ${QUOTE_IT}`)
  return [only]
}

/** The line of a variable that has only one. Nobody sets a variable to a comment, so its value is meant as the key. */
export function readOnlyLine(text: string, ownName: RegExp, source: Source): Line | undefined {
  const [only, second] = readLines(text, ownName, source)
  return second === undefined ? only : undefined
}

/** The lines that are not blank. */
const readLines = (text: string, ownName: RegExp, source: Source): Line[] =>
  splitLines(text).flatMap((whole, index) => {
    const trimmed = trim(whole)
    if (CONTROL.test(whole) || /[\u200B\u2060\u2028\u2029]/.test(trimmed))
      throw sourceError(source, 'has an invisible character: remove it', index + 1)
    return trimmed === '' ? [] : { number: index + 1, text: trimmed, ...classify(trimmed, ownName) }
  })

function classify(text: string, ownName: RegExp): Pick<Line, 'kind' | 'value'> {
  const value = valueOf(text)
  if (text.startsWith('#'))
    return { kind: /^#+(?:\s|$)|ROLLCALL_/.test(value) ? 'ignored' : 'doubtful', value }
  // Base64 is tested before the other kinds of comment, because one of 4,096 keys begins with //.
  if (/^[a-z\d+/]{14,}==?$/i.test(value) && value.length % 4 === 0) return { kind: 'key', value }
  if (OTHER_COMMENT.test(text)) return { kind: 'doubtful', value }
  const [start = '', name] = ASSIGNMENT.exec(text) ?? []
  if (name === undefined || paddedWord(text) !== undefined) return { kind: 'key', value }
  if (ownName.test(name)) return { kind: 'key', value: valueOf(text.slice(start.length)) }
  return { kind: /^[A-Z][A-Z\d_]{3,}$/.test(name) ? 'ignored' : 'doubtful', value }
}

const valueOf = (text: string): string => unquote(text.replace(/^(\S+)\s+#.*/, '$1'))

/** The first word, if it may be Base64 with its padding. `LOG_LEVEL=` is an empty variable. */
function paddedWord(text: string): string | undefined {
  const [word] = /^[\w-]+=+(?=$|[\s,;|\\])/.exec(text) ?? []
  if (word === undefined || /^(?=.*[_-])(?:[^a-z]+|[^A-Z]+)$/.test(word)) return undefined
  return word.length >= 16 || (word === text && word.length % 4 === 0) ? word : undefined
}

/** `DATABASEPASSWORD=`, `ROLLCALL_SECRET= # none yet` and `//ROLLCALL_SECRET=old` must not become keys. */
const isUnclear = ({ text, value, kind }: Line): boolean =>
  (paddedWord(text)?.length ?? 0) % 4 !== 0 ||
  (kind === 'key' && value.startsWith('#') && /^[^#]*[=:]\s*#+\s|^[^#]*[=:]\s+#/.test(text)) ||
  (OTHER_COMMENT.test(text) && /ROLLCALL_|^(?:[-/;=*]+|rem)$/i.test(text))

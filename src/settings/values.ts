/** Spaces, and the invisible characters that come with a copy from a web page or a chat. */
const OUTER_SPACE = /^[\s\u200B\u2060]+|[\s\u200B\u2060]+$/g
/** A tool may colour its output also when that goes to a file. */
const COLOUR = /\p{Cc}\[[\d;]*m/gu
const QUOTED = /^(?:"([^"]*)"|'([^']*)'|[“„]([^“”]*)[“”]|‘([^’]*)’)$/

export const trim = (text: string): string => text.replaceAll(COLOUR, '').replaceAll(OUTER_SPACE, '')

/** Removes outer spaces and one pair of quotes. `docker run --env-file` and `echo` on Windows keep the quotes. */
export function unquote(text: string): string {
  const trimmed = trim(text)
  return QUOTED.exec(trimmed)?.slice(1).join('') ?? trimmed
}

/** The items of `a,b`, `a b` or `["a", "b"]`. For values that contain neither commas nor spaces, such as addresses. */
export const splitList = (text: string): string[] =>
  unquote(text)
    .replace(/^\[\s*((?:["'].*)?)\]$/s, '$1')
    .split(/[\s,;]+/)
    .map(unquote)
    .filter((item) => item !== '')

/** A line of a secret file or a token file. */
export interface Line {
  /** From 1. */
  readonly number: number
  readonly whole: string
  /** Without outer spaces. */
  readonly text: string
  /** Without quotes, a comment after it, and `ROLLCALL_SECRET=` before it. */
  readonly value: string
}

/** `#` and then a space or nothing, or words after the sign of another language. A key in Base64 can begin with `//`. */
const isComment = (line: string): boolean =>
  /^(?:#+(?:\s|$)|(?:\/[/*]|;|--).*\s|rem\s)/i.test(line) || /^[-/;=*]+$/.test(line)

/** The lines that are neither blank nor comments. */
export const valueLines = (lines: readonly string[]): Line[] =>
  lines
    .map((line, index) => ({ number: index + 1, whole: line, text: trim(line), value: valueOf(trim(line)) }))
    .filter((line) => line.text !== '' && !isComment(line.text))

const valueOf = (line: string): string =>
  unquote(line.replace(/^(?:export\s+)?ROLLCALL_[A-Z_]+\s*=\s*/, '').replace(/^(\S+)\s+#.*/, '$1'))

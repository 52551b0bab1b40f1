import { stripVTControlCharacters } from 'node:util'

/** Spaces, and the invisible characters that come with a copy from a web page or a chat. */
const OUTER_SPACE = /^[\s\u200B\u2060]+|(?<![\s\u200B\u2060])[\s\u200B\u2060]+$/g
const QUOTED = /^(?:"([^"]*)"|'([^']*)'|[“„]([^“”]*)[“”]|‘([^’]*)’)$/

/** Also removes colours, which a tool may write even into a file. */
export const trim = (text: string): string => stripVTControlCharacters(text).replaceAll(OUTER_SPACE, '')

/** Removes outer spaces and one pair of quotes. `docker run --env-file` and `echo` on Windows keep the quotes. */
export function unquote(text: string): string {
  const trimmed = trim(text)
  return QUOTED.exec(trimmed)?.slice(1).join('') ?? trimmed
}

/** The items of `a,b`, `a b`, `[a b]` or `["a", "b"]`. For values that contain neither commas nor spaces, such as addresses. */
export const splitList = (text: string): string[] =>
  unquote(text)
    // The brackets of an IPv6 address stay.
    .replace(/^\[(?!(?:[\da-f]*:){2})(.*)\]$/is, '$1')
    .split(/[\s,;]+/)
    .map(unquote)
    .filter((item) => item !== '')

/** A quoted item stands between separators. So the apostrophe in `Bob's` neither begins nor ends one. */
const QUOTED_ITEM_OR_COMMENT =
  /(?<![^\s,;[])(?:"[^"\n]*"|'[^'\n]*'|[“„][^“”„\n]*[“”]|‘[^‘’\n]*’)(?=\s*(?:[,;\]#]|$)|\s+["'“„‘])|#.*/gm

/**
 * As `splitList`, for node ids. An id grants rights, so `#` begins a comment. It ends with its line, or with the quoted item
 * that it is in. So `["#a", "b"]` gives `b`, and `[#a, b]` gives nothing.
 */
export const splitIds = (text: string): string[] =>
  // A comment may have taken the closing bracket with it.
  splitList(withoutComments(text).replace(/^\s*\[(?=[^\]]*$)/, ''))

const withoutComments = (text: string): string =>
  unquote(text).replaceAll(QUOTED_ITEM_OR_COMMENT, (part) => {
    if (part.startsWith('#')) return ''
    return part.includes('#') ? withoutComments(part.slice(1, -1)) : part
  })

/** What a word such as `true`, `no` or `1` says. Undefined for any other text. */
export function switchOf(word: string): boolean | undefined {
  if (/^(?:true|yes|on|1)$/i.test(word)) return true
  return /^(?:false|no|off|0)$/i.test(word) ? false : undefined
}

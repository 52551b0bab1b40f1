import { COMMENT_SIGN, isPaddedBase64 } from './key-lines.ts'
import { unquote } from './values.ts'

/** A key in hex or Base64. It cannot contain a separator, as a password can. */
export const isEncodedKey = (text: string): boolean => /^[\w+/=-]{16,}$/.test(text)

/** JSON, Python, Go templates, Helm, shells and YAML. */
const ENCLOSED = /^(?:\[(.*)\]|\{(.*)\}|\((.*)\)|-\s+(.*))$/
const ITEM = /"[^"]*"|'[^']*'|“[^”]*”|[^\s,;|]+/g

/** The keys of a line that is surely a list. Otherwise undefined. */
export function splitKeys(line: string): string[] | undefined {
  const inner = ENCLOSED.exec(line)?.slice(1).join('')
  const text = (inner ?? line).replaceAll('\\"', '"').replaceAll(/\\[rn]/g, '\n')
  const items: string[] = text.match(ITEM) ?? []
  // Without brackets or commas, `key name-of-the-cluster` must not give two keys.
  const isList =
    inner !== undefined ||
    text.split(',').length >= Math.max(items.length, 2) ||
    (items.length > 1 && items.every((item) => item.length === items[0]?.length || !/[_-]/.test(item)))
  const hasComment =
    /(?:^|\s);\S/.test(text) || items.some((item) => COMMENT_SIGN.test(item) && !isPaddedBase64(item))
  return isList && !hasComment && items.length > 0 && items.every(isKey) ? items.map(unquote) : undefined
}

const isKey = (item: string): boolean =>
  unquote(item) === item ? isEncodedKey(item) && !/=[^=]/.test(item) : /^[^\\\n]{16,}$/.test(unquote(item))

/** Whether the writer may have meant several keys. A separator alone says nothing, because passwords have them too. */
export function resemblesList(text: string): boolean {
  const parts = text.split(/[\s,;|:"'[\]{}()]|\\n/)
  const hasKey = parts.some(
    (part) => /[\da-f]{32}/i.test(part) || (isPaddedBase64(part) && /==$|.{44}/.test(part)),
  )
  return (parts.length > 1 && hasKey) || /\S{16}\s+\S{16}|^\[\s*(["']).*\1\s*\]$/.test(text)
}

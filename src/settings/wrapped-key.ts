import { trim } from './values.ts'

/** Where `xxd -p`, `openssl` and `base64` end a line. */
const WIDTHS = [60, 64, 76]

export const WRAPPED = 'looks like a key that is wrapped over several lines. Write the key on one line'

/** The number of the line in which a wrapped key begins. It is no proof, because two keys can look the same. */
export function findWrappedKey(lines: readonly string[]): number | undefined {
  const index = lines.findIndex((line, at) => isContinued(trim(line), trim(lines[at + 1] ?? '')))
  return index < 0 ? undefined : index + 1
}

function isContinued(line: string, next: string): boolean {
  const [, start = ''] = /^(?:(?:export )?ROLLCALL_\w+=)?["']?([\w+/-]+)$/.exec(line) ?? []
  const [, rest] = /^([\w+/-]+={0,2})["']?$/.exec(next) ?? []
  if (rest === undefined || !WIDTHS.includes(start.length) || rest.length > start.length) return false
  // 64 hex digits are the usual whole key.
  return isHexKey(start) ? start.length !== 64 && isHexKey(start + rest) : !isHexKey(rest)
}

const isHexKey = (text: string): boolean => /^[\da-f]{32,}$/i.test(text)

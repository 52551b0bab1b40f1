import { invalid } from '../wire/check.ts'
import { WIRE_LIMITS } from '../wire/limits.ts'

// Writes and reads the names in a record: its topic and its event. For such short texts, a loop over the bytes is faster than a call
// of Node's encoder or decoder.

export const TAB = 9
const LAST_ASCII = 127
const RECENT_NAMES = 4_096
/** A cache of recent ASCII names, by their hash. A hit saves decoding, and returns the same string, which a `Map` need not hash again. */
const recent = Array.from({ length: RECENT_NAMES }, () => '')

/** Writes a name and its tab, and returns the place after them. */
export function writeName(name: string, target: Buffer, start: number): number {
  let at = start
  for (let index = 0; index < name.length; index++) {
    const unit = name.charCodeAt(index)
    if (unit > LAST_ASCII) {
      at = start + target.write(name, start)
      break
    }
    target[at++] = unit
  }
  target[at] = TAB
  return at + 1
}

/** Reads the names of records, one after the other. */
export class NameReader {
  /** The place after the tab of the last name. */
  end = 0

  /**
   * Throws `ROLLCALL_FRAME_INVALID` if the name has no tab before `limit`.
   *
   * @param hash - chooses the slot in the cache. A poor hash only costs time, because the cached name is compared with the bytes
   */
  read(records: Buffer, start: number, limit: number, hash: number): string {
    const known = recent[hash & (RECENT_NAMES - 1)] ?? ''
    let at = start
    while (at - start < known.length && known.charCodeAt(at - start) === records[at]) at++
    this.end = at + 1
    if (at - start === known.length && at < limit && records[at] === TAB) return known
    while (at < limit && records[at] !== TAB) at++
    if (at >= limit) throw invalid('a published message lacks its topic or its event')
    this.end = at + 1
    const name = records.toString('utf8', start, at)
    if (name.length <= WIRE_LIMITS.maxKeyBytes && isAscii(name)) recent[hash & (RECENT_NAMES - 1)] = name
    return name
  }
}

const isAscii = (name: string): boolean => /^[ -~]*$/.test(name)

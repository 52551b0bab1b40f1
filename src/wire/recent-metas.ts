import { invalid } from './check.ts'

/** Number of puts that both sides remember. */
const REMEMBERED = 64
/** A shorter equal part is not worth the three numbers. */
const MIN_SHARED = 16

/** A meta without the parts that it shares with an earlier one. All numbers are 0 for a complete meta. */
export interface ShortMeta {
  /** The earlier put: 1 is the previous one. */
  readonly like: number
  /** Length of the equal start, in UTF-16 units. */
  readonly start: number
  /** Length of the equal end, in UTF-16 units. */
  readonly end: number
  /** The text between both. */
  readonly meta: string
}

/**
 * The metas of the last puts of a stream or a message. Instances of one service differ in little more than an address, so a
 * put carries only what is different. The sender and the receiver remember the same puts.
 */
export class RecentMetas {
  /** The put with number n is at n modulo `REMEMBERED`. */
  readonly #puts: { readonly key: string; readonly meta: string }[] = []
  #count = 0
  /** Number of the last put with each key. Only the sender needs it. */
  readonly #byKey = new Map<string, number>()

  /** Returns what to send for a meta, and remembers it. */
  shorten(key: string, meta: string): ShortMeta {
    const number = this.#byKey.get(key) ?? this.#count - 1
    const earlier = this.#puts[number % REMEMBERED]?.meta ?? ''
    const like = this.#count - number
    const forgotten = this.#puts[this.#count % REMEMBERED]?.key
    if (forgotten !== undefined && this.#byKey.get(forgotten) === this.#count - REMEMBERED)
      this.#byKey.delete(forgotten)
    this.#byKey.set(key, this.#count)
    this.#remember(key, meta)

    const start = equalStart(earlier, meta)
    const end = equalEnd(earlier, meta, start)
    if (start + end < MIN_SHARED) return { like: 0, start: 0, end: 0, meta }
    return { like, start, end, meta: meta.slice(start, meta.length - end) }
  }

  /** Returns the complete meta, and remembers it. Throws `ROLLCALL_FRAME_INVALID`. */
  complete({ like, start, end, meta }: ShortMeta): string {
    const text = like === 0 ? meta : this.#join(like, start, end, meta)
    this.#remember('', text)
    return text
  }

  #join(like: number, start: number, end: number, meta: string): string {
    if (like > Math.min(this.#count, REMEMBERED)) throw invalid(`there is no put ${like} before this one`)
    const earlier = this.#puts[(this.#count - like) % REMEMBERED]?.meta ?? ''
    if (start + end > earlier.length)
      throw invalid(`a meta shares ${start + end} units with one of ${earlier.length}`)
    return earlier.slice(0, start) + meta + earlier.slice(earlier.length - end)
  }

  #remember(key: string, meta: string): void {
    this.#puts[this.#count % REMEMBERED] = { key, meta }
    this.#count++
  }
}

function equalStart(a: string, b: string): number {
  const limit = Math.min(a.length, b.length)
  let length = 0
  while (length < limit && a.charCodeAt(length) === b.charCodeAt(length)) length++
  // Does not cut a surrogate pair, because the rest must be valid text.
  return length > 0 && isHighSurrogate(b.charCodeAt(length - 1)) ? length - 1 : length
}

/** Length of the equal end, without the first `start` units of both. */
function equalEnd(a: string, b: string, start: number): number {
  const limit = Math.min(a.length, b.length) - start
  let length = 0
  while (length < limit && a.charCodeAt(a.length - length - 1) === b.charCodeAt(b.length - length - 1))
    length++
  return length > 0 && isLowSurrogate(b.charCodeAt(b.length - length)) ? length - 1 : length
}

const isHighSurrogate = (unit: number): boolean => unit >= 0xd800 && unit < 0xdc00
const isLowSurrogate = (unit: number): boolean => unit >= 0xdc00 && unit < 0xe000

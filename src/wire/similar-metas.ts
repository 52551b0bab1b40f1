import type { Json, JsonObject } from '../core/json.ts'
import { isLonger } from '../core/name.ts'
import type { WireLimits } from './limits.ts'
import { decodeMeta } from './meta.ts'

/** One of so many fully parsed metas becomes the model. That takes time, which is lost if no similar meta follows. */
const PARSED_PER_MODEL = 4
/** A service has at most so many. V8 needs much more memory for a larger object that is built field by field. */
const MAX_FIELDS = 12
/** Values that `JSON.stringify` writes in exactly this way: ASCII text without escapes, and integers of up to 15 digits. */
const PLAIN_VALUE = /"[ !#-[\]-~]*"|[1-9]\d{0,14}|0/y

/** A field of the model. */
interface Field {
  readonly key: string
  /** The text before the value, such as `{"version":` or `,"address":`. */
  readonly prefix: string
  /** The last value of this field. The next meta often has the same. */
  value: Json
  /** The value as JSON. */
  text: string
}

/**
 * Decodes the metas of one stream or message. Most of them differ only in an address, a version or a time. So an earlier meta is
 * kept as a model, and only the values that differ from it are parsed.
 */
export class SimilarMetas {
  #model: readonly Field[] = []
  #parsed = 0

  /** Returns and throws the same as `decodeMeta`. */
  decode(text: string, limits: WireLimits): Json {
    const isWorthIt = this.#model.length > 0 && !isLonger(text, limits.maxMetaBytes)
    const similar = isWorthIt ? this.#decodeSimilar(text) : undefined
    if (similar !== undefined) return similar
    const meta = decodeMeta(text, limits)
    if (++this.#parsed % PARSED_PER_MODEL === 0) this.#model = fieldsOf(meta)
    return meta
  }

  /** Returns undefined unless the text has the fields of the model, each with the same value or with a plain one. */
  #decodeSimilar(text: string): Json | undefined {
    const meta: Record<string, Json> = {}
    let end = 0
    for (const field of this.#model) {
      const start = end + field.prefix.length
      if (text.slice(end, start) !== field.prefix) return undefined
      PLAIN_VALUE.lastIndex = start
      const isPlain = PLAIN_VALUE.test(text)
      end = isPlain ? PLAIN_VALUE.lastIndex : start + field.text.length
      const value = text.slice(start, end)
      if (value !== field.text) {
        if (!isPlain) return undefined
        // `JSON.parse` copies a string. A slice would keep the whole text in memory.
        field.value = JSON.parse(value) as Json
        field.text = value
      }
      meta[field.key] = field.value
    }
    return text.slice(end) === '}' ? Object.freeze(meta) : undefined
  }
}

/** Empty for a meta that cannot be a model. */
function fieldsOf(meta: Json): Field[] {
  if (typeof meta !== 'object' || meta === null || Array.isArray(meta)) return []
  const fields = Object.entries(meta as JsonObject)
  // An assignment to an inherited key, such as `__proto__`, may not create a field.
  if (fields.length > MAX_FIELDS || fields.some(([key]) => key in Object.prototype)) return []
  return fields.map(([key, value], index) => ({
    key,
    prefix: `${index === 0 ? '{' : ','}${JSON.stringify(key)}:`,
    value,
    text: JSON.stringify(value),
  }))
}

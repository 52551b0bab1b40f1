import { RollcallError } from '../base/errors.ts'
import { isBytes } from '../base/realms.ts'
import type { Json } from './json.ts'
import { isWellFormed } from './name.ts'

export interface JsonLimits {
  /** Stops the copy once its JSON text is certainly longer. The caller checks the exact length. */
  readonly maxBytes: number
  /** The copy goes on for so many bytes above `maxBytes`. Default 0. */
  readonly spareBytes?: number
  /** Levels of nested objects and arrays. */
  readonly maxDepth: number
  /** Leaves out a property that is `undefined`, as JSON does. Default: it is an error. */
  readonly omitsUndefined?: boolean
  /** Replaces a value that has `toJSON` by its result, as JSON does. Default: it is an error. */
  readonly callsToJson?: boolean
  /** The value is the payload of a message, and no meta. Nobody signs or stores it, so it may have lone surrogates, and is not frozen. */
  readonly isPayload?: boolean
}

/** State of one copy. */
interface Walk {
  readonly limits: JsonLimits
  /** The copy stops when `bytes` exceeds this. */
  readonly stopBytes: number
  /** Keys and indices from the root to the current value. */
  readonly path: (string | number)[]
  /** Objects and arrays that contain the current value, from the root. */
  readonly ancestors: object[]
  /** Lower bound of the JSON text copied so far. */
  bytes: number
  /** The objects and arrays that were copied after the first `SHARING_BYTES`. */
  copies?: Map<object, { readonly copy: Json; readonly bytes: number; readonly depth: number }>
}

/**
 * Above this size, an object that occurs several times is copied once. Otherwise 31 objects that refer to each other twice
 * would fill the heap before any large limit is reached. Below it, copying is cheaper than remembering.
 */
const SHARING_BYTES = 16_384

/**
 * The length of the longest number, such as `-0.0000012345678901234567`. `Walk.bytes` counts a number as one byte, and underestimates no
 * other value by as much. So the JSON text is at most this many times as long as that count.
 */
const MAX_NUMBER_BYTES = 25

/**
 * Returns a deep-frozen copy of a JSON value. `-0` becomes `0`. `__proto__` is an ordinary key.
 *
 * Throws `ROLLCALL_INVALID_META` for a value that JSON would drop, change or refuse: undefined, NaN, a Date, a sparse
 * array, a symbol key, a cycle, a bigint, a lone surrogate. Throws `ROLLCALL_LIMIT_EXCEEDED` above a limit. Both
 * messages name the path, as in `meta.a["b c"][3]`.
 */
export const copyJson = (value: unknown, limits: JsonLimits): Json => copyAndMeasure(value, limits).copy

/** As `copyJson`. Also returns an upper bound of the JSON text, bytes. */
export function copyAndMeasure(
  value: unknown,
  limits: JsonLimits,
): { readonly copy: Json; readonly mostBytes: number } {
  const stopBytes = limits.maxBytes + (limits.spareBytes ?? 0)
  const walk: Walk = { limits, stopBytes, path: [], ancestors: [], bytes: 0 }
  const copy = copyValue(walk, replaced(walk, value, ''))
  return { copy, mostBytes: walk.bytes * MAX_NUMBER_BYTES }
}

function replaced(walk: Walk, value: unknown, key: string | number): unknown {
  if (walk.limits.callsToJson !== true || (typeof value !== 'object' && typeof value !== 'bigint'))
    return value
  const toJson = (value as { readonly toJSON?: unknown } | null)?.toJSON
  if (typeof toJson !== 'function') return value
  // The `toJSON` of a Buffer makes an array of all its bytes, which can fill the heap before any is counted. So check the size first.
  if (isBytes(value) && exceeds(walk, value.byteLength) && listsBytes(toJson)) throw tooLong(walk)
  return toJson.call(value, String(key))
}

/** Whether this is the `toJSON` that Node gives a Buffer. A program may have replaced it by one with a short result. */
const listsBytes = (toJson: unknown): boolean =>
  toJson === (Buffer.prototype as { readonly toJSON: unknown }).toJSON &&
  JSON.stringify(Buffer.of(1)) === '{"type":"Buffer","data":[1]}'

function copyValue(walk: Walk, value: unknown): Json {
  switch (typeof value) {
    case 'string':
      countBytes(walk, value.length + 2)
      if (!isText(walk, value)) throw notJson(walk, 'a string with a lone surrogate')
      return value
    case 'number':
      if (!Number.isFinite(value)) throw notJson(walk, String(value))
      countBytes(walk, 1)
      return value === 0 ? 0 : value
    case 'boolean':
      countBytes(walk, 4)
      return value
    case 'object':
      if (value === null) {
        countBytes(walk, 4)
        return null
      }
      return copyNested(walk, value)
    case 'undefined':
    case 'bigint':
    case 'symbol':
    case 'function':
      throw notJson(walk, typeof value === 'undefined' ? 'undefined' : `a ${typeof value}`)
  }
}

function copyNested(walk: Walk, value: object): Json {
  const { ancestors, limits } = walk
  if (ancestors.includes(value)) throw notJson(walk, 'an object that contains itself')
  if (ancestors.length >= limits.maxDepth) throw tooDeep(walk)
  const before = walk.bytes
  const depth = ancestors.length
  const known = walk.copies?.get(value)
  // A copy is reused only at the same or a lower depth. Further down, the same object may exceed `maxDepth`.
  if (known !== undefined && depth <= known.depth) {
    countBytes(walk, known.bytes)
    return known.copy
  }
  // Two brackets, minus one comma: every item is counted with a comma, but the last has none.
  countBytes(walk, 1)
  ancestors.push(value)
  const copy = Array.isArray(value) ? copyArray(walk, value) : copyObject(walk, value)
  ancestors.pop()
  if (walk.bytes > SHARING_BYTES)
    (walk.copies ??= new Map()).set(value, { copy, bytes: walk.bytes - before, depth })
  return copy
}

function copyArray(walk: Walk, array: readonly unknown[]): Json {
  countBytes(walk, array.length)
  // A hole is a missing key. A named property is an extra key.
  if (Object.keys(array).length !== array.length)
    throw notJson(walk, 'an array with holes or named properties')
  const copy: Json[] = []
  for (let i = 0; i < array.length; i++) {
    walk.path.push(i)
    copy.push(copyValue(walk, replaced(walk, array[i], i)))
    walk.path.pop()
  }
  return frozen(walk, copy)
}

function copyObject(walk: Walk, object: object): Json {
  if (!isPlain(object)) throw notJson(walk, `an instance of ${className(object)}`)
  if (JSON.isRawJSON(object)) throw notJson(walk, 'a result of JSON.rawJSON')
  if (Object.getOwnPropertySymbols(object).length > 0) throw notJson(walk, 'an object with a symbol as a key')
  // A spread reads each getter once, and is much faster than one assignment for each key. It takes `__proto__` as an ordinary key.
  const copy: Record<string, unknown> = { ...object }
  let hasOmitted = false
  for (const key in copy) {
    // V8 makes this form of the check free inside such a loop, but not `Object.hasOwn`.
    if (!Object.prototype.hasOwnProperty.call(copy, key)) continue
    const given = copy[key]
    // A fast path for the strings and numbers of a payload, which only need to be counted. A value that exceeds the limit takes the slow
    // path, so that the error can name its key.
    const bytes = walk.limits.isPayload === true ? plainBytesOf(given) : 0
    if (bytes > 0 && !exceeds(walk, key.length + 4 + bytes)) {
      walk.bytes += key.length + 4 + bytes
      continue
    }
    walk.path.push(key)
    const value = replaced(walk, given, key)
    const isOmitted = value === undefined && walk.limits.omitsUndefined === true
    if (!isOmitted) {
      countBytes(walk, key.length + 4)
      if (!isText(walk, key)) throw notJson(walk, 'a key with a lone surrogate')
    }
    const copied = isOmitted ? undefined : copyValue(walk, value)
    if (!Object.is(copied, given)) copy[key] = copied
    hasOmitted ||= isOmitted
    walk.path.pop()
  }
  // A payload may keep its `undefined` properties, because `JSON.stringify` leaves them out later.
  const isWhole = !hasOmitted || walk.limits.isPayload === true
  const entries = isWhole ? undefined : Object.entries(copy).filter(([, value]) => value !== undefined)
  return frozen(walk, (entries ? Object.fromEntries(entries) : copy) as Json)
}

/** The bytes that `copyValue` counts for a string or a finite number. 0 for any other value. */
const plainBytesOf = (value: unknown): number =>
  typeof value === 'string' ? value.length + 2 : Number.isFinite(value) ? 1 : 0

const isText = ({ limits }: Walk, text: string): boolean => limits.isPayload === true || isWellFormed(text)

const frozen = ({ limits }: Walk, copy: Json): Json =>
  limits.isPayload === true ? copy : Object.freeze(copy)

const subjectOf = ({ limits }: Walk): string => (limits.isPayload === true ? 'payload' : 'meta')

/** True for a plain object of any realm: it has no prototype, or a prototype without a prototype. */
function isPlain(object: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(object)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

function className(object: object): string {
  const { constructor } = object
  return typeof constructor === 'function' && constructor.name !== '' ? constructor.name : 'a class'
}

function countBytes(walk: Walk, bytes: number): void {
  if (exceeds(walk, bytes)) throw tooLong(walk)
  walk.bytes += bytes
}

const exceeds = (walk: Walk, moreBytes: number): boolean => walk.bytes + moreBytes > walk.stopBytes

const tooLong = (walk: Walk): RollcallError =>
  new RollcallError(
    'ROLLCALL_LIMIT_EXCEEDED',
    `${subjectOf(walk)} is longer than ${walk.limits.maxBytes} bytes of JSON (limit reached at ${pathText(walk)})`,
  )

const notJson = (walk: Walk, what: string): RollcallError =>
  new RollcallError(
    walk.limits.isPayload === true ? 'ROLLCALL_INVALID_ARGUMENT' : 'ROLLCALL_INVALID_META',
    `${pathText(walk)} is ${what}, which JSON cannot represent`,
  )

const tooDeep = (walk: Walk): RollcallError =>
  new RollcallError(
    'ROLLCALL_LIMIT_EXCEEDED',
    `${pathText(walk)} is nested deeper than ${walk.limits.maxDepth} levels`,
  )

const IDENTIFIER = /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u
/** An error shows only this many characters of a key, because the key itself may be what exceeds the limit. */
const MAX_SHOWN_KEY = 64

function pathText(walk: Walk): string {
  let text = subjectOf(walk)
  for (const step of walk.path) {
    if (typeof step === 'number') text += `[${step}]`
    else if (step.length > MAX_SHOWN_KEY) text += `[${JSON.stringify(step.slice(0, MAX_SHOWN_KEY))}...]`
    else text += IDENTIFIER.test(step) ? `.${step}` : `[${JSON.stringify(step)}]`
  }
  return text
}

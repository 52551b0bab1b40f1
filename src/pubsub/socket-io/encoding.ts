import { isArrayBuffer, isDate } from 'node:util/types'
import { RollcallError, toError } from '../../base/errors.ts'

// Socket.IO accepts all that `JSON.stringify` accepts, with binary data at any depth. The encoding is the offset at which a JSON text
// ends, the text, and then the binary parts. The text lists the path of each part, so no value of a user can be mistaken for a placeholder.
//
// The parser of Socket.IO passes a packet without binary data straight to `JSON.stringify`, and copies any other packet first.
// The results differ for some values, such as an array with `toJSON`. This file does the same, so remote clients get what local ones get.

type Key = string | number
type Holder = Record<Key | symbol, unknown>
type Part = readonly [path: readonly Key[], bytes: Uint8Array]

const LENGTH_BYTES = 4
const ROOM_FOR_LENGTH = ' '.repeat(LENGTH_BYTES)
/** Socket.IO's parser is recursive. Without a limit, a very deep value could pass on this server, and overflow the stack on another. */
const MAX_DEPTH = 1_000

const isObject = (value: unknown): value is Holder => typeof value === 'object' && value !== null

function isBinary(value: object): value is ArrayBufferView | ArrayBuffer {
  const tag = (value as Holder)[Symbol.toStringTag]
  if (tag === undefined) return false
  if (tag === 'Blob' || tag === 'File')
    throw new TypeError('a Blob cannot be read at once. Send the result of its method bytes')
  return ArrayBuffer.isView(value) || isArrayBuffer(value)
}

function checkDepth(depth: number): void {
  if (depth > MAX_DEPTH) throw new RangeError(`it contains itself, or has more than ${MAX_DEPTH} levels`)
}

/** The result of an object's `toJSON`, if it has one. Arrays, binary data and a `Date` are returned as they are. */
function jsonOf(value: unknown): unknown {
  if (!isObject(value) || typeof value['toJSON'] !== 'function') return value
  return Array.isArray(value) || isBinary(value) || isDate(value)
    ? value
    : (value['toJSON'] as () => unknown)()
}

function hasBytes(given: unknown, depth: number): boolean {
  const value = jsonOf(given)
  if (!isObject(value)) return false
  if (isBinary(value)) return true
  checkDepth(depth)
  for (const inner of Array.isArray(value) ? (value as unknown[]) : Object.values(value))
    if (hasBytes(inner, depth + 1)) return true
  return false
}

/** Returns a copy that has null in place of binary data, and moves that into `parts`. */
function withoutBytes(given: unknown, path: Key[], parts: Part[]): unknown {
  const value = jsonOf(given)
  if (!isObject(value) || isDate(value)) return value
  if (isBinary(value)) {
    const isView = ArrayBuffer.isView(value)
    parts.push([
      [...path],
      isView ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength) : new Uint8Array(value),
    ])
    return null
  }
  checkDepth(path.length)
  const copyOf = (inner: unknown, key: Key): unknown => {
    path.push(key)
    const copy = withoutBytes(inner, path, parts)
    path.pop()
    return copy
  }
  if (Array.isArray(value)) return Array.from(value, copyOf)
  // Drop a method `toJSON`: `JSON.stringify` would call it on the copy, and the paths of the binary parts might not fit its result.
  const entries = Object.entries(value).filter(
    ([key, inner]) => key !== 'toJSON' || typeof inner !== 'function',
  )
  return Object.fromEntries(entries.map(([key, inner]) => [key, copyOf(inner, key)]))
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function encode(message: object): Buffer {
  const parts: Part[] = []
  try {
    const plain = hasBytes(message, 0) ? withoutBytes(message, [], parts) : message
    const json = JSON.stringify([plain, parts.map(([path, bytes]) => [path, bytes.length])])
    const head = Buffer.from(ROOM_FOR_LENGTH + json)
    head.writeUInt32BE(head.length)
    return parts.length === 0 ? head : Buffer.concat([head, ...parts.map(([, bytes]) => bytes)])
  } catch (cause) {
    const text = `a value for other servers must be JSON or binary data: ${toError(cause).message}`
    throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', text, { cause })
  }
}

/** Binary data comes back as a `Buffer`, as it does from a client. */
export function decode(bytes: Buffer): unknown {
  let at = bytes.readUInt32BE()
  const [message, parts] = JSON.parse(bytes.toString('utf8', LENGTH_BYTES, at)) as [Holder, [Key[], number][]]
  for (const [path, length] of parts) {
    const last = path.pop() as Key
    const holder = path.reduce((outer, key) => outer[key] as Holder, message)
    holder[last] = Buffer.from(bytes.subarray(at, (at += length)))
  }
  return message
}

import { isAnyArrayBuffer } from 'node:util/types'
import { hasMethods } from '../../base/validation.ts'

// Socket.IO takes all that `JSON.stringify` takes, with binary data at any depth. On the wire, that is the length of a JSON text,
// the text, and then the binary parts. The text lists where each part belongs, so no value of a user is taken for a marker.

type Key = string | number
type Holder = Record<Key, unknown>
type Part = readonly [path: readonly Key[], bytes: Uint8Array]

const LENGTH_BYTES = 4

function bytesOf(value: unknown): Uint8Array | undefined {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  return isAnyArrayBuffer(value) ? new Uint8Array(value) : undefined
}

const isObject = (value: unknown): value is Holder => typeof value === 'object' && value !== null

/** Moves the binary data into `parts`, and leaves null in its place. Copies only the objects that differ. */
function withoutBytes(given: unknown, path: Key[], parts: Part[]): unknown {
  if (!isObject(given)) return given
  const value =
    !ArrayBuffer.isView(given) && hasMethods(given, ['toJSON']) ? (given['toJSON'] as () => unknown)() : given
  if (!isObject(value)) return value
  const bytes = bytesOf(value)
  if (bytes !== undefined) {
    parts.push([[...path], bytes])
    return null
  }
  let copy: Holder | undefined
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    const before = value[key]
    path.push(key)
    const after = withoutBytes(before, path, parts)
    path.pop()
    if (after === before) continue
    copy ??= (Array.isArray(value) ? [...value] : { ...value }) as Holder
    copy[key] = after
  }
  return copy ?? value
}

export function encode(message: object): Buffer {
  const parts: Part[] = []
  const plain = withoutBytes(message, [], parts)
  const json = JSON.stringify([plain, parts.map(([path, bytes]) => [path, bytes.length])])
  const head = Buffer.from(`${' '.repeat(LENGTH_BYTES)}${json}`)
  head.writeUInt32BE(head.length)
  return parts.length === 0 ? head : Buffer.concat([head, ...parts.map(([, bytes]) => bytes)])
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

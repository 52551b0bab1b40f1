import { BinaryReader } from '@bufbuild/protobuf/wire'
import { isLonger, nameFault } from '../core/name.ts'
import { RollcallError } from '../base/errors.ts'

/** `ROLLCALL_FRAME_INVALID`: the bytes break a rule of the protocol. */
export const invalid = (message: string, cause?: unknown): RollcallError =>
  new RollcallError('ROLLCALL_FRAME_INVALID', message, cause === undefined ? undefined : { cause })

/** `ROLLCALL_FRAME_LIMIT`: the message exceeds a limit of the receiver. */
export const aboveLimit = (message: string): RollcallError =>
  new RollcallError('ROLLCALL_FRAME_LIMIT', message)

/** `ROLLCALL_MESSAGE_UNKNOWN`: a kind that a later version may have added. */
export const unknownKind = (message: string): RollcallError =>
  new RollcallError('ROLLCALL_MESSAGE_UNKNOWN', message)

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Throws on invalid bytes. Replacing them could turn two different names into one. */
const decodeUtf8 = (bytes: Uint8Array): string => utf8.decode(bytes)

/** A varint of up to this length has at most 28 bits. */
const SHORT_VARINT_BYTES = 4

class Reader extends BinaryReader {
  /** Reads a small number without a `bigint`, which is slow to create and to convert. */
  override uint64(): bigint | string {
    const start = this.pos
    const value = this.uint32()
    if (this.pos - start <= SHORT_VARINT_BYTES) return String(value)
    this.pos = start
    return super.uint64()
  }
}

/**
 * Runs a generated decoder with strict UTF-8.
 *
 * Throws `ROLLCALL_FRAME_LIMIT` above `maxBytes`, and `ROLLCALL_FRAME_INVALID` when the decoder fails.
 */
export function decodeBytes<T>(bytes: Uint8Array, maxBytes: number, decode: (reader: BinaryReader) => T): T {
  if (bytes.length > maxBytes)
    throw aboveLimit(`the message has ${bytes.length} bytes, the limit is ${maxBytes}`)
  try {
    const reader = new Reader(bytes, decodeUtf8)
    const message = decode(reader)
    // The generated code stops at an end-group tag and treats the message as complete.
    if (reader.pos !== reader.len) throw new Error(`decoding stopped at byte ${reader.pos} of ${reader.len}`)
    return message
  } catch (error) {
    throw invalid('the bytes are not a message of this protocol', error)
  }
}

/** Throws `ROLLCALL_FRAME_INVALID` unless `value` is a safe integer of at least `min`. */
export function checkCount(what: string, value: number, min: 0 | 1): void {
  if (!Number.isSafeInteger(value) || value < min)
    throw invalid(`${what} is ${value}, but must be a safe integer of at least ${min}`)
}

/** Throws `ROLLCALL_FRAME_INVALID` unless `(from, to]` is a range of versions. */
export function checkRange(from: number, to: number): void {
  checkCount('from', from, 0)
  checkCount('to', to, 0)
  if (from > to) throw invalid(`from (${from}) is above to (${to})`)
}

/** Throws unless `value` is a valid topic, key, node id or reason. */
export function checkWireName(what: string, value: string, maxBytes: number): void {
  const fault = nameFault(value, maxBytes)
  if (fault === undefined) return
  throw isLonger(value, maxBytes) ? aboveLimit(`${what} ${fault}`) : invalid(`${what} ${fault}`)
}

/** Throws `ROLLCALL_FRAME_LIMIT` when the owner's promise is above the limit. */
export function checkPromise(promiseMs: number, maxPromiseMs: number): void {
  if (promiseMs > maxPromiseMs)
    throw aboveLimit(`the promise is ${promiseMs} ms, the limit is ${maxPromiseMs}`)
}

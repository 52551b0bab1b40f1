import { BinaryWriter } from '@bufbuild/protobuf/wire'

const MAX_UINT32 = 0xffff_ffff
/** A longer message gives up its buffer, so that it does not stay in memory. The messages of a sync have this size. */
const MAX_KEPT_BYTES = 128 * 1024

class Writer extends BinaryWriter {
  /** Small numbers have the same bytes in both types. The writer would convert them to a `bigint` first. */
  override uint64(value: string | number | bigint): this {
    return typeof value === 'number' && value <= MAX_UINT32 ? this.uint32(value) : super.uint64(value)
  }
}

/** The writer of the last message. Its buffer is used again, because a new one takes longer than a short message. */
let spare: Writer | undefined

/** Runs a generated encoder. */
export function encodeBytes(encode: (writer: BinaryWriter) => BinaryWriter): Uint8Array {
  const writer = spare ?? new Writer()
  // An encoder that throws leaves a part of its message in the writer.
  spare = undefined
  const bytes = encode(writer).finish()
  if (bytes.length <= MAX_KEPT_BYTES) spare = writer
  return bytes
}

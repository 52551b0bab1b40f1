import { MAX_PUBSUB_BYTES } from '../core/scale.ts'
import { decodeBytes } from './check.ts'
import { encodeBytes } from './encode.ts'
import { PubSubMessage as WirePubSubMessage, PubSubPiece } from './generated/rollcall.ts'

export type { PubSubHello, PubSubHint, PubSubReceipt } from './generated/rollcall.ts'

/** One message of a pubsub stream. `rollcall.proto` describes the kinds. */
export type PubSubMessage = NonNullable<WirePubSubMessage['kind']>

export const encodePubSubMessage = (kind: PubSubMessage): Uint8Array =>
  encodeBytes((writer) => WirePubSubMessage.encode({ kind }, writer))

/** The tag of the field 2 with a length. The piece has that number in its message, and the data has it in the piece. */
const SECOND_FIELD = 18
const NO_DATA = new Uint8Array(0)

/** The bytes of a piece that come before its data. So the data, which all members share, is not copied for the encoder. */
export function encodePieceHead(piece: Omit<PubSubPiece, 'data'>, dataBytes: number): Uint8Array {
  const { first, more, ask } = piece
  const fields = encodeBytes((writer) =>
    PubSubPiece.encode({ first, data: NO_DATA, more, ask }, writer).uint32(SECOND_FIELD).uint32(dataBytes),
  )
  return encodeBytes((writer) =>
    writer
      .uint32(SECOND_FIELD)
      .uint32(fields.length + dataBytes)
      .raw(fields),
  )
}

/** Returns undefined for a kind of a later version. Throws `ROLLCALL_FRAME_INVALID` and `ROLLCALL_FRAME_LIMIT`. */
export const decodePubSubMessage = (bytes: Uint8Array): PubSubMessage | undefined =>
  decodeBytes(bytes, MAX_PUBSUB_BYTES, (reader) => WirePubSubMessage.decode(reader)).kind

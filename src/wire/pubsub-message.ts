import { MAX_PUBSUB_BYTES } from '../core/scale.ts'
import { decodeBytes } from './check.ts'
import { encodeBytes } from './encode.ts'
import { PubSubMessage as WirePubSubMessage } from './generated/rollcall.ts'

export type { PubSubHello } from './generated/rollcall.ts'

/** One message of a pubsub stream. `rollcall.proto` describes the kinds. */
export type PubSubMessage = NonNullable<WirePubSubMessage['kind']>

export const encodePubSubMessage = (kind: PubSubMessage): Uint8Array =>
  encodeBytes((writer) => WirePubSubMessage.encode({ kind }, writer))

/** Returns undefined for a kind of a later version. Throws `ROLLCALL_FRAME_INVALID` and `ROLLCALL_FRAME_LIMIT`. */
export const decodePubSubMessage = (bytes: Uint8Array): PubSubMessage | undefined =>
  decodeBytes(bytes, MAX_PUBSUB_BYTES, (reader) => WirePubSubMessage.decode(reader)).kind

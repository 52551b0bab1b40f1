import type { NodeId } from '../core/frame.ts'
import { aboveLimit, checkWireName, decodeBytes, invalid, unknownKind } from './check.ts'
import { encodeBytes } from './encode.ts'
import { ViewMessage as WireViewMessage } from './generated/rollcall.ts'
import { sha256 } from './hash.ts'
import { WIRE_LIMITS } from './limits.ts'
import { textOf } from './signed-head.ts'

/** Limits of the view protocol. PROTOCOL.md specifies them. */
export const VIEW_LIMITS = {
  /** Every page except the last one has this size. */
  pageBytes: 16 * 1024,
  /** Room for the facts of a node, and for a few rows. */
  minViewBytes: 4 * 1024,
  /** `JSON.parse` takes some ms for this size. */
  maxViewBytes: 1024 * 1024,
  /** With 8 neighbours each, 10,000 nodes are about 6 hops apart. */
  maxPathNodes: 8,
} as const

/** Asks the last node of `path` for its view. An empty path means the receiver. */
export interface ViewRequest {
  readonly nonce: string
  readonly path: readonly NodeId[]
  readonly maxBytes: number
}

const REFUSALS = ['busy', 'unreachable', 'unsupported'] as const

/** `busy`: too many requests. `unreachable`: the path is broken. `unsupported`: the next node lacks the protocol. */
export type ViewRefusal = (typeof REFUSALS)[number]

/** One message of a view stream. `signature` is base64. */
export type ViewMessage =
  | ({ readonly kind: 'request' } & ViewRequest)
  | { readonly kind: 'page'; readonly bytes: Uint8Array }
  | { readonly kind: 'signature'; readonly signature: string }
  | { readonly kind: 'refusal'; readonly reason: ViewRefusal }

/** A page, and room for fields of later versions. */
const MAX_MESSAGE_BYTES = VIEW_LIMITS.pageBytes + 1_024
const MAX_NONCE_BYTES = 64

/** The text that a node signs with its view. It differs from the text of every head and proof. */
export const viewText = (nonce: string, view: Uint8Array): string => `view\n${nonce}\n${sha256(view, 'hex')}`

/** The bytes of one message of a view stream. */
export function encodeViewMessage(message: ViewMessage): Uint8Array {
  return encodeBytes((writer) => WireViewMessage.encode({ kind: toWire(message) }, writer))
}

function toWire(message: ViewMessage): NonNullable<WireViewMessage['kind']> {
  switch (message.kind) {
    case 'request':
      return { $case: 'request', value: message }
    case 'page':
      return { $case: 'page', value: message.bytes }
    case 'signature':
      return { $case: 'signature', value: Buffer.from(message.signature, 'base64') }
    case 'refusal':
      return { $case: 'refusal', value: message.reason }
  }
}

/**
 * Decodes and checks one message of a view stream.
 *
 * Throws `RollcallError` only: `ROLLCALL_FRAME_INVALID`, `ROLLCALL_FRAME_LIMIT` or `ROLLCALL_MESSAGE_UNKNOWN`.
 */
export function decodeViewMessage(bytes: Uint8Array): ViewMessage {
  const { kind } = decodeBytes(bytes, MAX_MESSAGE_BYTES, (reader) => WireViewMessage.decode(reader))
  if (kind === undefined) throw unknownKind('unknown kind of view message')
  switch (kind.$case) {
    case 'request':
      checkRequest(kind.value)
      return { kind: 'request', ...kind.value }
    case 'page':
      return { kind: 'page', bytes: kind.value }
    case 'signature':
      return { kind: 'signature', signature: textOf(kind.value, 'base64') }
    case 'refusal':
      // A later version may have more reasons.
      return { kind: 'refusal', reason: REFUSALS.find((reason) => reason === kind.value) ?? 'unreachable' }
  }
}

function checkRequest({ nonce, path, maxBytes }: ViewRequest): void {
  const { maxPathNodes, minViewBytes, maxViewBytes } = VIEW_LIMITS
  checkWireName('nonce', nonce, MAX_NONCE_BYTES)
  if (path.length > maxPathNodes)
    throw aboveLimit(`the path has ${path.length} nodes, the limit is ${maxPathNodes}`)
  for (const node of path) checkWireName('node', node, WIRE_LIMITS.maxOwnerBytes)
  if (new Set(path).size < path.length) throw invalid('the path has a node twice')
  if (maxBytes < minViewBytes || maxBytes > maxViewBytes)
    throw aboveLimit(`maxBytes is ${maxBytes}, but must be from ${minViewBytes} to ${maxViewBytes}`)
}

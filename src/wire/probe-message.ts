import type { NodeId } from '../core/frame.ts'
import { MAX_PROBE_BYTES } from '../core/scale.ts'
import { checkAges, type Ages } from './ages.ts'
import { checkCount, checkWireName, decodeBytes, unknownKind } from './check.ts'
import { encodeBytes } from './encode.ts'
import { ProbeMessage as WireProbeMessage } from './generated/rollcall.ts'
import { sha256 } from './hash.ts'
import { WIRE_LIMITS } from './limits.ts'
import { textOf } from './signed-head.ts'

/** The neighbours of a node, each as its `tagOf`. `more`: the node is a hub, and lists only a few. */
export interface NeighbourList {
  readonly tags: readonly number[]
  readonly more: boolean
}

/** Four bytes stand for a node id, so that a list fits into a probe. */
export const tagOf = (node: NodeId): number => Number.parseInt(sha256(node, 'hex').slice(0, 8), 16)

/** What a ping or a pong tells besides the life of its sender. */
export interface LinkNews {
  /** The sender asks the receiver to watch it, and itself pings after this silence. */
  readonly watchMs?: number
  /** Present if they have changed. */
  readonly neighbours?: NeighbourList | undefined
  readonly ages?: Ages | undefined
}

/**
 * A probe or its answer. `number` counts the sender's questions from 1; the answer repeats it.
 *
 * `pingRequest` asks the receiver to ping another node, as in SWIM; `pingResult` says whether that node answered.
 * `proofRequest` asks for a signature of another node, which only a living process can give.
 * `release` asks whether the sender may close the connection.
 */
export type ProbeMessage =
  | ({ readonly kind: 'ping' | 'pong'; readonly number: number } & LinkNews)
  | { readonly kind: 'release'; readonly number: number }
  | { readonly kind: 'releaseResult'; readonly number: number; readonly agreed: boolean }
  | { readonly kind: 'pingRequest'; readonly number: number; readonly node: NodeId }
  | { readonly kind: 'pingResult'; readonly number: number; readonly alive: boolean }
  | { readonly kind: 'proofRequest'; readonly number: number; readonly node: NodeId; readonly nonce: string }
  /** `signature` is base64, or empty if there is no proof. */
  | { readonly kind: 'proof'; readonly number: number; readonly signature: string }

const MAX_NONCE_BYTES = 64

/** The text that a node signs to prove that it is alive. It differs from the text of every head. */
export const proofText = (nonce: string): string => `proof\n${nonce}`

export function encodeProbeMessage(message: ProbeMessage): Uint8Array {
  const watchMs = 'watchMs' in message ? Math.ceil(message.watchMs) : 0
  const list = 'neighbours' in message ? message.neighbours : undefined
  const neighbours = list && { tags: [...list.tags], more: list.more }
  const ages = 'ages' in message ? message.ages : undefined
  return encodeBytes((writer) =>
    WireProbeMessage.encode({ kind: toWire(message), watchMs, neighbours, ages }, writer),
  )
}

function toWire(message: ProbeMessage): NonNullable<WireProbeMessage['kind']> {
  switch (message.kind) {
    case 'ping':
    case 'pong':
    case 'release':
      return { $case: message.kind, value: message.number }
    case 'releaseResult':
      return { $case: 'releaseResult', value: message }
    case 'pingRequest':
      return { $case: 'pingRequest', value: message }
    case 'pingResult':
      return { $case: 'pingResult', value: message }
    case 'proofRequest':
      return { $case: 'proofRequest', value: message }
    case 'proof':
      return {
        $case: 'proof',
        value: { number: message.number, signature: Buffer.from(message.signature, 'base64') },
      }
  }
}

/**
 * Decodes and checks one message of a probe stream.
 *
 * Throws `RollcallError` only: `ROLLCALL_FRAME_INVALID`, `ROLLCALL_FRAME_LIMIT` or `ROLLCALL_MESSAGE_UNKNOWN`.
 */
export function decodeProbeMessage(bytes: Uint8Array): ProbeMessage {
  const { kind, watchMs, neighbours, ages } = decodeBytes(bytes, MAX_PROBE_BYTES, (reader) =>
    WireProbeMessage.decode(reader),
  )
  if (kind === undefined) throw unknownKind('unknown kind of probe message')
  const message = fromWire(kind)
  checkCount('number', message.number, 1)
  if (message.kind === 'pingRequest' || message.kind === 'proofRequest')
    checkWireName('node', message.node, WIRE_LIMITS.maxOwnerBytes)
  if (message.kind === 'proofRequest') checkWireName('nonce', message.nonce, MAX_NONCE_BYTES)
  if (message.kind !== 'ping' && message.kind !== 'pong') return message
  if (ages !== undefined) checkAges(ages)
  return {
    ...message,
    ...(ages !== undefined && { ages }),
    ...(watchMs > 0 && { watchMs }),
    ...(neighbours !== undefined && { neighbours }),
  }
}

function fromWire(kind: NonNullable<WireProbeMessage['kind']>): ProbeMessage {
  switch (kind.$case) {
    case 'ping':
    case 'pong':
    case 'release':
      return { kind: kind.$case, number: kind.value }
    case 'releaseResult':
      return { kind: 'releaseResult', ...kind.value }
    case 'pingRequest':
      return { kind: 'pingRequest', number: kind.value.number, node: kind.value.node }
    case 'pingResult':
      return { kind: 'pingResult', number: kind.value.number, alive: kind.value.alive }
    case 'proofRequest':
      return { kind: 'proofRequest', ...kind.value }
    case 'proof':
      return { kind: 'proof', number: kind.value.number, signature: textOf(kind.value.signature, 'base64') }
  }
}

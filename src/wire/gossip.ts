import type { Beat, NodeId, SignedHead } from '../core/frame.ts'
import type { HintKind } from '../core/life/member.ts'
import type { Json } from '../core/json.ts'
import { checkCount, checkRange, checkWireName, decodeBytes, unknownKind } from './check.ts'
import { encodeBytes } from './encode.ts'
import { decodeExcerpt, type ExcerptPart } from './excerpt.ts'
import { Gossip } from './generated/rollcall.ts'
import type { Beat as WireBeat, Hint as WireHint } from './generated/rollcall.ts'
import type { WireLimits } from './limits.ts'
import { decodeHead, encodeHead } from './signed-head.ts'
import { decodeWrites, prepareWrite, WriteBatch, type HashedFrame } from './writes.ts'

interface Extras {
  /** The challenges that the beat answers. */
  readonly answers?: readonly number[]
  /** A receiver may forward the beat to only some neighbours. */
  readonly fewForwarders?: boolean
}

/**
 * Encodes a beat as a gossip message. Returns undefined when the message would be longer than `maxBytes`.
 *
 * @param maxMetaUnits - longest text of all metas. The message can be much shorter, because it has equal parts only once
 */
export function encodeBeat(
  beat: Beat<Json> & Extras,
  maxBytes: number,
  maxMetaUnits = maxBytes,
): Uint8Array | undefined {
  const batch = new WriteBatch()
  let metaUnits = 0
  for (const write of beat.writes) {
    const prepared = prepareWrite(write)
    metaUnits += prepared.meta.length
    if (metaUnits > maxMetaUnits) return undefined
    batch.add(prepared)
  }
  const value = {
    head: encodeHead(beat.head),
    from: beat.from,
    writes: batch.writes,
    fewForwarders: beat.fewForwarders === true,
    wantedExcerpts: [],
    excerpt: undefined,
    answers: [...(beat.answers ?? [])],
  }
  const bytes = encodeBytes((writer) => Gossip.encode({ kind: { $case: 'beat', value } }, writer))
  return bytes.length > maxBytes ? undefined : bytes
}

/** A node that does not know the addition reads a plain heartbeat. */
export function encodeHeartbeat(
  head: SignedHead,
  addition: Pick<WireBeat, 'wantedExcerpts'> | Pick<WireBeat, 'excerpt'>,
): Uint8Array {
  const plain = { head: encodeHead(head), from: head.version, writes: [], fewForwarders: false }
  const value = { ...plain, wantedExcerpts: [], excerpt: undefined, answers: [], ...addition }
  return encodeBytes((writer) => Gossip.encode({ kind: { $case: 'beat', value } }, writer))
}

/** "This node may be dead. Check for yourself." */
export interface Hint {
  readonly node: NodeId
  readonly incarnation: number
  /** How long the sender has not heard the node. Absent if the node is lost, or only answers late. */
  readonly silentMs?: number
  /** A dial has proved its death. */
  readonly lost?: boolean
  /** The node is down at the sender. If it lives, it repeats this number in a beat, and in a hint about itself. */
  readonly challenge?: number
}

export function encodeHint(hint: Hint): Uint8Array {
  const value = { silentMs: 0, challenge: 0, lost: false, ...hint }
  return encodeBytes((writer) => Gossip.encode({ kind: { $case: 'hint', value } }, writer))
}

export const encodeBeatRequest = (challenge = 0): Uint8Array =>
  encodeBytes((writer) => Gossip.encode({ kind: { $case: 'beatRequest', value: { challenge } } }, writer))

/** A beat as it is received, with the hashes of its writes. */
export type ReceivedBeat = Beat<Json> &
  HashedFrame &
  Extras & { readonly wantedExcerpts?: readonly NodeId[]; readonly excerpt?: ExcerptPart }

export type GossipMessage =
  | ({ readonly kind: 'beat' } & ReceivedBeat)
  | ({ readonly kind: 'hint' } & Hint)
  | { readonly kind: 'beatRequest'; readonly challenge?: number }

/**
 * Decodes and checks a gossip message. The metas of a beat are deep-frozen.
 *
 * Throws `RollcallError` only: `ROLLCALL_FRAME_INVALID`, `ROLLCALL_FRAME_LIMIT` or `ROLLCALL_MESSAGE_UNKNOWN`.
 */
export function decodeGossip(bytes: Uint8Array, limits: WireLimits): GossipMessage {
  const { kind } = decodeBytes(bytes, limits.maxFrameBytes, (reader) => Gossip.decode(reader))
  if (kind === undefined) throw unknownKind('unknown kind of gossip message')
  if (kind.$case === 'beatRequest')
    return { kind: 'beatRequest', ...(kind.value.challenge !== 0 && kind.value) }
  return kind.$case === 'hint' ? readHint(kind.value, limits) : readBeat(kind.value, limits)
}

function readHint(wire: WireHint, limits: WireLimits): GossipMessage {
  const { node, incarnation, silentMs, challenge, lost } = wire
  checkWireName('node', node, limits.maxOwnerBytes)
  checkCount('incarnation', incarnation, 1)
  checkCount('silent_ms', silentMs, 0)
  checkCount('challenge', challenge, 0)
  return {
    kind: 'hint',
    node,
    incarnation,
    ...(silentMs === 0 ? {} : { silentMs }),
    ...(challenge === 0 ? {} : { challenge }),
    ...(lost && { lost }),
  }
}

function readBeat(wire: WireBeat, limits: WireLimits): GossipMessage {
  const head = decodeHead(wire.head, limits)
  const { incarnation, version: to } = head
  const { from, wantedExcerpts, excerpt } = wire
  checkCount('beat', head.beat, 1)
  checkRange(from, to)
  for (const owner of wantedExcerpts) checkWireName('owner', owner, limits.maxOwnerBytes)
  return {
    kind: 'beat',
    head,
    incarnation,
    from,
    to,
    ...(wire.fewForwarders && { fewForwarders: true }),
    ...(wire.answers.length > 0 && { answers: wire.answers }),
    ...(wantedExcerpts.length > 0 && { wantedExcerpts }),
    ...(excerpt !== undefined && { excerpt: decodeExcerpt(excerpt, to, limits) }),
    ...decodeWrites(wire.writes, from, to, limits),
  }
}

export function kindOf({ silentMs, lost = false }: Hint): HintKind {
  if (silentMs !== undefined) return 'silent'
  return lost ? 'lost' : 'late'
}

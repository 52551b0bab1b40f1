import type { NodeId, SignedHead, Write } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { checkCount, checkRange, checkWireName, decodeBytes, invalid, unknownKind } from './check.ts'
import { encodeBytes } from './encode.ts'
import { SyncMessage as WireSyncMessage } from './generated/rollcall.ts'
import type { Chunk as WireChunk, Heads as WireHeads, Wants as WireWants } from './generated/rollcall.ts'
import type { WireLimits } from './limits.ts'
import type { RecentMetas } from './recent-metas.ts'
import { decodeReferral, encodeReferral } from './referral.ts'
import { decodeHead, encodeHead, type OwnedHead } from './signed-head.ts'
import { decodeWrites, prepareWrite, WriteBatch, type HashedWrites } from './writes.ts'

/** What the sender holds of one owner, and when it last heard the owner. */
export interface OfferedHead extends OwnedHead {
  /** Time since the sender last heard the owner, on the sender's clock. Rounded up on the wire. */
  readonly silentMs: number
  /** Addresses of the owner, if the sender has only a partial copy. It then sends no frame of that owner. */
  readonly referral?: readonly string[] | undefined
  /** Only in the sender's own head: it was paused, and has not caught up yet. */
  readonly isBehind?: boolean
  /** Only in the sender's own head: it has finished its first sync. */
  readonly hasJoined?: boolean
  /** Only in the sender's own head: for how much longer its cluster counts as new. */
  readonly newForMs?: number
}

/** Asks for the owner's writes after this head. 0 and 0: the sender holds nothing. */
export interface Want {
  readonly owner: NodeId
  readonly incarnation: number
  readonly version: number
}

/** A part of the list of heads that the sender offers. `more`: another part follows. */
interface HeadsMessage {
  readonly kind: 'heads'
  readonly heads: readonly OfferedHead[]
  readonly more: boolean
}

/**
 * A part of the owners that the sender lacks writes of, and of the heads that end an offered incarnation. `more`: another
 * part follows.
 */
interface WantsMessage {
  readonly kind: 'wants'
  readonly wants: readonly Want[]
  readonly later: readonly OwnedHead[]
  readonly more: boolean
}

interface Chunk {
  readonly kind: 'chunk'
  readonly owner: NodeId
  readonly incarnation: number
  readonly from: number
  readonly to: number
  readonly writes: readonly Write<Json>[]
  /** The owner's head at `to`. Only the last part of the frame has it. */
  readonly head: SignedHead | undefined
}

/** A part of one owner's frame, as it is received. `from` and `to` are those of the whole frame. */
export type ChunkMessage = Chunk & HashedWrites

/** The sender has answered all wants. */
interface DoneMessage {
  readonly kind: 'done'
}

export type SyncMessage = HeadsMessage | WantsMessage | ChunkMessage | DoneMessage

/** A message to encode. The receiver hashes the writes of a chunk. */
export type OutgoingSyncMessage = HeadsMessage | WantsMessage | Chunk | DoneMessage

/**
 * Encodes one message of a sync stream. `encodeHeads`, `encodeWants` and `encodeChunks` split long lists and frames.
 */
export function encodeSyncMessage(message: OutgoingSyncMessage): Uint8Array {
  switch (message.kind) {
    case 'heads': {
      const heads = message.heads.map(
        ({ owner, head, silentMs, referral, isBehind, hasJoined, newForMs = 0 }) => ({
          behind: isBehind === true,
          joined: hasJoined === true,
          newForMs: Math.ceil(newForMs),
          owner,
          head: encodeHead(head),
          silentMs: Math.ceil(silentMs),
          referral: referral && encodeReferral(referral),
        }),
      )
      return encodeKind({ $case: 'heads', value: { heads, more: message.more } })
    }
    case 'wants': {
      const later = message.later.map(({ owner, head }) => ({ owner, head: encodeHead(head) }))
      return encodeKind({ $case: 'wants', value: { ...message, later } })
    }
    case 'chunk': {
      const batch = new WriteBatch()
      for (const write of message.writes) batch.add(prepareWrite(write))
      return encodeChunk({ ...message, writes: batch.writes })
    }
    case 'done':
      return encodeKind({ $case: 'done', value: {} })
  }
}

const encodeKind = (kind: WireSyncMessage['kind']): Uint8Array =>
  encodeBytes((writer) => WireSyncMessage.encode({ kind }, writer))

/** Encodes a chunk whose writes are already in the shape of the wire. */
export const encodeChunk = (
  chunk: Omit<Chunk, 'kind' | 'writes'> & Pick<WireChunk, 'writes'>,
): Uint8Array => {
  const head = chunk.head === undefined ? undefined : encodeHead(chunk.head)
  return encodeKind({ $case: 'chunk', value: { ...chunk, head } })
}

/**
 * Decodes and checks one message of a sync stream. Metas are deep-frozen. `ChunkAssembler` checks the rules that span
 * several chunks.
 *
 * @param recent - the metas that came before in this stream
 *
 * Throws `RollcallError` only: `ROLLCALL_FRAME_INVALID`, `ROLLCALL_FRAME_LIMIT` or `ROLLCALL_MESSAGE_UNKNOWN`.
 */
export function decodeSyncMessage(bytes: Uint8Array, limits: WireLimits, recent?: RecentMetas): SyncMessage {
  const { kind } = decodeBytes(bytes, limits.maxChunkBytes, (reader) => WireSyncMessage.decode(reader))
  switch (kind?.$case) {
    case 'heads':
      return decodeHeads(kind.value, limits)
    case 'wants':
      return decodeWants(kind.value, limits)
    case 'chunk':
      return decodeChunk(kind.value, limits, recent)
    case 'done':
      return { kind: 'done' }
    case undefined:
      throw unknownKind('unknown kind of sync message')
  }
}

function decodeHeads({ heads, more }: WireHeads, limits: WireLimits): HeadsMessage {
  const decoded = heads.map(({ owner, head, silentMs, referral, behind, joined, newForMs }) => {
    checkWireName('owner', owner, limits.maxOwnerBytes)
    checkCount('silent_ms', silentMs, 0)
    const offered = {
      owner,
      head: decodeHead(head, limits),
      silentMs,
      ...(behind && { isBehind: true }),
      ...(joined && { hasJoined: true }),
      ...(newForMs > 0 && { newForMs }),
    }
    return referral === undefined ? offered : { ...offered, referral: decodeReferral(referral) }
  })
  return { kind: 'heads', heads: decoded, more }
}

function decodeWants({ wants, later, more }: WireWants, limits: WireLimits): WantsMessage {
  for (const want of wants) {
    checkWireName('owner', want.owner, limits.maxOwnerBytes)
    checkCount('incarnation', want.incarnation, 0)
    checkCount('version', want.version, 0)
    if (want.incarnation === 0 && want.version > 0)
      throw invalid(`version is ${want.version}, but must be 0 without an incarnation`)
  }
  const decoded = later.map(({ owner, head }) => {
    checkWireName('owner', owner, limits.maxOwnerBytes)
    return { owner, head: decodeHead(head, limits) }
  })
  return { kind: 'wants', wants, later: decoded, more }
}

function decodeChunk(chunk: WireChunk, limits: WireLimits, recent?: RecentMetas): ChunkMessage {
  const { owner, incarnation, from, to } = chunk
  checkWireName('owner', owner, limits.maxOwnerBytes)
  checkCount('incarnation', incarnation, 1)
  checkRange(from, to)
  const head = chunk.head === undefined ? undefined : decodeHead(chunk.head, limits)
  if (head !== undefined && (head.incarnation !== incarnation || head.version !== to))
    throw invalid(`the head of a frame is at ${head.version}, but the frame ends at ${to}`)
  return {
    kind: 'chunk',
    owner,
    incarnation,
    from,
    to,
    head,
    ...decodeWrites(chunk.writes, from, to, limits, recent),
  }
}

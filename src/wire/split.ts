import type { Frame, NodeId, SignedHead } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { RecentMetas } from './recent-metas.ts'
import { MAX_REFERRAL_BYTES } from './referral.ts'
import type { OwnedHead } from './signed-head.ts'
import { encodeChunk, encodeSyncMessage } from './sync-message.ts'
import type { OfferedHead, Want } from './sync-message.ts'
import { prepareWrite, WriteBatch } from './writes.ts'

/**
 * Upper bound for a list item without its owner, and for a chunk without its owner and writes, bytes: a signed head with
 * 96 bytes and four numbers, four other numbers of 8 bytes, and the tags and lengths.
 */
const MAX_OVERHEAD = 192

/** One owner's frame to send, and the owner's head at its end. */
export interface SignedFrame {
  readonly owner: NodeId
  readonly frame: Frame<Json>
  readonly head: SignedHead
}

/**
 * Splits one owner's frame into chunk messages of at most `maxBytes`. A single longer write gets a chunk of its own.
 *
 * The chunks are encoded on demand, so a sender that waits for a slow peer holds only one of them.
 *
 * @param maxBytes - a function is called for each chunk
 * @param recent - the metas that were sent before in this stream. Default: each chunk stands alone
 */
export function* encodeChunks(
  { owner, frame, head }: SignedFrame,
  maxBytes: number | (() => number),
  recent?: RecentMetas,
): Iterable<Uint8Array> {
  const { incarnation, from, to } = frame
  const nextRoom = (): number => (typeof maxBytes === 'number' ? maxBytes : maxBytes()) - itemBytes(owner)
  let room = nextRoom()
  let batch = new WriteBatch(recent)
  for (const write of frame.writes) {
    const prepared = prepareWrite(write)
    if (batch.writes.length > 0 && batch.maxBytes + prepared.maxBytes > room) {
      yield encodeChunk({ owner, incarnation, from, to, writes: batch.writes, head: undefined })
      batch = new WriteBatch(recent)
      room = nextRoom()
    }
    batch.add(prepared)
  }
  yield encodeChunk({ owner, incarnation, from, to, writes: batch.writes, head })
}

/** Splits a list of heads into one or more messages of at most `maxBytes`, unless a single head is longer. */
export function* encodeHeads(heads: Iterable<OfferedHead>, maxBytes: number): Iterable<Uint8Array> {
  let part: OfferedHead[] = []
  let bytes = MAX_OVERHEAD
  for (const head of heads) {
    const added = itemBytes(head.owner) + (head.referral === undefined ? 0 : MAX_REFERRAL_BYTES)
    if (part.length > 0 && bytes + added > maxBytes) {
      yield encodeSyncMessage({ kind: 'heads', heads: part, more: true })
      part = []
      bytes = MAX_OVERHEAD
    }
    part.push(head)
    bytes += added
  }
  yield encodeSyncMessage({ kind: 'heads', heads: part, more: false })
}

/** Splits both lists, wants first, into one or more messages of at most `maxBytes`, unless a single item is longer. */
export function* encodeWants(
  wants: Iterable<Want>,
  later: Iterable<OwnedHead>,
  maxBytes: number,
): Iterable<Uint8Array> {
  let part: { wants: Want[]; later: OwnedHead[] } = { wants: [], later: [] }
  let bytes = MAX_OVERHEAD
  for (const item of mixed(wants, later)) {
    const added = itemBytes((item.want ?? item.later).owner)
    const isEmpty = part.wants.length + part.later.length === 0
    if (!isEmpty && bytes + added > maxBytes) {
      yield encodeSyncMessage({ kind: 'wants', ...part, more: true })
      part = { wants: [], later: [] }
      bytes = MAX_OVERHEAD
    }
    if (item.want !== undefined) part.wants.push(item.want)
    else part.later.push(item.later)
    bytes += added
  }
  yield encodeSyncMessage({ kind: 'wants', ...part, more: false })
}

type WantOrLater =
  | { readonly want: Want; readonly later?: undefined }
  | { readonly want?: undefined; readonly later: OwnedHead }

function* mixed(wants: Iterable<Want>, later: Iterable<OwnedHead>): Iterable<WantOrLater> {
  for (const want of wants) yield { want }
  for (const owned of later) yield { later: owned }
}

/** Upper bound of an item with this owner. A UTF-16 unit takes at most 3 bytes. */
const itemBytes = (owner: NodeId): number => MAX_OVERHEAD + owner.length * 3

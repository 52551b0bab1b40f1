import { MAX_REASON_BYTES, type Frame, type Put, type Write } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { utf8Length } from '../core/name.ts'
import { aboveLimit, checkCount, checkWireName, invalid, unknownKind } from './check.ts'
import type { Put as WirePut, Write as WireWrite } from './generated/rollcall.ts'
import { allocateLeaves, LEAF_BYTES, leafOf } from './hash.ts'
import type { WireLimits } from './limits.ts'
import { decodeMeta } from './meta.ts'
import { RecentMetas } from './recent-metas.ts'
import { shareName } from './shared-values.ts'
import { UniqueRefs } from './unique-refs.ts'

/** Upper bound of a write without its texts, bytes: five lengths of 5 bytes, two numbers of 8 bytes, seven tags. */
const MAX_WRITE_OVERHEAD = 48

/** A write whose meta is already JSON text, so that it is stringified only once. */
export interface PreparedWrite {
  readonly write: Write<Json>
  /** JSON text; empty for a removal. */
  readonly meta: string
  /** Upper bound of its size in a message. */
  readonly maxBytes: number
}

export function prepareWrite(write: Write<Json>): PreparedWrite {
  if (write.kind === 'remove') {
    return { write, meta: '', maxBytes: MAX_WRITE_OVERHEAD + utf8Length(write.reason ?? '') }
  }
  const meta = JSON.stringify(write.meta)
  const textBytes = utf8Length(write.topic) + utf8Length(write.key) + Buffer.byteLength(meta)
  return { write, meta, maxBytes: textBytes + MAX_WRITE_OVERHEAD }
}

/** Writes in the shape of the wire. A put with the topic of the previous put leaves the topic out, so the order matters. */
export class WriteBatch {
  readonly writes: WireWrite[] = []
  readonly #recent: RecentMetas
  #maxBytes = 0
  #topic = ''

  /** @param recent - the metas that the receiver of the stream knows. Default: none, for a message that stands alone */
  constructor(recent = new RecentMetas()) {
    this.#recent = recent
  }

  /** Upper bound of the size of all writes in a message, with complete metas. */
  get maxBytes(): number {
    return this.#maxBytes
  }

  add({ write, meta, maxBytes }: PreparedWrite): void {
    this.#maxBytes += maxBytes
    const { version } = write
    const ref = write.ref === version ? 0 : write.ref
    if (write.kind === 'remove') {
      this.writes.push({ version, ref, change: { $case: 'remove', value: { reason: write.reason ?? '' } } })
      return
    }
    const topic = write.topic === this.#topic ? '' : write.topic
    this.#topic = write.topic
    const { like, start, end, meta: rest } = this.#recent.shorten(write.key, meta)
    const value = { topic, key: write.key, like, start, end, meta: rest }
    this.writes.push({ version, ref, change: { $case: 'put', value } })
  }
}

/** Writes of a peer with their hashes. */
export interface HashedWrites {
  readonly writes: readonly Write<Json>[]
  /** The leaf of each write, 32 bytes each. Zeros for a removal. */
  readonly leaves: Uint8Array
}

/** Hashes writes of this node. */
export function hashWrites(writes: readonly Write<Json>[]): HashedWrites {
  const leaves = allocateLeaves(writes.length)
  for (const [index, write] of writes.entries()) {
    if (write.kind === 'put')
      leaves.write(leafOf(write, JSON.stringify(write.meta)), index * LEAF_BYTES, 'binary')
  }
  return { writes, leaves }
}

/** A frame of a peer with the hashes of its writes. */
export interface HashedFrame extends Frame<Json>, HashedWrites {
  readonly writes: readonly Write<Json>[]
}

/**
 * Decodes and checks the writes of one message with the range `(from, to]`.
 *
 * Versions must rise within the range. No ref may repeat, because an owner sends only the last write to an entry.
 * Throws `ROLLCALL_FRAME_INVALID`, `ROLLCALL_FRAME_LIMIT`, or `ROLLCALL_MESSAGE_UNKNOWN` for an unknown kind of write.
 *
 * @param recent - the metas of the stream. Default: none, for a message that stands alone
 */
export function decodeWrites(
  writes: readonly WireWrite[],
  from: number,
  to: number,
  limits: WireLimits,
  recent = new RecentMetas(),
): HashedWrites {
  const refs = new UniqueRefs()
  const decoded: Write<Json>[] = []
  const leaves = allocateLeaves(writes.length)
  let last = from
  let topic = ''
  let metaUnits = 0
  const maxMetaUnits = Math.max(limits.maxFrameBytes, limits.maxChunkBytes)
  for (const { version, ref: wireRef, change } of writes) {
    checkCount('version', version, 1)
    if (version <= last || version > to) {
      throw invalid(`version ${version} follows ${last} in the range (${from}, ${to}]`)
    }
    last = version
    const ref = wireRef === 0 ? version : wireRef
    if (ref > version) throw invalid(`ref ${ref} is above its version ${version}`)
    refs.add(ref)
    if (change === undefined) throw unknownKind('unknown kind of write')
    if (change.$case === 'put') {
      const meta = recent.complete(change.value)
      metaUnits += meta.length
      // A short message could otherwise bring very many long metas.
      if (metaUnits > maxMetaUnits)
        throw aboveLimit(`the metas of one message are longer than ${maxMetaUnits} units`)
      const put = decodePut(change.value, decodeMeta(meta, limits), version, ref, topic, limits)
      topic = put.topic
      leaves.write(leafOf(put, meta), decoded.length * LEAF_BYTES, 'binary')
      decoded.push(put)
    } else {
      if (from === 0) throw invalid('a snapshot must not contain a removal')
      if (ref === version) throw invalid(`the removal at version ${version} names itself`)
      const { reason } = change.value
      if (reason !== '') checkWireName('reason', reason, MAX_REASON_BYTES)
      decoded.push(
        reason === ''
          ? { kind: 'remove', version, ref }
          : { kind: 'remove', version, ref, reason: shareName(reason) },
      )
    }
  }
  return { writes: decoded, leaves }
}

function decodePut(
  put: WirePut,
  meta: Json,
  version: number,
  ref: number,
  previousTopic: string,
  limits: WireLimits,
): Put<Json> {
  const isNewTopic = put.topic !== '' || previousTopic === ''
  if (isNewTopic) checkWireName('topic', put.topic, limits.maxKeyBytes)
  checkWireName('key', put.key, limits.maxKeyBytes)
  const topic = isNewTopic ? shareName(put.topic) : previousTopic
  return { kind: 'put', version, ref, topic, key: put.key, meta }
}

import type { Put, Write } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { checkCount, invalid } from './check.ts'
import type { Excerpt } from './generated/rollcall.ts'
import type { WireLimits } from './limits.ts'
import { decodeWrites, prepareWrite, WriteBatch } from './writes.ts'

/** Upper bound of a heartbeat with an empty part, bytes. */
export const HEARTBEAT_BYTES = 192

/** An owner's services and entries of the library at one head, or a part of them. */
export interface ExcerptWrites {
  readonly writes: readonly Write<Json>[]
  /** Number of the owner's entries of the application. */
  readonly leftOut: number
}

export interface ExcerptPart extends ExcerptWrites {
  /** Number of writes in all parts. */
  readonly total: number
}

/** Each part fits into a heartbeat of `maxBytes`, unless it has a single longer write. */
export function* splitExcerpt(
  puts: readonly Put<Json>[],
  leftOut: number,
  maxBytes: number,
): Iterable<Excerpt> {
  let batch = new WriteBatch()
  for (const put of puts.toSorted((a, b) => a.version - b.version)) {
    const prepared = prepareWrite(put)
    if (batch.writes.length > 0 && HEARTBEAT_BYTES + batch.maxBytes + prepared.maxBytes > maxBytes) {
      yield { writes: batch.writes, total: puts.length, leftOut }
      batch = new WriteBatch()
    }
    batch.add(prepared)
  }
  yield { writes: batch.writes, total: puts.length, leftOut }
}

/** Throws as `decodeWrites`. @param version - of the head */
export function decodeExcerpt(
  { writes, total, leftOut }: Excerpt,
  version: number,
  limits: WireLimits,
): ExcerptPart {
  checkCount('total', total, 1)
  if (total + leftOut > version) throw invalid(`${version} writes cannot make ${total + leftOut} entries`)
  return { writes: decodeWrites(writes, 0, version, limits).writes, total, leftOut }
}

import type { Entry, Put, Write } from '../../core/frame.ts'
import { entrySizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import { toPut } from '../../core/owner-state.ts'
import { kindOf } from './entry-kinds.ts'

type Entries = ReadonlyMap<number, Entry<Json>> | undefined
type Writes = readonly Write<Json>[]

/** The entries of an owner for which this node had no room. Nothing else is kept of them. */
export interface LeftOut {
  readonly count: number
  /** An estimate: a removal counts with the mean size. */
  readonly bytes: number
}

export const NONE_LEFT_OUT: LeftOut = { count: 0, bytes: 0 }

/** Memory of a stub with its leaf, bytes. */
const STUB_BYTES = 112

const isOfApplication = (write: Write<Json>): write is Put<Json> =>
  write.kind === 'put' && kindOf(write.topic) === 'application'

/** A stub has no topic, and the size of its entry as its meta. No decoded write looks like that. */
export const isStub = (write: Write<Json>): boolean => write.kind === 'put' && write.topic === ''

/** Estimated memory of an entry, or of the one that a stub stands for, bytes. */
export const fullSizeOf = (entry: Pick<Put<Json>, 'topic' | 'key' | 'meta'>): number =>
  entry.topic === '' ? Number(entry.meta) : entrySizeOf(entry)

/** Drops the content of each put of the application. What stays is enough to check the digest of the frame. */
export const withStubs = (writes: Writes): Write<Json>[] =>
  writes.map((write) =>
    isOfApplication(write)
      ? { kind: 'put', version: write.version, ref: write.ref, topic: '', key: '', meta: fullSizeOf(write) }
      : write,
  )

/** Estimated memory of writes, some of which are stubs, bytes. */
export const stubbedSizeOf = (writes: Writes): number =>
  writes.reduce(
    (bytes, write) => bytes + (write.kind === 'remove' ? 0 : isStub(write) ? STUB_BYTES : entrySizeOf(write)),
    0,
  )

/** Takes away the entries that a delta removes or writes again. `version` is that of the held entries. */
export function stillLeftOut(before: LeftOut, held: Entries, version: number, writes: Writes): LeftOut {
  const ended = writes.filter(({ ref }) => ref <= version && held?.has(ref) !== true).length
  const count = before.count - ended
  return count > 0 ? { count, bytes: (before.bytes * count) / before.count } : NONE_LEFT_OUT
}

/** Leaves out the puts of the application that need more memory. A held entry whose update is left out keeps its meta. */
export function leaveOut(
  { count, bytes }: LeftOut,
  held: Entries,
  writes: Writes,
  isSnapshot: boolean,
): { readonly kept: Writes; readonly leftOut: LeftOut } {
  const kept: Write<Json>[] = []
  const leftOut = { count, bytes }
  for (const write of writes) {
    const previous = held?.get(write.ref)
    if (!isOfApplication(write)) kept.push(write)
    else if (previous === undefined) {
      leftOut.count++
      leftOut.bytes += fullSizeOf(write)
    } else if (!isStub(write) && entrySizeOf(write) <= entrySizeOf(previous)) kept.push(write)
    else if (isSnapshot) kept.push(toPut(previous))
  }
  return { kept, leftOut }
}

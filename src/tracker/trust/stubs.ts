import type { Put, Write } from '../../core/frame.ts'
import { entrySizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import { kindOf } from './entry-kinds.ts'

/** Memory of a stub with its leaf, bytes. */
export const STUB_BYTES = 112

export const isOfApplication = (write: Write<Json>): boolean =>
  write.kind === 'put' && kindOf(write.topic) === 'application'

/**
 * A stub stands for an entry whose content was dropped. It has no topic, and the entry's size as its meta. No decoded write looks like that.
 */
export const isStub = (write: Write<Json>): boolean => write.kind === 'put' && write.topic === ''

/** Estimated memory of an entry, or of the one that a stub stands for, bytes. */
export const fullSizeOf = (entry: Pick<Put<Json>, 'topic' | 'key' | 'meta'>): number =>
  entry.topic === '' ? Number(entry.meta) : entrySizeOf(entry)

/** Drops the content of each put of the application. What stays is enough to check the digest of the frame. */
export const withStubs = (writes: readonly Write<Json>[]): Write<Json>[] =>
  writes.map((write) =>
    write.kind === 'put' && isOfApplication(write)
      ? { kind: 'put', version: write.version, ref: write.ref, topic: '', key: '', meta: fullSizeOf(write) }
      : write,
  )

import type { Entry, Write } from '../../core/frame.ts'
import { entrySizeOf, writesSizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import type { HashedFrame } from '../../wire/writes.ts'
import { kindOf, noEntries, type EntryCounts } from './entry-kinds.ts'
import { fullSizeOf } from './left-out.ts'

/** Estimated memory of entries. */
export interface Size {
  bytes: number
  /** The part of `bytes` that belongs to entries of the application. */
  applicationBytes: number
}

/** What the entries of an owner take. */
export interface Usage extends Size {
  readonly counts: EntryCounts
}

export type Content = Pick<Entry<Json>, 'topic' | 'key' | 'meta'>

export const noUsage = (): Usage => ({ bytes: 0, applicationBytes: 0, counts: noEntries() })

/** Adds an entry to the usage, or takes it away. */
export function countEntry(usage: Usage, entry: Content, sign: 1 | -1): void {
  const kind = kindOf(entry.topic)
  const bytes = sign * fullSizeOf(entry)
  usage.counts[kind] += sign
  usage.bytes += bytes
  if (kind === 'application') usage.applicationBytes += bytes
}

/** The usage of a snapshot. A sync has its size already, so the many entries of the application are not measured again. */
export function usageOf({
  writes,
  heapBytes = writesSizeOf(writes),
}: Pick<HashedFrame, 'writes' | 'heapBytes'>): Usage {
  const usage = { bytes: heapBytes, applicationBytes: heapBytes, counts: noEntries() }
  for (const write of writes) {
    if (write.kind === 'remove') continue
    const kind = kindOf(write.topic)
    usage.counts[kind]++
    if (kind !== 'application') usage.applicationBytes -= entrySizeOf(write)
  }
  return usage
}

/** The usage after the writes of a delta would be applied to the entries. */
export function usageAfter(
  { bytes, applicationBytes, counts }: Usage,
  entries: ReadonlyMap<number, Entry<Json>> | undefined,
  writes: readonly Write<Json>[],
): Usage {
  const usage = { bytes, applicationBytes, counts: { ...counts } }
  for (const write of writes) {
    // A ref is the version of the first write of its entry. So this write is new, and no entry can have its ref.
    const previous = write.ref === write.version ? undefined : entries?.get(write.ref)
    if (previous !== undefined) countEntry(usage, previous, -1)
    if (write.kind === 'put') countEntry(usage, write, 1)
  }
  return usage
}

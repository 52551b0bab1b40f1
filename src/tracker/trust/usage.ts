import type { Entry, Write } from '../../core/frame.ts'
import { ENTRY_BYTES } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import type { OwnerState } from '../../core/owner-state.ts'
import { noSize, type Size } from '../../core/capacity.ts'
import type { ExcerptWrites } from '../../wire/excerpt.ts'
import { kindOf, type EntryKind } from './entry-kinds.ts'
import { fullSizeOf } from './stubs.ts'

/** What the entries of an owner take, also those that are left out here. */
export interface Usage {
  readonly size: Size
  readonly counts: Record<EntryKind, number>
  /** Upper bound for the size of one entry of the application, bytes. */
  largest: number
}

export type Content = Pick<Entry<Json>, 'topic' | 'key' | 'meta'>

export const noUsage = (): Usage => ({ size: noSize(), counts: noSize(), largest: 0 })

/** Adds an entry to the usage, or takes it away. */
export function countEntry(usage: Usage, entry: Content, sign: 1 | -1): void {
  const kind = kindOf(entry.topic)
  const bytes = fullSizeOf(entry)
  usage.counts[kind] += sign
  usage.size[kind] += sign * bytes
  if (kind === 'application' && bytes > usage.largest) usage.largest = bytes
}

/** The usage of the puts among the writes. */
export function usageOf(writes: readonly Write<Json>[]): Usage {
  const usage = noUsage()
  for (const write of writes) if (write.kind === 'put') countEntry(usage, write, 1)
  return usage
}

/** Entries that an excerpt leaves out count with the least size of an entry, so the result is never too high (C3). */
export function usageOfExcerpt({ writes, leftOut }: ExcerptWrites): Usage {
  const usage = usageOf(writes)
  usage.counts.application += leftOut
  usage.size.application += leftOut * ENTRY_BYTES
  usage.largest = Math.max(usage.largest, ENTRY_BYTES)
  return usage
}

/**
 * The usage after a delta. If the delta changes or removes an entry that was left out, its size is unknown, so `largest` is subtracted.
 * Then the result is never too high, and cannot keep out entries that would fit (C3).
 *
 * @param leftOutUpTo - a ref up to this one that is not in the replica counts as an entry that was left out
 */
export function usageAfter(
  before: Usage,
  { entries }: OwnerState<Json>,
  writes: readonly Write<Json>[],
  leftOutUpTo: number,
): Usage {
  const [size, counts] = [{ ...before.size }, { ...before.counts }]
  const usage = { size, counts, largest: before.largest }
  for (const write of writes) {
    // If the ref equals the version, this write creates the entry. So there is no previous one to look up.
    const previous = write.ref === write.version ? undefined : entries.get(write.ref)
    if (previous !== undefined) countEntry(usage, previous, -1)
    else if (write.ref <= leftOutUpTo && counts.application > 0)
      size.application = Math.max(size.application - before.largest, --counts.application * ENTRY_BYTES)
    if (write.kind === 'put') countEntry(usage, write, 1)
  }
  return usage
}

/**
 * `maxEntriesPerNode` and `maxWritesPerSecond` apply to each kind of entry by itself. So a node that is full of presences
 * can still register a service, and a node that is full of services still follows levers.
 */
const ENTRY_KINDS = ['application', 'service', 'library'] as const

export type EntryKind = (typeof ENTRY_KINDS)[number]

/** Number of entries of each kind. */
export type EntryCounts = Record<EntryKind, number>

export const noEntries = (): EntryCounts => ({ application: 0, service: 0, library: 0 })

const LIBRARY_TOPICS: readonly string[] = ['$node', '$lever', '$lever-challenge', '$lever-answer']

export function kindOf(topic: string): EntryKind {
  if (!topic.startsWith('$')) return 'application'
  if (topic === '$service') return 'service'
  return LIBRARY_TOPICS.includes(topic) ? 'library' : 'application'
}

/** The most entries that an owner can have in all. Its `$node` entry does not count towards the limit. */
export const mostEntries = (maxEntriesPerNode: number): number => ENTRY_KINDS.length * maxEntriesPerNode + 1

/** The entries of a kind that count towards the limit. */
export const limitedCount = (counts: EntryCounts, kind: EntryKind): number =>
  counts[kind] - Number(kind === 'library')

export const mostOfOneKind = (counts: EntryCounts): number =>
  Math.max(...ENTRY_KINDS.map((kind) => limitedCount(counts, kind)))

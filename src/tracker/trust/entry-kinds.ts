/**
 * The limits apply to each kind of entry by itself. So a node that is full of presences can still register a service, and
 * a node that is full of services still follows levers.
 */
export type EntryKind = 'application' | 'service' | 'library'

/** The topics of candidacies: entries with which a listener of presence offers to report an event. */
export const CANDIDACY_TOPICS = {
  online: 'rollcall/presence/online',
  offline: 'rollcall/presence/offline',
  status: 'rollcall/presence/status',
}
/** The topics in which presences tell each other of users who have left. */
export const NOTE_TOPICS = { visits: 'rollcall/presence/visits', reminders: 'rollcall/presence/reminders' }

const LIBRARY_TOPICS: readonly string[] = [
  '$node',
  '$lever',
  '$lever-challenge',
  '$lever-answer',
  '$missing',
  ...Object.values(CANDIDACY_TOPICS),
  ...Object.values(NOTE_TOPICS),
]
/** Far more than the library writes: 64 levers, a challenge for each administrator, and a few candidacies for each presence. */
const LEAST_LIBRARY_ENTRIES = 1_000

export function kindOf(topic: string): EntryKind {
  if (!topic.startsWith('$') && !topic.startsWith('rollcall/')) return 'application'
  if (topic === '$service') return 'service'
  return LIBRARY_TOPICS.includes(topic) ? 'library' : 'application'
}

/** The most entries of a kind that an owner can have. The `+ 1` is for its `$node` entry. */
export const mostOfKind = (kind: EntryKind, maxEntriesPerNode: number): number =>
  kind === 'library' ? Math.max(LEAST_LIBRARY_ENTRIES, maxEntriesPerNode) + 1 : maxEntriesPerNode

export const ENTRY_KINDS: readonly EntryKind[] = ['application', 'service', 'library']

export const mostEntries = (maxEntriesPerNode: number): number =>
  ENTRY_KINDS.reduce((sum, kind) => sum + mostOfKind(kind, maxEntriesPerNode), 0)

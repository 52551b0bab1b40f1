import type { LookupError } from '../api/lookups.ts'

/** Result of a lookup: an instance, a stale instance, or the reason for a miss. */
export type LookupOutcome = 'found' | 'stale' | LookupError

/** Number of lookups by result. A plain object, because the fastest path increments it. */
export type LookupCounts = Record<LookupOutcome, number>

export const newLookupCounts = (): LookupCounts => ({
  found: 0,
  stale: 0,
  noservice: 0,
  noversion: 0,
  nofunction: 0,
  noinstance: 0,
})

import type { Instance } from '../api/types.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { Slot } from '../state/service-record.ts'
import { compareVersions, versionOf } from '../versions/version.ts'
import { judge, type Query } from './query.ts'

/** Stale instances that a query may return. */
interface StaleSet {
  /** Highest version first. Each has its hit. */
  readonly slots: readonly Slot[]
  /** When the first of them expires, ms on the clock of `NodeStates`. */
  readonly until: number
}

/** The query without the conditions that a stale instance may fail. */
export const withAnyState = (query: Query): Query => ({ ...query, state: 'any', capability: undefined })

/**
 * Finds stale instances for a query that matches nothing. They fail only because of their state, a capability, or the
 * silence of their node, and they matched less than `maxStaleMs` ago. Undefined: there are none. Cost: proportional
 * to the instances of the service.
 */
export function findStale(query: Query, index: ServiceIndex): StaleSet | undefined {
  const { staleInstances, nodes } = index
  const { now, isDegraded: degraded } = nodes
  const asWas = withAnyState(query)
  const slots: Slot[] = []
  let until = Infinity
  const consider = (entry: ServiceEntry, show: () => Instance, hiddenAt?: number): void => {
    if (judge(asWas, entry, versionOf(entry.meta.version), nodes) !== 'eligible') return
    const matchedUntil = staleInstances.lastFoundAt(query, entry, hiddenAt)
    if (matchedUntil === undefined || now >= matchedUntil + query.maxStaleMs) return
    const hit = Object.freeze({ ok: true, service: show(), stale: true, degraded } as const)
    slots.push({ entry, rank: slots.length, hit })
    until = Math.min(until, matchedUntil + query.maxStaleMs)
  }
  for (const slot of index.get(query.name)?.slots ?? []) consider(slot.entry, () => index.hitOf(slot).service)
  for (const [entry, hiddenAt] of staleInstances.hidden(query.name))
    consider(entry, () => index.hiddenInstanceOf(entry), hiddenAt)
  if (slots.length === 0) return undefined
  return { slots: slots.sort((a, b) => compareVersions(b.entry.meta.version, a.entry.meta.version)), until }
}

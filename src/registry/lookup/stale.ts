import type { CallTracker, Outliers } from '../balance/call-tracker.ts'
import { findCandidates, narrow, type Choice } from './candidates.ts'
import { judge } from './query.ts'
import type { Query } from './query.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { ServiceRecord } from '../state/service-record.ts'
import type { Instance } from '../api/types.ts'
import type { LookupHit } from '../api/lookups.ts'
import { compareVersions, versionOf } from '../versions/version.ts'

/** Stale instances that a query may return. */
interface StaleSet {
  /** Highest version first. */
  readonly instances: readonly Instance[]
  /** When the first of them expires, ms on the clock of `StaleInstances`. */
  readonly until: number
}

/**
 * Finds stale instances for a query that matches nothing. They fail only because of their state, a capability, or the
 * silence of their node, and they matched less than `maxStaleMs` ago. Undefined: there are none. Cost: proportional
 * to the instances of the service.
 */
export function findStale(query: Query, index: ServiceIndex): StaleSet | undefined {
  const { staleInstances, nodes } = index
  const asWas: Query = { ...query, state: 'any', capability: undefined }
  const { now } = staleInstances
  const degraded = nodes.isDegraded()
  const instances: Instance[] = []
  let until = Infinity
  const consider = (entry: ServiceEntry, show: () => Instance, hiddenAt?: number): void => {
    if (judge(asWas, entry, versionOf(entry.meta.version), nodes) !== 'eligible') return
    const matchedUntil = staleInstances.lastFoundAt(query, entry, hiddenAt)
    if (matchedUntil === undefined || now >= matchedUntil + query.maxStaleMs) return
    instances.push(show())
    until = Math.min(until, matchedUntil + query.maxStaleMs)
  }
  const record = index.get(query.name)
  if (record !== undefined) {
    for (const [at, entry] of record.entries.entries()) {
      consider(entry, () => record.hit(at, degraded).service)
    }
  }
  for (const [entry, hiddenAt] of staleInstances.hidden(query.name)) {
    consider(entry, () => index.hiddenInstanceOf(entry), hiddenAt)
  }
  if (instances.length === 0) return undefined
  return { instances: instances.toSorted((a, b) => compareVersions(b.version, a.version)), until }
}

/** Narrows stale instances down, as a lookup does with matching ones. */
function chooseStale(query: Query, { instances }: StaleSet, degraded: boolean, calls: Outliers): Choice {
  const hits = instances.map((service) =>
    Object.freeze<LookupHit>({ ok: true, service, stale: true, degraded }),
  )
  return narrow(query, hits, calls)
}

/** Ids of the instances that a lookup would return as stale. */
export function staleIds(query: Query, index: ServiceIndex, calls: Outliers): ReadonlySet<string> {
  const record = index.get(query.name)
  const finds = record !== undefined && findCandidates(query, record, index.nodes, calls).hits.length > 0
  const staleInstances = finds || query.stale === 'fail-closed' ? undefined : findStale(query, index)
  const hits = staleInstances === undefined ? [] : chooseStale(query, staleInstances, false, calls).hits
  return new Set(hits.map(({ service }) => service.id))
}

/** The stale instances of a selector, cached while they are valid. */
export class StaleChoice {
  readonly choice: Choice
  readonly #index: ServiceIndex
  readonly #calls: CallTracker
  readonly #outlierChanges: number
  readonly #record: ServiceRecord | undefined
  readonly #revision: number | undefined
  readonly #staleRevision: number
  readonly #degraded: boolean
  readonly #until: number

  constructor(query: Query, index: ServiceIndex, staleInstances: StaleSet, calls: CallTracker) {
    this.#index = index
    this.#calls = calls
    this.#outlierChanges = calls.outlierChanges
    this.#record = index.get(query.name)
    this.#revision = this.#record?.revision
    this.#staleRevision = index.staleInstances.revision
    this.#degraded = index.nodes.isDegraded()
    this.#until = staleInstances.until
    this.choice = chooseStale(query, staleInstances, this.#degraded, calls)
  }

  /** Whether the choice is still valid. `record` is the present record of the service. Allocates nothing. */
  holds(record: ServiceRecord | undefined): boolean {
    const { staleInstances, nodes } = this.#index
    return (
      record === this.#record &&
      record?.revision === this.#revision &&
      staleInstances.revision === this.#staleRevision &&
      this.#calls.outlierChanges === this.#outlierChanges &&
      nodes.isDegraded() === this.#degraded &&
      staleInstances.now < this.#until
    )
  }
}

import type { ServiceEntry } from '../definition/instance.ts'
import { judge } from './query.ts'
import type { Query } from './query.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { ServiceRecord } from '../state/service-record.ts'
import { findStale } from './stale.ts'
import type { Instance } from '../api/types.ts'
import { versionOf } from '../versions/version.ts'
import type { Snapshot } from '../api/watches.ts'

/** The snapshot of one query, shared by all its subscribers. It is made once per change, on first use. */
export class ServiceView {
  readonly query: Query
  readonly #index: ServiceIndex
  readonly #epoch: () => string
  #snapshot: Snapshot | undefined
  /** The snapshot is outdated at this time, or when this revision of the stale instances changes. */
  #until = Infinity
  #staleRevision = 0

  constructor(query: Query, index: ServiceIndex, epoch: () => string) {
    this.query = query
    this.#index = index
    this.#epoch = epoch
  }

  /** Time until a stale instance in the snapshot expires, ms. Infinity: none does. */
  get leftMs(): number {
    return this.#until === Infinity ? Infinity : this.#until - this.#index.staleInstances.now
  }

  /** The present snapshot. Cost: one pass over the service after a change, else constant. */
  snapshot(): Snapshot {
    const { name } = this.query
    const { nodes, staleInstances } = this.#index
    const degraded = nodes.isDegraded()
    const revision = this.#index.revisionOf(name)
    const last = this.#snapshot
    const isOver =
      last?.stale === true && (staleInstances.revision !== this.#staleRevision || this.leftMs <= 0)
    if (last?.revision === revision && last.degraded === degraded && !isOver) return last
    const { found, stale } = this.#find()
    // When no matching instance has changed, the array stays the same. Subscribers then skip the snapshot.
    const instances =
      last !== undefined && hasSame(last.instances, found) ? last.instances : Object.freeze(found)
    this.#snapshot = Object.freeze({
      service: name,
      epoch: this.#epoch(),
      revision,
      instances,
      stale,
      degraded,
      reset: false,
    })
    return this.#snapshot
  }

  #find(): { readonly found: readonly Instance[]; readonly stale: boolean } {
    const record = this.#index.get(this.query.name)
    const found = record === undefined ? [] : this.#findIn(record)
    const { staleInstances } = this.#index
    const keepsLast = found.length === 0 && this.query.stale === 'keep-last'
    const staleSet = keepsLast ? findStale(this.query, this.#index) : undefined
    this.#until = staleSet?.until ?? Infinity
    this.#staleRevision = staleInstances.revision
    if (staleSet === undefined) return { found, stale: false }
    staleInstances.noteReturned(this.query.name)
    return { found: staleSet.instances, stale: true }
  }

  #findIn(record: ServiceRecord): Instance[] {
    const degraded = this.#index.nodes.isDegraded()
    const found: Instance[] = []
    for (const [at, entry] of record.entries.entries()) {
      if (this.#admits(entry)) found.push(record.hit(at, degraded).service)
    }
    return found
  }

  #admits(entry: ServiceEntry): boolean {
    return judge(this.query, entry, versionOf(entry.meta.version), this.#index.nodes) === 'eligible'
  }
}

const hasSame = (a: readonly Instance[], b: readonly Instance[]): boolean =>
  a.length === b.length && a.every((instance, at) => instance === b[at])

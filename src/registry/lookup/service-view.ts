import type { Instance } from '../api/types.ts'
import type { Snapshot } from '../api/watches.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import { Answer } from './answer.ts'
import type { Query } from './query.ts'

/** The snapshot of one query, shared by all its subscribers. It is made once per change, on first use. */
export class ServiceView {
  readonly query: Query
  readonly #index: ServiceIndex
  readonly #epoch: string
  readonly #answer: Answer
  #snapshot: Snapshot | undefined

  constructor(query: Query, index: ServiceIndex, epoch: string) {
    this.query = query
    this.#index = index
    this.#epoch = epoch
    this.#answer = new Answer(query, index)
  }

  /** See `Answer.leftMs`. */
  get leftMs(): number {
    return this.#answer.leftMs
  }

  /** The present snapshot. Cost: one pass over its instances after a change, else constant. */
  snapshot(): Snapshot {
    const last = this.#snapshot
    if (!this.#answer.refresh() && last !== undefined) return last
    const { name: service } = this.query
    const { instances: found, isStale: stale } = this.#answer
    if (stale) this.#index.staleInstances.noteReturned(service)
    const revision = this.#index.revisionOf(service)
    const degraded = this.#index.nodes.isDegraded
    // When no matching instance has changed, the array stays the same. Subscribers then skip the snapshot.
    const instances = last !== undefined && hasSame(last.instances, found) ? last.instances : found
    if (last?.instances === instances && last.revision === revision && last.degraded === degraded) return last
    const epoch = this.#epoch
    this.#snapshot = Object.freeze({ service, epoch, revision, instances, stale, degraded, reset: false })
    return this.#snapshot
  }
}

const hasSame = (a: readonly Instance[], b: readonly Instance[]): boolean =>
  a.length === b.length && a.every((instance, at) => instance === b[at])

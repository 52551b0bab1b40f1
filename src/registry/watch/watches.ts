import { ChurnMap } from '../../base/churn-map.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Clock } from '../../base/time/clock.ts'
import { Subscribers, WatchCounts } from './subscribers.ts'
import type { Query, QueryContext } from '../lookup/query.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { MetadataSchema } from '../api/types.ts'
import { ServiceView } from '../lookup/service-view.ts'
import { changedNames, type Observer, type Step } from '../state/steps.ts'

export interface WatchSources {
  readonly index: ServiceIndex
  /** See `Snapshot.epoch`. */
  readonly epoch: string
  readonly tracker: { silenceOf(node: NodeId): number }
  readonly queries: QueryContext
  readonly clock: Clock
}

/** Subscribers by service name. A change wakes only those of its service. */
export class Watches implements Observer {
  readonly sources: WatchSources
  readonly counts = new WatchCounts()
  readonly #byName = new ChurnMap<string, Map<string, Subscribers>>()
  #closed = false

  constructor(sources: WatchSources) {
    this.sources = sources
  }

  /** Number of subscribers. */
  get size(): number {
    let size = 0
    for (const groups of this.#byName.values())
      for (const subscribers of groups.values()) size += subscribers.size
    return size
  }

  /** How long the slowest subscriber has been late, ms. */
  get lateMs(): number {
    const now = this.sources.clock.now()
    let since = now
    for (const groups of this.#byName.values())
      for (const subscribers of groups.values()) since = Math.min(since, subscribers.lateSince)
    return now - since
  }

  get closed(): boolean {
    return this.#closed
  }

  /** The subscribers with the same query. Add one at once: the group is deleted when its last subscriber leaves. */
  subscribersOf(query: Query): Subscribers {
    const key = keyOf(query)
    let groups = this.#byName.get(query.name)
    if (groups === undefined) {
      groups = new Map()
      this.#byName.set(query.name, groups)
    }
    return groups.getOrInsertComputed(key, () => {
      const emptied = (): void => this.#drop(query.name, key)
      return new Subscribers(this.#makeView(query), this.sources.clock, this.counts, emptied)
    })
  }

  /** The view shared by subscribers with this query, or a temporary one. */
  viewOf(query: Query): ServiceView {
    return this.#byName.get(query.name)?.get(keyOf(query))?.view ?? this.#makeView(query)
  }

  /** Wakes the subscribers whose snapshots may have changed. */
  observe(steps: readonly Step[]): void {
    if (this.#byName.size === 0) return
    const isAll = steps.some(({ kind }) => kind === 'degraded' || kind === 'restored' || kind === 'host')
    for (const name of isAll ? this.#byName.keys() : changedNames(steps))
      for (const subscribers of this.#byName.get(name)?.values() ?? []) subscribers.changed()
  }

  /** Delivers the last snapshot to all subscribers, and ends them. */
  close(): void {
    this.#closed = true
    for (const groups of this.#byName.values()) {
      for (const subscribers of [...groups.values()]) subscribers.close()
    }
  }

  #makeView(query: Query): ServiceView {
    return new ServiceView(query, this.sources.index, this.sources.epoch)
  }

  #drop(name: string, key: string): void {
    const groups = this.#byName.get(name)
    groups?.delete(key)
    if (groups?.size === 0) this.#byName.delete(name)
  }
}

/** A number for each schema, because a schema has no text. */
const schemaNumbers = new WeakMap<MetadataSchema, number>()
let schemaCount = 0

/** Equal for queries with the same result for one service. */
function keyOf(query: Query): string {
  const { text, node, function: fn, state, capability, metadata = [], schema, prerelease, maxStaleMs } = query
  if (schema !== undefined && !schemaNumbers.has(schema)) schemaNumbers.set(schema, ++schemaCount)
  const schemaNumber = schema && schemaNumbers.get(schema)
  return JSON.stringify([
    text,
    node,
    fn,
    state,
    capability,
    [...metadata],
    schemaNumber,
    prerelease,
    maxStaleMs,
  ])
}

import type { NodeId } from '../../core/frame.ts'
import type { Clock, Timer } from '../../tracker/ports.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { Instance } from '../types.ts'
import type { EntriesByName } from './incoming-services.ts'
import type { Records, ServiceChange } from './service-changes.ts'
import { ServiceRecord } from './service-record.ts'

/** The services of one snapshot that are visible, but not merged yet. */
interface Batch {
  readonly node: NodeId
  readonly byName: EntriesByName
  readonly revision: number
}

/** A snapshot with at least this many names is merged later. One name takes up to 0.7 µs, mostly to grow the map. */
const DEFER_FROM = 1_000
/** Pause after a snapshot, ms. More may follow, and a new node should have them all first. */
const MERGE_AFTER_MS = 1_000
/** Further snapshots do not prolong the pause, because each batch slows down the search for an unknown name. */
const MAX_WAITING_BATCHES = 16
const NAMES_PER_TURN = 4_000

/**
 * The record of each service, by name.
 *
 * The names of a large snapshot are merged later and in steps, so that they do not block the event loop. Readers do not notice
 * that: a name is merged as soon as somebody asks for it. A name that is merged is in no batch.
 */
export class RecordTable {
  readonly #clock: Clock
  readonly #toInstance: (entry: ServiceEntry) => Instance
  readonly #merged: Records = new Map()
  /** Oldest first. */
  #batches: Batch[] = []
  #timer: Timer | undefined

  constructor(clock: Clock, toInstance: (entry: ServiceEntry) => Instance) {
    this.#toInstance = toInstance
    this.#clock = clock
  }

  /** Undefined for a name without instances. */
  get(name: string): ServiceRecord | undefined {
    return this.#merged.get(name) ?? this.#merge(name)
  }

  /** The record, if somebody may have read it. Only such a record can have prepared answers. */
  peek(name: string): ServiceRecord | undefined {
    return this.#merged.get(name)
  }

  /** The records that somebody may have read. */
  peekAll(): IterableIterator<ServiceRecord> {
    return this.#merged.values()
  }

  /** All records, in no particular order. */
  all(): IterableIterator<ServiceRecord> {
    this.#mergeSome(Infinity)
    return this.#merged.values()
  }

  /** A map to edit. It has the records of all services that these changes are about. */
  forChanges(changes: readonly ServiceChange[]): Records {
    if (this.#batches.length > 0) for (const { entry } of changes) this.get(entry.key)
    return this.#merged
  }

  /** Makes the services of a snapshot visible, and keeps the map. Cost: one search for each name of the smaller map. */
  add(node: NodeId, byName: EntriesByName, revision: number): void {
    const batch = { node, byName, revision }
    if (byName.size < DEFER_FROM) {
      for (const name of byName.keys()) this.#take(batch, name, this.get(name))
      return
    }
    // A selector keeps its record, and does not ask this table again. So merged records must change now.
    const smaller = byName.size < this.#merged.size ? byName : this.#merged
    for (const name of smaller.keys()) {
      const known = this.#merged.get(name)
      if (known !== undefined) this.#take(batch, name, known)
    }
    this.#batches.push(batch)
    if (this.#batches.length > MAX_WAITING_BATCHES) return
    this.#timer?.cancel()
    this.#timer = this.#clock.setTimer(() => this.#mergeInSteps(), MERGE_AFTER_MS)
  }

  clear(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#batches = []
    this.#merged.clear()
  }

  #mergeInSteps(): void {
    this.#mergeSome(NAMES_PER_TURN)
    this.#timer = this.#batches.length > 0 ? this.#clock.setTimer(() => this.#mergeInSteps(), 0) : undefined
  }

  #mergeSome(limit: number): void {
    let count = 0
    for (let batch = this.#batches[0]; batch !== undefined; batch = this.#batches[0]) {
      for (const name of batch.byName.keys()) {
        if (count++ === limit) return
        this.#merge(name)
      }
      this.#batches.shift()
    }
  }

  /** Merges a name that is not merged yet. Cost: one search in each batch. */
  #merge(name: string): ServiceRecord | undefined {
    let record: ServiceRecord | undefined
    for (const batch of this.#batches) record = this.#take(batch, name, record)
    return record
  }

  /** Moves the instances of a name from a batch to its merged record, which is `known` or new. Returns that record. */
  #take(
    { node, byName, revision }: Batch,
    name: string,
    known: ServiceRecord | undefined,
  ): ServiceRecord | undefined {
    const entries = byName.get(name)
    if (entries === undefined) return known
    byName.delete(name)
    const record = known ?? new ServiceRecord(this.#toInstance)
    record.edit(node, { replaced: undefined, added: Array.isArray(entries) ? entries : [entries] }, revision)
    if (known === undefined) this.#merged.set(name, record)
    return record
  }
}

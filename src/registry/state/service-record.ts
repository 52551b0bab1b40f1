import type { NodeId } from '../../core/frame.ts'
import type { LookupHit } from '../api/lookups.ts'
import { isReady, type ServiceEntry } from '../definition/instance.ts'
import { compareVersions } from '../versions/version.ts'

/** Changes of one service by one node. */
export interface RecordEdit {
  /**
   * New entry by ref; undefined: the instance is gone. The ref is enough, because entries of two incarnations of a
   * node never exist at the same time.
   */
  replaced: Map<number, ServiceEntry | undefined> | undefined
  /** The record may reorder this array. */
  readonly added: ServiceEntry[]
}

/** An entry of a service that lookups read. */
export interface Slot {
  readonly entry: ServiceEntry
  /** Orders the entries of one version. */
  readonly rank: number
  /** Made on first use. See `ServiceIndex.hitOf`. */
  hit: LookupHit | undefined
}

/** One slot came, went, or took the place of another. */
export interface SlotEdit {
  readonly edition: number
  readonly before: Slot | undefined
  readonly after: Slot | undefined
}

/** What a record keeps from its first lookup on. */
interface Readers {
  /** At the index of their entry. */
  slots: Slot[]
  nextRank: number
  /** All edits after the edition `since`, oldest first. */
  readonly edits: SlotEdit[]
  since: number
}

/**
 * Smaller arrays are copied to their exact size. A growing array reserves 17 more places, which would triple the
 * memory of a small service.
 */
const TRIM_BELOW = 64

/** A reader that has missed more edits than this, or more than one for so many entries, reads all entries again. */
const MAX_EDITS = 256
const ENTRIES_PER_EDIT = 4

/**
 * The instances of one service: highest version first; within a version, the longest known first. Versions that
 * differ only in build metadata are equal.
 */
export class ServiceRecord {
  /** A single entry gets its list when somebody reads it. Most names are never read, and a list takes 56 bytes. */
  #stored: ServiceEntry | ServiceEntry[] | undefined
  #readers: Readers | undefined
  #edition = 0
  #changedAt = 0
  #ready = 0

  /** See `ServiceIndex.editionOf`. */
  get edition(): number {
    return this.#edition
  }

  /** Revision of the registry at the last change of an instance. */
  get changedAt(): number {
    return this.#changedAt
  }

  /** Number of ready instances. */
  get ready(): number {
    return this.#ready
  }

  get size(): number {
    return this.#stored === undefined ? 0 : Array.isArray(this.#stored) ? this.#stored.length : 1
  }

  get #entries(): ServiceEntry[] {
    const stored = this.#stored
    return Array.isArray(stored) ? stored : (this.#stored = stored === undefined ? [] : [stored])
  }

  /** Read it at once: the next change modifies the array. */
  get entries(): readonly ServiceEntry[] {
    return this.#entries
  }

  /** One for each of `entries`. Read it at once, too. */
  get slots(): readonly Slot[] {
    this.#readers ??= {
      slots: this.#entries.map((entry, rank) => ({ entry, rank, hit: undefined })),
      nextRank: this.size,
      edits: [],
      since: this.#edition,
    }
    return this.#readers.slots
  }

  /** The answer that lookups have made for the entry at this index, if any. */
  knownHit(at: number): LookupHit | undefined {
    return this.#readers?.slots[at]?.hit
  }

  /** What has happened to `slots` after this edition. Undefined: that is not known, or it is not all that has changed. */
  editsAfter(edition: number): readonly SlotEdit[] | undefined {
    if (this.#readers === undefined || edition < this.#readers.since) return undefined
    const { edits } = this.#readers
    return edits.slice(edits.findLastIndex((edit) => edit.edition <= edition) + 1)
  }

  /** Lookups judge the same entries differently from this edition on. */
  touch(edition: number): void {
    this.#edition = edition
    if (this.#readers !== undefined) this.#readers.since = edition
  }

  /** Cost: at most one pass over the list. */
  edit(node: NodeId, { replaced, added }: RecordEdit, revision: number, edition: number): void {
    this.#edition = edition
    this.#changedAt = revision
    for (const entry of added) if (isReady(entry)) this.#ready++
    const newEntries = replaced === undefined ? added : added.concat(this.#replace(node, replaced))
    const [only] = newEntries
    if (only === undefined) return
    if (this.#stored === undefined && newEntries.length === 1) {
      this.#stored = only
      return
    }
    if (newEntries.length === 1) this.#insert(only)
    else this.#merge(newEntries)
    if (this.#entries.length < TRIM_BELOW) this.#stored = this.#entries.slice()
  }

  /** Returns the entries with a new version: they have to move. */
  #replace(node: NodeId, replaced: Map<number, ServiceEntry | undefined>): ServiceEntry[] {
    const entries = this.#entries
    const slots = this.#readers?.slots
    const moved: ServiceEntry[] = []
    let read = firstWithin(entries, [...replaced.keys()])
    let kept = read
    for (let left = replaced.size; left > 0; read++) {
      let entry = entries[read]
      if (entry === undefined) break
      let slot = slots?.[read]
      if (entry.node === node && replaced.has(entry.ref)) {
        left--
        const next = replaced.get(entry.ref)
        this.#ready += Number(next !== undefined && isReady(next)) - Number(isReady(entry))
        const stays = next !== undefined && byVersion(next, entry) === 0
        if (next !== undefined && !stays) moved.push(next)
        slot = this.#editSlot(slot, stays ? next : undefined)
        if (!stays) continue
        entry = next
      }
      if (slots !== undefined && slot !== undefined) slots[kept] = slot
      entries[kept++] = entry
    }
    // Everything after the last change moves up as one block.
    entries.splice(kept, read - kept)
    slots?.splice(kept, read - kept)
    return moved
  }

  #insert(entry: ServiceEntry): void {
    const at = this.#endOf(entry)
    this.#entries.splice(at, 0, entry)
    const slot = this.#editSlot(undefined, entry)
    if (slot !== undefined) this.#readers?.slots.splice(at, 0, slot)
  }

  #merge(added: ServiceEntry[]): void {
    const places = added.sort(byVersion).map((entry) => this.#endOf(entry))
    if (this.#readers !== undefined) {
      const slots = added.flatMap((entry) => this.#editSlot(undefined, entry) ?? [])
      this.#readers.slots = merged(this.#readers.slots, slots, places)
    }
    this.#stored = merged(this.#entries, added, places)
  }

  /** Notes an edit, and returns the new slot. Does nothing before the first lookup. */
  #editSlot(before: Slot | undefined, entry: ServiceEntry | undefined): Slot | undefined {
    const readers = this.#readers
    if (readers === undefined) return undefined
    const after = entry && { entry, rank: before?.rank ?? readers.nextRank++, hit: undefined }
    readers.edits.push({ edition: this.#edition, before, after })
    while (readers.edits.length > Math.min(MAX_EDITS, this.size / ENTRIES_PER_EDIT))
      readers.since = Math.max(readers.since, readers.edits.shift()?.edition ?? 0)
    return after
  }

  /** Index after the last entry of an equal or higher version. */
  #endOf(added: ServiceEntry): number {
    return firstIndex(this.#entries, (entry) => byVersion(entry, added) > 0)
  }
}

/** Order: highest version first. */
const byVersion = (a: ServiceEntry, b: ServiceEntry): number =>
  compareVersions(b.meta.version, a.meta.version)

/** Where a slot is, or belongs, in a list that has the order of its record. */
export const placeOf = (slots: readonly Slot[], { entry, rank }: Slot): number =>
  firstIndex(slots, (other) => (byVersion(other.entry, entry) || other.rank - rank) >= 0)

/** Index of the first entry that may have one of these refs. To compare numbers is much faster than to ask a map. */
function firstWithin(entries: readonly ServiceEntry[], refs: readonly number[]): number {
  const lowest = refs.reduce((a, b) => Math.min(a, b))
  const highest = refs.reduce((a, b) => Math.max(a, b))
  return Math.max(
    0,
    entries.findIndex(({ ref }) => ref >= lowest && ref <= highest),
  )
}

/** Binary search. `isBehind` must be true for all items after the first one for which it is. */
function firstIndex<Item>(items: readonly Item[], isBehind: (item: Item) => boolean): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBehind(items[middle] as Item)) high = middle
    else low = middle + 1
  }
  return low
}

/** A new list, with each added item before the index in `places`. These must not fall. */
function merged<Item>(items: readonly Item[], added: readonly Item[], places: readonly number[]): Item[] {
  const all: Item[] = []
  for (let at = 0, next = 0; at <= items.length; at++) {
    while (places[next] === at) all.push(added[next++] as Item)
    if (at < items.length) all.push(items[at] as Item)
  }
  return all
}

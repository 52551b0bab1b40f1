import type { List } from '../../base/block-list.ts'
import type { NodeId } from '../../core/frame.ts'
import type { LookupHit } from '../api/lookups.ts'
import { isReady, type ServiceEntry } from '../definition/instance.ts'
import { compareVersions } from '../versions/version.ts'
import { EntryPlaces } from './entry-places.ts'

/** Changes of one service by one node. */
export interface RecordEdit {
  /**
   * New entry by ref; undefined: the instance is gone. The ref is enough, because entries of two incarnations of a
   * node never exist at the same time.
   */
  replaced: Map<number, ServiceEntry | undefined> | undefined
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
  slots: (Slot | undefined)[]
  nextRank: number
  /** All edits after the edition `since`, oldest first. */
  readonly edits: SlotEdit[]
  since: number
}

/** What edits have left to do before the list can be read. */
interface Disorder {
  holes: number
  isUnsorted: boolean
  /** The last entry that was put at the end. */
  last: ServiceEntry | undefined
  readonly places: EntryPlaces
}

/**
 * Smaller lists are put in order at once, and copied to their exact size. A growing array reserves 17 more places, which would triple the
 * memory of a small service.
 */
const TRIM_BELOW = 64

/** A reader that has missed more edits than this, or more than one for so many entries, reads all entries again. */
const MAX_EDITS = 256
const ENTRIES_PER_EDIT = 4

/**
 * The instances of one service: highest version first; within a version, the longest known first. Versions that
 * differ only in build metadata are equal.
 *
 * An edit moves no entry: it leaves a hole, or adds at the end. The next reader of the whole list puts it in order.
 */
export class ServiceRecord {
  /** A single entry gets its list when somebody reads it. Most names are never read, and a list takes 56 bytes. */
  #stored: ServiceEntry | (ServiceEntry | undefined)[] | undefined
  #disorder: Disorder | undefined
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
    if (!Array.isArray(this.#stored)) return this.#stored === undefined ? 0 : 1
    return this.#stored.length - (this.#disorder?.holes ?? 0)
  }

  get #entries(): (ServiceEntry | undefined)[] {
    const stored = this.#stored
    return Array.isArray(stored) ? stored : (this.#stored = stored === undefined ? [] : [stored])
  }

  /** Read it at once: the next change modifies the array. */
  get entries(): readonly ServiceEntry[] {
    this.#tidy()
    return this.#entries as ServiceEntry[]
  }

  /** One for each of `entries`. Read it at once, too. */
  get slots(): readonly Slot[] {
    const { entries } = this
    this.#readers ??= {
      slots: entries.map((entry, rank) => ({ entry, rank, hit: undefined })),
      nextRank: this.size,
      edits: [],
      since: this.#edition,
    }
    return this.#readers.slots as Slot[]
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

  /** Cost: proportional to the edit, on average. */
  edit(node: NodeId, { replaced, added }: RecordEdit, revision: number, edition: number): void {
    this.#edition = edition
    this.#changedAt = revision
    for (const entry of added) if (isReady(entry)) this.#ready++
    if (this.#stored === undefined && added.length === 1) {
      this.#stored = added[0]
      return
    }
    const entries = this.#entries
    const disorder = (this.#disorder ??= {
      holes: 0,
      isUnsorted: false,
      last: entries.at(-1),
      places: new EntryPlaces(entries),
    })
    const moved = replaced === undefined ? [] : this.#replace(node, replaced, disorder)
    for (const entry of added.concat(moved).sort(byVersion)) {
      disorder.isUnsorted ||= byVersion(disorder.last ?? entry, entry) > 0
      disorder.last = entry
      entries.push(entry)
      this.#readers?.slots.push(this.#editSlot(undefined, entry))
    }
    if (this.size < Math.max(TRIM_BELOW, disorder.holes)) this.#tidy()
  }

  /** Returns the entries with a new version: they have to move. */
  #replace(
    node: NodeId,
    replaced: Map<number, ServiceEntry | undefined>,
    disorder: Disorder,
  ): ServiceEntry[] {
    const entries = this.#entries
    const slots = this.#readers?.slots
    const moved: ServiceEntry[] = []
    const places = [...replaced.keys()].map((ref) => disorder.places.find(node, ref))
    for (const at of places.sort((a, b) => a - b)) {
      const entry = entries[at]
      if (entry === undefined) continue
      const next = replaced.get(entry.ref)
      this.#ready += Number(next !== undefined && isReady(next)) - Number(isReady(entry))
      const stays = next !== undefined && byVersion(next, entry) === 0
      if (next !== undefined && !stays) moved.push(next)
      entries[at] = stays ? next : undefined
      if (slots !== undefined) slots[at] = this.#editSlot(slots[at], entries[at])
      if (!stays) disorder.holes++
    }
    return moved
  }

  #tidy(): void {
    const disorder = this.#disorder
    if (disorder === undefined) return
    this.#disorder = undefined
    this.#stored = tidied(this.#entries, disorder, byVersion)
    if (this.#readers !== undefined)
      this.#readers.slots = tidied(this.#readers.slots, disorder, (a, b) => byVersion(a.entry, b.entry))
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
}

/** Order: highest version first. */
const byVersion = (a: ServiceEntry, b: ServiceEntry): number =>
  compareVersions(b.meta.version, a.meta.version)

/** Where a slot is, or belongs, in a list that has the order of its record. */
export const placeOf = (slots: List<Slot>, { entry, rank }: Slot): number =>
  firstIndex(slots, (other) => (byVersion(other.entry, entry) || other.rank - rank) >= 0)

/** Binary search. `isBehind` must be true for all items after the first one for which it is. */
function firstIndex<Item>(items: List<Item>, isBehind: (item: Item) => boolean): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBehind(items.at(middle) as Item)) high = middle
    else low = middle + 1
  }
  return low
}

/** The sort is stable, so the longest known entry of a version stays its first. */
function tidied<Item>(
  items: (Item | undefined)[],
  { holes, isUnsorted }: Disorder,
  order: (a: Item, b: Item) => number,
): Item[] {
  const dense = holes === 0 ? (items as Item[]) : items.filter((item) => item !== undefined)
  if (isUnsorted) dense.sort(order)
  return dense.length < TRIM_BELOW ? dense.slice() : dense
}

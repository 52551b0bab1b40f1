import type { NodeId } from '../../core/frame.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { Instance } from '../api/types.ts'
import type { LookupHit } from '../api/lookups.ts'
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

/**
 * Smaller arrays are copied to their exact size. A growing array reserves 17 more places, which would triple the
 * memory of a small service.
 */
const TRIM_BELOW = 64

/**
 * The instances of one service: highest version first; within a version, the longest known first. Versions that
 * differ only in build metadata are equal.
 */
export class ServiceRecord {
  readonly #toInstance: (entry: ServiceEntry) => Instance
  /** A single entry gets its list when somebody reads it. Most names are never read, and a list takes 56 bytes. */
  #stored: ServiceEntry | ServiceEntry[] | undefined
  /** Prepared answers, at the index of their entry. */
  #hits: (LookupHit | undefined)[] | undefined
  #revision = 0
  #changedAt = 0

  constructor(toInstance: (entry: ServiceEntry) => Instance) {
    this.#toInstance = toInstance
  }

  /** Rises with every change, so that cached results can be checked. */
  get revision(): number {
    return this.#revision
  }

  /** Revision of the registry at the last change of an instance. */
  get changedAt(): number {
    return this.#changedAt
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

  /**
   * The answer of a lookup that selects the instance at this index. It is shared until the instance, or `degraded`,
   * changes.
   */
  hit(at: number, degraded: boolean): LookupHit {
    // Full length from the start: V8 turns an array into a hash table when it is written far beyond its end.
    this.#hits ??= new Array<LookupHit | undefined>(this.#entries.length)
    let hit = this.#hits[at]
    if (hit?.degraded !== degraded) {
      hit = Object.freeze<LookupHit>({ ok: true, service: this.instance(at), stale: false, degraded })
      this.#hits[at] = hit
    }
    return hit
  }

  /** The instance at this index. A new object is not cached. */
  instance(at: number): Instance {
    const entry = this.#entries[at]
    if (entry === undefined) throw new RangeError(`no instance at ${at} of ${this.#entries.length}`)
    return this.#hits?.[at]?.service ?? this.#toInstance(entry)
  }

  /** Drops the prepared answers. */
  invalidate(): void {
    this.#revision++
  }

  /** Cost: at most one pass over the list. */
  edit(node: NodeId, { replaced, added }: RecordEdit, revision: number): void {
    this.#revision++
    this.#changedAt = revision
    const newEntries = replaced === undefined ? added : added.concat(this.#replace(node, replaced))
    const [only] = newEntries
    if (only === undefined) return
    if (this.size === 0 && newEntries.length === 1) {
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
    const hits = this.#hits
    const moved: ServiceEntry[] = []
    let read = 0
    let kept = 0
    for (let left = replaced.size; left > 0; read++) {
      const entry = entries[read]
      if (entry === undefined) break
      let next: ServiceEntry | undefined = entry
      if (entry.node === node && replaced.has(entry.ref)) {
        left--
        next = replaced.get(entry.ref)
        if (hits !== undefined) hits[read] = undefined
        if (next !== undefined && byVersion(next, entry) !== 0) {
          moved.push(next)
          next = undefined
        }
      }
      if (next === undefined) continue
      if (next !== entry || kept !== read) entries[kept] = next
      if (hits !== undefined && kept !== read) hits[kept] = hits[read]
      kept++
    }
    // Everything after the last change moves up as one block.
    if (kept < read) {
      entries.splice(kept, read - kept)
      hits?.splice(kept, read - kept)
    }
    return moved
  }

  #insert(newEntry: ServiceEntry): void {
    const at = this.#endOf(newEntry)
    this.#entries.splice(at, 0, newEntry)
    this.#hits?.splice(at, 0, undefined)
  }

  #merge(newEntries: ServiceEntry[]): void {
    const before = this.#entries
    const hitsBefore = this.#hits
    const entries: ServiceEntry[] = []
    const hits: (LookupHit | undefined)[] | undefined = hitsBefore && []
    let from = 0
    const copyTo = (end: number): void => {
      for (; from < end; from++) {
        const entry = before[from]
        if (entry !== undefined) entries.push(entry)
        hits?.push(hitsBefore?.[from])
      }
    }
    for (const newEntry of newEntries.sort(byVersion)) {
      copyTo(this.#endOf(newEntry))
      entries.push(newEntry)
      hits?.push(undefined)
    }
    copyTo(before.length)
    this.#stored = entries
    this.#hits = hits
  }

  /** Index after the last entry of an equal or higher version. */
  #endOf(newEntry: ServiceEntry): number {
    let low = 0
    let high = this.#entries.length
    while (low < high) {
      const middle = (low + high) >>> 1
      const entry = this.#entries[middle]
      if (entry !== undefined && byVersion(entry, newEntry) <= 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Order: highest version first. */
const byVersion = (a: ServiceEntry, b: ServiceEntry): number =>
  compareVersions(b.meta.version, a.meta.version)

import { ChurnMap } from '../base/churn-map.ts'
import type { Entry } from './frame.ts'

/** The entries of one key. Most keys have a single entry, and a `Set` for each would cost 200 bytes. */
type Slot<V> = Entry<V> | Set<Entry<V>>

interface IndexedTopic<V> {
  readonly keys: ChurnMap<string, Slot<V>>
  /** Number of entries in `keys`. */
  size: number
}

/** Visible entries by topic and key. `add`, `remove` and `replace` cost O(1). */
export class EntryIndex<V> {
  readonly #topics = new ChurnMap<string, IndexedTopic<V>>()

  #indexOf(topic: string): IndexedTopic<V> {
    const known = this.#topics.get(topic)
    if (known !== undefined) return known
    const indexed: IndexedTopic<V> = { keys: new ChurnMap(), size: 0 }
    this.#topics.set(topic, indexed)
    return indexed
  }

  add(entry: Entry<V>): void {
    const indexed = this.#indexOf(entry.topic)
    const { keys } = indexed
    const slot = keys.get(entry.key)
    if (slot === undefined) keys.set(entry.key, entry)
    else if (slot instanceof Set) slot.add(entry)
    else keys.set(entry.key, new Set([slot, entry]))
    indexed.size++
  }

  remove(entry: Entry<V>): void {
    const indexed = this.#topics.get(entry.topic)
    if (indexed === undefined) return
    const { keys } = indexed
    const slot = keys.get(entry.key)
    if (slot === entry) keys.delete(entry.key)
    else if (slot instanceof Set && slot.delete(entry)) {
      // Check the size before iterating: to find its first item, a `Set` walks over all the deleted ones.
      if (slot.size === 1) for (const only of slot) keys.set(entry.key, only)
    } else return
    if (--indexed.size === 0) this.#topics.delete(entry.topic)
  }

  /** Replaces the previous version of an entry. */
  replace(previous: Entry<V>, entry: Entry<V>): void {
    const keys = previous.topic === entry.topic ? this.#topics.get(entry.topic)?.keys : undefined
    if (keys?.get(entry.key) === previous) {
      keys.set(entry.key, entry)
      return
    }
    this.remove(previous)
    this.add(entry)
  }

  /** Entries of a topic. Cost: proportional to the result. */
  list(topic: string): Entry<V>[] {
    const entries: Entry<V>[] = []
    for (const slot of this.#topics.get(topic)?.keys.values() ?? []) {
      if (slot instanceof Set) for (const entry of slot) entries.push(entry)
      else entries.push(slot)
    }
    return entries
  }

  /** Number of entries of a topic. Cost: O(1). */
  count(topic: string): number {
    return this.#topics.get(topic)?.size ?? 0
  }

  /** Number of keys of a topic. Cost: O(1). */
  countKeys(topic: string): number {
    return this.#topics.get(topic)?.keys.size ?? 0
  }

  /** Whether a key has an entry. Cost: O(1). */
  has(topic: string, key: string): boolean {
    return this.#topics.get(topic)?.keys.has(key) ?? false
  }

  /** Entries of a topic and key, at most `limit`. Cost: proportional to the result. */
  getByKey(topic: string, key: string, limit = Infinity): Entry<V>[] {
    const slot = this.#topics.get(topic)?.keys.get(key)
    if (slot === undefined) return []
    if (!(slot instanceof Set)) return [slot]
    if (slot.size <= limit) return [...slot]
    const entries: Entry<V>[] = []
    for (const entry of slot) if (entries.push(entry) >= limit) break
    return entries
  }

  /** Topics with at least one visible entry. */
  topics(): string[] {
    return this.#topics.keys()
  }
}

import type { Entry } from './frame.ts'

/** The entries of one key. Most keys have a single entry, and a `Set` for each would cost 200 bytes. */
type Slot<V> = Entry<V> | Set<Entry<V>>

interface IndexedTopic<V> {
  readonly keys: Map<string, Slot<V>>
  /** Number of entries in `keys`. */
  size: number
}

/** Entries of one topic that are added but not indexed by key yet. */
interface PendingEntries<V> {
  readonly entries: Entry<V>[]
  /** Index of the first entry that is not indexed yet. */
  next: number
}

/** A batch of at least this many entries is indexed later. One entry takes up to 0.5 µs, mostly to grow the map. */
const DEFER_FROM = 1_000

/**
 * Visible entries by topic and key. `add`, `remove` and `replace` cost O(1). Empty topics and keys use no memory.
 *
 * Large batches are indexed in steps (`indexPending`), so that they do not block the event loop. Lookups still find
 * every entry: a lookup in a topic indexes the rest of that topic first.
 */
export class EntryIndex<V> {
  readonly #topics = new Map<string, IndexedTopic<V>>()
  readonly #pending = new Map<string, PendingEntries<V>>()

  add(entry: Entry<V>): void {
    this.#indexTopic(entry.topic)
    this.#insert(this.#indexOf(entry.topic), entry)
  }

  addAll(entries: readonly Entry<V>[]): void {
    if (entries.length < DEFER_FROM) {
      for (const entry of entries) this.add(entry)
      return
    }
    let topic: string | undefined
    let pending: PendingEntries<V> | undefined
    for (const entry of entries) {
      if (pending === undefined || entry.topic !== topic) {
        topic = entry.topic
        pending = this.#pending.get(topic) ?? { entries: [], next: 0 }
        this.#pending.set(topic, pending)
      }
      pending.entries.push(entry)
    }
  }

  /** Indexes up to `limit` pending entries. Returns true while there are more. */
  indexPending(limit: number): boolean {
    let left = limit
    for (const [topic, pending] of this.#pending) {
      const indexed = this.#indexOf(topic)
      const entries = pending.entries.slice(pending.next, pending.next + left)
      for (const entry of entries) this.#insert(indexed, entry)
      pending.next += entries.length
      if (pending.next === pending.entries.length) this.#pending.delete(topic)
      left -= entries.length
      if (left === 0) break
    }
    return this.#pending.size > 0
  }

  #indexTopic(topic: string): void {
    const pending = this.#pending.get(topic)
    if (pending === undefined) return
    this.#pending.delete(topic)
    const indexed = this.#indexOf(topic)
    for (const entry of pending.entries.slice(pending.next)) this.#insert(indexed, entry)
  }

  #indexOf(topic: string): IndexedTopic<V> {
    const known = this.#topics.get(topic)
    if (known !== undefined) return known
    const indexed: IndexedTopic<V> = { keys: new Map(), size: 0 }
    this.#topics.set(topic, indexed)
    return indexed
  }

  #insert(indexed: IndexedTopic<V>, entry: Entry<V>): void {
    const { keys } = indexed
    const slot = keys.get(entry.key)
    if (slot === undefined) keys.set(entry.key, entry)
    else if (slot instanceof Set) slot.add(entry)
    else keys.set(entry.key, new Set([slot, entry]))
    indexed.size++
  }

  remove(entry: Entry<V>): void {
    this.#indexTopic(entry.topic)
    const indexed = this.#topics.get(entry.topic)
    if (indexed === undefined) return
    const { keys } = indexed
    const slot = keys.get(entry.key)
    if (slot === entry) keys.delete(entry.key)
    else if (slot instanceof Set && slot.delete(entry)) {
      // The size comes first: to find its first item, a set walks over the deleted ones.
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
    this.#indexTopic(topic)
    const entries: Entry<V>[] = []
    for (const slot of this.#topics.get(topic)?.keys.values() ?? []) {
      if (slot instanceof Set) for (const entry of slot) entries.push(entry)
      else entries.push(slot)
    }
    return entries
  }

  /** Number of entries of a topic. Cost: O(1). */
  count(topic: string): number {
    const pending = this.#pending.get(topic)
    const waiting = pending === undefined ? 0 : pending.entries.length - pending.next
    return (this.#topics.get(topic)?.size ?? 0) + waiting
  }

  /** Number of keys of a topic. Cost: O(1). */
  countKeys(topic: string): number {
    this.#indexTopic(topic)
    return this.#topics.get(topic)?.keys.size ?? 0
  }

  /** Whether a key has an entry. Cost: O(1). */
  has(topic: string, key: string): boolean {
    this.#indexTopic(topic)
    return this.#topics.get(topic)?.keys.has(key) ?? false
  }

  /** Entries of a topic and key, at most `limit`. Cost: proportional to the result. */
  getByKey(topic: string, key: string, limit = Infinity): Entry<V>[] {
    this.#indexTopic(topic)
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
    return [...new Set([...this.#topics.keys(), ...this.#pending.keys()])]
  }
}

import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { EntryUpdate } from '../types.ts'
import type { TopicChange } from './types.ts'

/**
 * Merges the changes that a `for await` loop has not read yet. However many changes there were, it holds at most the entries that the
 * loop has already read (those that it "knows") and the present ones.
 */
export class UnreadChanges {
  readonly #topic: string
  /** Entries that the loop knows, and that are gone. */
  readonly #gone = new Set<Entry<Json>>()
  /** Present entries that the loop does not know, each with the earlier version that it knows. */
  readonly #unknown = new Map<Entry<Json>, Entry<Json> | undefined>()
  #isInitial = false

  constructor(topic: string) {
    this.#topic = topic
  }

  add({ initial, leaves, updates, joins }: TopicChange): void {
    this.#isInitial ||= initial
    for (const entry of leaves) {
      const known = this.#knownVersionOf(entry)
      if (known !== undefined) this.#gone.add(known)
    }
    for (const { entry, previous } of updates) this.#unknown.set(entry, this.#knownVersionOf(previous))
    // A node that was down comes back with the same entry objects. If the loop has not read their leave yet, leave and join cancel out.
    for (const entry of joins) if (!this.#gone.delete(entry)) this.#unknown.set(entry, undefined)
  }

  /** Returns all unread changes as one. Undefined if they change nothing. */
  take(): TopicChange | undefined {
    const initial = this.#isInitial
    if (!initial && this.#gone.size === 0 && this.#unknown.size === 0) return undefined
    const leaves = [...this.#gone]
    const updates: EntryUpdate[] = []
    const joins: Entry<Json>[] = []
    for (const [entry, previous] of this.#unknown) {
      if (previous === undefined) joins.push(entry)
      else updates.push({ entry, previous })
    }
    this.clear()
    return { topic: this.#topic, initial, leaves, updates, joins }
  }

  clear(): void {
    this.#isInitial = false
    this.#gone.clear()
    this.#unknown.clear()
  }

  /** Forgets an entry that is replaced or removed. Returns the version of it that the loop knows, if any. */
  #knownVersionOf(entry: Entry<Json>): Entry<Json> | undefined {
    const earlier = this.#unknown.get(entry)
    return this.#unknown.delete(entry) ? earlier : entry
  }
}

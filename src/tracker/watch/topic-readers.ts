import { ChurnMap } from '../../base/churn-map.ts'
import { queueMicrotask } from '../../base/timers.ts'
import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { EventQueue } from '../../base/emitter.ts'
import type { Diff, EntryUpdate } from '../types.ts'
import type { TopicChange } from './types.ts'

/** A listener or a loop. Its methods must not throw. */
export interface Reader {
  changed(change: TopicChange): void
  /** The tracker has closed. */
  ended(): void
}

interface GrowingChange extends TopicChange {
  readonly leaves: Entry<Json>[]
  readonly updates: EntryUpdate[]
  readonly joins: Entry<Json>[]
}

/** The readers of each topic. Splits a diff by topic, so that it wakes only the readers of its topics. */
export class TopicReaders {
  readonly #readers = new ChurnMap<string, Set<Reader>>()
  readonly #list: (topic: string) => Entry<Json>[]
  readonly #events: EventQueue
  #isClosed = false

  /** @param events - the queue in which `deliver` runs. A reader that writes is not called again before it returns */
  constructor(list: (topic: string) => Entry<Json>[], events: EventQueue) {
    this.#events = events
    this.#list = list
  }

  /** Gives a reader the entries of a topic, and then each change. Returns a function that ends this. */
  add(topic: string, reader: Reader): () => void {
    let isRemoved = false
    // Waits for a microtask, because the caller may be a listener of an event. The list could then already include changes whose diffs
    // are still queued, and the reader would get those changes twice.
    queueMicrotask(() => {
      if (isRemoved) return
      const joins = this.#list(topic)
      const isClosed = this.#isClosed
      if (!isClosed) this.#readers.set(topic, (this.#readers.get(topic) ?? new Set<Reader>()).add(reader))
      this.#events.push(() =>
        reader.changed(frozen({ topic, initial: true, leaves: [], updates: [], joins })),
      )
      if (isClosed) reader.ended()
    })
    return () => {
      isRemoved = true
      const readers = this.#readers.get(topic)
      if (readers?.delete(reader) === true && readers.size === 0) this.#readers.delete(topic)
    }
  }

  /** Cost: proportional to the diff, and to the readers of its topics. */
  deliver({ leaves, updates, joins }: Diff): void {
    if (this.#readers.size === 0) return
    const changes = new Map<string, GrowingChange>()
    for (const entry of leaves) this.#changeOf(changes, entry.topic)?.leaves.push(entry)
    for (const update of updates) this.#changeOf(changes, update.entry.topic)?.updates.push(update)
    for (const entry of joins) this.#changeOf(changes, entry.topic)?.joins.push(entry)
    for (const [topic, growing] of changes) {
      const change = frozen(growing)
      for (const reader of this.#readers.get(topic) ?? []) reader.changed(change)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const readers of this.#readers.values()) for (const reader of readers) reader.ended()
    this.#readers.clear()
  }

  /** Undefined if the topic has no readers. */
  #changeOf(changes: Map<string, GrowingChange>, topic: string): GrowingChange | undefined {
    let change = changes.get(topic)
    if (change === undefined && this.#readers.has(topic)) {
      change = { topic, initial: false, leaves: [], updates: [], joins: [] }
      changes.set(topic, change)
    }
    return change
  }
}

/** All readers of a topic receive the same object. */
function frozen(change: TopicChange): TopicChange {
  for (const list of [change.leaves, change.updates, change.joins]) Object.freeze(list)
  return Object.freeze(change)
}

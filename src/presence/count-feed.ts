import { deliver, type FeedSource, type Listener } from './feed.ts'
import { countMessage } from './messages.ts'
import { Pacer, type Batch } from './pacer.ts'
import type { Turns } from './turns.ts'
import type { PresenceCountMessage } from './types.ts'

/** The subscribers of the count of one topic. Nobody gets the same count twice in a row. */
export class CountFeed {
  readonly #pacer: Pacer
  readonly #followers = new Set<Listener<PresenceCountMessage>>()
  /** The followers that have no count yet. */
  readonly #newcomers = new Set<Listener<PresenceCountMessage>>()
  #lastJson = ''

  constructor(topic: string, source: FeedSource, turns: Turns) {
    this.#pacer = new Pacer(turns, () => this.#batch(topic, source))
  }

  get isEmpty(): boolean {
    return this.#followers.size === 0
  }

  add(listener: Listener<PresenceCountMessage>): void {
    this.#followers.add(listener)
    this.#newcomers.add(listener)
    this.changed()
  }

  remove(listener: Listener<PresenceCountMessage>): void {
    this.#followers.delete(listener)
    this.#newcomers.delete(listener)
  }

  changed(): void {
    this.#pacer.request()
  }

  close(): void {
    this.#pacer.close()
  }

  *#batch(topic: string, source: FeedSource): Batch {
    yield source.firstSync() ?? 0
    const message = countMessage(topic, source.count(topic))
    const listeners = [...(message.json === this.#lastJson ? this.#newcomers : this.#followers)]
    this.#lastJson = message.json
    this.#newcomers.clear()
    yield* deliver(message, listeners, this.#followers)
    return listeners.length
  }
}

import { queueMicrotask } from '../base/timers.ts'
import type { FeedSource, Listener } from './feed.ts'
import type { PresenceMessage } from './types.ts'
import { MultiMap } from './multi-map.ts'
import { TopicFeed } from './topic-feed.ts'
import type { Turns } from './turns.ts'

/** The subscribers who follow some keys of one topic. Each has a feed of its own. */
export class KeyFeeds {
  readonly byKey = new MultiMap<TopicFeed>()
  readonly #topic: string
  readonly #source: FeedSource
  readonly #turns: Turns
  readonly #feeds = new Map<Listener<PresenceMessage>, TopicFeed>()

  constructor(topic: string, source: FeedSource, turns: Turns) {
    this.#topic = topic
    this.#source = source
    this.#turns = turns
  }

  get isEmpty(): boolean {
    return this.#feeds.size === 0
  }

  add(listener: Listener<PresenceMessage>, keys: readonly string[]): void {
    const feed = new TopicFeed(this.#topic, this.#source, this.#turns)
    this.#feeds.set(listener, feed)
    this.#route(feed, keys)
    feed.add(listener)
  }

  remove(listener: Listener<PresenceMessage>): void {
    const feed = this.#feeds.get(listener)
    if (feed === undefined) return
    this.#feeds.delete(listener)
    this.#route(feed, [])
    feed.remove(listener)
    feed.close()
  }

  /** The metas of new keys join, and those of dropped keys leave. */
  setKeys(listener: Listener<PresenceMessage>, keys: readonly string[]): void {
    // The caller may be a listener of an event. Then the metas include changes whose diffs are still to come.
    queueMicrotask(() => {
      const feed = this.#feeds.get(listener)
      if (feed === undefined) return
      const dropped = new Set(feed.keys)
      const added = keys.filter((key) => !dropped.delete(key))
      this.#route(feed, keys)
      const [joins, leaves] = [this.#source.rows(this.#topic, added), this.#source.rows(this.#topic, dropped)]
      if (joins.length + leaves.length > 0) feed.push({ joins, leaves })
    })
  }

  close(): void {
    for (const listener of this.#feeds.keys()) this.remove(listener)
  }

  #route(feed: TopicFeed, keys: readonly string[]): void {
    for (const key of feed.keys ?? []) this.byKey.delete(key, feed)
    for (const key of keys) this.byKey.add(key, feed)
    feed.keys = keys
  }
}

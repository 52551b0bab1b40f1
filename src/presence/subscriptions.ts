import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { Monitor } from '../tracker/monitors/monitor.ts'
import type { Diff } from '../tracker/types.ts'
import type { Change } from './messages.ts'
import type { Row } from './metas.ts'
import { TopicFeed, type FeedSource, type Subscriber } from './topic-feed.ts'
import { Turns } from './turns.ts'

/** The feeds of all topics that have subscribers. */
export class Subscriptions {
  readonly #source: FeedSource
  readonly #turns: Turns
  readonly #feeds = new Map<string, TopicFeed>()
  /** The function that ends each subscription. */
  readonly #ends = new Set<() => void>()

  constructor(source: FeedSource) {
    this.#source = source
    this.#turns = new Turns(source.clock)
  }

  /** Returns a function that ends the subscription. */
  add(topic: string, listener: Subscriber['listener'], until: Monitor | undefined): () => void {
    const feed = this.#feeds.get(topic) ?? new TopicFeed(topic, this.#source, this.#turns)
    const subscriber = { listener }
    const end = (): void => {
      if (!this.#ends.delete(end)) return
      forgetEnd?.()
      feed.remove(subscriber)
      if (!feed.isEmpty) return
      feed.close()
      this.#feeds.delete(topic)
    }
    const forgetEnd = until?.onClose(end)
    this.#ends.add(end)
    this.#feeds.set(topic, feed)
    feed.add(subscriber)
    return end
  }

  /** Gives each feed its part of a diff of the tracker. */
  publish(diff: Pick<Diff, 'joins' | 'updates' | 'leaves'>, rowOf: (entry: Entry<Json>) => Row): void {
    const changes = new Map<TopicFeed, Change>()
    const note = (side: keyof Change, entry: Entry<Json>): void => {
      const feed = this.#feeds.get(entry.topic)
      if (feed === undefined) return
      const change = changes.get(feed) ?? { joins: [], leaves: [] }
      change[side].push(rowOf(entry))
      changes.set(feed, change)
    }
    for (const entry of diff.leaves) note('leaves', entry)
    for (const { previous, entry } of diff.updates) {
      note('leaves', previous)
      note('joins', entry)
    }
    for (const entry of diff.joins) note('joins', entry)
    for (const [feed, change] of changes) feed.push(change)
  }

  close(): void {
    for (const end of this.#ends) end()
    this.#turns.close()
  }
}

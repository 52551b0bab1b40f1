import { ChurnMap } from '../base/churn-map.ts'
import { subscription, type Subscription } from '../base/subscription.ts'
import { inThisContext } from '../base/context.ts'
import { guarded } from '../base/owned-callbacks.ts'
import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { canWrite } from '../tracker/monitors/follow.ts'
import type { MonitorState } from '../tracker/monitors/monitor-state.ts'
import type { Clock } from '../base/time/clock.ts'
import type { Diff } from '../tracker/types.ts'
import { keysOf } from './arguments.ts'
import { CountFeed } from './count-feed.ts'
import type { FeedSource, Listener } from './feed.ts'
import { KeyFeeds } from './key-feeds.ts'
import type { Change } from './messages.ts'
import type { Metas } from './metas.ts'
import { TopicFeed } from './topic-feed.ts'
import { Turns } from './turns.ts'
import type { KeySubscription, PresenceCountMessage, PresenceKey, PresenceMessage } from './types.ts'

interface Feed<Message> {
  readonly isEmpty: boolean
  remove(listener: Listener<Message>): void
  close(): void
}

export interface Subscriber<Message> {
  readonly topic: string
  readonly listener: Listener<Message>
  /** The subscription ends with the first of these. */
  readonly until: readonly MonitorState[]
}

/** The feeds of all topics that have subscribers. Each `add…` returns a function that ends the subscription. */
export class Subscriptions {
  readonly #source: FeedSource
  readonly #turns: Turns
  /** One change can wake thousands of feeds of keys. No room must wait behind them. */
  readonly #keyTurns: Turns
  readonly #lists = new ChurnMap<string, TopicFeed>()
  readonly #keys = new ChurnMap<string, KeyFeeds>()
  readonly #counts = new ChurnMap<string, CountFeed>()
  /** The function that ends each subscription. */
  readonly #ends = new Set<() => void>()

  constructor(source: FeedSource, clock: Clock) {
    this.#source = source
    this.#turns = new Turns(clock)
    this.#keyTurns = new Turns(clock)
  }

  addToList(subscriber: Subscriber<PresenceMessage>): Subscription {
    const { topic } = subscriber
    const feed = this.#lists.get(topic) ?? new TopicFeed(topic, this.#source, this.#turns)
    const { send, end } = this.#open(this.#lists, feed, subscriber)
    feed.add(send)
    return end
  }

  addToKeys(subscriber: Subscriber<PresenceMessage>, keys: readonly string[]): KeySubscription {
    const { topic } = subscriber
    const feeds = this.#keys.get(topic) ?? new KeyFeeds(topic, this.#source, this.#keyTurns)
    const { send, end } = this.#open(this.#keys, feeds, subscriber)
    feeds.add(send, keys)
    return Object.assign(end, { setKeys: (next: Iterable<PresenceKey>) => feeds.setKeys(send, keysOf(next)) })
  }

  addToCount(subscriber: Subscriber<PresenceCountMessage>): Subscription {
    const { topic } = subscriber
    const feed = this.#counts.get(topic) ?? new CountFeed(topic, this.#source, this.#turns)
    const { send, end } = this.#open(this.#counts, feed, subscriber)
    feed.add(send)
    return end
  }

  /** Gives each feed its part of a diff of the tracker. */
  publish(diff: Pick<Diff, 'joins' | 'updates' | 'leaves'>, metas: Metas): void {
    if (this.#ends.size === 0) return
    const changes = new Map<TopicFeed, Change>()
    const note = (side: keyof Change, entry: Entry<Json>): void => {
      this.#counts.get(entry.topic)?.changed()
      const feeds = this.#keys.get(entry.topic)?.byKey.get(entry.key) ?? []
      const list = this.#lists.get(entry.topic)
      if (list !== undefined) feeds.push(list)
      if (feeds.length === 0) return
      const row = metas.rowOf(entry)
      for (const feed of feeds)
        changes.getOrInsertComputed(feed, () => ({ joins: [], leaves: [] }))[side].push(row)
    }
    for (const entry of diff.leaves) note('leaves', entry)
    for (const { previous, entry } of diff.updates) {
      note('leaves', previous)
      note('joins', entry)
    }
    for (const entry of diff.joins) note('joins', entry)
    for (const [feed, change] of changes) feed.push(change, feed.keys === undefined ? 1 : changes.size)
  }

  close(): void {
    for (const end of this.#ends) end()
    this.#turns.close()
    this.#keyTurns.close()
  }

  #open<Message>(
    feeds: ChurnMap<string, Feed<Message>>,
    feed: Feed<Message>,
    { topic, listener, until }: Subscriber<Message>,
  ): { readonly send: Listener<Message>; readonly end: Subscription } {
    const call = guarded(listener, () => end())
    const send = inThisContext((message: Message) => {
      if (until.every(canWrite)) call(message)
      else end()
    })
    const end = (): void => {
      if (!this.#ends.delete(end)) return
      for (const monitor of until) monitor.untie(dependent)
      feed.remove(send)
      if (!feed.isEmpty) return
      feed.close()
      feeds.delete(topic)
    }
    const dependent = { closed: end }
    for (const monitor of until) monitor.tie(dependent)
    this.#ends.add(end)
    feeds.set(topic, feed)
    return { send, end: subscription(end) }
  }
}

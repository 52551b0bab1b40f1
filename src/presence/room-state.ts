import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { PresenceNode } from './node.ts'
import type { Diff } from '../tracker/types.ts'
import { isUserTopic } from './arguments.ts'
import type { FeedSource } from './feed.ts'
import { Metas, type Row } from './metas.ts'
import { MultiMap } from './multi-map.ts'
import { OnlineKeys } from './online-keys.ts'
import type { Presenter } from './presenter.ts'
import { Subscriptions } from './subscriptions.ts'
import type { PresenceCount } from './types.ts'
import { Visits } from './visits.ts'

type Report = (event: 'online' | 'offline', entries: readonly Entry<Json>[]) => void

/** Reads the topics of users from the tracker, and passes their diffs to all that is derived from them. */
export class RoomState {
  readonly metas = new Metas()
  readonly onlineKeys: OnlineKeys
  readonly subscriptions: Subscriptions
  /** Those with `grace`. They also see the last meta of each key that is not offline yet. */
  readonly graceSubscriptions: Subscriptions
  readonly #local: PresenceNode
  readonly #report: Report
  readonly #visits: Visits
  /** Made by the first call of `topicsOf`. */
  #topicsByKey: MultiMap<string> | undefined
  #isClosed = false

  constructor(local: PresenceNode, graceMs: number, presenter: Presenter, report: Report) {
    this.#local = local
    this.#report = report
    this.#visits = new Visits(local, graceMs)
    const sourceOf = (grace: boolean): FeedSource => ({
      rows: (topic, keys) => this.rows(topic, keys, grace),
      count: (topic) => this.count(topic, grace),
      firstSync: () =>
        local.knowledge.has('presence') ? undefined : local.knowledge.wait('presence').then(() => undefined),
      show: (topic, rows) => presenter.show(topic, rows),
      fetch: presenter.fetch,
    })
    this.subscriptions = new Subscriptions(sourceOf(false), local.clock)
    this.graceSubscriptions = new Subscriptions(sourceOf(true), local.clock)
    this.onlineKeys = new OnlineKeys(local, graceMs, (last, wasHeld) => {
      if (wasHeld) this.graceSubscriptions.publish({ joins: [], updates: [], leaves: [last] }, this.metas)
      report('offline', [last])
    })
    for (const topic of this.topics()) this.onlineKeys.apply(local.tracker.list(topic), [])
    local.tracker.on('diff', this.#apply)
  }

  rows(topic: string, keys?: Iterable<string>, grace = false): Row[] {
    const held = grace ? this.onlineKeys.heldIn(topic) : undefined
    const entries =
      keys === undefined
        ? this.#local.tracker.list(topic).concat(Array.from(held?.values() ?? [], ({ entry }) => entry))
        : [...keys].flatMap((key) => held?.get(key)?.entry ?? this.#local.tracker.getByKey(topic, key))
    return entries.map((entry) => this.metas.rowOf(entry))
  }

  count(topic: string, grace = false): PresenceCount {
    const held = grace ? (this.onlineKeys.heldIn(topic)?.size ?? 0) : 0
    return {
      keys: this.#local.countKeys(topic) + held,
      metas: this.#local.tracker.count(topic) + held,
    }
  }

  topics(): string[] {
    return this.#local.tracker.topics().filter(isUserTopic)
  }

  topicsOf(key: string): string[] {
    if (this.#isClosed) return this.topics().filter((topic) => this.#local.has(topic, key))
    if (this.#topicsByKey === undefined) {
      this.#topicsByKey = new MultiMap()
      for (const topic of this.topics()) this.#index(this.#local.tracker.list(topic))
    }
    return this.#topicsByKey.get(key)
  }

  close(): void {
    this.#isClosed = true
    this.#topicsByKey = undefined
    this.#local.tracker.off('diff', this.#apply)
    this.subscriptions.close()
    this.graceSubscriptions.close()
    this.onlineKeys.close()
    this.#visits.close()
  }

  readonly #apply = (diff: Diff): void => {
    // The tracker also calls a listener that was removed during the same event.
    if (this.#isClosed) return
    const [joins, leaves] = [diff.joins.filter(isOfUser), diff.leaves.filter(isOfUser)]
    const updates = diff.updates.filter(({ entry }) => isOfUser(entry))
    const isOwn = diff.node === this.#local.tracker.id && diff.reason === undefined
    for (const { topic, key } of isOwn ? joins : []) {
      const leave = this.onlineKeys.heldIn(topic)?.get(key)
      if (leave !== undefined) this.#visits.returned(leave.at)
    }
    const seen = this.onlineKeys.apply(joins, leaves)
    for (const { previous, entry } of updates) this.metas.link(entry, previous)
    this.subscriptions.publish({ joins, updates, leaves }, this.metas)
    this.graceSubscriptions.publish({ joins: seen.joins, updates, leaves: seen.leaves }, this.metas)
    for (const { previous } of updates) this.metas.forget(previous)
    for (const entry of leaves) this.metas.forget(entry)
    this.#index(joins)
    this.#index(leaves)
    for (const entry of isOwn ? leaves : []) this.#visits.ended(entry)
    this.#report('online', seen.firsts.concat(this.#visits.of(diff).flatMap((entry) => this.#visit(entry))))
  }

  /** Starts the grace of a key anew. Returns the entry if the key was offline. */
  #visit(entry: Entry<Json>): Entry<Json>[] {
    if (this.#local.has(entry.topic, entry.key)) return []
    const came = this.onlineKeys.apply([entry], [])
    // Usually the leave waits for the end of the grace. But if a full node has dropped another entry of the key, no grace starts, and
    // the leave must be sent now.
    for (const { joins, leaves } of [came, this.onlineKeys.apply([], [entry])])
      this.graceSubscriptions.publish({ joins, updates: [], leaves }, this.metas)
    return came.firsts
  }

  #index(entries: readonly Entry<Json>[]): void {
    if (this.#topicsByKey === undefined) return
    for (const { topic, key } of entries) {
      if (this.#local.has(topic, key)) this.#topicsByKey.add(key, topic)
      else this.#topicsByKey.delete(key, topic)
    }
  }
}

const isOfUser = ({ topic }: Entry<Json>): boolean => isUserTopic(topic)

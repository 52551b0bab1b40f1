import type { Clock, Timer } from '../tracker/ports.ts'
import { throwUncaught } from '../tracker/uncaught.ts'
import { diffMessage, stateMessage, type Change, type Fetched } from './messages.ts'
import type { Row } from './metas.ts'
import type { PresenceMessage } from './types.ts'

export interface Subscriber {
  readonly listener: (message: PresenceMessage) => void
}

export interface FeedSource {
  readonly clock: Clock
  /** The metas of a topic now. */
  rows(topic: string): Row[]
  /** Undefined without the option `fetch`. Never rejects: after a failure it resolves with undefined. */
  readonly fetch: ((topic: string, rows: readonly Row[]) => Promise<Fetched | undefined>) | undefined
}

/**
 * The subscribers of one topic. It works in batches, one at a time, and at most one in a turn of the event loop. A batch has
 * the changes since the last one, and the state after them for those who have subscribed since then. So nobody misses a
 * change or gets it twice, however long `fetch` takes.
 */
export class TopicFeed {
  readonly #topic: string
  readonly #source: FeedSource
  /** Those whose state is in the running batch or an earlier one. */
  readonly #followers = new Set<Subscriber>()
  readonly #newcomers = new Set<Subscriber>()
  #changes: Change[] = []
  /** The refs in the last of the changes. */
  readonly #lastRefs = new Set<string>()
  /** Set from the moment that a batch is planned until it is sent. */
  #batch: Timer | undefined

  constructor(topic: string, source: FeedSource) {
    this.#topic = topic
    this.#source = source
  }

  get isEmpty(): boolean {
    return this.#followers.size + this.#newcomers.size === 0
  }

  add(subscriber: Subscriber): void {
    this.#newcomers.add(subscriber)
    this.#plan()
  }

  remove(subscriber: Subscriber): void {
    this.#newcomers.delete(subscriber)
    this.#followers.delete(subscriber)
  }

  /** Changes share a diff unless they touch the same meta, because a client applies all joins before all leaves. */
  push(change: Change): void {
    if (this.#followers.size === 0) return
    const refs = [...change.joins, ...change.leaves].map(({ meta }) => meta.phx_ref)
    const last = this.#changes.at(-1)
    if (last === undefined || refs.some((ref) => this.#lastRefs.has(ref))) {
      this.#changes.push(change)
      this.#lastRefs.clear()
    } else {
      for (const row of change.joins) last.joins.push(row)
      for (const row of change.leaves) last.leaves.push(row)
    }
    for (const ref of refs) this.#lastRefs.add(ref)
    this.#plan()
  }

  /** Call it when the feed is empty. */
  close(): void {
    this.#batch?.cancel()
    this.#changes = []
  }

  #plan(): void {
    this.#batch ??= this.#source.clock.setTimer(() => void this.#send(), 0)
  }

  /** It starts in a timer. Then the tracker has reported all changes that its state contains. */
  async #send(): Promise<void> {
    const topic = this.#topic
    const [followers, newcomers] = [[...this.#followers], [...this.#newcomers]]
    const changes = this.#changes
    const state = newcomers.length === 0 ? [] : this.#source.rows(topic)
    for (const newcomer of newcomers) this.#followers.add(newcomer)
    this.#newcomers.clear()
    this.#changes = []
    this.#lastRefs.clear()

    const { fetch } = this.#source
    const fetched = fetch && (await fetch(topic, [...changes.flatMap(rowsOf), ...state]))

    for (const change of changes) this.#deliver(followers, diffMessage(topic, change, fetched))
    if (newcomers.length > 0) this.#deliver(newcomers, stateMessage(topic, state, fetched))
    this.#batch = undefined
    if (this.#changes.length + this.#newcomers.size > 0) this.#plan()
  }

  #deliver(subscribers: readonly Subscriber[], message: PresenceMessage): void {
    for (const subscriber of subscribers) {
      try {
        if (this.#followers.has(subscriber)) subscriber.listener.call(undefined, message)
      } catch (error) {
        throwUncaught(error)
      }
    }
  }
}

const rowsOf = ({ joins, leaves }: Change): Row[] => [...leaves, ...joins]

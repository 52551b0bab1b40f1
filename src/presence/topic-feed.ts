import type { Clock } from '../tracker/ports.ts'
import { throwUncaught } from '../tracker/uncaught.ts'
import { diffsOf, rowsOf } from './diffs.ts'
import { diffMessage, stateMessage, type Change, type Fetched } from './messages.ts'
import type { Row } from './metas.ts'
import { FREE_SENDS, Pacer, type Batch } from './pacer.ts'
import type { Turns } from './turns.ts'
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

/** Each of these takes about as long as a short send: to build so many metas, and to send so many characters more. */
const ROWS_PER_SEND = 10
const LENGTH_PER_SEND = 8_192

/**
 * The subscribers of one topic. It works in paced batches. A batch has the changes since the last one, and the state after
 * them for those who have subscribed since then. So nobody misses a change or gets it twice, however long a batch takes.
 */
export class TopicFeed {
  readonly #topic: string
  readonly #source: FeedSource
  readonly #pacer: Pacer
  /** Those whose state is in the running batch or an earlier one. */
  readonly #followers = new Set<Subscriber>()
  readonly #newcomers = new Set<Subscriber>()
  #changes: Change[] = []

  constructor(topic: string, source: FeedSource, turns: Turns) {
    this.#topic = topic
    this.#source = source
    this.#pacer = new Pacer(turns, () => this.#batch())
  }

  get isEmpty(): boolean {
    return this.#followers.size + this.#newcomers.size === 0
  }

  add(subscriber: Subscriber): void {
    this.#newcomers.add(subscriber)
    this.#pacer.request()
  }

  remove(subscriber: Subscriber): void {
    this.#newcomers.delete(subscriber)
    this.#followers.delete(subscriber)
  }

  push(change: Change): void {
    if (this.#followers.size === 0) return
    this.#changes.push(change)
    this.#pacer.request()
  }

  /** Call it when the feed is empty. */
  close(): void {
    this.#pacer.close()
    this.#changes = []
  }

  /** It starts in a timer. Then the tracker has reported all changes that its state contains. */
  *#batch(): Batch {
    const topic = this.#topic
    const diffs = diffsOf(this.#changes, FREE_SENDS / this.#followers.size)
    const followers = diffs.length === 0 ? [] : [...this.#followers]
    const newcomers = [...this.#newcomers]
    const state = newcomers.length === 0 ? [] : this.#source.rows(topic)
    for (const newcomer of newcomers) this.#followers.add(newcomer)
    this.#newcomers.clear()
    this.#changes = []

    const rows = [...diffs.flatMap(rowsOf), ...state]
    yield rows.length / ROWS_PER_SEND
    const { fetch } = this.#source
    let fetched: Fetched | undefined
    if (fetch !== undefined) yield fetch(topic, rows).then((result) => (fetched = result))

    for (const diff of diffs) yield* this.#deliver(followers, diffMessage(topic, diff, fetched))
    if (newcomers.length > 0) yield* this.#deliver(newcomers, stateMessage(topic, state, fetched))
    return diffs.length * followers.length + state.length / ROWS_PER_SEND
  }

  *#deliver(
    subscribers: readonly Subscriber[],
    message: PresenceMessage,
  ): Generator<number, void, undefined> {
    const cost = 1 + message.json.length / LENGTH_PER_SEND
    for (const subscriber of subscribers) {
      if (!this.#followers.has(subscriber)) continue
      try {
        subscriber.listener.call(undefined, message)
      } catch (error) {
        throwUncaught(error)
      }
      yield cost
    }
  }
}

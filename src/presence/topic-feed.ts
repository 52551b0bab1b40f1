import { diffsOf, rowsOf } from './diffs.ts'
import { deliver, type FeedSource, type Listener } from './feed.ts'
import { diffMessage, stateMessage, type Change, type Fetched } from './messages.ts'
import type { Row } from './metas.ts'
import { FREE_SENDS, Pacer, type Batch } from './pacer.ts'
import type { Turns } from './turns.ts'
import type { PresenceMessage } from './types.ts'
import { UnfetchedKeys } from './unfetched-keys.ts'

/** To build so many metas, or to look up so many keys, takes about as long as a short send. */
const ROWS_PER_SEND = 10

/**
 * Subscribers who see the same part of a topic. It works in paced batches. A batch has the changes since the last one, and
 * the state after them for those who have subscribed since then. So nobody misses a change or gets it twice, however long a
 * batch takes.
 */
export class TopicFeed {
  /** Undefined for the whole topic. */
  keys: readonly string[] | undefined
  readonly #topic: string
  readonly #source: FeedSource
  readonly #pacer: Pacer
  readonly #unfetched: UnfetchedKeys | undefined
  /** Those whose state is in the running batch or an earlier one. */
  readonly #followers = new Set<Listener<PresenceMessage>>()
  readonly #newcomers = new Set<Listener<PresenceMessage>>()
  #changes: Change[] = []
  /** The most feeds that got one of these changes. */
  #feeds = 1

  constructor(topic: string, source: FeedSource, turns: Turns) {
    this.#topic = topic
    this.#source = source
    this.#pacer = new Pacer(turns, () => this.#batch())
    this.#unfetched = source.fetch && new UnfetchedKeys(turns.clock, () => this.#pacer.request())
  }

  get isEmpty(): boolean {
    return this.#followers.size + this.#newcomers.size === 0
  }

  add(listener: Listener<PresenceMessage>): void {
    this.#newcomers.add(listener)
    this.#pacer.request()
  }

  remove(listener: Listener<PresenceMessage>): void {
    this.#newcomers.delete(listener)
    this.#followers.delete(listener)
  }

  /** @param feeds - how many feeds get a part of this change. Together they keep the pace of one room of that size */
  push(change: Change, feeds = 1): void {
    if (this.#followers.size === 0) return
    this.#changes.push(change)
    this.#feeds = Math.max(this.#feeds, feeds)
    this.#pacer.request()
  }

  /** Call it when the feed is empty. */
  close(): void {
    this.#pacer.close()
    this.#unfetched?.close()
    this.#changes = []
  }

  /** It runs in timers. Then the tracker has reported all changes that its state contains. */
  *#batch(): Batch {
    const [topic, source] = [this.#topic, this.#source]
    yield source.firstSync() ?? 0
    const audience = this.#followers.size * this.#feeds
    const changes = diffsOf(this.#changes, FREE_SENDS / audience)
    const due = this.#takeUnfetched()
    const followers = changes.length + due.length === 0 ? [] : [...this.#followers]
    const newcomers = [...this.#newcomers]
    const present = newcomers.length === 0 ? [] : source.rows(topic, this.keys)
    for (const newcomer of newcomers) this.#followers.add(newcomer)
    this.#newcomers.clear()
    this.#changes = []
    this.#feeds = 1

    // Code of the user runs only from here on, because it may write.
    const show = (rows: Row[]): Row[] => source.show(topic, rows)
    const diffs = changes.map(({ joins, leaves }) => ({ joins: show(joins), leaves: show(leaves) }))
    const [state, again] = [show(present), show(due)]
    const rows = [...diffs.flatMap(rowsOf), ...state, ...again]
    yield (rows.length + newcomers.length * (this.keys?.length ?? 0)) / ROWS_PER_SEND
    const fetched = yield* this.#fetch(rows, rows.length === again.length)
    // A client replaces a meta that joins again, and the fields of its key. It would ignore both in a second state.
    if (again.length > 0 && fetched?.outcome === 'data') diffs.push({ joins: again, leaves: [] })

    for (const diff of diffs) yield* deliver(diffMessage(topic, diff, fetched), followers, this.#followers)
    if (newcomers.length > 0) yield* deliver(stateMessage(topic, state, fetched), newcomers, this.#followers)
    return diffs.length * audience + state.length / ROWS_PER_SEND
  }

  #takeUnfetched(): Row[] {
    const due = this.#unfetched?.takeDue() ?? []
    if (due.length === 0) return []
    const followed = new Set(this.keys ?? due)
    return this.#source.rows(
      this.#topic,
      due.filter((key) => followed.has(key)),
    )
  }

  *#fetch(rows: Row[], isRetry: boolean): Generator<Promise<unknown>, Fetched | undefined, undefined> {
    const { fetch } = this.#source
    if (fetch === undefined || rows.length === 0) return undefined
    let fetched: Fetched | undefined
    yield fetch(this.#topic, rows, isRetry).then((result) => (fetched = result))
    if (fetched?.outcome === 'failed') this.#unfetched?.failed(rows)
    else this.#unfetched?.succeeded()
    return fetched
  }
}

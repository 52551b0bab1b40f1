import { OTHER_COPY } from '../base/copies.ts'
import { inThisContext } from '../base/context.ts'
import type { Entry } from '../core/frame.ts'
import type { Json, JsonInput, JsonObject } from '../core/json.ts'
import { RollcallError } from '../errors.ts'
import { checkString } from '../tracker/arguments.ts'
import { Emitter, EventQueue } from '../tracker/emitter.ts'
import { Tracker, type MetaUpdate } from '../tracker/tracker.ts'
import type { AnyTopics, Diff, MetaOf } from '../tracker/types.ts'
import { argumentError, checkOptions, hasMethods, isRecord } from '../tracker/validation.ts'
import { checkedMeta, checkTopic, isUserTopic, monitorOf } from './arguments.ts'
import { Fetcher } from './fetcher.ts'
import { group, type Fetched } from './messages.ts'
import { Metas, type Row } from './metas.ts'
import { OnlineKeys } from './online-keys.ts'
import { resolvePresenceOptions, type PresenceOptions } from './options.ts'
import { Subscriptions } from './subscriptions.ts'
import type { KeyPresence, PresenceEvents, PresenceMessage, PresenceState } from './types.ts'

export interface SubscribeOptions {
  /** The subscription ends with this: a socket, a monitor, an `AbortSignal`, or whatever else `Monitor.of` follows. */
  readonly until?: object | undefined
}

type MetaIn<Topics, Topic extends string> = MetaOf<
  Topics,
  Topic,
  Readonly<Record<string, JsonInput | undefined>>
>
type MetaOut<Topics, Topic extends string> = MetaOf<Topics, Topic, JsonObject>

/**
 * Who is in which topic, in the form of Phoenix.Presence. A connection is a socket, a monitor, or whatever else `Monitor.of`
 * follows. Its metas leave when it ends.
 *
 * All methods throw `ROLLCALL_INVALID_ARGUMENT` for a topic of the library: one that begins with `$` or `rollcall/`.
 *
 * @typeParam Topics - the type of the metas of each topic, as for `Tracker`
 */
export class Presence<Topics = AnyTopics> extends Emitter<PresenceEvents> {
  readonly #tracker: Tracker
  readonly #metas = new Metas()
  readonly #fetcher: Fetcher | undefined
  readonly #subscriptions: Subscriptions
  readonly #onlineKeys: OnlineKeys
  readonly #events = new EventQueue()
  readonly #onDiff = (diff: Diff): void => this.#apply(diff)
  readonly #onClose = (): void => this.close()
  #isFetchFailing = false
  #closed = false

  /** @internal Use `createPresence`. */
  constructor(tracker: Tracker, options: PresenceOptions) {
    super(['online', 'offline', 'problem', 'close'])
    const { fetch, fetchTimeoutMs, graceMs } = resolvePresenceOptions(options)
    this.#tracker = tracker
    this.#checkOpen()
    this.#fetcher = fetch && new Fetcher(fetch, fetchTimeoutMs, tracker.clock)
    this.#subscriptions = new Subscriptions({
      clock: tracker.clock,
      rows: (topic) => this.#rowsOf(topic),
      fetch: fetch && ((topic, rows) => this.#fetchOrReport(topic, rows)),
    })
    this.#onlineKeys = new OnlineKeys(tracker, graceMs, (last) => this.#report('offline', [last]))
    for (const topic of tracker.topics().filter(isUserTopic)) this.#onlineKeys.join(tracker.list(topic))
    tracker.on('diff', this.#onDiff).on('close', this.#onClose)
  }

  /** True after `close`, and when the node is closing. */
  get closed(): boolean {
    return this.#closed || this.#tracker.closed
  }

  /**
   * Adds a meta of a key to a topic. Returns false and does nothing if the connection has ended, for example while you
   * checked its token.
   *
   * Throws `ROLLCALL_INVALID_META` unless the meta is an object. Otherwise throws as `tracker.track`.
   */
  track<Topic extends string>(
    connection: object,
    topic: Topic,
    key: string,
    meta: MetaIn<Topics, Topic> = {} as MetaIn<Topics, Topic>,
  ): boolean {
    checkTopic(topic)
    checkedMeta(meta)
    const monitor = monitorOf(connection)
    if (monitor.closed) return false
    this.#checkOpen()
    this.#tracker.track(monitor, topic, key, meta as JsonInput)
    return true
  }

  /**
   * Replaces the meta that a connection tracks. `meta` can be a function of the old meta. Returns false and does nothing if
   * the connection has ended. Throws as `track`, and `ROLLCALL_NOT_TRACKED`.
   */
  update<Topic extends string>(
    connection: object,
    topic: Topic,
    key: string,
    meta: MetaUpdate<MetaOut<Topics, Topic>, MetaIn<Topics, Topic>>,
  ): boolean {
    checkTopic(topic)
    const monitor = monitorOf(connection)
    if (monitor.closed) return false
    this.#checkOpen()
    const next = (typeof meta === 'function' ? meta : () => meta) as (old: Json) => JsonInput
    this.#tracker.update(monitor, topic, key, (old) => checkedMeta(next(old)))
    return true
  }

  /** Removes metas of a connection: the one under a topic and key, all in a topic, or all. Does nothing if there are none. */
  untrack(connection: object, topic?: string, key?: string): void {
    if (topic !== undefined) checkTopic(topic)
    this.#tracker.untrack(monitorOf(connection), topic, key)
  }

  /** The metas of a topic from all nodes, grouped by key. It reads the local copy, and does not call `fetch`. */
  list<Topic extends string>(topic: Topic): PresenceState<MetaOut<Topics, Topic>> {
    return group(this.#rowsOf(topic)) as PresenceState<MetaOut<Topics, Topic>>
  }

  /** One key of `list`. Undefined if the key has no meta. */
  getByKey<Topic extends string>(topic: Topic, key: string): KeyPresence<MetaOut<Topics, Topic>> | undefined {
    checkString('key', key)
    return group(this.#rowsOf(topic, key))[key] as KeyPresence<MetaOut<Topics, Topic>> | undefined
  }

  /**
   * Like `list`, with the data of the option `fetch`. With a key, the result has only that key. Rejects with
   * `ROLLCALL_PRESENCE_FETCH` and `ROLLCALL_CLOSED`.
   */
  async fetch<Topic extends string>(
    topic: Topic,
    key?: string,
  ): Promise<PresenceState<MetaOut<Topics, Topic>>> {
    this.#checkOpen()
    const rows = this.#rowsOf(topic, key)
    const fetched = rows.length === 0 ? undefined : await this.#fetcher?.run(topic, rows)
    return group(rows, fetched) as PresenceState<MetaOut<Topics, Topic>>
  }

  /** The keys of a topic that are online. Unlike `list`, it has those that left less than `graceMs` ago. */
  online(topic: string): string[] {
    checkTopic(topic)
    return this.#onlineKeys.of(topic)
  }

  /**
   * Calls the listener with `presence_state`, and then with a `presence_diff` for all later changes. It is never called
   * before this returns. Returns a function that ends the subscription. If the listener throws, the other subscribers still
   * get the message, and the error surfaces as `uncaughtException`.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_CLOSED`.
   *
   * @example
   * presence.subscribe('room:lobby', ({ json }) => socket.send(json), { until: socket })
   */
  subscribe<Topic extends string>(
    topic: Topic,
    listener: (message: PresenceMessage<MetaOut<Topics, Topic>>) => void,
    options: SubscribeOptions = {},
  ): () => void {
    checkTopic(topic)
    if (typeof (listener as unknown) !== 'function') {
      throw argumentError('The listener', listener, 'must be a function')
    }
    checkOptions(options, ['until'])
    const until = options.until === undefined ? undefined : monitorOf(options.until)
    if (until?.closed === true) return () => undefined
    this.#checkOpen()
    return this.#subscriptions.add(
      topic,
      inThisContext(listener as (message: PresenceMessage) => void),
      until,
    )
  }

  /**
   * Ends all subscriptions and events. The node stays open, and metas stay until their connections end. A presence also
   * closes with its node. Idempotent.
   */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#tracker.off('diff', this.#onDiff).off('close', this.#onClose)
    this.#subscriptions.close()
    this.#onlineKeys.close()
    this.#fetcher?.close()
    this.#events.push(() => this.dispatch('close'))
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #apply(diff: Diff): void {
    // The tracker also calls a listener that was removed during the same event.
    if (this.#closed) return
    const [joins, leaves] = [diff.joins.filter(isOfUser), diff.leaves.filter(isOfUser)]
    const updates = diff.updates.filter(({ entry }) => isOfUser(entry))
    for (const { previous, entry } of updates) this.#metas.link(entry, previous)
    this.#subscriptions.publish({ joins, updates, leaves }, (entry) => this.#metas.rowOf(entry))
    for (const { previous } of updates) this.#metas.forget(previous)
    for (const entry of leaves) this.#metas.forget(entry)
    this.#onlineKeys.leave(leaves)
    this.#report('online', this.#onlineKeys.join(joins))
  }

  /** Events wait in a queue. So all listeners see the same order, also if one of them tracks a key. */
  #report(event: 'online' | 'offline', entries: readonly Entry<Json>[]): void {
    if (entries.length === 0 || this.listenerCount(event) === 0) return
    this.#events.push(() => {
      for (const entry of entries) {
        if (!this.closed) this.dispatch(event, { topic: entry.topic, ...this.#metas.rowOf(entry) })
      }
    })
  }

  async #fetchOrReport(topic: string, rows: readonly Row[]): Promise<Fetched | undefined> {
    if (rows.length === 0) return undefined
    try {
      const fetched = await this.#fetcher?.run(topic, rows)
      this.#isFetchFailing = false
      return fetched
    } catch (reason) {
      const error = reason as RollcallError
      if (this.closed) return undefined
      const isHeard = this.dispatch('problem', { topic, error })
      if (!isHeard && !this.#isFetchFailing) process.emitWarning(error)
      this.#isFetchFailing = true
      return undefined
    }
  }

  #rowsOf(topic: string, key?: string): Row[] {
    checkTopic(topic)
    const entries = key === undefined ? this.#tracker.list(topic) : this.#tracker.getByKey(topic, key)
    return entries.map((entry) => this.#metas.rowOf(entry))
  }

  #checkOpen(): void {
    if (this.closed) throw new RollcallError('ROLLCALL_CLOSED', 'the presence or its node is closed')
  }
}

const isOfUser = ({ topic }: Entry<Json>): boolean => isUserTopic(topic)

/**
 * Creates a presence on a tracker or a registry. One serves all topics of a process.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_INVALID_OPTION` and `ROLLCALL_CLOSED`.
 *
 * @example
 * const presence = createPresence(await createTracker({ join: '10.0.0.1:7400' }), { graceMs: 5_000 })
 */
export function createPresence<Topics = AnyTopics>(
  node: Tracker<Topics> | { readonly tracker: Tracker },
  options: PresenceOptions = {},
): Presence<Topics> {
  const tracker = isRecord(node) && 'tracker' in node ? node['tracker'] : node
  if (tracker instanceof Tracker) return new Presence<Topics>(tracker, options)
  if (hasMethods(tracker, ['track', 'getByKey', 'nodes']))
    throw argumentError('The node', node, `it ${OTHER_COPY}`)
  throw argumentError('The node', node, 'must be a tracker or a registry. Did you forget an await?')
}

import { isDeepStrictEqual } from 'node:util'
import { subscription, type Subscription } from '../base/subscription.ts'
import type { Entry } from '../core/frame.ts'
import type { Json, JsonObject } from '../core/json.ts'
import { RollcallError } from '../base/errors.ts'
import { warnOfError } from '../base/masked-error.ts'
import { Emitter, EventQueue } from '../base/emitter.ts'
import type { Clock } from '../base/time/clock.ts'
import { localNodeOf } from '../tracker/local-node.ts'
import { monitorsOfSubscription } from '../tracker/monitors/listeners.ts'
import { monitorOf } from '../tracker/monitors/monitor-of.ts'
import type { MetaUpdate, Tracker } from '../tracker/tracker.ts'
import type { AnyTopics, MetaOf } from '../tracker/types.ts'
import { argumentError, checkOption, checkOptions } from '../base/validation.ts'
import { checkedMeta, checkTopic, isUserTopic, keyOf, keysOf } from './arguments.ts'
import type { Listener } from './feed.ts'
import { group } from './messages.ts'
import type { Row } from './metas.ts'
import type { PresenceNode } from './node.ts'
import { resolvePresenceOptions, type PresenceOptions } from './options.ts'
import { Presenter } from './presenter.ts'
import { Responsibility } from './responsibility.ts'
import { RoomState } from './room-state.ts'
import { LISTENERS, type Audience } from './status/election.ts'
import { StatusReporter, type Status } from './status/reporter.ts'
import { combined, UNKNOWN_TABLE, type TableIdentity } from './status/table-identity.ts'
import { UnheardLeaves } from './status/unheard-leaves.ts'
import type { Subscriber, Subscriptions } from './subscriptions.ts'
import type {
  KeyPresence,
  KeySubscription,
  PresenceCount,
  PresenceCountMessage,
  PresenceEvents,
  PresenceKey,
  PresenceMessage,
  PresenceState,
  StatusEvent,
} from './types.ts'

export interface SubscribeOptions {
  /**
   * The subscription ends with this: a socket, a monitor, an `AbortSignal`, or whatever else `Monitor.of` follows. With the
   * listener of `guardSocket`, it also ends with that socket.
   */
  readonly until?: object | undefined
  /** Follows only these keys. Default: the whole topic. */
  readonly keys?: Iterable<PresenceKey> | undefined
  /** Holds back the last leave of a key for `graceMs`, so that a reload does not blink. */
  readonly grace?: boolean | undefined
}

/** @internal The present role of a presence among the writers of one table. */
export interface ReporterRole {
  isReporting(): boolean
  /** As `presence.authoritative`. */
  isAuthoritative(): boolean
  /** Says which table the writer fills. Until then, it gives way to no other writer. */
  identify(table: TableIdentity): void
}

interface TableWriter {
  readonly listener: (status: StatusEvent) => void
  readonly onDoubt: () => void
  identity: TableIdentity
}

type FieldsIn = { readonly [field: string]: ValueIn | undefined } | { toJSON(): unknown }
type ValueIn = Json | FieldsIn | readonly ValueIn[]
type MetaIn<Topics, Topic extends string> = MetaOf<Topics, Topic, FieldsIn>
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
  readonly #local: PresenceNode
  readonly #presenter: Presenter
  readonly #state: RoomState
  readonly #responsibilities: Readonly<Record<'online' | 'offline', Responsibility>>
  readonly #events = new EventQueue()
  readonly #graceMs: number
  readonly #maxMetaBytes: number
  /** By their audience. */
  readonly #reporters = new Map<string, StatusReporter>()
  /** The writers of last seen, by their audience. */
  readonly #writers = new Map<string, TableWriter[]>()
  #closed = false

  /** @internal Use `createPresence`. */
  constructor(local: PresenceNode, options: PresenceOptions) {
    super(['online', 'offline', 'status', 'problem', 'close'])
    const resolved = resolvePresenceOptions(options)
    this.#local = local
    this.#graceMs = resolved.graceMs
    this.#maxMetaBytes = local.options.maxMetaBytes
    this.#checkOpen()
    this.#presenter = new Presenter(
      resolved,
      local.clock,
      (topic, error) => this.closed || this.dispatch('problem', { topic, error }),
    )
    this.#state = new RoomState(local, resolved.graceMs, this.#presenter, (event, entries) => {
      for (const reporter of this.#reporters.values())
        for (const entry of entries) reporter.changed(entry, event === 'online')
      this.#report(event, entries)
    })
    this.#responsibilities = {
      online: new Responsibility(local, 'online'),
      offline: new Responsibility(local, 'offline'),
    }
    local.tracker.on('close', this.#onNodeClosed)
    UnheardLeaves.follow(local, resolved.graceMs)
  }

  /** @internal */
  override beforeListening(event: string | symbol): void {
    super.beforeListening(event)
    if (this.closed || (event !== 'online' && event !== 'offline' && event !== 'status')) return
    // This listener is added here and not in the constructor, because a program that calls `removeAllListeners` removes
    // it too.
    this.off('removeListener', this.#onListenerRemoved).on('removeListener', this.#onListenerRemoved)
    if (event !== 'status') this.#responsibilities[event].candidacy()
    else this.#startReporting(LISTENERS, (status) => void this.dispatch('status', status))
  }

  /** @internal */
  get clock(): Clock {
    return this.#local.clock
  }

  /** @internal */
  get tracker(): Tracker {
    return this.#local.tracker
  }

  /**
   * @internal Gives the statuses to a writer of last seen, whenever this presence is the reporter among the writers of that
   * table. The listener must not throw. After `onDoubt`, the writer should ask again which table it has.
   */
  reportTo(
    table: string,
    listener: (status: StatusEvent) => void,
    onDoubt: () => void = () => undefined,
  ): ReporterRole {
    const name = `table ${table}`
    const writer = { listener, onDoubt, identity: UNKNOWN_TABLE }
    const writers = this.#writers.getOrInsert(name, [])
    writers.push(writer)
    const audience = {
      name,
      table: () => combined(writers.map(({ identity }) => identity)),
      doubtTable: () => writers.forEach((each) => each.onDoubt()),
    }
    if (!this.closed)
      this.#startReporting(audience, (status) => writers.forEach((each) => each.listener(status)))
    const reporter = (): StatusReporter | undefined => (this.closed ? undefined : this.#reporters.get(name))
    return {
      isReporting: () => reporter()?.isReporting === true,
      isAuthoritative: () => reporter()?.isAuthoritative === true,
      identify: (identity) => void (writer.identity = identity),
    }
  }

  /** @internal For the writer of last seen, which goes on after `close`. */
  reportProblem(topic: string, error: RollcallError): void {
    if (!this.dispatch('problem', { topic, error })) warnOfError(error)
  }

  /** True after `close`, and when the node is closing. */
  get closed(): boolean {
    return this.#closed || this.#local.tracker.closed
  }

  /**
   * Whether a table of users may be corrected from `online` now. True only on the node that reports `status`, and only while
   * it knows all users: it is not behind, cut off or full, and has listened for `downPeriodMs` plus `graceMs`. Without a
   * listener of `status`, it tells the same about the writer of `recordLastSeen`.
   *
   * So it is false while the node catches up on missed changes, while another node does not answer and is not yet down, and
   * while the node has the option `join` but knows no other node. After the node was isolated or full, it stays false for
   * `downPeriodMs` plus `graceMs`.
   */
  get authoritative(): boolean {
    const reporter = this.#reporters.get(LISTENERS.name) ?? this.#reporters.values().next().value
    return !this.closed && reporter?.isAuthoritative === true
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
    key: PresenceKey,
    meta: MetaIn<Topics, Topic> = {} as MetaIn<Topics, Topic>,
  ): boolean {
    checkTopic(topic)
    const monitor = monitorOf(connection)
    const fields = monitor.closed ? undefined : checkedMeta(meta, this.#maxMetaBytes)
    // A getter of the meta may have ended the connection.
    if (fields === undefined || monitor.closed) return false
    this.#checkOpen()
    this.#local.tracker.track(monitor, topic, keyOf(key), fields)
    return true
  }

  /** Like `track`, but replaces the meta if the connection has this topic and key already. An equal meta sends nothing. */
  set<Topic extends string>(
    connection: object,
    topic: Topic,
    key: PresenceKey,
    meta: MetaIn<Topics, Topic> = {} as MetaIn<Topics, Topic>,
  ): boolean {
    const ref = this.#local.monitored.get(monitorOf(connection), topic, keyOf(key))
    if (ref === undefined) return this.track(connection, topic, key, meta)
    checkTopic(topic)
    const isSame =
      !this.closed &&
      isDeepStrictEqual(checkedMeta(meta, this.#maxMetaBytes), this.#local.progress.ownEntry(ref)?.meta)
    return isSame || this.update(connection, topic, key, () => meta)
  }

  /**
   * Replaces the meta that a connection tracks. `meta` can be a function of the old meta. Returns false and does nothing if
   * the connection has ended. Throws as `track`, and `ROLLCALL_NOT_TRACKED`.
   */
  update<Topic extends string>(
    connection: object,
    topic: Topic,
    key: PresenceKey,
    meta: MetaUpdate<MetaOut<Topics, Topic>, MetaIn<Topics, Topic>>,
  ): boolean {
    checkTopic(topic)
    const monitor = monitorOf(connection)
    if (monitor.closed) return false
    this.#checkOpen()
    const next = (typeof meta === 'function' ? meta : () => meta) as (old: Json) => unknown
    this.#local.tracker.update(monitor, topic, keyOf(key), (old) =>
      checkedMeta(next(old), this.#maxMetaBytes),
    )
    return true
  }

  /** Removes metas of a connection: the one under a topic and key, all in a topic, or all. Does nothing if there are none. */
  untrack(connection: object, topic?: string, key?: PresenceKey): void {
    if (topic !== undefined) checkTopic(topic)
    const monitor = monitorOf(connection)
    const isAll = topic === undefined && key === undefined
    const topics = isAll ? this.#local.monitored.topicsOf(monitor).filter(isUserTopic) : [topic]
    for (const each of topics)
      this.#local.tracker.untrack(monitor, each, key === undefined ? undefined : keyOf(key))
  }

  /** The metas of a topic from all nodes, grouped by key. It reads the local copy, without `show` and `fetch`. */
  list<Topic extends string>(topic: Topic): PresenceState<MetaOut<Topics, Topic>> {
    return group(this.#rowsOf(topic)) as PresenceState<MetaOut<Topics, Topic>>
  }

  /** One key of `list`. Undefined if the key has no meta. */
  getByKey<Topic extends string>(
    topic: Topic,
    key: PresenceKey,
  ): KeyPresence<MetaOut<Topics, Topic>> | undefined {
    const name = keyOf(key)
    return group(this.#rowsOf(topic, name))[name] as KeyPresence<MetaOut<Topics, Topic>> | undefined
  }

  /** The numbers of keys and metas in `list`. Cost: O(1). */
  count(topic: string): PresenceCount {
    checkTopic(topic)
    return this.#state.count(topic)
  }

  /** The topics that have a meta, without those of the library. */
  topics(): string[] {
    return this.#state.topics()
  }

  /** The topics in which a key has a meta. Cost: proportional to the result. The first call indexes all metas. */
  topicsOf(key: PresenceKey): string[] {
    return this.#state.topicsOf(keyOf(key))
  }

  /**
   * Like `list`, after the options `show` and `fetch`. With a key, the result has only that key. Rejects with
   * `ROLLCALL_PRESENCE_FETCH` and `ROLLCALL_CLOSED`.
   */
  async fetch<Topic extends string>(
    topic: Topic,
    key?: PresenceKey,
  ): Promise<PresenceState<MetaOut<Topics, Topic>>> {
    this.#checkOpen()
    return (await this.#presenter.state(topic, this.#rowsOf(topic, key))) as PresenceState<
      MetaOut<Topics, Topic>
    >
  }

  /**
   * The keys of a topic that are online. Unlike `list`, it has those that left less than `graceMs` ago.
   *
   * Keys that the node knew before `createPresence` cause no event `online`, so read them here.
   *
   * A full node cannot list the users whose entries it has dropped, but they stay in this result, and cause no `offline` or
   * `status`. Nor does a visit of such a user on another node cause an event here. The node learns who has left when it has
   * the entries again, or when their node goes down. It then fires the events for those users, with an empty meta.
   */
  online(topic: string): string[] {
    checkTopic(topic)
    return this.#state.onlineKeys.of(topic)
  }

  /**
   * Calls the listener with `presence_state`, and then with a `presence_diff` for all later changes. It is never called
   * before this returns. Returns a function that ends the subscription. If the listener throws, the other subscribers still
   * get the message, and the error surfaces as `uncaughtException`.
   *
   * A busy topic sends its changes in batches. After a batch, it pauses for about 0.2 ms for each subscriber, and at most for
   * 1 s. New subscribers get their state with the next batch. If sending each change separately would take more than 100
   * sends, the changes of a batch are merged into one diff. That diff leaves out a meta that came and went within the batch.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_CLOSED`.
   *
   * @example
   * presence.subscribe('room:lobby', ({ json }) => socket.send(json), { until: socket })
   */
  subscribe<Topic extends string>(
    topic: Topic,
    listener: (message: PresenceMessage<MetaOut<Topics, Topic>>) => void,
    options: SubscribeOptions & { readonly keys: Iterable<PresenceKey> },
  ): KeySubscription
  subscribe<Topic extends string>(
    topic: Topic,
    listener: (message: PresenceMessage<MetaOut<Topics, Topic>>) => void,
    options?: SubscribeOptions,
  ): Subscription
  subscribe(topic: string, listener: Listener<never>, options: SubscribeOptions = {}): Subscription {
    checkOptions(options, ['until', 'keys', 'grace'])
    const keys = options.keys === undefined ? undefined : keysOf(options.keys)
    const subscriptions = this.#subscriptionsFor(options)
    const subscriber = this.#subscriber(topic, listener as Listener<PresenceMessage>, options)
    if (subscriber === undefined)
      return Object.assign(
        subscription(() => undefined),
        { setKeys: () => undefined },
      )
    return keys === undefined
      ? subscriptions.addToList(subscriber)
      : subscriptions.addToKeys(subscriber, keys)
  }

  /** Like `subscribe`, but the messages are `presence_count`. A busy topic sends only its latest count. */
  subscribeCount(
    topic: string,
    listener: (message: PresenceCountMessage) => void,
    options: Omit<SubscribeOptions, 'keys'> = {},
  ): Subscription {
    checkOptions(options, ['until', 'grace'])
    const subscriptions = this.#subscriptionsFor(options)
    const subscriber = this.#subscriber(topic, listener, options)
    return subscriber === undefined ? subscription(() => undefined) : subscriptions.addToCount(subscriber)
  }

  /**
   * Ends all subscriptions and events. The node stays open, and metas stay until their connections end. A presence also
   * closes with its node. Idempotent.
   */
  close(): void {
    for (const audience of this.#reporters.keys()) this.#stopReporting(audience)
    if (this.#closed) return
    this.#closed = true
    this.#local.tracker.off('close', this.#onNodeClosed)
    this.#state.close()
    this.#presenter.close()
    for (const responsibility of Object.values(this.#responsibilities)) responsibility.release()
    this.#events.push(() => this.dispatch('close'))
  }

  [Symbol.dispose](): void {
    this.close()
  }

  readonly #onNodeClosed = (): void => {
    if (this.#responsibilities.offline.isLast)
      this.#report('offline', this.#state.onlineKeys.endingWithNode())
    this.close()
  }

  readonly #onListenerRemoved = (event: string | symbol): void => {
    if (event === 'status' && this.listenerCount(event) === 0) this.#stopReporting(LISTENERS.name)
    if (event !== 'online' && event !== 'offline') return
    if (this.listenerCount(event) === 0) this.#responsibilities[event].release()
  }

  /** It also delivers after `close` was called. The reporter counts these statuses as reported, so nobody would repeat them. */
  #startReporting(audience: Audience, deliver: (status: StatusEvent) => void): void {
    const options = { graceMs: this.#graceMs, audience }
    const report = (statuses: readonly Status[]): void =>
      this.#events.push(() => {
        for (const { entry, online, since, at } of statuses)
          deliver({ topic: entry.topic, ...this.#state.metas.rowOf(entry), online, since, at })
      })
    this.#reporters.getOrInsertComputed(
      audience.name,
      () => new StatusReporter(this.#local, this.#state.onlineKeys, options, report),
    )
  }

  #stopReporting(audience: string): void {
    const reporter = this.#reporters.get(audience)
    this.#reporters.delete(audience)
    reporter?.leave()
  }

  #subscriptionsFor({ grace = false }: SubscribeOptions): Subscriptions {
    checkOption(typeof grace === 'boolean', 'grace', grace, 'must be true or false')
    return grace ? this.#state.graceSubscriptions : this.#state.subscriptions
  }

  /** Undefined if `until` or the socket of the listener has ended. */
  #subscriber<Message>(
    topic: string,
    listener: Listener<Message>,
    options: SubscribeOptions,
  ): Subscriber<Message> | undefined {
    checkTopic(topic)
    if (typeof (listener as unknown) !== 'function') {
      throw argumentError('The listener', listener, 'must be a function')
    }
    const until = monitorsOfSubscription(listener, options.until)
    if (until.some(({ closed }) => closed)) return undefined
    this.#checkOpen()
    return { topic, listener, until }
  }

  /** Events wait in a queue. So all listeners see the same order, also if one of them tracks a key. */
  #report(event: 'online' | 'offline', entries: readonly Entry<Json>[]): void {
    if (entries.length === 0 || this.listenerCount(event) === 0) return
    this.#events.push(() => {
      const { id } = this.#local.tracker
      const { isMine } = this.#responsibilities[event]
      // The first sync brings users who came long ago, and may bring them before the older candidacies of other listeners.
      // This node would then wrongly take itself to be responsible for them.
      const isOldNews = event === 'online' && !this.#local.knowledge.has('presence')
      for (const entry of entries) {
        if (this.#closed) return
        const responsible = isMine && !(isOldNews && entry.node !== id)
        this.dispatch(event, { topic: entry.topic, ...this.#state.metas.rowOf(entry), responsible })
      }
    })
  }

  #rowsOf(topic: string, key?: PresenceKey): Row[] {
    checkTopic(topic)
    return this.#state.rows(topic, key === undefined ? undefined : [keyOf(key)])
  }

  #checkOpen(): void {
    if (this.closed) throw new RollcallError('ROLLCALL_CLOSED', 'the presence or its node is closed')
  }
}

/**
 * Creates a presence on a tracker or a registry. One serves all topics of a process.
 *
 * After a failure of the option `fetch`, the call is repeated with pauses that grow from 1 s to 30 s. A repeated call fires no
 * `problem`. Meanwhile subscribers get the metas without the fields that earlier calls removed or changed. But if the very
 * first call fails, they get all fields, so hide secrets with `show`. The result of `fetch` cannot add or hide users.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_INVALID_OPTION` and `ROLLCALL_CLOSED`.
 *
 * @example
 * const presence = createPresence(await createTracker({ join: '10.0.0.1:7400' }))
 */
export function createPresence<Topics = AnyTopics>(
  node: Tracker<Topics> | { readonly tracker: Tracker<Topics> },
  options: PresenceOptions = {},
): Presence<Topics> {
  return new Presence<Topics>(localNodeOf(node), options)
}

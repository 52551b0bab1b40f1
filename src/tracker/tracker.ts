import { guarded } from '../base/owned-callbacks.ts'
import { outsideRequests } from '../base/context.ts'
import { keyOfVersion, shareClass } from '../base/copies.ts'
import type { Entry, NodeId } from '../core/frame.ts'
import type { Json, JsonInput } from '../core/json.ts'
import { RollcallError, type RollcallErrorCode } from '../base/errors.ts'
import { checkString } from './arguments.ts'
import type { TrackerDiagnostics } from './diagnostics/diagnostics.ts'
import { Emitter, EventQueue } from '../base/emitter.ts'
import { Engine } from './engine.ts'
import { INTERNALS, type TrackerInternals } from './internals.ts'
import { LocalWrites } from './local-writes.ts'
import { warn } from './log/logger.ts'
import type { Monitor } from './monitors/monitor.ts'
import { resolveTrackerOptions, type ResolvedTrackerOptions, type TrackerOptions } from './options.ts'
import type { AccessOptions } from './ports.ts'
import {
  TRACKER_EVENTS,
  type CloseHook,
  type Diff,
  type AnyTopics,
  type MetaOf,
  type NodeInfo,
  type Suspicion,
  type TrackerEvents,
} from './types.ts'
import { waitUntil } from '../base/time/waits.ts'
import { checkOptions } from '../base/validation.ts'
import { TopicReaders } from './watch/topic-readers.ts'
import type { TopicWatch, TopicWatchOptions } from './watch/types.ts'
import { Watch } from './watch/watch.ts'

/** `close` stops waiting for its hooks this long before the deadline of `closeBy`, so that there is time to send the goodbye, ms. */
const GOODBYE_MS = 500

/** A new meta, or a function that returns it from the current one. */
export type MetaUpdate<Meta = Json, Input = Meta> = Input | ((meta: Meta) => Input)

/**
 * Tracks presence in a cluster. An entry `(topic, key, meta)` is tied to a local monitor and copied to every node. It
 * disappears everywhere when the monitor closes or the node goes down. Reads use the local copy.
 *
 * All methods that return an array return a new one.
 *
 * The `incarnation` of an entry names one life of its `node`. With these two, `ref` identifies the entry in the cluster, and
 * `version` one state of it.
 *
 * @typeParam Topics - the type of the metas of each topic, as in `{ lobby: { status: string } }`. Nothing checks it at
 * run time
 */
export class Tracker<in out Topics = AnyTopics> extends Emitter<TrackerEvents> {
  static {
    shareClass(this, keyOfVersion('Tracker'))
  }

  readonly #internals: TrackerInternals
  readonly #options: ResolvedTrackerOptions
  readonly #engine: Engine
  readonly #writes: LocalWrites
  readonly #events = new EventQueue()
  readonly #readers = new TopicReaders((topic) => this.#engine.known.replica.list(topic), this.#events)
  readonly #lastWork = new Set<(deadline: number) => Promise<void>>()
  #closeBy = Infinity
  readonly #dependents = new Set<{ close(): Promise<void> }>()
  #closing: Promise<void> | undefined
  #isFinishing = false

  private constructor(options: ResolvedTrackerOptions) {
    super(TRACKER_EVENTS)
    this.#options = options
    this.#engine = new Engine(options, {
      report: (event, ...payload) => {
        if (!this.closed) this.#events.push(() => this.#report(event, payload))
      },
      identityConflict: () => this.#closeAfterIdentityConflict(),
      warn: (line) => warn(this, line),
    })
    this.#writes = new LocalWrites(options, this.#engine, () => this.closed && !this.#isFinishing)
    this.#internals = this.#createInternals()
  }

  #createInternals(): TrackerInternals {
    const { clock, broadcastPeriodMs, downPeriodMs, permdownPeriodMs, maxMetaBytes, maxKeyBytes } =
      this.#options
    const { ticks, progress, views, knowledge, waits, deliveries, seedSearch, stalled, known, pubsub } =
      this.#engine
    return {
      clock,
      ticks,
      options: { broadcastPeriodMs, downPeriodMs, permdownPeriodMs, maxMetaBytes, maxKeyBytes },
      transport: this.#options.transport,
      progress,
      views,
      knowledge,
      waits,
      deliveries,
      seedSearch,
      pubsub,
      warn: (line) => warn(this, line),
      stalled,
      monitored: this.#writes.monitored,
      closeHooks: new Set(),
      nodeInfo: (node) => known.directory.infoOf(node),
      has: (topic, key) => known.replica.has(topic, key),
      countKeys: (topic) => known.replica.countKeys(topic),
      afterEvents: (callback) => this.#events.push(guarded(callback)),
    }
  }

  /** @internal Use `internalsOf`. */
  get [INTERNALS](): TrackerInternals {
    return this.#internals
  }

  /** @internal Use `createTracker`. */
  static async create<Topics>(options: TrackerOptions): Promise<Tracker<Topics>> {
    const tracker = outsideRequests(() => new Tracker<Topics>(resolveTrackerOptions(options)))
    await outsideRequests(() => tracker.#engine.start())
    return tracker
  }

  /** Id of this node. */
  get id(): NodeId {
    return this.#options.transport.id
  }

  /** Name of this node, for people. */
  get name(): string {
    return this.#options.name
  }

  /** Addresses at which other nodes can join this one. */
  get addresses(): readonly string[] {
    return this.#options.transport.addresses()
  }

  /** True after `close` was called, or after the node closed itself. */
  get closed(): boolean {
    return this.#closing !== undefined
  }

  /** Number of dropped messages of peers, by error code. */
  get rejected(): Readonly<Partial<Record<RollcallErrorCode, number>>> {
    return Object.fromEntries(this.#engine.rejected)
  }

  /** @internal For the metrics and the log: how much of each limit is in use, by its name. */
  get limitShares(): Readonly<Record<string, number>> {
    return this.#engine.limits.shares
  }

  /** @internal For the console. It limits how long typed code may block the process, so that other nodes do not take this one down. */
  get downPeriodMs(): number {
    return this.#options.downPeriodMs
  }

  /**
   * Resolves with true when `list` and the other reads show the entries of the cluster: the first sync has finished, or there is
   * no other node to join. The node must not be isolated, and no more of its seeds may refuse it than accept it.
   *
   * A node that meets no other keeps trying without a time limit, and logs why. Once it has met one, it waits at most 30 s
   * for the entries, and then warns. Resolves with false if the node closes first. Never rejects. `Registry.whenReady` has the
   * same rule, and describes its details.
   */
  async whenReady(): Promise<boolean> {
    return (await this.#engine.knowledge.wait('ready')) !== undefined
  }

  /**
   * Adds an entry. It is removed when the monitor closes. Returns its ref, which is unique within this node's
   * incarnation. `meta` is copied, without properties that are `undefined`.
   *
   * Throws `ROLLCALL_ALREADY_TRACKED` if the monitor has this topic and key already. Also throws
   * `ROLLCALL_MONITOR_CLOSED`, `ROLLCALL_CLOSED`, `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_INVALID_META` and
   * `ROLLCALL_LIMIT_EXCEEDED`.
   */
  track<Topic extends string>(
    monitor: Monitor,
    topic: Topic,
    key: string,
    meta: MetaOf<Topics, Topic, JsonInput>,
  ): number {
    return this.#writes.track(monitor, topic, key, meta)
  }

  /**
   * Changes the meta of an entry. Readers never see the entry missing. Returns its ref, which stays the same.
   *
   * Throws `ROLLCALL_NOT_TRACKED` if the monitor has no such entry. Otherwise throws as `track`. If the function
   * throws, nothing changes.
   *
   * @param options - `urgent`: not refused because of `maxWritesPerSecond`, and the meta may have 512 bytes more. For
   * example to say that a service stops
   */
  update<Topic extends string>(
    monitor: Monitor,
    topic: Topic,
    key: string,
    meta: MetaUpdate<MetaOf<Topics, Topic>, MetaOf<Topics, Topic, JsonInput>>,
    options: { readonly urgent?: boolean } = {},
  ): number {
    return this.#writes.update(monitor, topic, key, meta, options)
  }

  /**
   * Removes entries of a monitor: the one under a topic and key, all under a topic, or all. Does nothing if there are
   * none.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_LIMIT_EXCEEDED`.
   *
   * @param reason - why, at most 64 bytes. Other nodes receive it in `diff.reasons`, like the reason of
   * `monitor.close`
   */
  untrack(monitor: Monitor, topic?: string, key?: string, reason?: string): void {
    this.#writes.untrack(monitor, topic, key, reason)
  }

  /** Sends pending writes now, whatever the option `flush` says. */
  flush(): void {
    this.#engine.flush()
  }

  /**
   * Visible entries of a topic, from all nodes that are up. Cost: proportional to the result. Throws
   * `ROLLCALL_INVALID_ARGUMENT` if `topic` is not a string.
   */
  list<Topic extends string>(topic: Topic): Entry<MetaOf<Topics, Topic>>[] {
    checkString('topic', topic)
    return this.#engine.known.replica.list(topic) as Entry<MetaOf<Topics, Topic>>[]
  }

  /** Number of entries that `list` returns. Cost: O(1). Throws as `list`. */
  count(topic: string): number {
    checkString('topic', topic)
    return this.#engine.known.replica.count(topic)
  }

  /**
   * Follows a topic: first its entries, then every change. Throws `ROLLCALL_INVALID_ARGUMENT`, or the reason of a signal
   * that has already aborted.
   *
   * @example
   * for await (const { joins, leaves } of tracker.watch('room:lobby')) console.log(joins, leaves)
   */
  watch<Topic extends string>(
    topic: Topic,
    options: TopicWatchOptions = {},
  ): TopicWatch<MetaOf<Topics, Topic>> {
    checkString('topic', topic)
    return new Watch(this.#readers, topic, options) as TopicWatch<unknown> as TopicWatch<
      MetaOf<Topics, Topic>
    >
  }

  /** Visible entries under a topic and key. Cost: proportional to the result. Throws as `list`. */
  getByKey<Topic extends string>(topic: Topic, key: string): Entry<MetaOf<Topics, Topic>>[] {
    checkString('topic', topic)
    checkString('key', key)
    return this.#engine.known.replica.getByKey(topic, key) as Entry<MetaOf<Topics, Topic>>[]
  }

  /**
   * Entries under a topic and key of nodes that are not up. `getByKey` does not return them. For diagnosis. Cost:
   * proportional to all entries of those nodes. Throws as `list`.
   */
  hidden(topic: string, key: string): Entry<Json>[] {
    checkString('topic', topic)
    checkString('key', key)
    return this.#engine.known.replica.hiddenEntries(topic, key)
  }

  /** Topics with at least one visible entry, including the reserved `$node`. */
  topics(): string[] {
    return this.#engine.known.replica.topics()
  }

  /**
   * Why lookups should prefer other nodes. Undefined if the node is not suspected. Cost: O(1). The result changes
   * with `node_suspected`, `node_flapping`, `node_recovered` and `node_down`. Throws as `list`.
   */
  suspicionOf(node: NodeId): Suspicion | undefined {
    checkString('node', node)
    return this.#engine.known.suspicions.of(node)
  }

  /** Time since a node was last heard, ms. 0 for this node and for unknown nodes. Cost: O(1). Throws as `list`. */
  silenceOf(node: NodeId): number {
    checkString('node', node)
    return this.#engine.known.directory.silenceOf(node)
  }

  /** Whether more than half of the known nodes fell silent together. If so, this node itself is probably cut off. */
  get isolated(): boolean {
    return this.#engine.isolated
  }

  /** How many times a node became suspected, and flapping, since the start. */
  get suspicionCounts(): { readonly suspected: number; readonly flapping: number } {
    return this.#engine.known.suspicions.counts
  }

  /** Visible entries of a node, given by its id. Cost: proportional to the result. Throws as `list`. */
  entriesOf(node: NodeId): Entry<Json>[] {
    checkString('node', node)
    return this.#engine.known.replica.entriesOf(node)
  }

  /** This node first, then all others that are up, or down and not yet purged. */
  nodes(): NodeInfo[] {
    return this.#engine.known.directory.all()
  }

  /** Diagnostics of this node. Cost: proportional to the number of known nodes. */
  diagnostics(): TrackerDiagnostics {
    return this.#engine.diagnose()
  }

  /**
   * Changes the options `secret` and `allow` while the node runs. Options that are not given stay. Connections stay open,
   * except those to nodes that `allow` does not list, and those that were made with a secret that is removed. Nodes that share
   * another secret connect again at once.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT`, or `ROLLCALL_INVALID_OPTION` for a wrong value or a `transport` that cannot change
   * them. Then nothing changes.
   */
  reload(changes: AccessOptions): void {
    checkOptions(changes, ['secret', 'allow'])
    const { transport } = this.#options
    if (!('secret' in changes) && changes.allow === undefined) return
    if (transport.reload === undefined) {
      throw new RollcallError(
        'ROLLCALL_INVALID_OPTION',
        'the transport of this node cannot change secret and allow while it runs: change them where you created it',
      )
    }
    transport.reload(changes)
  }

  /** @internal Closes `dependent` with the tracker, and makes `close` wait for it. Returns a function that ends this. */
  attach(dependent: { close(): Promise<void> }): () => void {
    this.#dependents.add(dependent)
    return () => void this.#dependents.delete(dependent)
  }

  /**
   * @internal Makes `close` await `work` after the event `close`. `work` gets the deadline that `closeBy` has set. Returns a function
   * that removes `work` again.
   */
  awaitAtClose(work: (deadline: number) => Promise<void>): () => void {
    this.#lastWork.add(work)
    return () => void this.#lastWork.delete(work)
  }

  /** @internal Makes a later `close` stop waiting for other nodes at this time of `clock.now()`. */
  closeBy(deadline: number): void {
    this.#closeBy = deadline
  }

  /**
   * Closes the node. Sends a goodbye first, and waits at most `leaveTimeoutMs` until the neighbours have received it.
   * Idempotent. Never rejects.
   */
  close(): Promise<void> {
    const { closeHooks } = this.#internals
    const hooks = this.closed ? [] : [...closeHooks]
    closeHooks.clear()
    const begun = hooks.map((hook) => hook())
    this.#closing ??= this.#shutDown(true, begun)
    return this.#closing
  }

  /** Closes the node at the end of a block: `await using tracker = await createTracker(…)`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #report<Event extends keyof TrackerEvents>(event: Event, payload: TrackerEvents[Event]): void {
    this.dispatch(event, ...payload)
    if (event === 'diff') this.#readers.deliver(payload[0] as Diff)
  }

  /**
   * Another process uses this node's id. Closes without a goodbye, because other nodes would apply it to both
   * processes.
   */
  #closeAfterIdentityConflict(): void {
    this.#closing ??= this.#shutDown(false)
    const message = `another process uses the node id ${this.id}, so this node has closed. Give each process an identity file of its own. Workers with the same options should leave out the option identityFile`
    this.dispatch('error', new RollcallError('ROLLCALL_IDENTITY_CONFLICT', message))
  }

  async #shutDown(goodbye: boolean, hooks: readonly ReturnType<CloseHook>[] = []): Promise<void> {
    this.#engine.knowledge.take({ is: 'closing' })
    const stop = (): Promise<void> => {
      this.#isFinishing = true
      for (const { finish } of hooks) finish?.()
      this.#isFinishing = false
      const stopped = this.#engine.stop(goodbye)
      this.#writes.monitored.clear()
      return stopped
    }
    const exchanged = hooks.some(({ exchanges }) => exchanges === true)
      ? this.#engine.exchange()
      : Promise.resolve()
    const works = [exchanged, ...hooks.flatMap(({ work }) => work ?? [])]
    const { clock } = this.#internals
    const stopping =
      hooks.length > 0 ? waitUntil(clock, this.#closeBy - GOODBYE_MS, Promise.all(works)).then(stop) : stop()
    this.#events.push(() => this.#readers.close())
    await waitUntil(clock, this.#closeBy, stopping)
    for (const dependent of this.#dependents) await guarded(Reflect.get(dependent, 'close')).call(dependent)
    this.dispatch('close')
    await Promise.all([...this.#lastWork].map((work) => work(this.#closeBy)))
  }
}

/**
 * Starts a tracker on a transport. Resolves when it listens. It connects to other nodes later.
 *
 * Rejects with `ROLLCALL_INVALID_OPTION`, and as `transport.start`.
 */
export const createTracker = <Topics = AnyTopics>(options: TrackerOptions): Promise<Tracker<Topics>> =>
  Tracker.create(options)

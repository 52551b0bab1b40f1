import { LOGGERS } from '../tracker/log/logger.ts'
import type { Subscription } from '../base/subscription.ts'
import { keyOfVersion, shareClass } from '../base/copies.ts'
import { RollcallError } from '../base/errors.ts'
import { Emitter } from '../base/emitter.ts'
import { surveysOf } from './operations/doctor/surveys.ts'
import type { Tracker } from '../tracker/tracker.ts'
import type { AnyTopics, NodeInfo } from '../tracker/types.ts'
import { callOptionsOf } from './definition/definition.ts'
import { diagnose, type RegistryDiagnostics } from './diagnostics.ts'
import type { Examination, ExamineOptions, PubSubStatus } from './operations/doctor/types.ts'
import { REGISTRY_EVENTS, type RegistryEvents } from './api/events.ts'
import { readHistory } from './operations/journal/history.ts'
import type { RegistryNode } from './api/node.ts'
import type { Hold, HoldOptions } from './api/holds.ts'
import type { Levers } from './api/levers.ts'
import type {
  HistoryOptions,
  JournalRecord,
  PastLookup,
  UnavailableService,
  WhyOptions,
} from './operations/journal/types.ts'
import type { Dependent } from './lifecycle/dependents.ts'
import type { ShutdownOptions } from './lifecycle/options.ts'
import type { CachedResolver, CachedResolverOptions } from './lookup/cached-resolver.ts'
import type {
  Explanation,
  FilterOptions,
  LookupOptions,
  LookupResult,
  ServicePick,
  ServiceSelector,
  WaitOptions,
} from './api/lookups.ts'
import { splitReloadOptions, type ReloadOptions, type ResolvedRegistryBehaviour } from './options.ts'
import { internalsOf, type RegistryInternals } from './internals.ts'
import { RegistryParts } from './parts.ts'
import type { RegistrationHandle } from './registration/handle.ts'
import type { RegisterOptions } from './registration/registrations.ts'
import { subscribe, type ServiceEvent } from './subscription.ts'
import type { CallOptions, Instance, ServiceRef, ServiceSpec } from './api/types.ts'
import type { ServiceWatch, WatchOptions } from './api/watches.ts'
import { openWatch } from './watch/watch.ts'
import { explainPast } from './operations/journal/why.ts'

/**
 * Registers services of this process, and finds those of all. Reads are synchronous: this node's replica answers them.
 *
 * @typeParam Topics - the type of the metas of each topic of `tracker`. See `Tracker`
 */
export class Registry<Topics = AnyTopics> extends Emitter<RegistryEvents> {
  static {
    shareClass(this, keyOfVersion('Registry'))
  }

  /** The tracker underneath: topics of your own, node events, counters. */
  readonly tracker: Tracker<Topics>
  readonly #parts: RegistryParts
  readonly #internals: RegistryInternals

  /** @internal Use `createRegistry`. */
  constructor(local: RegistryNode, options: ResolvedRegistryBehaviour) {
    super(REGISTRY_EVENTS)
    this.tracker = local.tracker as Tracker<Topics>
    LOGGERS.set(this.tracker, options.log.logger)
    this.#parts = new RegistryParts(local, options, {
      isHeard: (event) => this.listenerCount(event) > 0,
      dispatch: (event, ...payload) => void this.dispatch(event, ...payload),
    })
    this.#internals = internalsOf(this.#parts)
    this.#parts.start()
  }

  /** Temporary overrides for an incident, on this node or on all. See `Levers`. */
  get levers(): Levers {
    return this.#parts.levers
  }

  /** Addresses at which other nodes can join this one. */
  get addresses(): readonly string[] {
    return this.tracker.addresses
  }

  /** True from the first call of `close` on, or after the tracker has closed itself. */
  get closed(): boolean {
    return this.#parts.lifecycle.isClosed
  }

  /**
   * Aborts when this process should take on no more work: in a shutdown when its servers stop accepting, at once if it
   * offers nothing, and at `close`. End streams and queue consumers by it. It can have any number of listeners.
   */
  get stopping(): AbortSignal {
    return this.#parts.lifecycle.drain.stopping
  }

  /** @internal */
  get internals(): RegistryInternals {
    return this.#internals
  }

  /** Counts the changes that this node has applied. Log lines and the records of `history` have the same numbers. */
  get revision(): number {
    return this.#parts.index.revision
  }

  /** Identifies this life of the node. It rises with every restart under the same id. */
  get incarnation(): number {
    return this.#parts.incarnation
  }

  /** Number of entries of peers that were not a valid service. */
  get rejected(): number {
    return this.#parts.announcer.rejected
  }

  /** True from `freeze` until `unfreeze`, and during a lever `freeze`: readers see the state of its first moment. */
  get frozen(): boolean {
    return this.#parts.line.frozen
  }

  /** True while everything known of other nodes may be old: this node is isolated, frozen, or behind. */
  get degraded(): boolean {
    return this.frozen || this.#parts.index.nodes.isDegraded || !this.#parts.local.knowledge.has('caughtUp')
  }

  /**
   * Resolves with true when this node is ready, by the rule of the route `/readyz`: lookups show the entries of its first
   * sync, or it has no other node to join, and it is not isolated. No more nodes at its seeds may refuse it than
   * accept it. A process that offers a service should await `registration.whenReady()` instead.
   *
   * A node that meets no other keeps trying without a time limit, and logs why. Once it has met one, it waits at most 30 s
   * for the entries, and then warns. Resolves with false if the registry closes first. Never rejects.
   *
   * - If the first node that it meets is new as well, its other seeds get up to 5 s to answer. If a peer that was paused
   *   offers a node that it has not heard lately, that node also gets only 5 s.
   * - A node with peers in its `stateFile` and no seeds is not ready while something at a saved address answers and rejects
   *   it.
   * - A node cannot wait for nodes of which it has not heard. If all seeds restart together without a `stateFile`, they are
   *   ready before the other nodes have dialled them again.
   *
   * A node counts its seeds only until it is first ready. It counts neither itself nor addresses that do not answer within a
   * second, so a blocked port is no refusal. A load balancer counts as one node, so list all nodes under one name, such as a
   * headless service. If a lookup of a name fails, the last result counts.
   *
   * With `requireSeedMajority`, a tie is not enough. The node also waits for slow seeds, and until it has looked up at least one
   * entry of `join`.
   *
   * The count cannot know which side has the right settings. Suppose that three good nodes run, and a rollout adds nodes
   * with a wrong secret. Up to three of them stay unready. With the fourth they become ready, because three accept each of them
   * and three refuse it. With `requireSeedMajority`, it takes five. So let a rollout add one node at a time.
   */
  whenReady(): Promise<boolean> {
    return this.tracker.whenReady()
  }

  /**
   * Registers a service until its monitor, its server or this registry closes. One monitor can register a name only once.
   * Throws as `defineService` and `tracker.track`, or if the metadata does not fit the `schema`. Then nothing is registered.
   *
   * Each registration is an instance of its own, so a node can register the same service several times. For two versions
   * behind one server, call `Monitor.of(server)` twice. Another node may still refuse the instance with its option
   * `authorize`. During a shutdown, the instance begins as `draining`.
   */
  register<M extends object>(spec: ServiceSpec<M>, options: RegisterOptions = {}): RegistrationHandle {
    this.#checkOpen()
    return this.#parts.registrations.register(spec as ServiceSpec, options)
  }

  /** The registrations of this process, oldest first. */
  registrations(): readonly RegistrationHandle[] {
    return this.#parts.registrations.list()
  }

  /**
   * Finds an instance of the highest version that matches the requirement. `service` is a name or a definition.
   * A miss is an answer, whose `error` says why (see `LookupError`). Throws `ROLLCALL_INVALID_REQUIREMENT`,
   * `ROLLCALL_LIMIT_EXCEEDED` (a requirement above 256 bytes) or `ROLLCALL_INVALID_ARGUMENT`.
   *
   * The requirement is an Elixir requirement or an npm range. A single comparison such as `< 3.0.0` counts as Elixir's, so
   * it does not match `3.0.0-rc.1`. An upper bound that is a pre-release itself does match the earlier ones: `< 3.0.0-rc.2`
   * matches `3.0.0-rc.1`.
   */
  lookup<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: LookupOptions<S>,
  ): LookupResult<S> {
    return this.#parts.lookups.lookup(service, requirement, options)
  }

  /** Like `lookup`, and counts a call to the instance as in flight. See `ServiceSelector.acquire`. Throws as `lookup`. */
  acquire<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: LookupOptions<S>,
    tried?: readonly Pick<Instance, 'id'>[],
  ): ServicePick<S> {
    return this.#parts.lookups.acquire(service, requirement, options, tried)
  }

  /**
   * Whether a lookup with the balance `owner` and these arguments returns an instance of this process. Pass the requirement
   * and the filters that the callers use. Throws as `lookup`, or if `balance` is another one.
   *
   * It is false while this node is joining, because it would then take the keys of the instances that it does not know yet. A
   * node is joining until `whenReady` resolves, or until `serve` counts it as the first of its cluster. Without `serve`, that takes
   * 10 s if its seeds include itself and none of the others answers. It is also false on the smaller side of a split, as in `hold`.
   *
   * Use `hold` to work on a key. Two nodes can both own a key while their lists differ: for a moment after each change, in a partition, after
   * a pause of the process, during a freeze, and with another `authorize` or a lever for one node only.
   */
  owns<S extends ServiceRef>(
    service: S,
    requirement: string | undefined,
    options: LookupOptions<S> & { readonly key: string },
  ): boolean {
    return this.#parts.lookups.owns(service, requirement, options)
  }

  /**
   * Makes this process the only one that works on a key of a service, until it releases the hold. It needs an instance of the service
   * in this registry. Only the name of `service` counts: all ready instances share the keys, whatever their versions.
   *
   * A free key belongs to the instance that a lookup with the balance `owner` returns. A held key stays with its holder, and such
   * lookups follow it. If the key belongs here, this method waits until the previous holder has released it, also one in this process.
   * It also waits while this node is joining, and while another node that may have taken the key does not answer.
   *
   * The signal of the hold aborts when its instance is not ready any more, when the registry closes, and when it meets an older hold
   * of the key. It also aborts on the smaller side of a split, and after a pause of half of `downPeriodMs` unless the node is
   * alone. With `movable`, it aborts when the hash gives the key to another instance. A stop waits for the release until
   * `graceMs`. Levers for one node and a freeze have no effect on holds.
   *
   * Rejects with `ROLLCALL_NOT_OWNER` if the key belongs elsewhere, after half a second in which news of a change may arrive. With
   * `wait`, it waits instead, and resolves with undefined if the instance drains or ends first. Also rejects with the reason of
   * `signal`, with `ROLLCALL_INVALID_ARGUMENT`, with `ROLLCALL_CLOSED` unless it has `wait`, or with `ROLLCALL_LIMIT_EXCEEDED`: each
   * hold is an entry of the tracker, so its key can have 256 bytes.
   *
   * @example
   * using hold = await registry.hold(Documents, id)
   */
  hold(
    service: ServiceRef,
    key: string,
    options?: HoldOptions & { readonly wait?: false | undefined },
  ): Promise<Hold>
  hold(service: ServiceRef, key: string, options: HoldOptions): Promise<Hold | undefined>
  hold(service: ServiceRef, key: string, options: HoldOptions = {}): Promise<Hold | undefined> {
    return this.#parts.holds.hold(service, key, options)
  }

  /** Prepares a lookup that is repeated often: its `next()` is the fastest way to ask. Throws as `lookup`. */
  select<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: LookupOptions<S>,
  ): ServiceSelector<S> {
    return this.#parts.lookups.select(service, requirement, options)
  }

  /** All matching instances, the highest version first. Never contains stale instances. Throws as `lookup`. */
  lookupAll<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: FilterOptions<S>,
  ): readonly Instance<S>[] {
    return this.#parts.lookups.lookupAll(service, requirement, options)
  }

  /**
   * Waits until `lookup` finds an instance, and resolves with it. Stale instances do not count.
   * Rejects with `ROLLCALL_WAIT_TIMEOUT` after `timeoutMs`, with the signal's reason when it aborts, with `ROLLCALL_CLOSED` when
   * the registry closes, or as `lookup` throws.
   */
  async waitFor<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: WaitOptions<S>,
  ): Promise<Instance<S>> {
    this.#checkOpen()
    return await this.#parts.lookups.waitFor(service, requirement, options)
  }

  /**
   * Follows the result of `lookupAll`; with `stale: 'keep-last'`, stale instances too. See `ServiceWatch`.
   * Throws as `lookup`, `ROLLCALL_CLOSED`, or the reason of a signal that has already aborted.
   */
  watch<S extends ServiceRef>(service: S, requirement?: string, options?: WatchOptions<S>): ServiceWatch<S> {
    this.#checkOpen()
    return openWatch(this.#parts.watches, service, requirement, options)
  }

  /**
   * Calls the listener with a `service_up` for each instance that exists, and then with every `service_up`,
   * `service_changed` and `service_down`. Nothing is missed or told twice. The first calls come before this method returns;
   * inside a listener, after the current events.
   *
   * Returns a function that ends it. Throws `ROLLCALL_INVALID_ARGUMENT` or `ROLLCALL_CLOSED`.
   *
   * The listener runs in the `AsyncLocalStorage` context in which it subscribed. A listener of `on` runs in the context of
   * the code that caused the event, as with every emitter.
   */
  subscribe(listener: (event: ServiceEvent) => void): Subscription {
    this.#checkOpen()
    return subscribe(this, (callback) => this.#parts.line.enqueue(callback), listener)
  }

  /** Caches the result of `lookupAll` for `ttlMs`. See `CachedResolver`. Throws as `lookup`. */
  cachedResolver(name: string, options: CachedResolverOptions): CachedResolver {
    return this.#parts.lookups.cachedResolver(name, options)
  }

  /** Timeout and retries for a call of `fn` (`name/arity`), as the owner declared them. Default: those of the service. */
  callOptions(instance: Pick<Instance, 'functions' | keyof CallOptions>, fn?: string): CallOptions {
    return callOptionsOf(instance, fn)
  }

  /**
   * All instances in every state, or those of one service. With `node`, only those on this node, given by id or name. Sorted
   * by name. `console.log` prints a table, which also shows the suspicion of each node. During a freeze, it is that of the
   * moment when the freeze began. Throws `ROLLCALL_INVALID_ARGUMENT`.
   */
  services(name?: string, options?: Pick<FilterOptions, 'node'>): readonly Instance[] {
    return this.#parts.lookups.services(name, options)
  }

  /**
   * Why `lookup` would or would not return each known instance. With a `key`, only the instance that gets this key is
   * `returned`, and its holder has `heldSince`. Slow if many nodes are down, and without a key if many are held. Throws as `lookup`.
   */
  explain(service: ServiceRef, requirement?: string, options?: LookupOptions): readonly Explanation[] {
    return this.#parts.lookups.explain(service, requirement, options)
  }

  /**
   * `explain` for the past moment `at`, and what has changed since. If the journal does not reach back so far, `known` is
   * false. It knows no holds, so a key goes where its hash says. Cost: one pass over the journal. Throws as `lookup`.
   */
  why(service: ServiceRef, requirement?: string, options?: WhyOptions): PastLookup {
    return explainPast(this.#parts, service, requirement, options)
  }

  /**
   * The last records of the journal, oldest first: all, or those about the instances of one service. Throws
   * `ROLLCALL_INVALID_ARGUMENT`.
   */
  history(name?: string, options?: HistoryOptions): readonly JournalRecord[] {
    return readHistory(this.#parts.journal, name, options)
  }

  /**
   * Services without a ready instance, the longest first. A service without any instance is listed for an hour. At most
   * 1,024 are listed.
   */
  unavailable(): readonly UnavailableService[] {
    return this.#parts.unavailable.list()
  }

  /** This node first, then every other known node: up, or down and not yet purged. */
  nodes(): readonly NodeInfo[] {
    return this.tracker.nodes()
  }

  /** What this node knows of its own work. Cost: proportional to the number of known nodes. */
  diagnostics(): RegistryDiagnostics {
    return diagnose(this.tracker, this.#parts)
  }

  /**
   * Asks all nodes what they believe, and lists what is wrong. Changes nothing. If anything differs, it asks again after
   * two broadcast periods. Calls with the same timeout share a running examination.
   *
   * Rejects with `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_CLOSED` or the signal's reason. Rejects with
   * `ROLLCALL_LIMIT_EXCEEDED` while four examinations with other timeouts run.
   */
  examine(options: ExamineOptions = {}): Promise<Examination> {
    return this.#parts.doctor.examine(options)
  }

  /**
   * Lists the pubsubs of the cluster by name, or only the one with this name. It asks all nodes once, for what waits for each
   * member and what was dropped and lost. This node need not be a member. Rejects as `examine` does.
   */
  pubsubs(name?: string, options: ExamineOptions = {}): Promise<readonly PubSubStatus[]> {
    return surveysOf(this.tracker).pubsubs(name, options)
  }

  /**
   * Asks the option `authorize` about all instances of other nodes again. Call it when your rules have changed. Instances
   * whose verdict changes go down or come up. During a freeze it takes effect at `unfreeze`, and inside a listener after
   * the current event.
   */
  reauthorize(): void {
    this.#parts.line.reauthorize()
  }

  /**
   * Changes the options `secret`, `allow`, `authorize` and `administrators` while the node runs. Options that are not given stay.
   *
   * Connections stay open, except those to nodes that `allow` does not list, which go down within one broadcast period. Those that
   * were made with a secret that is removed close too, and nodes that share another secret connect again at once.
   * A new `authorize` is asked about all instances, as in `reauthorize`.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` or `ROLLCALL_INVALID_OPTION`, and then changes nothing. `secret` and `allow` need
   * the default node: with a `transport` that cannot change them, they are invalid.
   */
  reload(changes: ReloadOptions): void {
    const { authorize, administrators, access } = splitReloadOptions(changes)
    this.tracker.reload(access)
    this.#parts.levers.endUnless((node) => this.#parts.local.transport.allows(node))
    if (authorize !== undefined) this.#parts.line.reauthorize(authorize)
    if (administrators !== undefined) this.#parts.levers.changeAdministrators(administrators)
  }

  /**
   * For an operator in an incident: until `unfreeze`, this process reads the state of this moment, flagged `degraded`, and
   * emits no service events. Stale instances do not age. Other nodes still see what this process registers.
   * Inside a listener, it stops further changes at once, but its event `degraded` comes after the events in progress.
   * Idempotent. Does nothing after `close`.
   */
  freeze(): void {
    this.#parts.line.freeze()
  }

  /**
   * Ends `freeze`, but not a lever. Events report the difference, but no instance that came and went meanwhile. Idempotent.
   * Inside a listener, it acts after the events in progress. The frozen time then counts as part of `maxStaleMs`.
   */
  unfreeze(): void {
    this.#parts.line.unfreeze()
  }

  /**
   * Stops without losing work: drains every registration (see `RegistrationHandle.drain`), closes each server that was given
   * to `register`, leaves the cluster, and runs `after`. It also waits for proxies, HTTP servers, registrars and consoles.
   * Calls work until it resolves. Never rejects; an error of `until` is logged. Throws `ROLLCALL_INVALID_ARGUMENT`.
   *
   * `after` begins at most 1.5 s after `graceMs`. A stop waits for every handler of `serve`, so a handler must not await it.
   *
   * A registry stops once, so a further call only adds its `until` and `after`, and can shorten the times. The times of
   * `startRegistry` are the defaults. Each call waits for every `after`: for those of other calls at most 10 s, or the longest
   * `graceMs`.
   *
   * With `signals`, it starts at the first signal. Afterwards that signal stops the process, unless the program listens for
   * it too, which the package `signal-exit` does not count as. The code that awaits it first runs up to its next real wait.
   * The listeners of `exit` run last. A repeated SIGTERM changes nothing, and under pm2 no repeated signal does. Another signal
   * stops the process at once, if it comes over a second after the first.
   */
  shutdown(options: ShutdownOptions = {}): Promise<void> {
    return this.#parts.stopRequests.shutdown(options)
  }

  /**
   * @internal Closes `dependent` with this registry, and makes `shutdown` wait for it. Returns a function that ends this:
   * call it when the dependent has finished closing.
   */
  attach(dependent: Dependent): () => void {
    return this.#parts.dependents.add(dependent)
  }

  /**
   * Leaves the cluster, ends every registration, and refuses new calls. Idempotent. Never rejects.
   *
   * It then waits for each `after` that was given to `startRegistry` or `shutdown`, for at most 10 s or the longest `graceMs`.
   * It does not wait during a shutdown. `after` waits up to `graceMs` for open requests and handlers, so a handler must not await this.
   *
   * Calls that have begun go on. Until each has its response, lookups still find the instances that this node last knew.
   */
  close(): Promise<void> {
    return this.#parts.lifecycle.close()
  }

  /** `await using registry = await createRegistry(…)` closes it at the end of the block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #checkOpen(): void {
    if (this.closed) throw new RollcallError('ROLLCALL_CLOSED')
  }
}

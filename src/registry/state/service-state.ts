import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { RollcallError } from '../../errors.ts'
import type { Clock, Timer } from '../../tracker/ports.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { Diff } from '../../tracker/types.ts'
import { instanceId, readEntry, SERVICE_TOPIC } from '../definition/instance.ts'
import { Journal } from '../operations/journal/journal.ts'
import { UnavailableServices } from '../operations/journal/unavailable.ts'
import type { Order } from '../operations/levers/order-book.ts'
import { checkName } from '../lookup/query.ts'
import type { Authorize, Instance } from '../api/types.ts'
import type { DegradedReason, RegistryEvents } from '../api/events.ts'
import { Announcer, type Cause } from '../observers/announcer.ts'
import { AuditTrail } from '../observers/audit-trail.ts'
import { Authorizer } from '../stages/authorizer.ts'
import { groupByNode, type ServiceChange } from './service-changes.ts'
import { ServiceIndex } from './service-index.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import { TrackerSubscription } from './tracker-subscription.ts'

export interface ServiceStatePorts {
  readonly tracker: Tracker
  readonly clock: Clock
  readonly log: RegistryLog
  readonly authorize: Authorize | undefined
  readonly maxJournalBytes: number
  /**
   * Services changed, or their stale instances did. Called before the events about them, so that a lookup inside a listener
   * agrees with the event.
   */
  readonly changed: (changes: readonly ServiceChange[]) => void
  readonly degradedChanged: () => void
  /** The tracker has closed itself. */
  readonly trackerClosed: (reason: RollcallError) => void
  readonly isHeard: (event: keyof RegistryEvents) => boolean
  readonly dispatch: <Event extends keyof RegistryEvents>(
    event: Event,
    ...payload: RegistryEvents[Event]
  ) => void
}

/** Who wants a freeze. It lasts while one of them does. */
type Freezer = 'caller' | 'lever'

const BY_LEVER: Cause = { reason: undefined, isLever: true }

/**
 * Everything this node knows of services. Diffs of the tracker go in; an index for lookups, and events, come out.
 * While it is frozen, readers see the state of the moment at which the freeze began.
 */
export class ServiceState {
  readonly index: ServiceIndex
  readonly journal: Journal
  readonly unavailable: UnavailableServices
  readonly audit: AuditTrail
  readonly #ports: ServiceStatePorts
  readonly #subscription: TrackerSubscription
  readonly #announcer: Announcer
  readonly #authorizer: Authorizer
  #epoch = ''
  /** Ms on the clock. */
  #frozenAt: number | undefined
  #freezeOrder: Order | undefined
  readonly #freezers = new Set<Freezer>()
  /** Fires when a lever `limit-removal` lets further instances leave. */
  #limitTimer: Timer | undefined

  constructor(ports: ServiceStatePorts) {
    const { tracker, clock, log, authorize, isHeard, dispatch } = ports
    this.#ports = ports
    this.#subscription = new TrackerSubscription(tracker, {
      applied: (diff) => this.#apply(diff),
      suspicionChanged: (node) => {
        this.index.suspicionChanged(tracker.entriesOf(node))
        this.journal.reviewSuspicion(node)
      },
      lost: (node) => {
        this.journal.reviewSuspicion(node)
        ports.changed(this.#forgetStale(node))
      },
      settled: (isSilent) => {
        for (const node of this.journal.suspicions.keys()) this.journal.reviewSuspicion(node)
        for (const node of this.index.staleInstances.nodes()) {
          if (!isSilent(node)) ports.changed(this.#forgetStale(node))
        }
      },
      reauthorize: () => this.#reauthorize(),
      isolated: (began) => this.#setDegraded(began ? 'degraded' : 'restored', 'isolated'),
      failed: (error) => {
        if (error.code === 'ROLLCALL_IDENTITY_CONFLICT') log.identityConflict(error)
        ports.trackerClosed(error)
      },
    })
    const nodeName = (node: string): string => this.#subscription.nodeName(node)
    this.#authorizer = new Authorizer(authorize, {
      self: tracker.id,
      nodeInfo: (node) => tracker.nodeInfo(node),
    })
    this.index = new ServiceIndex(
      {
        nameOf: nodeName,
        suspicionOf: (node) => this.#subscription.suspicionOf(node),
        isDegraded: () => this.degraded,
      },
      {
        // Nothing ages during a freeze.
        now: () => this.#frozenAt ?? clock.now(),
        replaced: (entry, by) => this.journal.staleReplaced(entry, by),
        // Not synchronously: a lookup is running. After the call of `close` there are no events about services.
        returned: (name) =>
          queueMicrotask(() => {
            if (tracker.closed) return
            log.stale(name)
            dispatch('service_stale', { name })
          }),
      },
      this.#authorizer,
    )
    this.journal = new Journal({ ...ports, index: this.index, incarnation: () => this.incarnation })
    this.unavailable = new UnavailableServices(this.index, clock)
    const instanceOf = this.index.instanceOf.bind(this.index)
    const isRejected = (node: string, name: string): boolean =>
      this.entries(name).some(
        (entry) =>
          entry.node === node && (typeof readEntry(entry) === 'string' || this.#authorizer.isRefused(entry)),
      )
    this.audit = new AuditTrail({
      clock,
      self: tracker.id,
      nodeName,
      isHeard: () => isHeard('audit'),
      dispatch: (event) => dispatch('audit', event),
    })
    this.#announcer = new Announcer({
      log,
      audit: this.audit,
      instanceOf,
      nodeName,
      isRejected,
      isClosed: () => tracker.closed,
      isHeard,
      dispatch,
    })
  }

  /** Reads what the tracker already holds, and follows it from then on. */
  start(): void {
    this.#ports.log.follow(this.#ports.tracker, this)
    this.journal.start()
    this.#subscription.start()
    this.audit.follow(this.#ports.tracker)
    // No two lives of a node share an incarnation, and no two nodes share an id.
    this.#epoch = `${this.#ports.tracker.id}/${this.incarnation}`
  }

  /** The registry begins to close: reports how many audit events were left out. */
  endAudit(): void {
    this.audit.stop()
  }

  stop(): void {
    this.#subscription.stop()
    this.#limitTimer?.cancel()
    this.journal.stop()
    this.unavailable.clear()
    this.#ports.log.stop()
  }

  /** Identifies this life of the registry. Revisions count within it. */
  get epoch(): string {
    return this.#epoch
  }

  /** The revision of the last change of any service. */
  get revision(): number {
    return this.index.revision
  }

  /** The current incarnation of this node. */
  get incarnation(): number {
    return this.#subscription.incarnation
  }

  /** Number of entries of peers that were not a valid service. */
  get rejected(): number {
    return this.#announcer.rejected
  }

  /** Number of entries of peers that the option `authorize` refused. */
  get unauthorized(): number {
    return this.#announcer.unauthorized
  }

  get frozen(): boolean {
    return this.#frozenAt !== undefined
  }

  /** The oldest lever `freeze` that acts. */
  get freezeOrder(): Order | undefined {
    return this.#freezeOrder
  }

  get degraded(): boolean {
    return this.frozen || this.#ports.tracker.isolated
  }

  freeze(by: Freezer): void {
    this.#freezers.add(by)
    if (this.#ports.tracker.closed || this.frozen) return
    this.#frozenAt = this.#ports.clock.now()
    this.#subscription.hold()
    this.#setDegraded('degraded', 'frozen')
  }

  unfreeze(by: Freezer): void {
    const { tracker } = this.#ports
    this.#freezers.delete(by)
    if (tracker.closed || !this.frozen || this.#freezers.size > 0) return
    this.#frozenAt = undefined
    this.#setDegraded('restored', 'frozen')
    this.#release()
  }

  /** Calls back between two diffs, also during a freeze. Never after `close`. */
  betweenDiffs(callback: () => void): void {
    this.#subscription.betweenDiffs(() => {
      if (!this.#ports.tracker.closed) callback()
    })
  }

  /** Replaces the levers that act, also during a freeze. Call it within `betweenDiffs`. */
  obey(orders: readonly Order[]): void {
    const { overlay, staleInstances } = this.index
    const changes = overlay.obey(orders)
    const stale = staleInstances.review((shown) => overlay.show(overlay.writtenOf(shown), shown))
    this.#override(changes, stale)
    this.#freezeOrder = orders.find(({ spec }) => spec.kind === 'freeze')
    if (this.#freezeOrder === undefined) this.unfreeze('lever')
    else this.freeze('lever')
  }

  reauthorize(): void {
    if (this.#authorizer.isUsed) this.#subscription.reauthorize()
  }

  /** Replaces the option `authorize`, and asks about everything again. Does nothing after `close`. */
  changeAuthorize(authorize: Authorize): void {
    if (this.#ports.tracker.closed) return
    this.#authorizer.change(authorize, this.index.overlay.written())
    this.reauthorize()
  }

  /**
   * All instances in every state, or those of one service, or on one node, given by id or name. Throws
   * `ROLLCALL_INVALID_ARGUMENT`.
   */
  instances(name: string | undefined, node: string | undefined): Instance[] {
    if (name !== undefined) checkName('The name of the service', name)
    if (node !== undefined) checkName('The node', node)
    const named = name === undefined ? undefined : this.index.get(name)
    const records = name === undefined ? this.index.records() : named === undefined ? [] : [named]
    const instances: Instance[] = []
    for (const record of records) {
      for (const [at, entry] of record.entries.entries()) {
        const isWanted =
          node === undefined || entry.node === node || this.#subscription.nodeName(entry.node) === node
        if (isWanted) instances.push(record.instance(at))
      }
    }
    return instances
  }

  /** Instances of a service on nodes that are not up, without those whose ids are in `known`. */
  hiddenInstances(name: string, known: ReadonlySet<string | undefined>): Instance[] {
    const instances = new Map<string, Instance>()
    for (const entry of this.#ports.tracker.hidden(SERVICE_TOPIC, name)) {
      const service = readEntry(entry)
      if (typeof service !== 'string') instances.set(instanceId(service), this.index.instanceOf(service))
    }
    // During a freeze, stale instances outlive the purge of their node.
    for (const [entry] of this.index.staleInstances.hidden(name)) {
      if (!instances.has(instanceId(entry)))
        instances.set(instanceId(entry), this.index.hiddenInstanceOf(entry))
    }
    return [...instances.values()].filter(({ id }) => !known.has(id))
  }

  /** Instances of a service that the option `authorize` refused. */
  refusedInstances(name: string): Instance[] {
    return this.entries(name).flatMap((entry) => {
      const service = readEntry(entry)
      const isRefused = typeof service !== 'string' && this.#authorizer.isRefused(service)
      return isRefused ? [this.index.instanceOf(service)] : []
    })
  }

  /** Visible entries under the name of a service, valid or not. */
  entries(name: string): Entry<Json>[] {
    return this.#ports.tracker.getByKey(SERVICE_TOPIC, name)
  }

  #release(): void {
    // A listener of `restored` may have frozen it again, or closed it.
    if (!this.#ports.tracker.closed && !this.frozen) this.#subscription.release()
  }

  #apply(diff: Diff): void {
    const hidden = diff.reason === 'silent' ? [] : this.#forgetStale(diff.node)
    const changes = this.index.apply(diff)
    this.#record(diff.node, changes, diff)
    if (hidden.length > 0) {
      const present = new Set(changes.map(({ entry }) => instanceId(entry)))
      this.#ports.changed(hidden.filter(({ entry }) => !present.has(instanceId(entry))))
    }
    this.#ports.changed(changes)
    this.#announcer.announce(changes, diff)
    this.#settleLimits()
  }

  #reauthorize(): void {
    const { tracker, changed } = this.#ports
    if (tracker.closed) return
    const changes = this.index.reauthorize((node, ofNode) =>
      this.#record(node, ofNode, { reason: undefined }),
    )
    changed(this.index.reauthorizeStale())
    changed(changes)
    this.#announcer.announce(changes, { reason: undefined, isRule: true })
    this.#settleLimits()
  }

  #settleLimits(): void {
    const { overlay } = this.index
    if (!overlay.hasLimits) return
    if (!this.#ports.tracker.closed) this.#override(overlay.settle())
  }

  /** Applies and reports the changes that levers have caused. `stale`: those of instances on silent nodes. */
  #override(changes: readonly ServiceChange[], stale: readonly ServiceChange[] = []): void {
    const { clock, changed } = this.#ports
    const leftMs = this.index.overlay.dueAt - this.index.staleInstances.now
    this.#limitTimer?.cancel()
    if (leftMs < Infinity) {
      // The windows stand still during a freeze, so a short rest must not make the timer spin.
      const waitMs = Math.max(leftMs, this.frozen ? 1_000 : 0)
      this.#limitTimer = clock.setTimer(() => this.betweenDiffs(() => this.#settleLimits()), waitMs)
    }
    for (const [node, ofNode] of groupByNode(changes)) {
      this.index.override(node, ofNode)
      this.#record(node, ofNode, BY_LEVER)
    }
    changed([...stale, ...changes])
    this.#announcer.announce(changes, BY_LEVER)
  }

  #record(node: string, changes: readonly ServiceChange[], cause: Cause): void {
    this.journal.applied(node, changes, cause)
    this.unavailable.applied(changes)
  }

  /** Drops the stale instances of a silent node, and returns them. */
  #forgetStale(node: string): readonly ServiceChange[] {
    const hidden = this.index.staleInstances.forget(node)
    if (hidden.length > 0) this.journal.staleEnded(node)
    return hidden
  }

  #setDegraded(event: 'degraded' | 'restored', reason: DegradedReason): void {
    // Prepared answers contain the old value of `degraded`.
    this.index.invalidate()
    this.journal.degradedChanged(event, reason)
    this.#ports.degradedChanged()
    this.#ports.dispatch(event, { reason })
  }
}

import { ChurnMap } from '../../base/churn-map.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Suspicion } from '../../tracker/types.ts'
import type { DegradedReason } from '../api/events.ts'
import type { LookupHit } from '../api/lookups.ts'
import type { Instance } from '../api/types.ts'
import { BRIDGE_FIELD } from '../definition/bridges.ts'
import { toInstance, type ServiceEntry } from '../definition/instance.ts'
import { NO_CLAIMS, type ClaimsOf } from './claims.ts'
import { NodeStates, put } from './node-states.ts'
import { Revisions } from './revisions.ts'
import { groupByName, type ServiceChange } from './service-changes.ts'
import { ServiceRecord, type Slot, type SlotEdit } from './service-record.ts'
import { StaleInstances } from './stale-instances.ts'
import type { Cause, Step } from './steps.ts'

/**
 * All that lookups read: the instances by service name, the stale ones, and their nodes. Each method that changes
 * something returns its steps, for the observers.
 *
 * A replica can hold a million entries, and this node asks for few of them. So an entry takes only a reference here,
 * plus about 100 bytes per name. The instance that readers see is made on first use.
 */
export class ServiceIndex {
  readonly nodes: NodeStates
  readonly staleInstances: StaleInstances
  readonly claimsOf: ClaimsOf
  readonly #records = new ChurnMap<string, ServiceRecord>()
  readonly #revisions = new Revisions()
  readonly #hidden = new WeakMap<ServiceEntry, Instance>()
  #edition = 0
  /** The last edition that concerned all names, and the last one that concerned a name without a record. */
  #editionOfAll = 0
  #editionOfAbsent = 0

  /** @param returnsStale - lookups of this service have started to return stale instances. Called once per episode. */
  constructor(
    clock: Pick<Clock, 'now'>,
    returnsStale: (service: string) => void = () => undefined,
    claimsOf: ClaimsOf = () => NO_CLAIMS,
  ) {
    this.claimsOf = claimsOf
    this.nodes = new NodeStates(clock)
    this.staleInstances = new StaleInstances(returnsStale)
  }

  /**
   * Rises with everything that can change an answer. Users see `revision` instead, which counts only the changes of
   * instances.
   */
  get edition(): number {
    return this.#edition
  }

  /** An answer about this service is valid if it was made in this edition, or in a later one. */
  editionOf(name: string): number {
    return Math.max(this.#editionOfAll, this.#records.get(name)?.edition ?? this.#editionOfAbsent)
  }

  /** See `ServiceRecord.editsAfter`. */
  editsAfter(name: string, edition: number): readonly SlotEdit[] | undefined {
    return edition < this.#editionOfAll ? undefined : this.#records.get(name)?.editsAfter(edition)
  }

  /** Revision of the last change of any service. */
  get revision(): number {
    return this.#revisions.latest
  }

  /** Revision of the last change of the service. It never falls, even when the name disappears. */
  revisionOf(name: string): number {
    return this.#records.get(name)?.changedAt ?? this.#revisions.lastOf(name)
  }

  /** Revisions below this one may have been dropped. */
  get oldestRevision(): number {
    return this.#revisions.oldest
  }

  /** Undefined for a name without instances. */
  get(name: string): ServiceRecord | undefined {
    return this.#records.get(name)
  }

  /** The record of one service, or all records in no particular order. */
  records(name?: string): Iterable<ServiceRecord> {
    if (name === undefined) return this.#records.values()
    const record = this.#records.get(name)
    return record === undefined ? [] : [record]
  }

  /** @internal */
  names(): Iterable<string> {
    return this.#records.keys()
  }

  /** The entries that readers see: of one service, or of all. */
  *entries(name?: string): Generator<ServiceEntry> {
    for (const { entries } of this.records(name)) yield* entries
  }

  instanceOf(entry: ServiceEntry): Instance {
    return toInstance(entry, this.nodes.nameOf(entry.node))
  }

  /** Returns the same object while the entry is hidden. */
  hiddenInstanceOf(entry: ServiceEntry): Instance {
    return this.#hidden.getOrInsertComputed(entry, () => this.instanceOf(entry))
  }

  /** The answer of a lookup that selects this slot. It is shared until `degraded` changes. */
  hitOf(slot: Slot): LookupHit {
    const degraded = this.nodes.isDegraded
    if (slot.hit?.degraded !== degraded) {
      const service = slot.hit?.service ?? this.instanceOf(slot.entry)
      slot.hit = Object.freeze({ ok: true, service, stale: false, degraded })
    }
    return slot.hit
  }

  /**
   * Applies the changes of one cause, as one revision. Cost: proportional to the changes.
   */
  apply(byNode: ReadonlyMap<NodeId, readonly ServiceChange[]>, { by, reason, reasons }: Cause): Step[] {
    if (byNode.size === 0) return []
    const revision = this.#revisions.next()
    this.#edition++
    const steps: Step[] = []
    for (const [node, changes] of byNode) {
      const step = { kind: 'services', node, changes, by, reason, reasons } as const
      this.#edit(node, changes, revision)
      this.staleInstances.apply(step, this.nodes.now)
      steps.push(step)
    }
    return steps.concat(this.#staleSteps())
  }

  /** Replaces each instance of a silent node by the result of `review`, or drops it if there is none. */
  reviewSilent(review: (entry: ServiceEntry) => ServiceEntry | undefined): Step[] {
    this.staleInstances.review(review)
    return this.#staleSteps()
  }

  /** The instances of this node can no longer be returned as stale ones. */
  forgetSilent(node: NodeId): Step[] {
    this.staleInstances.forget(node)
    return this.#staleSteps()
  }

  /** Undefined forgets the name. */
  name(node: NodeId, name: string | undefined): void {
    if ((this.nodes.names.get(node) ?? name) !== name) this.#touchAll()
    put(this.nodes.names, node, name)
  }

  /** Call it before `name`. A node without a name has no instances yet, so no answer changes then. */
  place(node: NodeId, isOnOtherHost: boolean): Step[] {
    const wasOther = this.nodes.isOnOtherHost(node)
    put(this.nodes.onOtherHosts, node, isOnOtherHost || undefined)
    if (isOnOtherHost === wasOther || !this.nodes.names.has(node)) return []
    this.#touchAll()
    return [{ kind: 'host', node, wasOther }]
  }

  /** The machine of this node has other addresses. A bridge of its own may hide containers on that of another host. */
  reviewAddresses(self: NodeId): Step[] {
    if (!this.entries().some(({ meta }) => meta.metadata?.[BRIDGE_FIELD] !== undefined)) return []
    this.#touchAll()
    return [{ kind: 'host', node: self, wasOther: false }]
  }

  suspect(node: NodeId, suspicion: Suspicion | undefined): Step[] {
    const before = this.nodes.suspicionOf(node)
    if (suspicion === before) return []
    put(this.nodes.suspicions, node, suspicion)
    this.#touchAll()
    return [{ kind: 'suspicion', node, before }]
  }

  /** @param now - when the reason began, ms on the clock. Undefined: it has ended */
  degrade(reason: DegradedReason, now: number | undefined): Step[] {
    const since = this.nodes.degraded.get(reason)
    if ((since === undefined) === (now === undefined)) return []
    put(this.nodes.degraded, reason, now)
    this.#touchAll()
    return [{ kind: now === undefined ? 'restored' : 'degraded', reason, since }]
  }

  /** Answers about this service may be outdated, although its instances are the same. */
  touch(name: string): void {
    const record = this.#records.get(name)
    if (record === undefined) this.#editionOfAbsent = ++this.#edition
    else record.touch(++this.#edition)
  }

  clear(): void {
    this.#touchAll()
    this.#records.clear()
    this.staleInstances.clear()
  }

  #touchAll(): void {
    this.#editionOfAll = ++this.#edition
  }

  #staleSteps(): Step[] {
    const step = this.staleInstances.takeStep()
    if (step === undefined) return []
    for (const { key } of step.replaced) this.touch(key)
    return [step]
  }

  #edit(node: NodeId, changes: readonly ServiceChange[], revision: number): void {
    for (const [name, edit] of groupByName(changes)) {
      let record = this.#records.get(name)
      if (record === undefined) this.#records.set(name, (record = new ServiceRecord()))
      record.edit(node, edit, revision, this.#edition)
      if (record.size > 0) continue
      // Names that are no longer used must not take memory.
      this.#records.delete(name)
      this.#revisions.keep(name, revision)
      this.#editionOfAbsent = this.#edition
    }
  }
}

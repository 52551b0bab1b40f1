import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Diff } from '../../tracker/types.ts'
import type { Authorizer } from '../stages/authorizer.ts'
import { SERVICE_TOPIC, toInstance } from '../definition/instance.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import { StaleInstances } from './stale-instances.ts'
import type { StaleInstancesPorts } from './stale-instances.ts'
import { Overlay } from '../operations/levers/overlay.ts'
import type { NodeView } from '../lookup/query.ts'
import { Revisions } from './revisions.ts'
import { classify, editRecords } from './service-changes.ts'
import type { Records, ServiceChange } from './service-changes.ts'
import type { ServiceRecord } from './service-record.ts'
import type { Instance } from '../api/types.ts'

/**
 * All instances by service name, updated by the tracker's diffs. Invalid and unauthorized services are left out.
 *
 * A replica can hold a million entries, and this node asks for few of them. So an entry takes only a reference here,
 * plus about 100 bytes per name. The instance that readers see is made on first use.
 */
export class ServiceIndex {
  readonly #records: Records = new Map()
  readonly #revisions = new Revisions()
  // Shared by all records: a closure per record would take as much memory as the record.
  readonly #toInstance = (entry: ServiceEntry): Instance => this.instanceOf(entry)
  readonly #hidden = new WeakMap<ServiceEntry, Instance>()
  readonly nodes: NodeView
  readonly staleInstances: StaleInstances
  /** The effect of the levers. It comes after the option `authorize`. */
  readonly overlay: Overlay
  readonly #authorizer: Authorizer | undefined

  constructor(nodes: NodeView, ports: StaleInstancesPorts, authorizer?: Authorizer) {
    this.nodes = nodes
    this.#authorizer = authorizer
    this.staleInstances = new StaleInstances(ports)
    this.overlay = new Overlay({
      nameOf: nodes.nameOf,
      now: ports.now,
      entries: (name) => this.entries(name),
    })
  }

  /** Undefined for a name without instances. */
  get(name: string): ServiceRecord | undefined {
    return this.#records.get(name)
  }

  /** Revision of the last change of the service. It never falls, even when the name disappears. */
  revisionOf(name: string): number {
    return this.#records.get(name)?.changedAt ?? this.#revisions.lastOf(name)
  }

  /** Revision of the last change of any service. */
  get revision(): number {
    return this.#revisions.latest
  }

  /** Revisions below this one may have been dropped. */
  get oldestRevision(): number {
    return this.#revisions.oldest
  }

  /** All records, in no particular order. */
  records(): IterableIterator<ServiceRecord> {
    return this.#records.values()
  }

  /** The entries that readers see: of one service, or of all. */
  *entries(name?: string): Generator<ServiceEntry> {
    if (name !== undefined) yield* this.#records.get(name)?.entries ?? []
    else for (const { entries } of this.#records.values()) yield* entries
  }

  /** The suspicion about the owner of these entries changed: drops the prepared answers of their services. */
  suspicionChanged(entries: readonly Entry<Json>[]): void {
    for (const { topic, key } of entries) if (topic === SERVICE_TOPIC) this.#records.get(key)?.invalidate()
  }

  /** Drops the prepared answers of all services. */
  invalidate(): void {
    for (const record of this.#records.values()) record.invalidate()
  }

  clear(): void {
    this.invalidate()
    this.#records.clear()
    this.#authorizer?.clear()
    this.overlay.clear()
    this.staleInstances.clear()
  }

  instanceOf(entry: ServiceEntry): Instance {
    return toInstance(entry, this.nodes.nameOf(entry.node))
  }

  /** Returns the same object while the entry is hidden. */
  hiddenInstanceOf(entry: ServiceEntry): Instance {
    let instance = this.#hidden.get(entry)
    if (instance === undefined) {
      instance = this.instanceOf(entry)
      this.#hidden.set(entry, instance)
    }
    return instance
  }

  /** Cost: proportional to the diff, plus one pass over each service that loses or changes an instance. */
  apply(diff: Diff): readonly ServiceChange[] {
    const changes = this.#apply(diff)
    this.staleInstances.apply(diff, changes)
    return changes
  }

  /**
   * Asks about all services of nodes that are up again. Returns the changes for readers.
   *
   * @param applied - called after the changes of each node
   */
  reauthorize(applied?: (node: NodeId, changes: readonly ServiceChange[]) => void): readonly ServiceChange[] {
    const all: ServiceChange[] = []
    for (const [node, authorized] of this.#authorizer?.reauthorize() ?? []) {
      const changes = this.overlay.review(authorized)
      this.override(node, changes)
      applied?.(node, changes)
      for (const change of changes) all.push(change)
    }
    return all
  }

  /** Applies changes of the instances of one node that a rule of this node has caused, not their owner. */
  override(node: NodeId, changes: readonly ServiceChange[]): void {
    this.#edit(node, changes, this.#revisions.next())
    this.staleInstances.apply({ node, reason: undefined }, changes)
  }

  /** Asks about the services of silent nodes again. Returns those that are no longer the same. */
  reauthorizeStale(): readonly ServiceChange[] {
    const authorizer = this.#authorizer
    return authorizer === undefined
      ? []
      : this.staleInstances.review((shown) => {
          const entry = authorizer.reviewSilent(this.overlay.writtenOf(shown))
          return entry && this.overlay.show(entry, shown)
        })
  }

  #apply(diff: Diff): readonly ServiceChange[] {
    const { node } = diff
    const written = classify(diff)
    const changes = this.overlay.review(this.#authorizer?.review(node, written) ?? written)
    this.#edit(node, changes, this.#revisions.next())
    return changes
  }

  #edit(node: NodeId, changes: readonly ServiceChange[], revision: number): void {
    const emptied = editRecords(this.#records, node, changes, this.#toInstance, revision)
    for (const name of emptied) this.#revisions.keep(name, revision)
  }
}

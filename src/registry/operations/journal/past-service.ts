import type { NodeId } from '../../../core/frame.ts'
import type { Clock } from '../../../tracker/ports.ts'
import type { Outliers } from '../../balance/call-tracker.ts'
import { instanceId, type ServiceEntry } from '../../definition/instance.ts'
import type { NodeView } from '../../lookup/query.ts'
import { groupByNode, type ServiceChange } from '../../state/service-changes.ts'
import { ServiceIndex } from '../../state/service-index.ts'
import type { ServiceState } from '../../state/service-state.ts'
import type { Note, ServicesStep, Step } from './steps.ts'

/** The present, from which the steps lead back. */
export interface Present {
  readonly services: ServiceState
  readonly calls: Outliers
  readonly clock: Clock
}

/** The journal, divided at a moment. Both lists are oldest first. */
export interface Moment {
  /** Ms since the epoch. */
  readonly at: number
  readonly past: readonly (Step | Note)[]
  readonly later: readonly (Step | Note)[]
}

/** One service as it was at a past moment, in the form that lookups read. So the code of lookups can explain it. */
export interface PastService {
  /** Has only this service. */
  readonly index: ServiceIndex
  readonly calls: Outliers
  /** Instances on nodes that were down, by id. */
  readonly hidden: ReadonlyMap<string, ServiceEntry>
  /** The name of each node that has had an instance of the service, as far as the journal knows. */
  readonly names: ReadonlyMap<NodeId, string>
}

/** Undoes the later steps. Cost: one pass over the journal, and one over the instances of the service. */
export function pastService(name: string, present: Present, moment: Moment): PastService {
  const { services } = present
  const names = namesOf(name, services, moment)
  const { nodes, frozen } = pastNodes(services, moment, names)
  let now = 0
  const index = new ServiceIndex(nodes, { now: () => now, returned: () => undefined })
  const joins = pastEntries(name, services, moment).map((entry) => ({ kind: 'up', entry }) as const)
  for (const [node, changes] of groupByNode(joins)) index.override(node, changes)
  // Which instances are stale depends on what happened before the moment. So those steps are applied again.
  let frozenAt = moment.at
  for (const step of moment.past) {
    now = step.at
    if (step.kind === 'services') index.staleInstances.apply(step, changesOf(name, step))
    else if (step.kind === 'stale_ended') index.staleInstances.forget(step.node)
    else if (step.kind === 'stale_replaced' && step.entry.key === name)
      index.staleInstances.review((entry) => (entry === step.entry ? step.by : entry))
    else if (step.kind === 'degraded' && step.reason === 'frozen') frozenAt = step.at
  }
  now = frozen ? frozenAt : moment.at
  return { index, calls: pastOutliers(present.calls, moment), hidden: hiddenEntries(name, moment), names }
}

const changesOf = (name: string, { changes }: ServicesStep): ServiceChange[] =>
  changes.filter(({ entry }) => entry.key === name)

function namesOf(name: string, { index }: ServiceState, { past, later }: Moment): Map<NodeId, string> {
  const names = new Map<NodeId, string>()
  for (const { node } of index.get(name)?.entries ?? []) names.set(node, index.nodes.nameOf(node))
  // A node can restart with another name. The step that is nearest to the moment counts, an earlier one first.
  for (const step of [...later.toReversed(), ...past]) {
    if (step.kind === 'services' && step.changes.some(({ entry }) => entry.key === name))
      names.set(step.node, step.nodeName)
  }
  return names
}

/** The visible entries of the moment. */
function pastEntries(name: string, { index }: ServiceState, { later }: Moment): ServiceEntry[] {
  const entries = new Map(index.get(name)?.entries.map((entry) => [instanceId(entry), entry]))
  for (const step of later.toReversed()) {
    if (step.kind !== 'services') continue
    for (const change of changesOf(name, step).reverse()) {
      const id = instanceId(change.entry)
      if (change.kind === 'up') entries.delete(id)
      else if (change.kind === 'changed') entries.set(id, change.previous)
      else if (change.kind === 'down') entries.set(id, change.entry)
    }
  }
  return [...entries.values()]
}

function pastNodes(
  { journal }: ServiceState,
  { later }: Moment,
  names: ReadonlyMap<NodeId, string>,
): { readonly nodes: NodeView; readonly frozen: boolean } {
  const suspicions = new Map(journal.suspicions)
  const degraded = new Set(journal.degraded)
  for (const step of later.toReversed()) {
    if (step.kind === 'degraded') degraded.delete(step.reason)
    else if (step.kind === 'restored') degraded.add(step.reason)
    else if (step.kind !== 'suspicion') continue
    else if (step.before === undefined) suspicions.delete(step.node)
    else suspicions.set(step.node, step.before)
  }
  const nodes: NodeView = {
    nameOf: (node) => names.get(node) ?? '',
    suspicionOf: (node) => suspicions.get(node),
    isDegraded: () => degraded.size > 0,
  }
  return { nodes, frozen: degraded.has('frozen') }
}

function pastOutliers(calls: Outliers, { later }: Moment): Outliers {
  const changed = new Map<string, boolean>()
  let { outliers } = calls
  for (const step of later.toReversed()) {
    if (step.kind !== 'outlier' && step.kind !== 'outlier_ended') continue
    changed.set(step.instance, step.kind === 'outlier_ended')
    outliers += step.kind === 'outlier' ? -1 : 1
  }
  return { outliers, isOutlier: (id) => changed.get(id) ?? calls.isOutlier(id) }
}

function hiddenEntries(name: string, { past }: Moment): Map<string, ServiceEntry> {
  const hidden = new Map<string, ServiceEntry>()
  const seen = new Set<string>()
  const notDown = new Set<NodeId>()
  for (const item of past.toReversed()) {
    if (item.kind === 'node_up' || item.kind === 'node_purged') notDown.add(item.node)
    if (item.kind !== 'services') continue
    for (const change of changesOf(name, item)) {
      const id = instanceId(change.entry)
      if (seen.has(id)) continue
      seen.add(id)
      if (change.kind === 'down' && item.reason !== undefined && !notDown.has(item.node))
        hidden.set(id, change.entry)
    }
  }
  return hidden
}

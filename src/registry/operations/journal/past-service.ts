import type { NodeId } from '../../../core/frame.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Outliers } from '../../balance/call-tracker.ts'
import { instanceId, type ServiceEntry } from '../../definition/instance.ts'
import { groupByNode, type ServiceChange } from '../../state/service-changes.ts'
import { ServiceIndex } from '../../state/service-index.ts'
import type { Note, ServicesStep, Step } from './steps.ts'
import { put } from '../../state/node-states.ts'

/** The present, from which the steps lead back. */
export interface Present {
  readonly index: ServiceIndex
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
  /** Has only this service. It knows the names of the nodes that have had an instance, as far as the journal knows. */
  readonly index: ServiceIndex
  readonly calls: Outliers
  /** Instances on nodes that were down, by id. */
  readonly hidden: ReadonlyMap<string, ServiceEntry>
}

/** Undoes the later steps. Cost: one pass over the journal, and one over the instances of the service. */
export function pastService(name: string, present: Present, moment: Moment): PastService {
  const now = monotonicTimeOf(moment, present.clock)
  const index = new ServiceIndex({ now: () => now })
  const joins = pastEntries(name, present.index, moment).map((entry) => ({ kind: 'up', entry }) as const)
  index.apply(groupByNode(joins), { by: 'owner', reason: undefined })
  const undone = moment.later.toReversed()
  const staleSteps = undone.filter((step) => step.kind === 'stale')
  index.staleInstances.rewind(present.index.staleInstances, staleSteps)
  const { suspicions, onOtherHosts, degraded } = index.nodes
  for (const [node, suspicion] of present.index.nodes.suspicions) suspicions.set(node, suspicion)
  for (const node of present.index.nodes.onOtherHosts.keys()) onOtherHosts.set(node, true)
  for (const [reason, since] of present.index.nodes.degraded) degraded.set(reason, since)
  for (const step of undone) {
    if (step.kind === 'suspicion') put(suspicions, step.node, step.before)
    else if (step.kind === 'host') put(onOtherHosts, step.node, step.wasOther || undefined)
    else if (step.kind === 'degraded' || step.kind === 'restored') put(degraded, step.reason, step.since)
  }
  nameNodes(name, index, present.index, moment)
  return { index, calls: pastOutliers(present.calls, moment), hidden: hiddenEntries(name, moment) }
}

/** Counts back from the next step, because the wall clock may have jumped since. */
function monotonicTimeOf({ at, past, later }: Moment, clock: Clock): number {
  const next = later[0] ?? { at: clock.wallNow(), now: clock.now() }
  return Math.max(past.at(-1)?.now ?? -Infinity, next.now - (next.at - at))
}

const changesOf = (name: string, { changes }: ServicesStep): ServiceChange[] =>
  changes.filter(({ entry }) => entry.key === name)

function nameNodes(name: string, index: ServiceIndex, present: ServiceIndex, { past, later }: Moment): void {
  const { names } = index.nodes
  const silent = [...index.staleInstances.hidden(name)].map(([entry]) => entry)
  for (const { node } of [...index.entries(name), ...silent]) names.set(node, present.nodes.nameOf(node))
  // A node can restart with another name. The step that is nearest to the moment counts, an earlier one first.
  for (const step of [...later.toReversed(), ...past]) {
    if (step.kind === 'services' && step.changes.some(({ entry }) => entry.key === name))
      names.set(step.node, step.nodeName)
  }
}

/** The visible entries of the moment. */
function pastEntries(name: string, index: ServiceIndex, { later }: Moment): ServiceEntry[] {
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

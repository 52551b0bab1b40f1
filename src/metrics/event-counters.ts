import type { EventEmitter } from 'node:events'
import type { ProbeRun } from '../registry/health/types.ts'
import type { Registry } from '../registry/registry.ts'
import type { RegistryEvents, ServiceDownReason } from '../registry/api/events.ts'
import type { Emitter } from '../base/emitter.ts'
import type { Tracker } from '../tracker/tracker.ts'
import type { DownReason, TrackerEvents } from '../tracker/types.ts'
import { CallCounts } from './call-counts.ts'
import { Exemplars } from './exemplars.ts'
import type { ServiceLabels } from './service-labels.ts'

/** `capability`: the probes of all capabilities together. */
type ProbeKind = 'startup' | 'liveness' | 'readiness' | 'capability'

type ProbeCounts = Record<ProbeRun['result'], number>

const noRuns = (): ProbeCounts => ({ passed: 0, 'probe-failed': 0, 'probe-timeout': 0 })

/** The tracker, and the registry if there is one. */
export const partsOf = (source: Registry | Tracker): readonly [Tracker, Registry?] =>
  'tracker' in source ? [source.tracker, source] : [source]

/** Counts the events of a tracker and its registry, if it has one, from construction until `stop`. */
export class EventCounters {
  instanceUps = 0
  instanceChanges = 0
  staleServices = 0
  nodeUps = 0
  nodePurges = 0
  nameConflicts = 0
  readonly instanceDowns: Record<ServiceDownReason, number> = {
    unregistered: 0,
    expired: 0,
    drained: 0,
    unhealthy: 0,
    invalid: 0,
    unauthorized: 0,
    silent: 0,
    refused: 0,
    left: 0,
    replaced: 0,
    disallowed: 0,
  }
  readonly nodeDowns: Record<DownReason, number> = {
    silent: 0,
    refused: 0,
    left: 0,
    replaced: 0,
    disallowed: 0,
  }
  /** By the label of the service. Only probes that have run are listed. */
  readonly probeRuns = new Map<string, Partial<Record<ProbeKind, ProbeCounts>>>()
  readonly calls = new CallCounts()
  readonly exemplars: Exemplars
  readonly #removeListeners: (() => void)[]

  constructor(source: Registry | Tracker, serviceLabels: ServiceLabels) {
    const [tracker, registry] = partsOf(source)
    const exemplars = new Exemplars(registry ?? { revision: 0 })
    this.exemplars = exemplars
    this.#removeListeners = [
      listen<TrackerEvents>(tracker, {
        node_up: ({ node }) => {
          exemplars.note('node_ups_total', node)
          this.nodeUps++
        },
        node_down: ({ node, reason }) => {
          exemplars.note('node_downs_total', node, reason)
          this.nodeDowns[reason]++
        },
        node_purged: () => {
          this.nodePurges++
        },
        name_conflict: () => {
          this.nameConflicts++
        },
      }),
    ]
    if (registry === undefined) return
    this.#removeListeners.push(
      listen<RegistryEvents>(registry, {
        service_up: ({ instance }) => {
          exemplars.note('instance_ups_total', instance)
          this.instanceUps++
        },
        service_down: ({ instance, reason }) => {
          exemplars.note('instance_downs_total', instance, reason)
          this.instanceDowns[reason]++
        },
        service_changed: ({ instance }) => {
          exemplars.note('instance_changes_total', instance)
          this.instanceChanges++
        },
        service_stale: () => {
          this.staleServices++
        },
        service_probed: ({ instance, run }) => {
          const service = serviceLabels.labelOf(instance.name)
          const probes = this.probeRuns.get(service) ?? {}
          const counts = (probes[kindOf(run)] ??= noRuns())
          counts[run.result]++
          this.probeRuns.set(service, probes)
        },
      }),
    )
  }

  stop(): void {
    for (const remove of this.#removeListeners) remove()
  }
}

function kindOf({ probe }: ProbeRun): ProbeKind {
  return probe === 'startup' || probe === 'liveness' || probe === 'readiness' ? probe : 'capability'
}

type Listeners<Events extends { [Event in keyof Events]: unknown[] }> = {
  readonly [Event in keyof Events]?: (...payload: Events[Event]) => void
}

/** Adds one listener per event. Returns a function that removes them. */
function listen<Events extends { [Event in keyof Events]: unknown[] }>(
  emitter: Emitter<Events>,
  listeners: Listeners<Events>,
): () => void {
  // `Listeners` has checked the payload of each event, which `EventEmitter` cannot.
  const untyped = emitter as unknown as EventEmitter
  const pairs = Object.entries(listeners) as [string, (...payload: unknown[]) => void][]
  for (const [event, listener] of pairs) untyped.on(event, listener)
  return () => {
    for (const [event, listener] of pairs) untyped.off(event, listener)
  }
}

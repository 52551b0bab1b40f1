import { hashText } from '../registry/balance/hash.ts'
import type { UnavailableService } from '../registry/operations/journal/types.ts'
import type { Lever, LeverKind } from '../registry/api/levers.ts'
import type { Registry } from '../registry/registry.ts'
import type { Instance, InstanceState } from '../registry/api/types.ts'
import type {
  NodeDiagnostics,
  TrackerDiagnostics,
  TrafficDiagnostics,
} from '../tracker/diagnostics/diagnostics.ts'
import type { SyncCause } from '../tracker/sync/sync-counts.ts'
import type { Tracker } from '../tracker/tracker.ts'
import type { Suspicion } from '../tracker/types.ts'
import type { EventCounters } from './event-counters.ts'
import { OTHER, type ServiceLabels } from './service-labels.ts'
import type { MetricName } from './definitions.ts'

/** The value of one time series. */
export interface Sample {
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

export type Samples = Readonly<Record<MetricName, readonly Sample[]>>

/** Reads the values of all metrics. Cost: proportional to the number of known instances and nodes. */
export function readSamples(
  registry: Registry,
  counters: EventCounters,
  serviceLabels: ServiceLabels,
): Samples {
  const instances = registry.services()
  const diagnostics = registry.diagnostics()
  const { services, watches } = diagnostics
  const names = new Set(instances.map(({ name }) => name))
  serviceLabels.update(names, registry.internals.clock.now())
  const calls = [...counters.calls.read(diagnostics, serviceLabels)]
  return {
    ...readTrackerSamples(registry.tracker, diagnostics, counters),
    services: single(names.size),
    instances: instanceSamples(instances, serviceLabels),
    service_unavailable_seconds: unavailableSamples(registry.unavailable(), serviceLabels),
    levers: byLabel('kind', leverCounts(registry.levers.list())),
    outliers: single(services.outliers),
    registrations: single(services.registrations),
    degraded: byLabel('reason', {
      isolated: Number(registry.tracker.isolated),
      frozen: Number(registry.frozen),
    }),
    instance_ups_total: single(counters.instanceUps),
    instance_downs_total: byLabel('reason', counters.instanceDowns),
    instance_changes_total: single(counters.instanceChanges),
    probe_runs_total: [...serviceLabels.prune(counters.probeRuns)].flatMap(([service, probes]) =>
      Object.entries(probes).flatMap(([probe, counts]) => byLabel('result', counts, { service, probe })),
    ),
    calls_total: calls.flatMap(([service, { ok, error }]) => byLabel('result', { ok, error }, { service })),
    server_errors_total: calls.map(([service, { serverErrors: value }]) => ({ labels: { service }, value })),
    resolver_age_seconds: single(diagnostics.resolvers.ageMs / 1_000),
    resolver_stale_answers_total: single(diagnostics.resolvers.staleUses),
    stale_services_total: single(counters.staleServices),
    lookups_total: byLabel('result', diagnostics.lookups),
    watch_readers: single(watches.readers),
    watch_lag_seconds: single(watches.lateMs / 1_000),
    watch_snapshots_total: single(watches.snapshots),
    watch_coalesced_total: single(watches.coalesced),
    unauthorized_services_total: single(services.unauthorized),
    rejected_levers_total: single(diagnostics.levers.rejected),
    rejected_services_total: single(services.rejected),
  }
}

/** Reads the values of the metrics that need no registry. Cost: proportional to the number of known nodes and topics. */
export function readTrackerSamples(
  tracker: Tracker,
  diagnostics: TrackerDiagnostics,
  counters: EventCounters,
) {
  const { nodes, traffic, syncs, suspicions, pubsub } = diagnostics
  const up = nodes.filter(({ status }) => status === 'up')
  const silences = up.map(({ silentMs }) => silentMs)
  const [self, ...others] = tracker.nodes().filter(({ status }) => status === 'up')
  return {
    entries: byLabel('kind', {
      own: self?.entries ?? 0,
      remote: sum(others.map(({ entries }) => entries)),
    }),
    limit_usage_ratio: byLabel('limit', tracker.limitShares),
    topics: single(count(tracker.topics(), (topic) => !topic.startsWith('$'))),
    degraded: byLabel('reason', { isolated: Number(tracker.isolated) }),
    nodes: byLabel('status', {
      up: up.length + 1,
      down: count(nodes, ({ status }) => status === 'down'),
      joining: count(nodes, ({ status }) => status === 'joining'),
    }),
    nodes_suspected: byLabel('reason', suspicionCounts(nodes)),
    membership_digest: single(digestOf([diagnostics.self, ...up])),
    nodes_behind: single(count(nodes, ({ behind }) => behind)),
    writes_missing: single(sum(nodes.map(missingWrites))),
    convergence_lag_seconds: single(max(nodes.map(({ behindMs }) => behindMs)) / 1_000),
    neighbours: single(count(nodes, ({ neighbour }) => neighbour)),
    longest_silence_seconds: single(max(silences) / 1_000),
    awareness: single(diagnostics.awareness),
    tick_lateness_seconds: single(diagnostics.lateTicks.worstMs / 1_000),
    dials_failing: single(count(diagnostics.dials, ({ failures }) => failures > 0)),
    node_ups_total: single(counters.nodeUps),
    node_downs_total: byLabel('reason', counters.nodeDowns),
    node_purges_total: single(counters.nodePurges),
    node_suspicions_total: byLabel('reason', suspicions),
    name_conflicts_total: single(counters.nameConflicts),
    problems_total: byLabel('code', diagnostics.problems),
    beats_total: single(diagnostics.self.beat),
    gossip_messages_total: byDirection(traffic.gossip, 'messages'),
    gossip_bytes_total: byDirection(traffic.gossip, 'bytes'),
    sync_messages_total: byDirection(traffic.sync, 'messages'),
    sync_bytes_total: byDirection(traffic.sync, 'bytes'),
    gaps_total: single(diagnostics.gaps),
    syncs_total: bySync(syncs, 'begun'),
    sync_failures_total: bySync(syncs, 'failed'),
    sync_frames_received_total: bySync(syncs, 'frames'),
    rejected_messages_total: byLabel('code', diagnostics.rejected),
    disallowed_total: single(diagnostics.disallowed),
    pubsub_sent_total: single(pubsub.sent),
    pubsub_received_total: single(pubsub.received),
    pubsub_lost_total: single(pubsub.lost),
    pubsub_dropped_total: single(pubsub.dropped),
    pubsub_gaps_total: single(pubsub.gaps),
  } satisfies Partial<Samples>
}

const single = (value: number): Sample[] => [{ labels: {}, value }]

const byLabel = (
  label: string,
  counts: Readonly<Record<string, number>>,
  shared: Sample['labels'] = {},
): Sample[] => Object.entries(counts).map(([key, value]) => ({ labels: { ...shared, [label]: key }, value }))

const byDirection = ({ sent, received }: TrafficDiagnostics, part: 'messages' | 'bytes'): Sample[] =>
  byLabel('direction', { sent: sent[part], received: received[part] })

const bySync = <Part extends string>(
  syncs: Readonly<Record<SyncCause, Readonly<Record<Part, number>>>>,
  part: Part,
): Sample[] => Object.entries(syncs).map(([cause, counts]) => ({ labels: { cause }, value: counts[part] }))

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)

const max = (values: readonly number[]): number => values.reduce((a, b) => Math.max(a, b), 0)

const count = <T>(items: readonly T[], predicate: (item: T) => boolean): number =>
  items.filter(predicate).length

/** Writes missing here. When the newest incarnation of the node is still unknown here, all its writes are missing. */
function missingWrites({ behind, latest, head }: NodeDiagnostics): number {
  if (!behind) return 0
  return latest.version - (head?.incarnation === latest.incarnation ? head.version : 0)
}

function suspicionCounts(nodes: readonly NodeDiagnostics[]): Record<Suspicion, number> {
  const counts: Record<Suspicion, number> = { unanswered: 0, unreachable: 0, flooding: 0, flapping: 0 }
  for (const { suspicion } of nodes) if (suspicion !== null) counts[suspicion]++
  return counts
}

/** The same for the same nodes, in any order. */
const digestOf = (nodes: readonly { readonly id: string }[]): number =>
  sum(nodes.map(({ id }) => hashText(id, 0))) % 2 ** 32

function leverCounts(levers: readonly Lever[]): Record<LeverKind, number> {
  const counts: Record<LeverKind, number> = {
    freeze: 0,
    'ignore-probe': 0,
    'out-of-service': 0,
    'add-instance': 0,
    shift: 0,
    'limit-removal': 0,
  }
  for (const { kind } of levers) counts[kind]++
  return counts
}

/** Services that share a label report the longest time. A service with a ready instance reports 0. */
function unavailableSamples(services: readonly UnavailableService[], serviceLabels: ServiceLabels): Sample[] {
  const seconds = new Map([...serviceLabels.assigned].map((label) => [label, 0]))
  if (serviceLabels.isFull) seconds.set(OTHER, 0)
  for (const { name, forMs } of services) {
    const label = serviceLabels.labelOf(name)
    seconds.set(label, Math.max(seconds.get(label) ?? 0, forMs / 1_000))
  }
  return [...seconds].map(([service, value]) => ({ labels: { service }, value }))
}

type StateCounts = Record<InstanceState | 'other', number>

function instanceSamples(instances: readonly Instance[], serviceLabels: ServiceLabels): Sample[] {
  const countsByLabel = new Map<string, StateCounts>()
  const countsOf = (label: string): StateCounts => {
    const existing = countsByLabel.get(label)
    if (existing !== undefined) return existing
    const counts = { starting: 0, ready: 0, unready: 0, draining: 0, other: 0 }
    countsByLabel.set(label, counts)
    return counts
  }
  for (const { name, state } of instances) {
    const counts = countsOf(serviceLabels.labelOf(name))
    counts[isKnownState(state) ? state : 'other']++
  }
  // A service without instances is reported as 0, not left out.
  for (const label of serviceLabels.assigned) countsOf(label)
  return [...countsByLabel].flatMap(([service, { other, ...known }]) =>
    byLabel('state', other === 0 ? known : { ...known, other }, { service }),
  )
}

/** Nodes with a later version may send other states. */
const isKnownState = (state: string): state is InstanceState =>
  ['starting', 'ready', 'unready', 'draining'].includes(state)

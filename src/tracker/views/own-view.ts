import type { NodeId } from '../../core/frame.ts'
import { LIBRARY_VERSION } from '../../base/version.ts'
import { sha256 } from '../../wire/hash.ts'
import { MAX_LISTED } from '../../wire/view.ts'
import type { NodeDiagnostics, TrackerDiagnostics } from '../diagnostics/diagnostics.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { ServicesView, View, ViewedNode, ViewedOptions, ViewedPubSubs } from './types.ts'

const MAX_CALL_ROWS = 100

/** What the view of this node is made of. */
export interface ViewSources {
  readonly diagnostics: TrackerDiagnostics
  readonly isolated: boolean
  readonly dials: ReadonlyMap<NodeId, string>
  readonly services: ServicesView
  readonly pubsubs: ViewedPubSubs
}

/** The view of this node. Cost: proportional to the number of known nodes. */
export function ownView(options: ResolvedTrackerOptions, sources: ViewSources): View {
  const { name, zone = null, transport } = options
  const { self, nodes, lateTicks } = sources.diagnostics
  const {
    frozen,
    services,
    levers,
    clusterLevers,
    omitted,
    administrators,
    calls,
    overdueHolds = [],
  } = sources.services
  const rows = nodes.map((node) => rowOf(node, sources.dials.get(node.id) ?? null))
  return {
    name,
    zone,
    library: LIBRARY_VERSION,
    addresses: transport.addresses().slice(0, MAX_LISTED),
    options: viewedOptions(options, administrators ?? []),
    head: { incarnation: self.incarnation, version: self.version },
    isolated: sources.isolated,
    frozen,
    stalledMs: Math.round(lateTicks.worstMs),
    neighbours: transport.neighbours(),
    nodes: rows.sort((a, b) => rankOf(a) - rankOf(b)),
    services,
    levers,
    ...(clusterLevers && { clusterLevers }),
    ...((administrators?.length ?? 0) <= MAX_LISTED && { administrators }),
    calls: calls.slice(0, MAX_CALL_ROWS),
    omittedCalls: Math.max(0, calls.length - MAX_CALL_ROWS),
    pubsubs: sources.pubsubs,
    ...(overdueHolds.length > 0 && { overdueHolds }),
    omitted: { nodes: 0, services: omitted, levers: 0 },
  }
}

const rowOf = (node: NodeDiagnostics, dial: string | null): ViewedNode => ({
  id: node.id,
  name: node.name,
  status: node.status,
  reason: node.reason,
  suspicion: node.suspicion,
  silentMs: Math.max(0, Math.round(node.silentMs)),
  head: node.head,
  behindMs: Math.round(node.behindMs),
  dial,
  ...(node.leftOut === undefined ? {} : { leftOut: node.leftOut }),
  ...(node.unreached && { unreached: true }),
})

/** A view that is too long loses its last rows. So rows with a problem come first, and dead nodes last. */
function rankOf({ status, reason, suspicion, behindMs, dial, leftOut, unreached }: ViewedNode): number {
  if (reason === 'refused' || reason === 'replaced') return 3
  if (leftOut !== undefined || unreached === true) return 0
  if (status !== 'up' || suspicion !== null || behindMs > 0 || dial === 'failed' || dial === 'pending')
    return 0
  return dial === null ? 2 : 1
}

function viewedOptions(options: ResolvedTrackerOptions, administrators: readonly NodeId[]): ViewedOptions {
  const access = options.transport.accessFingerprints?.()
  return {
    broadcastPeriodMs: options.broadcastPeriodMs,
    downPeriodMs: options.downPeriodMs,
    permdownPeriodMs: options.permdownPeriodMs,
    maxEntriesPerNode: options.maxEntriesPerNode,
    maxWritesPerSecond: options.maxWritesPerSecond,
    maxMetaBytes: options.maxMetaBytes,
    maxKeyBytes: options.maxKeyBytes,
    maxFrameBytes: options.maxFrameBytes,
    maxSyncChunkBytes: options.maxSyncChunkBytes,
    secrets: access?.secrets.slice(0, MAX_LISTED) ?? null,
    allow: access?.allow ?? null,
    administrators:
      administrators.length === 0 ? null : sha256(administrators.toSorted().join(), 'hex').slice(0, 12),
  }
}

import type { NodeId } from '../../core/frame.ts'
import { reasonOf, type DownReason, type Member } from '../../core/life/member.ts'
import type { RollcallErrorCode } from '../../base/errors.ts'
import type { ProbeCounts } from '../failure-detection/probe-channel.ts'
import type { DialState, SeedState, Transport } from '../ports.ts'
import type { PeerReports } from '../sync/peer-reports.ts'
import { SYNC_CAUSES, type SyncCause, type SyncCounts } from '../sync/sync-counts.ts'
import type { Lateness } from '../../base/time/ticker.ts'
import type { Suspicion } from '../types.ts'
import type { TrafficCounter } from '../traffic-counter.ts'

/** Number of writes (`version`) in one incarnation of a node. */
export interface HeadDiagnostics {
  readonly incarnation: number
  readonly version: number
}

/** This node. */
export interface SelfDiagnostics extends HeadDiagnostics {
  readonly id: NodeId
  readonly name: string
  /** Number of the last beat in this incarnation. */
  readonly beat: number
  /** Number of entries, including the one of the topic `$node`. */
  readonly entries: number
}

/** Another node, as this node sees it. */
export interface NodeDiagnostics {
  readonly id: NodeId
  /** '' until the node has sent it. */
  readonly name: string
  /** `joining`: the node was heard, but is not up yet. Its entries are not complete here, or nobody has heard it lately. If that lasts, it is `down`. */
  readonly status: 'joining' | 'up' | 'down'
  /** Why the node is not up. Null if it is up or joining. */
  readonly reason: DownReason | null
  /**
   * Time since the node was last heard, ms. Above 8 nodes, it counts from when any node heard it.
   */
  readonly silentMs: number
  /** The node's writes that are here. Null if there are none. */
  readonly head: HeadDiagnostics | null
  /** The node's latest writes that this node knows of. */
  readonly latest: HeadDiagnostics
  /** Whether `head` is behind `latest`. */
  readonly behind: boolean
  /** How long writes of the node have been missing here, ms. 0 if none are. */
  readonly behindMs: number
  /** Number of its entries for which this node has no room. Absent if this node holds all. */
  readonly leftOut?: number
  /** Present if both nodes are members of a pubsub, but have had no stream between them for 10 s. */
  readonly unreached?: true
  /** Whether the node is directly connected. Nodes that are not still exchange entries through others. */
  readonly neighbour: boolean
  /**
   * This node's writes that the peer had when the last sync between the two began. The sync then sent the missing
   * ones. `head` is null if the peer did not have this node as up. `peerReport` is null if there was no sync yet.
   */
  readonly peerReport: { readonly head: HeadDiagnostics | null; readonly agoMs: number } | null
  /** Why lookups prefer other nodes. Null if the node is not suspected. */
  readonly suspicion: Suspicion | null
  /** Probes since the node became a neighbour. Null if it is no neighbour. */
  readonly probes: {
    /** Number of probes sent. */
    readonly asked: number
    /** Unanswered probes in a row, up to now. */
    readonly unanswered: number
    /** Round trip of the last answered probe, ms. Null if none was answered. */
    readonly roundTripMs: number | null
  } | null
}

/**
 * Number and size of messages, without the overhead of the transport. A gossip message counts once, however many
 * neighbours receive it.
 */
export interface TrafficDiagnostics {
  readonly sent: { readonly messages: number; readonly bytes: number }
  readonly received: { readonly messages: number; readonly bytes: number }
}

export interface SyncDiagnostics {
  readonly begun: number
  readonly failed: number
  /** Frames received in these syncs. */
  readonly frames: number
}

export interface SyncFailureDiagnostics {
  readonly peer: NodeId
  readonly cause: SyncCause
  readonly code: RollcallErrorCode
  readonly message: string
  readonly agoMs: number
}

export interface DialDiagnostics {
  /** Node id or address. */
  readonly where: string
  /** Failed dials in a row. */
  readonly failures: number
  /** Time until the next dial, ms. Null if none is planned, for example because one is running. */
  readonly nextInMs: number | null
  /** Why the last dial failed, for people. Null if unknown. */
  readonly lastFailure: string | null
}

/** An entry of the option `join`. */
export interface SeedDiagnostics {
  /** The address as it was given, or a name for a function. */
  readonly where: string
  /** Whether it is an address of this node, or a range of ports with this node in it and no other. */
  readonly own: boolean
  /** Why the last attempt found no other node, for people. Null if it found one, or is still running and DNS answers. */
  readonly lastFailure: string | null
}

/** Messages of all pubsubs of this node, since its start. */
export interface PubSubDiagnostics {
  /** Published here. A message counts once, however many members get it. */
  readonly sent: number
  /** Arrived here, also those of this node and those without a subscriber. */
  readonly received: number
  /** Known to have missed this node. What a killed sender still had cannot be counted. */
  readonly lost: number
  /** Given up here, such as for a member that was slow or down. A message counts for each member that it was for. */
  readonly dropped: number
  /** Number of `gap` events. */
  readonly gaps: number
}

/** Diagnostics of this node: frozen data that JSON can hold. Times are rounded to 0.1 ms. */
export interface TrackerDiagnostics {
  readonly closed: boolean
  readonly self: SelfDiagnostics
  /** All other known nodes, in no particular order. */
  readonly nodes: readonly NodeDiagnostics[]
  /** Traffic since the start. `gossip`: beats, and hints about nodes that may be dead. */
  readonly traffic: { readonly gossip: TrafficDiagnostics; readonly sync: TrafficDiagnostics }
  /** Frames since the start that could not be applied, because earlier writes were missing. A sync fetched those. */
  readonly gaps: number
  readonly pubsub: PubSubDiagnostics
  /** How often this node heard of a node that the option `allow` does not list. */
  readonly disallowed: number
  /** By cause. */
  readonly syncs: Readonly<Record<SyncCause, SyncDiagnostics>>
  /** The last eight failed syncs, oldest first. */
  readonly syncFailures: readonly SyncFailureDiagnostics[]
  /** Number of dropped messages of peers, by error code. */
  readonly rejected: Readonly<Partial<Record<RollcallErrorCode, number>>>
  /** Number of `problem` events, by error code. */
  readonly problems: Readonly<Partial<Record<RollcallErrorCode, number>>>
  /** How late the tick was that is due every `broadcastPeriodMs`. A late tick means that the event loop was blocked. */
  readonly lateTicks: {
    readonly lastMs: number
    /** Worst of the last `ticks` ticks. */
    readonly worstMs: number
    /** At most 64. */
    readonly ticks: number
  }
  /** How many times a node became suspected, and flapping, since the start. */
  readonly suspicions: { readonly suspected: number; readonly flapping: number }
  /**
   * How likely it is that this node itself is at fault: 0 to 8. It rises under load, and then n means that the time-outs of
   * probes and syncs are about n + 1 times as long. It is at least 1 while most neighbours do not answer.
   */
  readonly awareness: number
  /**
   * Seeds, nodes and stored addresses that are dialled without success. Empty if the transport does not report them.
   *
   * A seed is listed until it has answered. A node that was never connected is given up after about three hours.
   */
  readonly dials: readonly DialDiagnostics[]
  /** What this node was told to join. Empty if the transport does not report it. */
  readonly seeds: readonly SeedDiagnostics[]
  /** Whether this node was told to join others than itself, and has no other node that is up or down. */
  readonly alone: boolean
}

export interface DiagnosticSources {
  readonly now: number
  readonly closed: boolean
  readonly self: SelfDiagnostics
  readonly members: Iterable<Member>
  readonly nameOf: (node: NodeId) => string
  readonly silenceOf: (node: NodeId) => number
  readonly headOf: (node: NodeId) => HeadDiagnostics | undefined
  readonly isBehind: (node: NodeId) => boolean
  readonly leftOutOf: (node: NodeId) => number | undefined
  /** Since when writes of a node have been missing here. */
  readonly behindSince: (node: NodeId) => number | undefined
  readonly peerReports: PeerReports
  readonly suspicionOf: (node: NodeId) => Suspicion | undefined
  readonly suspicions: TrackerDiagnostics['suspicions']
  readonly awareness: number
  readonly probesOf: (node: NodeId) => ProbeCounts | undefined
  readonly gossip: TrafficCounter
  readonly pubsub: { readonly counts: PubSubDiagnostics; readonly unreached: ReadonlySet<NodeId> }
  readonly gaps: number
  readonly disallowed: number
  readonly syncs: SyncCounts
  readonly rejected: ReadonlyMap<RollcallErrorCode, number>
  readonly problems: ReadonlyMap<RollcallErrorCode, number>
  readonly lateness: Lateness
  readonly transport: Transport
}

/** Builds the diagnostics of this node. Cost: proportional to the number of known nodes. */
export function diagnose(sources: DiagnosticSources): TrackerDiagnostics {
  const { now, closed, self, gossip, syncs, lateness, transport } = sources
  const neighbours = new Set(transport.neighbours())
  const members = [...sources.members]
  const nodes = members.map((member) => nodeOf(sources, member, neighbours))
  const seeds = (transport.seeds?.() ?? []).map(seedOf)
  return freeze({
    closed,
    self,
    nodes,
    traffic: { gossip: trafficOf(gossip), sync: trafficOf(syncs.traffic) },
    gaps: sources.gaps,
    pubsub: { ...sources.pubsub.counts },
    disallowed: sources.disallowed,
    syncs: Object.fromEntries(SYNC_CAUSES.map((cause) => [cause, { ...syncs.byCause[cause] }])) as Record<
      SyncCause,
      SyncDiagnostics
    >,
    syncFailures: syncs.failures.map(({ at, ...failure }) => ({ ...failure, agoMs: toTenths(now - at) })),
    rejected: Object.fromEntries(sources.rejected),
    problems: Object.fromEntries(sources.problems),
    lateTicks: {
      lastMs: toTenths(lateness.lastMs),
      worstMs: toTenths(lateness.worstMs),
      ticks: lateness.ticks,
    },
    suspicions: { ...sources.suspicions },
    awareness: sources.awareness,
    dials: (transport.dials?.() ?? []).map(dialOf),
    seeds,
    alone: !closed && seeds.some(({ own }) => !own) && members.every(({ status }) => status === 'joining'),
  })
}

function nodeOf(
  {
    now,
    nameOf,
    silenceOf,
    headOf,
    isBehind,
    leftOutOf,
    behindSince,
    peerReports,
    suspicionOf,
    probesOf,
    pubsub,
  }: DiagnosticSources,
  member: Member,
  neighbours: ReadonlySet<NodeId>,
): NodeDiagnostics {
  const { node, status, lastBeat, latest } = member
  const reason = reasonOf(member)
  const leftOut = leftOutOf(node)
  const report = peerReports.get(node)
  return {
    id: node,
    name: nameOf(node),
    status: reason === undefined ? status : 'down',
    reason: reason ?? null,
    silentMs: toTenths(silenceOf(node)),
    head: headDiagnostics(headOf(node)),
    latest: { incarnation: lastBeat.incarnation, version: latest },
    behind: isBehind(node),
    behindMs: toTenths(now - (behindSince(node) ?? now)),
    ...(leftOut === undefined ? {} : { leftOut }),
    ...(pubsub.unreached.has(node) && { unreached: true }),
    neighbour: neighbours.has(node),
    peerReport:
      report === undefined ? null : { head: headDiagnostics(report.head), agoMs: toTenths(now - report.at) },
    suspicion: suspicionOf(node) ?? null,
    probes: probeDiagnostics(probesOf(node)),
  }
}

const headDiagnostics = (head: HeadDiagnostics | undefined): HeadDiagnostics | null =>
  head === undefined ? null : { incarnation: head.incarnation, version: head.version }

function probeDiagnostics(counts: ProbeCounts | undefined): NodeDiagnostics['probes'] {
  if (counts === undefined) return null
  const { asked, unanswered, roundTripMs } = counts
  return { asked, unanswered, roundTripMs: roundTripMs === undefined ? null : toTenths(roundTripMs) }
}

const trafficOf = ({ sent, received }: TrafficCounter): TrafficDiagnostics => ({
  sent: { ...sent },
  received: { ...received },
})

const dialOf = ({ where, failures, nextInMs, lastFailure }: DialState): DialDiagnostics => ({
  where,
  failures,
  nextInMs: Number.isFinite(nextInMs) ? toTenths(Math.max(0, nextInMs)) : null,
  lastFailure: lastFailure ?? null,
})

const seedOf = ({ where, isOwn, lastFailure, dnsFailure }: SeedState): SeedDiagnostics => ({
  where,
  own: isOwn,
  lastFailure: dnsFailure ?? lastFailure ?? null,
})

const toTenths = (ms: number): number => Math.round(ms * 10) / 10

/** Freezes plain data, including nested objects. */
export function freeze<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value
  for (const inner of Object.values(value)) freeze(inner)
  return Object.freeze(value)
}

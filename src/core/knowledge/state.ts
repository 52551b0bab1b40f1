import type { NodeId } from '../frame.ts'
import type { Member } from '../life/member.ts'

/** The longest wait for other nodes, ms. A dial of a silent seed takes as long. */
export const MAX_WAIT_MS = 5_000
/** Processes that start together on a busy host need some seconds to find each other, ms. */
export const ALONE_MS = 10_000
/** The longest wait for the entries of the cluster, from the first node that is up, ms. */
export const MAX_SYNC_MS = 30_000

/** How a wait has ended: by an answer, by a guess (such as "no seed answers, so this node is the first"), or by a time-out. */
export type Outcome = 'proven' | 'assumed' | 'timed-out'

/** How far the start of this node has come. It only moves down this list. */
export type Start =
  /** No other node has been up yet. */
  | { readonly is: 'searching' }
  /** There was nobody to join. */
  | { readonly is: 'alone' }
  | Syncing
  /** The node has the entries, and counts the seeds that accept it. */
  | { readonly is: 'counting'; readonly how: Outcome }
  /** The start is over. The node stays `informed` even if all other nodes go away. */
  | { readonly is: 'informed'; readonly how: Outcome }

/** A node is up, and the entries of others are on their way. */
export interface Syncing {
  readonly is: 'syncing'
  readonly since: number
  readonly how: Outcome
  /** The nodes that the first syncs have named, but that readers do not see yet. Each with the end of the wait for it. */
  readonly awaited?: ReadonlyMap<NodeId, number>
}

/** The process was frozen or blocked, and has missed writes. */
export interface Pause {
  readonly endedAt: number
  /**
   * Set if the pause lasted half of the down period or more, so that others may have taken this node down. A later short pause inherits it,
   * unless a sync came in between.
   */
  readonly long: { readonly endedAt: number; readonly hasSynced: boolean } | undefined
  /** Peers that were behind too, like the other workers of a frozen container. */
  readonly stalePeers: ReadonlySet<NodeId>
  readonly hasFreshPeer: boolean
  /** How many syncs this node has asked for since the pause, and when it asked for the last one. */
  readonly asks: number
  readonly askedAt: number
}

/** What one node knows of its cluster. It can be behind or cut off at any stage of its start, so those are fields of their own. */
export interface Knowledge {
  readonly startedAt: number
  /** The time of the last step. */
  readonly now: number
  /** A `closing` node still updates its knowledge, because a short job may find its cluster only while it closes. */
  readonly life: 'open' | 'closing' | 'stopped'
  readonly start: Start
  /**
   * The leads are the seeds and the saved peers. `open`: one of them has not failed yet. `failed`: all have, but this node knows members or
   * keeps dialling, so there should be a cluster. `none`: there is nobody to join.
   */
  readonly leads: 'open' | 'failed' | 'none'
  readonly hasNeighbours: boolean
  /** Whether the option `join` names other nodes (`hasSeeds`), and whether it names this one (`isSeed`). */
  readonly hasSeeds: boolean
  readonly isSeed: boolean
  /** This node knows no other, and nothing has answered at its seeds. A seed that rejects this node counts as an answer. */
  readonly isUnanswered: boolean
  /** All leads had failed at some time before the first sync. */
  readonly wereSeedsDown: boolean
  /** When a sync had first brought all that its peer offered. */
  readonly firstSyncAt: number | undefined
  /** Whether a peer had finished its own first sync by then. Otherwise it may have known as little as this node. */
  readonly hasInformedPeer: boolean
  /** Until then, the oldest node that this one knows of may be a restarted seed, which the other nodes have not found again. */
  readonly newUntil: number | undefined
  /** Set while the node is behind. */
  readonly pause: Pause | undefined
  readonly caughtUp: Outcome
  readonly pauses: number
  readonly longPauses: number
  /** More than half of the known nodes fell silent together. */
  readonly isCutOff: boolean
  /** Since when it has been neither cut off, nor full, nor waiting for its first sync. */
  readonly wholeSince: number | undefined
}

export type Event =
  /** The surroundings may have changed, or a deadline has come. */
  | { readonly is: 'changed' | 'accepted' | 'closing' | 'stopped' }
  | { readonly is: 'late'; readonly lateMs: number }
  | Synced

export interface Synced {
  readonly is: 'synced'
  readonly peer: NodeId
  readonly startedAt: number
  /** What the peer has said of itself. */
  readonly says: { readonly isBehind?: boolean; readonly hasJoined?: boolean; readonly newForMs?: number }
}

export type Effect =
  | { readonly do: 'countSeeds' | 'warn' }
  /** Sync with a neighbour that is not in `stalePeers`, if there is one. */
  | { readonly do: 'sync'; readonly stalePeers: ReadonlySet<NodeId> }

export interface Seed {
  readonly isOwn: boolean
  readonly lastFailure: string | undefined
  readonly isPending?: true
  readonly found?: 'self' | 'nothing'
}

/** What `step` may ask about the node. */
export interface Surroundings {
  readonly limits: { readonly broadcastPeriodMs: number; readonly downPeriodMs: number }
  readonly countsSeeds: boolean
  /** No other node can have had its address, so it is no restarted seed. */
  readonly hasRandomPort: boolean
  readonly seeds: () => readonly Seed[]
  readonly hasUntriedPeers: () => boolean
  /** Whether the transport keeps dialling something. Saved peers that are gone do not count. */
  readonly isDialling: () => boolean
  readonly neighbours: () => readonly NodeId[]
  readonly members: () => readonly Pick<Member, 'node' | 'status' | 'life' | 'doubt'>[]
  readonly lacksWritesOf: (node: NodeId) => boolean
  readonly exceedsLimit: (node: NodeId) => boolean
  readonly hasHeadsOf: (peer: NodeId) => boolean
  /** Whether a running sync is still to bring entries. */
  readonly isFetching: () => boolean
  readonly hasMetPausedPeer: () => boolean
  readonly isCutOff: () => boolean
  readonly isFull: () => boolean
}

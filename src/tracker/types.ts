import type { Entry, NodeId } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { DownReason, SuspicionReason } from '../core/life/member.ts'
import type { RollcallError, RollcallErrorCode } from '../base/errors.ts'

export type { DownReason }

/** A node as this node sees it. A frozen copy. */
export interface NodeInfo {
  readonly id: NodeId
  /** Name, for people. '' until the node has sent it. Two nodes may have one name. */
  readonly name: string
  /** True for this node itself. */
  readonly self: boolean
  readonly status: 'up' | 'down'
  /**
   * Why the node is down. Undefined while it is up. `silent` becomes `refused` or `replaced` when the death of the
   * node is proven.
   */
  readonly reason: DownReason | undefined
  readonly incarnation: number
  readonly addresses: readonly string[]
  readonly zone: string | undefined
  /** Version of the rollcall library that the node runs. */
  readonly library: string
  /** Number of entries that the node owns, also while it is down. Its `$node` entry does not count. */
  readonly entries: number
  /** Time since the node was last heard, ms. 0 for this node. */
  readonly silentMs: number
  /** Why lookups prefer other nodes. Undefined if the node is not suspected. */
  readonly suspicion: Suspicion | undefined
}

export type { SuspicionReason }

/**
 * Why lookups prefer other nodes, if there are any. `flapping`: the node went down more than `flapLimit` times within
 * `flapWindowMs`, and has not been stable since then.
 */
export type Suspicion = SuspicionReason | 'flapping'

export interface EntryUpdate<Meta = Json> {
  readonly entry: Entry<Meta>
  readonly previous: Entry<Meta>
}

/** The topics of a tracker without types. It is `any`, so that such a tracker and a typed one fit each other. */
// oxlint-disable-next-line typescript/no-explicit-any
export type AnyTopics = any

/** The type of the metas of a topic. `Topics` maps topics to types. A topic that it lacks has the type `Otherwise`. */
export type MetaOf<Topics, Topic extends string, Otherwise = Json> = unknown extends Topics
  ? Otherwise
  : Topic extends keyof Topics
    ? Topics[Topic]
    : Otherwise

/**
 * Entries that change for readers at the same moment: because of one frame, or because a node went down or came up.
 * Each list is in the order in which the owner wrote.
 */
export interface Diff {
  readonly node: NodeId
  readonly joins: readonly Entry<Json>[]
  readonly leaves: readonly Entry<Json>[]
  readonly updates: readonly EntryUpdate[]
  /**
   * The reasons that the owner gave for removals (`untrack`, `monitor.close`), by ref. A removal that arrives in a
   * snapshot has no reason.
   */
  readonly reasons?: ReadonlyMap<number, string> | undefined
  /** Why the entries left: the owner went down for this reason. Undefined if the owner removed them itself. */
  readonly reason: DownReason | undefined
}

/** Runs when a node begins to close. `finish` runs before the goodbye, and may still write. */
export type CloseHook = () => {
  /** If true, the node and its neighbours exchange their missing writes before `finish` runs, for at most `leaveTimeoutMs`. */
  readonly exchanges?: boolean
  /** The goodbye waits for this. It must not reject. */
  readonly work?: Promise<void>
  readonly finish?: () => void
}

/** Reports an event, after the state has changed. */
export type Report = <Event extends keyof TrackerEvents>(
  event: Event,
  ...payload: TrackerEvents[Event]
) => void

/** Payloads by event name. Events are dispatched after the state has changed, in the order of the changes. */
export interface TrackerEvents {
  /**
   * Visible entries changed. This includes entries of this node and of the topic `$node`. There is one event per
   * applied frame, and at most one per batch of writes.
   */
  diff: [diff: Diff]
  /** A node is up: for the first time, again, or in a new incarnation. Comes before the `diff` with its entries. */
  node_up: [event: { readonly node: NodeInfo }]
  /**
   * A node is down: it was silent for too long, refused a dial, left, was replaced, or is no longer allowed. Comes after
   * the `diff` that removes its entries.
   */
  node_down: [event: { readonly node: NodeInfo; readonly reason: DownReason }]
  /**
   * A node that was down because of its silence is proven dead. It refused a dial, it restarted, or another node took
   * its place. No entries change.
   */
  node_dead: [event: { readonly node: NodeInfo; readonly reason: 'refused' | 'replaced' }]
  /** A node that was down has been forgotten. */
  node_purged: [event: { readonly node: NodeInfo }]
  /**
   * A node that is up does not answer, or exceeds a limit, so lookups prefer others. Ends with `node_recovered` or
   * `node_down`.
   */
  node_suspected: [event: { readonly node: NodeInfo; readonly reason: SuspicionReason }]
  /**
   * A node went down so often that lookups prefer others until it has been stable for some time. Ends with
   * `node_recovered`, or with `node_purged` if the node is forgotten before.
   */
  node_flapping: [event: { readonly node: NodeInfo }]
  /** A node is no longer suspected or flapping. */
  node_recovered: [event: { readonly node: NodeInfo }]
  /** More than half of the known nodes fell silent together. So this node itself is probably cut off. */
  isolated: [event: { readonly silent: number; readonly known: number }]
  /** At most half of the known nodes are still silent. The others were heard again, proven dead, or forgotten. */
  isolation_ended: [event: { readonly silent: number; readonly known: number }]
  /** Two nodes with different ids have one name. `newer` came up last. */
  name_conflict: [event: { readonly older: NodeInfo; readonly newer: NodeInfo }]
  /** A message of a peer was dropped, because it broke a rule. Counted in `tracker.rejected`. */
  rejected: [event: { readonly from: NodeId; readonly code: RollcallErrorCode; readonly message: string }]
  /**
   * Something failed that this node tries again: a connection to a peer or a seed, or the state file. `where` is a
   * node id, an address or a path. Also a limit that is near or reached: then `where` is its name.
   */
  problem: [event: { readonly where: string; readonly error: RollcallError }]
  /**
   * Another process uses this node's id, so this node has closed. Without a listener the error is thrown as an
   * uncaught exception.
   */
  error: [error: RollcallError]
  /** The node has closed. This is the last event. */
  close: []
}

/** The names of all tracker events. */
export const TRACKER_EVENTS = Object.keys({
  diff: true,
  node_up: true,
  node_down: true,
  node_dead: true,
  node_purged: true,
  node_suspected: true,
  node_flapping: true,
  node_recovered: true,
  isolated: true,
  isolation_ended: true,
  name_conflict: true,
  rejected: true,
  problem: true,
  error: true,
  close: true,
} satisfies Record<keyof TrackerEvents, true>) as (keyof TrackerEvents)[]

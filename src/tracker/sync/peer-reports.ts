import { BoundedMap } from '../../base/bounded-map.ts'
import type { Head, NodeId } from '../../core/frame.ts'

/** The writes of this node that a peer had when a sync with it began. */
export interface PeerReport {
  /** Undefined if the peer did not have this node as up. */
  readonly head: Head | undefined
  /** When the sync began, on the clock. */
  readonly at: number
}

/** The last report of each peer. */
export class PeerReports extends BoundedMap<NodeId, PeerReport> {}

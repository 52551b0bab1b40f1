import type { NodeId } from '../../core/frame.ts'
import type { ViewRefusal } from '../../wire/view-message.ts'
import type { View } from '../../wire/view.ts'

export type {
  View,
  ViewedCalls,
  ViewedHolds,
  ViewedLever,
  ViewedNode,
  ViewedOptions,
  ViewedService,
} from '../../wire/view.ts'
export { hasFigures, type ViewedLoss, type ViewedPubSubs } from '../../wire/view-pubsubs.ts'

/** The view of one node, and what the asking node measured. */
export interface ExaminedNode extends View {
  readonly id: NodeId
  /** How far its wall clock is ahead of that of the asking node. The error is at most half of `roundTripMs`. */
  readonly clockOffsetMs: number
  /** Time on the network and in the nodes between. 0 for the asking node. */
  readonly roundTripMs: number
}

/**
 * Why there is no view of a node.
 *
 * - `timeout`: it did not answer in time
 * - `unreachable`: no node that answered is connected to it
 * - `busy`: it, or a node on the way, gets too many requests for views
 * - `invalid`: the answer broke a rule, or had a wrong signature
 * - `unsupported`: it lacks the protocol for views, which is optional
 * - `dead`: its death is proven, so it was not asked
 */
export type NoAnswerReason = ViewRefusal | 'timeout' | 'invalid' | 'dead'

/** A known node without a view. */
export interface UnansweredNode {
  readonly id: NodeId
  /** '' if the name is unknown. */
  readonly name: string
  /** Null if the node has no zone, or if the zone is unknown. */
  readonly zone: string | null
  readonly reason: NoAnswerReason
  /** The reason as a text for people. */
  readonly why: string
}

/** The result of asking all nodes once. The first view is that of the asking node. */
export interface Survey {
  readonly views: readonly ExaminedNode[]
  readonly unanswered: readonly UnansweredNode[]
}

/** The part of a view that the registry knows. `omitted`: number of further services. */
export type ServicesView = Pick<
  View,
  'frozen' | 'services' | 'levers' | 'clusterLevers' | 'calls' | 'overdueHolds'
> & {
  readonly omitted: number
  readonly administrators: readonly NodeId[] | null
}

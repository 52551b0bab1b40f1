import type { UnavailableService } from '../../registry/operations/journal/types.ts'

/** Data of the event `status`: what a client cannot derive from the other events. */
export interface NodeStatus {
  /** Ms since the epoch, on the clock of this node. */
  readonly at: number
  readonly node: { readonly id: string; readonly name: string }
  readonly frozen: boolean
  readonly isolated: boolean
  /** Services without a ready instance. At most 200. */
  readonly unavailable: readonly UnavailableService[]
  /** Ids of the levers in force. */
  readonly levers: readonly string[]
}

import type { NodeId } from '../../../core/frame.ts'
import type { DialResult } from '../dial-result.ts'
import type { OwnAddresses } from './own-addresses.ts'
import type { ProblemReports } from '../problem-reports.ts'
import type { OwnSockets } from '../sockets/own-sockets.ts'
import type { Access } from '../stack/access.ts'
import type { Backlog } from '../stack/internals/gossip-backlog.ts'
import type { NodeLike } from '../stack/libp2p-node.ts'
import type { CheckedStack } from '../stack/stack-check.ts'

/** A libp2p node, with all that differs between one that this package builds and one that it borrows from the caller. */
export interface NodeOrigin {
  readonly stack: CheckedStack
  readonly addresses: OwnAddresses
  readonly reports: ProblemReports
  /** Undefined: the transport does not control who may connect. */
  readonly access: Access | undefined
  /** Undefined: all messages take streams of libp2p. */
  readonly sockets: OwnSockets | undefined
  /**
   * Whether the connections may have other purposes. Then the transport closes and reports only those of seeds and members,
   * and leaves the peer store of libp2p alone.
   */
  readonly isShared: boolean
  readonly dial: NodeLike['dial']
  /** Runs a dial to a multiaddr. If it can, it ends the dial early when a known node answers. */
  dialUnlessKnown(
    address: string,
    isKnown: (peer: NodeId) => boolean,
    dial: () => Promise<DialResult>,
  ): Promise<DialResult>
  /** The peers that have a connection whose secret this node does not accept any more. */
  peersWithRemovedSecret(): readonly NodeId[]
  /** Number of TCP connections that have arrived. Undefined if they are not counted. */
  arrivals(): number | undefined
  /** Makes the gossip for a slow link wait. Undefined if gossipsub is left as it is. */
  limitBacklog(askReceipt: (peer: NodeId) => Promise<void>): Backlog | undefined
  /** The cluster has become large or small. */
  resized(isLarge: boolean): void
  /** The transport runs. A node of this package calls `heartbeat` at each heartbeat of gossipsub. */
  started(heartbeat: () => void): void
  /** Called in each period of the watchdog. */
  maintain(): void
  /** The transport stops. `unlisten` removes its protocols from the node. Never rejects. */
  detach(unlisten: () => Promise<unknown>): Promise<void>
}

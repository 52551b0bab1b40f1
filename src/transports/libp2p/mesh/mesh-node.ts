import type { Load } from '../../../base/time/load.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { DialFailure, DialResult } from '../dialling/dial-result.ts'
import type { SeedNode } from '../seeds/seed-node.ts'

/** What the mesh needs from the rest of the transport. */
export interface MeshNode extends SeedNode {
  readonly id: NodeId
  /** The caller built the libp2p node. */
  readonly isBorrowed: boolean
  readonly load: () => Load
  /** Tries the addresses in order until one answers. Never rejects. */
  dial(addresses: readonly string[], timeoutMs: number): Promise<DialResult>
  isConnected(peer: NodeId): boolean
  /** Whether a connected peer has shown that it has another cluster name. */
  isOfOtherCluster(peer: NodeId): boolean
  hasNeighbours(): boolean
  /** The cluster has become large or small, see `fullMeshNodes`. */
  resized(isLarge: boolean): void
  /** Reports a failed dial. `where` is a node id or the address of a seed. */
  dialFailed(where: string, failure: DialFailure, message: string): void
  /** A known peer could not be dialled: it may be dead. */
  peerUnreachable(peer: NodeId): void
  /** Problems reported for `where` are over: a neighbour is there. */
  clearProblems(where: string): void
}

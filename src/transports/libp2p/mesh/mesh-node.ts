import type { NodeId } from '../../../core/frame.ts'
import type { SeedNode } from '../seeds/seed-node.ts'

/** What the mesh needs from the rest of the transport, for itself and for its seeds. */
export interface MeshNode extends SeedNode {
  /** The caller built the libp2p node. */
  readonly isBorrowed: boolean
  /** The cluster has become large or small, see `fullMeshNodes`. */
  resized(isLarge: boolean): void
  readonly seedsChanged: () => void
  /** A known peer could not be dialled: it may be dead. */
  peerUnreachable(peer: NodeId): void
}

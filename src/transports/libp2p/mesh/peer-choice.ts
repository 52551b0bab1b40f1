import type { NodeId } from '../../../core/frame.ts'
import type { ResolvedMesh } from '../options.ts'
import type { Target } from './target.ts'

/** In a large cluster, a peer that fails this many dials in a row loses its place to another peer. */
export const MAX_DIAL_FAILURES = 3

/** A known peer. The mesh keeps a connection to it while it is wanted. */
export interface Peer extends Target {
  isWanted: boolean
  /** Until this time, a dial would slow down the first sync of one of both nodes. */
  notBefore?: number
}

/**
 * Chooses the peers to keep a connection to: all peers of a small cluster, `largeDegree` random peers of a large one.
 * A chosen peer keeps its place while it is connected or its dials do not fail.
 *
 * @returns the peers to want from now on. All others have `isWanted` false.
 */
export function choosePeers(
  peers: ReadonlyMap<NodeId, Peer>,
  { fullMeshNodes, largeDegree }: ResolvedMesh,
  isConnected: (peer: NodeId) => boolean,
): readonly NodeId[] {
  // This node itself counts as one node of the cluster.
  if (peers.size < fullMeshNodes) return [...peers.keys()]
  const isFailing = ({ failures }: Peer): boolean => failures >= MAX_DIAL_FAILURES
  // A peer that waits for its first dial was chosen when fewer were known. Everybody would choose the oldest ones.
  const isKept = (id: NodeId, { isBusy, failures }: Peer): boolean =>
    isConnected(id) || isBusy || (failures > 0 && failures < MAX_DIAL_FAILURES)
  const kept: NodeId[] = []
  const candidates: { readonly id: NodeId; readonly rank: number }[] = []
  for (const [id, peer] of peers) {
    if (peer.isWanted && kept.length < largeDegree && isKept(id, peer)) {
      kept.push(id)
      continue
    }
    peer.isWanted = false
    // Failing peers come last.
    candidates.push({ id, rank: Math.random() + (isFailing(peer) ? 1 : 0) })
  }
  candidates.sort((a, b) => a.rank - b.rank)
  return [...kept, ...candidates.slice(0, largeDegree - kept.length).map(({ id }) => id)]
}

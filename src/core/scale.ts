// Every node receives every gossip message. If each node sends one about a failure, the cost grows with the square of the cluster's size. So
// the nodes of a large cluster must send fewer.
//
// All checks of the size of a cluster are here. Two nodes can get different results, because they know different nodes. So a check may decide
// what a node sends, and how it judges, but not whether it passes on what others need.

/** Up to this many nodes, no period depends on their number, and a node may dial all of them. */
const FEW_NODES = 8

/** A probe has room for the ages of 16,000 nodes, whatever the options say about other messages. */
export const MAX_PROBE_BYTES = 128 * 1_024

/** Numbers of members, without this node. `rare`: up, with rare heartbeats. `silent`: down without a proof of death. */
export type Counts = Record<'all' | 'joining' | 'up' | 'rare' | 'silent' | 'searched', number>

/** The factor by which heartbeats and periodic syncs are further apart than among few nodes. */
export const scaleOf = (nodes: number): number => nodes / FEW_NODES

/** Whether a node keeps connections only to some of these peers. Unlike the other checks, this one follows an option. */
export const exceedsFullMesh = (peers: number, fullMeshNodes: number): boolean => peers >= fullMeshNodes

/** Whether the heartbeats of some member are too rare to show its death in time. A lost goodbye would then be noticed late. */
export const someBeatRarely = ({ rare }: Counts): boolean => rare > 0

/** Whether hints must be few, and silence is judged by ages. A cluster that has shrunk stays large while heartbeats are rare. */
export const isLarge = (counts: Counts): boolean => counts.up >= FEW_NODES || someBeatRarely(counts)

/** Whether this node may connect to any member. Unlike in `isLarge`, those that are down count, because they may all return. */
export const mayConnectToAll = ({ all }: Counts): boolean => all < FEW_NODES

/** Whether these nodes are too many for a hint, a ping or a dial each. So many usually go missing in a network split. */
export const areMany = (nodes: number): boolean => nodes > FEW_NODES

/**
 * Whether more than a third of the cluster has just died. Some node has then probably died together with all its neighbours, so that nobody
 * reports it. A node has more than three neighbours, so three deaths are too few for that.
 */
export const haveManyDied = (justDied: number, { up }: Pick<Counts, 'up'>): boolean =>
  justDied > Math.max(3, up / 2)

/** The longest message of a pubsub stream. Longer payloads travel in pieces. */
export const MAX_PUBSUB_BYTES = 128 * 1024

// Every node pays for every gossip message. So what each node sends about one failure costs the square of the cluster, and a large
// cluster must say less than a small one.
//
// All tests for the size of a cluster are here. Two nodes can get different results, because they know different nodes. So a test may
// decide what a node sends, and how it judges, but not whether it passes on what others need.

/** Up to this many nodes, no period depends on their number, and a node may dial all of them. */
const FEW_NODES = 8

/** A probe has room for the ages of 16,000 nodes, whatever the options say about other messages. */
export const MAX_PROBE_BYTES = 128 * 1_024

/** Numbers of members, without this node. `rare`: up, with rare heartbeats. `silent`: down without a proof of death. */
export type Counts = Record<'all' | 'joining' | 'up' | 'rare' | 'silent' | 'searched', number>

/** The factor by which heartbeats and periodic syncs are further apart than among few nodes. */
export const scaleOf = (nodes: number): number => nodes / FEW_NODES

/** Whether a node keeps connections only to some of these peers. Unlike the other tests, this one follows an option. */
export const exceedsFullMesh = (peers: number, fullMeshNodes: number): boolean => peers >= fullMeshNodes

/** Whether the heartbeats of some member are too rare to show its death in time. Its goodbye then must not get lost. */
export const someBeatRarely = ({ rare }: Counts): boolean => rare > 0

/** Whether hints must be few, and silence is judged by ages. A cluster that has shrunk stays large while heartbeats are rare. */
export const isLarge = (counts: Counts): boolean => counts.up >= FEW_NODES || someBeatRarely(counts)

/** Whether this node may connect to any member. Unlike in `isLarge`, those that are down count, because they may all return. */
export const mayConnectToAll = ({ all }: Counts): boolean => all < FEW_NODES

/** Whether these nodes are too many for a hint, a ping or a dial each. So many usually go missing in a network split. */
export const areMany = (nodes: number): boolean => nodes > FEW_NODES

/** More than a third of the cluster has just died, so some node has probably died with all its neighbours, of which it has more than three. */
export const haveManyDied = (justDied: number, { up }: Pick<Counts, 'up'>): boolean =>
  justDied > Math.max(3, up / 2)

/** The longest message of a pubsub stream. Longer payloads travel in pieces. */
export const MAX_PUBSUB_BYTES = 128 * 1024

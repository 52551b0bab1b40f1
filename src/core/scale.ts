// When a cluster counts as large or as split, and who may then speak about a failure.
//
// Every node pays for every gossip message. What each node sends about one failure therefore costs the square of the cluster, and
// so does what a few nodes send about each node behind a split. All limits against that are here. The number of connections is not:
// it follows the option `fullMeshNodes` of the transport.

/** Up to this many nodes, no period depends on their number, and a node may dial all of them. */
export const FEW_NODES = 8

/**
 * Numbers of members, without this node. `rare`: up, with rare heartbeats. `silent`: down without a proof of death. `asked`: in the
 * first round of a search after a hint. `searched`: in a later round.
 */
export type Counts = Record<'all' | 'joining' | 'up' | 'rare' | 'silent' | 'asked' | 'searched', number>

/** Missing heartbeats would show the death of some node too late. So neighbours exchange their lists, and report a silence. */
export const reliesOnReports = ({ rare }: Counts): boolean => rare > 0

/** In a large cluster, only the neighbours of a node send hints about it. A cluster that has shrunk stays large while beats are rare. */
export const isLarge = (counts: Counts): boolean => counts.up >= FEW_NODES || reliesOnReports(counts)

/** Whether this node may connect to any member. Unlike in `isLarge`, those that are down count, because they may all return. */
export const mayConnectToAll = ({ all }: Counts): boolean => all < FEW_NODES

// A split passes three stages at an observer: the other side is reported, then searched for in vain, and then down.

/** One roll call now costs less than the reports of all witnesses, and a short split needs neither. Port checks end too, and so does the hint before a suspicion. */
export const areManyReported = (reported: number): boolean => reported > FEW_NODES

/** Searches now send no pings, an alarm calls the roll at once, and a reported node is asked only once. */
export const areManyLost = ({ searched }: Counts): boolean => searched > FEW_NODES

/** One beat request now replaces the dials and hints for each node that returns. */
export const areManyDown = ({ silent }: Counts): boolean => silent > FEW_NODES

/** Each side of the split has more than `FEW_NODES` nodes, so every node sends a challenge when it heals. */
export const areBothSidesLarge = (counts: Counts): boolean => areManyDown(counts) && counts.up >= FEW_NODES

/** The small side of a split hears few reports. A node there knows it by the number of its own neighbours that have raised an alarm. */
export const isOnSmallSide = (alarms: number): boolean => alarms >= 4

/** So many nodes are about to go down that one beat request costs less than a hint for each. */
export const areManyOverdue = (overdue: number): boolean => overdue > FEW_NODES

/**
 * More than a third of the cluster has just died, so some node has probably died with all its witnesses. Any node whose dial it refuses
 * then asks for it. Up to three deaths hide nobody, because a node has more neighbours.
 */
export const haveManyDied = (justDied: number, { up }: Pick<Counts, 'up'>): boolean =>
  justDied > Math.max(3, up / 2)

/** Whether each report of a failure calls the roll. That costs nothing in a small cluster, and nodes before 0.6.0 rely on it. */
export const doReportsCallRoll = (counts: Counts, hasEarlierNode: () => boolean): boolean =>
  !isLarge(counts) || hasEarlierNode()

/** Two neighbours tell of a death at once. `rank` is the place in the list of the dead node, from 0. */
export const isFirstSpeaker = (rank: number): boolean => rank < 2

/** A node that leaves need not report a neighbour that keeps so many others. One is not enough, because its goodbye may be on the way. */
export const areEnoughWitnesses = (staying: number): boolean => staying >= 2

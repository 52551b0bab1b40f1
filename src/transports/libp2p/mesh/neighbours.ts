import { backoff } from '../../../base/backoff.ts'
import type { Load } from '../../../base/time/load.ts'
import { clearInterval, clearTimeout, setInterval, setTimeout } from '../../../base/timers.ts'
import type { NodeId } from '../../../core/frame.ts'
import { clustersOf } from '../protocols.ts'

/**
 * Why a connected peer is not a neighbour yet.
 * `unidentified`: libp2p has not identified it. `no-gossip`: it speaks the sync protocol, but gossip does not flow.
 * `other-version`: it is a member of this cluster, but speaks other versions of the sync protocol.
 * `not-member`: it is not a member of this cluster.
 */
export type MissingPart = 'unidentified' | 'no-gossip' | 'other-version' | 'not-member'

export interface NeighbourEvents {
  connected(peer: NodeId): void
  disconnected(peer: NodeId): void
  /** The peer is connected, but is still not a neighbour. Repeated every `graceMs`, which load stretches. */
  graceExpired(peer: NodeId, missing: MissingPart): void
  /**
   * The peer is a member of these other clusters, and not of this one. Comes some time after it identified itself,
   * and before `graceExpired`.
   */
  otherClusterFound(peer: NodeId, clusters: readonly string[]): void
  /** The peer subscribed, but its identify result does not list the sync protocol: identify it again. */
  identifyOutdated(peer: NodeId): void
}

export interface NeighbourRules {
  readonly cluster: string
  readonly syncProtocol: string
  readonly graceMs: number
  readonly load: () => Load
  isSubscribed(peer: NodeId): boolean
  /** Whether gossip reaches the peer. */
  canReach(peer: NodeId): boolean
}

interface Candidate {
  /** Undefined until libp2p has identified the peer. */
  protocols: readonly string[] | undefined
  isNeighbour: boolean
  wasReportedOutdated: boolean
  /** Runs while the peer is not a neighbour. */
  grace: NodeJS.Timeout
  clusterCheck: NodeJS.Timeout | undefined
  poll: NodeJS.Timeout | undefined
}

function stopTimers({ grace, clusterCheck, poll }: Candidate): void {
  clearInterval(grace)
  clearTimeout(clusterCheck)
  clearTimeout(poll)
}

/** Gossipsub opens its stream without an event, so it is polled. The first polls are frequent: opening takes a round trip. */
const FIRST_POLL_MS = 1
const MAX_POLL_MS = 64
/**
 * Time from the identification of a peer of another cluster until it is reported. One libp2p node can be a member of
 * two clusters, and may still be joining the second one.
 */
const OTHER_CLUSTER_MS = 1_000

/**
 * Decides which connected peers are neighbours. A neighbour subscribes to the gossip topic, speaks the sync protocol,
 * and is reached by gossip. The owner reports what happens to connections, and receives the resulting events.
 */
export class Neighbours {
  readonly #candidates = new Map<NodeId, Candidate>()
  readonly #rules: NeighbourRules
  readonly #events: NeighbourEvents

  constructor(rules: NeighbourRules, events: NeighbourEvents) {
    this.#rules = rules
    this.#events = events
  }

  list(): readonly NodeId[] {
    return [...this.#candidates].flatMap(([peer, { isNeighbour }]) => (isNeighbour ? [peer] : []))
  }

  has(peer: NodeId): boolean {
    return this.#candidates.get(peer)?.isNeighbour === true
  }

  isConnected(peer: NodeId): boolean {
    return this.#candidates.has(peer)
  }

  /** A connection to the peer opened. */
  opened(peer: NodeId): void {
    if (this.#candidates.has(peer)) return
    this.#candidates.set(peer, {
      protocols: undefined,
      isNeighbour: false,
      wasReportedOutdated: false,
      grace: this.#startGrace(peer),
      clusterCheck: undefined,
      poll: undefined,
    })
    this.update(peer)
  }

  identified(peer: NodeId, protocols: readonly string[]): void {
    this.opened(peer)
    const candidate = this.#candidates.get(peer)
    if (candidate === undefined) return
    candidate.protocols = protocols
    this.update(peer)
    clearTimeout(candidate.clusterCheck)
    if (this.otherClusters(peer).length === 0) return
    candidate.clusterCheck = setTimeout(() => {
      const clusters = this.otherClusters(peer)
      if (clusters.length > 0) this.#events.otherClusterFound(peer, clusters)
    }, OTHER_CLUSTER_MS)
    candidate.clusterCheck.unref()
  }

  /** The clusters of a peer that is not a member of this one. Empty if it is a member, or if nothing is known. */
  otherClusters(peer: NodeId): readonly string[] {
    const candidate = this.#candidates.get(peer)
    if (candidate?.protocols === undefined || candidate.isNeighbour || this.#rules.isSubscribed(peer))
      return []
    const clusters = clustersOf(candidate.protocols)
    return clusters.includes(this.#rules.cluster) ? [] : clusters
  }

  /**
   * The last connection to the peer closed.
   *
   * @returns whether the peer was a neighbour
   */
  closed(peer: NodeId): boolean {
    const candidate = this.#candidates.get(peer)
    if (candidate === undefined) return false
    this.#candidates.delete(peer)
    stopTimers(candidate)
    if (candidate.isNeighbour) this.#events.disconnected(peer)
    return candidate.isNeighbour
  }

  stop(): void {
    for (const candidate of this.#candidates.values()) stopTimers(candidate)
    this.#candidates.clear()
  }

  /** Decides again whether the peer is a neighbour. Call it when its subscriptions change. */
  update(peer: NodeId, polls = 0): void {
    const candidate = this.#candidates.get(peer)
    if (candidate === undefined) return
    clearTimeout(candidate.poll)
    const isSubscribed = this.#rules.isSubscribed(peer)
    if (candidate.isNeighbour) {
      if (isSubscribed) return
      candidate.isNeighbour = false
      candidate.grace = this.#startGrace(peer)
      this.#events.disconnected(peer)
      return
    }
    if (!isSubscribed || candidate.protocols === undefined) return
    if (!this.#speaksSync(peer)) {
      if (!candidate.wasReportedOutdated) this.#events.identifyOutdated(peer)
      candidate.wasReportedOutdated = true
      return
    }
    if (this.#rules.canReach(peer)) {
      candidate.isNeighbour = true
      clearInterval(candidate.grace)
      this.#events.connected(peer)
      return
    }
    candidate.poll = setTimeout(
      () => this.update(peer, polls + 1),
      backoff(FIRST_POLL_MS, MAX_POLL_MS, polls),
    )
    candidate.poll.unref()
  }

  /** Repeated, because the transport may leave the connection open and the state may change later. */
  #startGrace(peer: NodeId): NodeJS.Timeout {
    let rounds = 0
    return setInterval(() => {
      if (++rounds < Math.round(this.#rules.load().stretch)) return
      rounds = 0
      this.#events.graceExpired(peer, this.#missingPart(peer))
    }, this.#rules.graceMs).unref()
  }

  #missingPart(peer: NodeId): MissingPart {
    const protocols = this.#candidates.get(peer)?.protocols
    if (protocols === undefined) return 'unidentified'
    if (this.#speaksSync(peer)) return 'no-gossip'
    return clustersOf(protocols).includes(this.#rules.cluster) ? 'other-version' : 'not-member'
  }

  #speaksSync(peer: NodeId): boolean {
    return this.#candidates.get(peer)?.protocols?.includes(this.#rules.syncProtocol) === true
  }
}

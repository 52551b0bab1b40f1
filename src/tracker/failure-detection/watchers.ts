import type { NodeId } from '../../core/frame.ts'

/**
 * Who watches whom. Each node chooses the neighbour whose id follows its own, and asks it in every ping and pong to be its watcher.
 * The two then watch each other. So each node has a watcher however the nodes are connected, and the cluster still has only one
 * closely probed link for each node.
 */
export class Watchers {
  readonly #self: NodeId
  /** The probe period of each neighbour that has chosen this node, ms. */
  readonly #periods = new Map<NodeId, number>()
  #chosen: NodeId | undefined
  #isTold = false

  constructor(self: NodeId) {
    this.#self = self
  }

  /** The watcher of this node. */
  get chosen(): NodeId | undefined {
    return this.#chosen
  }

  /** Whether a ping or pong has already asked the watcher to watch this node. */
  get isTold(): boolean {
    return this.#isTold
  }

  /** Call it when the neighbours change. Returns the watcher if it is a new one. */
  choose(neighbours: readonly NodeId[]): NodeId | undefined {
    const peers = neighbours.toSorted()
    const next = peers.find((peer) => peer > this.#self) ?? peers[0]
    if (next === this.#chosen) return undefined
    this.#chosen = next
    this.#isTold = false
    return next
  }

  /** A ping or a pong goes to the peer now. Returns true if it must ask the peer to watch this node. */
  takeRequestFor(peer: NodeId): boolean {
    this.#isTold ||= peer === this.#chosen
    return peer === this.#chosen
  }

  /** The time within which the peer probes this node, ms. Infinity unless it has chosen this node. */
  periodOf(peer: NodeId): number {
    return this.#periods.get(peer) ?? Infinity
  }

  setPeriod(peer: NodeId, periodMs: number | undefined): void {
    if (periodMs === undefined) this.#periods.delete(peer)
    else this.#periods.set(peer, periodMs)
  }
}

import { BoundedMap } from '../../base/bounded-map.ts'
import type { Absence } from '../../core/dial-verdict.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Transport } from '../ports.ts'

/** Enough nodes to find the other side again after a network split. */
const MAX_NODES = 32

/**
 * Nodes that were purged, and that the transport still dials. The network may be split, by a firewall too. If no seed
 * is alive, these nodes are the only way to reconnect after that.
 */
export class PurgedNodes {
  readonly #transport: Transport
  /** Whether each is dialled although it refuses. Oldest first. */
  readonly #nodes = new BoundedMap<NodeId, boolean>(MAX_NODES, (node) => this.#transport.forget(node))

  constructor(transport: Transport) {
    this.#transport = transport
  }

  get size(): number {
    return this.#nodes.size
  }

  /**
   * Adds a node. If there are too many, the transport stops dialling the oldest.
   *
   * @param despiteRefusals - this node has lost at least half of the cluster. That is true on one side of every split, so
   * the other nodes need not dial dead ones for ever
   */
  add(node: NodeId, despiteRefusals: boolean): void {
    this.#nodes.set(node, despiteRefusals)
  }

  /** A dial found nobody, or another node, at the addresses of the node. */
  found(node: NodeId, absence: Absence): void {
    if (absence === 'replaced' || this.#nodes.get(node) === false) this.stopDialling(node)
  }

  /** The node is a member again. */
  delete(node: NodeId): void {
    this.#nodes.delete(node)
  }

  /** Removes a node, and stops dialling it. Does nothing if it is not in this set. */
  stopDialling(node: NodeId): void {
    if (this.#nodes.delete(node)) this.#transport.forget(node)
  }
}

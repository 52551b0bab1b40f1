import type { Absence } from '../../core/dial-verdict.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Transport } from '../ports.ts'

/** Enough nodes to find the other side again after a network split. */
const MAX_NODES = 32

/**
 * Nodes that were purged, and that the transport still dials now and then. The network may be split, by a firewall too. If no seed
 * is alive, these nodes are the only way to reconnect after that.
 */
export class PurgedNodes {
  readonly #transport: Transport
  /** Oldest first. */
  readonly #nodes = new Map<NodeId, { readonly despiteRefusals: boolean; readonly hasRefused: boolean }>()

  constructor(transport: Transport) {
    this.#transport = transport
  }

  get size(): number {
    return this.#nodes.size
  }

  /**
   * Adds a node. If there are too many, the transport stops dialling the oldest that has refused, or else the oldest.
   *
   * @param despiteRefusals - keep dialling even if dials are refused. Set it if this node has lost at least half of the cluster. That is
   * true on one side of every split, which is enough to heal it. So the other nodes need not dial dead ones for ever
   */
  add(node: NodeId, despiteRefusals: boolean, hasRefused: boolean): void {
    this.#nodes.set(node, { despiteRefusals, hasRefused })
    this.#transport.demote?.(node)
    const nodes = this.#nodes.size > MAX_NODES ? [...this.#nodes] : []
    const dropped = nodes.find(([, each]) => each.hasRefused) ?? nodes[0]
    if (dropped !== undefined) this.#stopDialling(dropped[0])
  }

  /** A dial found nobody, or another node, at the addresses of the node. */
  found(node: NodeId, absence: Absence): void {
    if (absence === 'replaced' || this.#nodes.get(node)?.despiteRefusals === false) this.#stopDialling(node)
  }

  /** The node is a member again. */
  delete(node: NodeId): void {
    this.#nodes.delete(node)
  }

  /** Removes a node, and stops dialling it. Does nothing if it is not in this set. */
  #stopDialling(node: NodeId): void {
    if (this.#nodes.delete(node)) this.#transport.forget(node)
  }
}

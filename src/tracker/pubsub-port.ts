import type { Load } from '../base/time/load.ts'
import type { NodeId } from '../core/frame.ts'
import type { Member } from '../core/life/member.ts'
import type { KnownNodes } from './membership/known-nodes.ts'
import type { PubSubEnd } from './membership/node-entry.ts'
import type { Channel, Transport } from './ports.ts'
import type { Report } from './types.ts'

/** An end that another node lists in its `$node` entry. */
export interface ListedEnd extends PubSubEnd {
  readonly node: NodeId
  readonly status: Member['status']
}

/** The code of `rollcall/pubsub` that runs on a node. None of its methods throws. */
export interface PubSubDriver {
  accept(peer: NodeId, channel: Channel): void
  /** The ends of other nodes or the neighbours may have changed. Unlike events, it goes on while the node closes. */
  changed(): void
  /** Like `changed`, for the ends that one node has just listed. */
  described(ends: readonly ListedEnd[]): void
  /** Called in each broadcast period. */
  tick(): void
  stop(): void
}

export interface PubSubParts {
  readonly transport: Pick<Transport, 'id' | 'open' | 'neighbours' | 'allows' | 'keepConnected'>
  readonly load: Load
  readonly report: Report
  /** Something has arrived from a neighbour. It shows that the neighbour lives, even if its pongs wait behind messages. */
  readonly heard: (peer: NodeId) => void
  /** Writes the ends of this node into its `$node` entry. */
  readonly announce: (ends: readonly PubSubEnd[]) => void
}

/**
 * Where `rollcall/pubsub` plugs into a node. Its state hangs on the node and not on a module, so two copies of the package share
 * it. A node that never creates a pubsub loads none of that code.
 */
export class PubSubPort {
  readonly parts: PubSubParts
  driver: PubSubDriver | undefined
  /** Messages of all pubsubs since the start of the node. `TrackerDiagnostics` describes them. */
  readonly counts = { sent: 0, received: 0, lost: 0, dropped: 0, gaps: 0 }
  /** The members to which this node has had no stream for a long time, although they are up. */
  readonly unreached = new Set<NodeId>()
  readonly #known: KnownNodes

  constructor(known: KnownNodes, parts: PubSubParts) {
    this.#known = known
    this.parts = parts
  }

  /** The ends of all other nodes that are not purged. Cost: proportional to the number of known nodes. */
  ends(): ListedEnd[] {
    return [...this.#known.membership.all()].flatMap(({ node }) => this.endsOf(node))
  }

  endsOf(node: NodeId): ListedEnd[] {
    const { membership, directory } = this.#known
    const status = membership.get(node)?.status ?? 'down'
    return directory.factsOf(node).pubsubs.map((end) => ({ ...end, node, status }))
  }
}

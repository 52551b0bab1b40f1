import type { Load } from '../base/time/load.ts'
import type { NodeId } from '../core/frame.ts'
import type { Member } from '../core/life/member.ts'
import type { KnownNodes } from './membership/known-nodes.ts'
import type { PubSubEnd } from './membership/node-entry.ts'
import type { Channel, Transport } from './ports.ts'
import type { Report } from './types.ts'

/** A sender or a receiver of a pubsub (an end), as another node lists it in its `$node` entry. */
export interface ListedEnd extends PubSubEnd {
  readonly node: NodeId
  readonly status: Member['status']
}

/** The state of the messages from this node to one member of the pubsub `name`. This node is such a member too, if it receives. */
export interface PubSubLink {
  readonly name: string
  readonly node: NodeId
  /** Messages of this node that the member has not confirmed. */
  readonly waiting: number
  readonly waitingBytes: number
  /** For how long the oldest of them has waited. A healthy member confirms within about two broadcast periods. */
  readonly behindMs: number
  /** Messages for that member that this node has dropped. */
  readonly dropped: number
  /** A socket of their own, or a stream of the transport. Undefined if there is no channel now, and for the own node. */
  readonly way: 'socket' | 'stream' | undefined
}

export const wayOf = (channel: Channel | undefined): PubSubLink['way'] =>
  channel && (channel.isSocket === true ? 'socket' : 'stream')

/** Messages that this node has given up, or has missed. */
export interface PubSubLoss {
  readonly name: string
  /** The other member. Undefined if the messages were for no known one. */
  readonly node: NodeId | undefined
  readonly side: 'sender' | 'receiver'
  /** 0 for a gap of unknown size, such as after a kill of the sender. */
  readonly count: number
  /**
   * - `overflow`: more than `maxQueueBytes` waited for the member
   * - `down`: the member went down before it had confirmed them, or has returned after it was down
   * - `unconfirmed`: the sender closed before that
   * - `burst`: the messages of one turn exceeded `maxQueueBytes`
   * - `stopped`: the node had left
   * - `not-joined`: the node did not find the other members in time
   * - `no-member`: no member that is up was meant
   * - `gap`: the only reason of a receiver
   */
  readonly reason:
    | 'overflow'
    | 'down'
    | 'unconfirmed'
    | 'burst'
    | 'stopped'
    | 'not-joined'
    | 'no-member'
    | 'gap'
}

/** The code of `rollcall/pubsub` that runs on a node. None of its methods throws. */
export interface PubSubDriver {
  accept(peer: NodeId, channel: Channel): void
  /** The ends of other nodes or the neighbours may have changed. Unlike the tracker's events, it is also called while the node closes. */
  changed(): void
  /** Like `changed`, for the ends that one node has just listed. */
  described(ends: readonly ListedEnd[]): void
  links(): PubSubLink[]
  /** Called in each broadcast period. */
  tick(): void
  stop(): void
}

export interface PubSubParts {
  readonly transport: Omit<Transport, 'start' | 'stop'>
  readonly load: Load
  readonly report: Report
  /** Something has arrived from a neighbour. It shows that the neighbour lives, even if its pongs wait behind messages. */
  readonly heard: (peer: NodeId, channel: Channel) => void
  /** Writes the ends of this node into its `$node` entry. */
  readonly announce: (ends: readonly PubSubEnd[]) => void
}

/**
 * Where `rollcall/pubsub` plugs into a node. The state of the pubsubs is stored here and not in a module, so two copies of the package in
 * one process share it. A node that never creates a pubsub loads none of that code.
 */
export class PubSubPort {
  readonly parts: PubSubParts
  driver: PubSubDriver | undefined
  /** Messages of all pubsubs since the start of the node. `TrackerDiagnostics` describes them. */
  readonly counts = { sent: 0, received: 0, lost: 0, dropped: 0, gaps: 0 }
  /** The members to which this node has had no stream for a long time, although they are up. */
  readonly unreached = new Set<NodeId>()
  /** Called with the losses of one turn of the event loop, in the next turn. They must not throw. */
  readonly lossListeners = new Set<(loss: PubSubLoss) => void>()
  readonly #known: KnownNodes

  constructor(known: KnownNodes, parts: PubSubParts) {
    this.#known = known
    this.parts = parts
  }

  links(): PubSubLink[] {
    return this.driver?.links() ?? []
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

import type { NodeId } from '../../core/frame.ts'
import { tagOf, type NeighbourList } from '../../wire/probe-message.ts'
import type { Transport } from '../ports.ts'

/** A node with more neighbours is a hub. Among 200 nodes that chose four peers each, the most popular one has about 15. */
export const MAX_LISTED = 24
/** A hub lists only so many neighbours, its oldest ones. So its list rarely changes, and few nodes send hints about it. */
const LISTED_BY_HUB = 8

/** Neighbours tell each other who their other neighbours are. That shows a crowded seed, and who sends the first hint when a node fails. */
export class NeighbourLists {
  readonly #transport: Pick<Transport, 'id' | 'neighbours'>
  readonly #ownTag: number
  /** A list outlives its connection, until `forget`. */
  readonly #lists = new Map<NodeId, NeighbourList>()
  /** The neighbours that have the present list of this node. */
  readonly #told = new Set<NodeId>()
  #own: NeighbourList = { tags: [], more: false }

  constructor(transport: Pick<Transport, 'id' | 'neighbours'>) {
    this.#transport = transport
    this.#ownTag = tagOf(transport.id)
  }

  /** The peer has become a neighbour, or is none any more. */
  changed(peer: NodeId): void {
    const neighbours = this.#transport.neighbours()
    const more = neighbours.length > MAX_LISTED
    const tags = neighbours.slice(0, more ? LISTED_BY_HUB : MAX_LISTED).map(tagOf)
    this.#told.delete(peer)
    if (more !== this.#own.more || tags.join() !== this.#own.tags.join()) this.#told.clear()
    this.#own = { tags, more }
  }

  /** The list for a ping or a pong that goes to the peer now. Undefined if the peer has it. */
  takeListFor(peer: NodeId): NeighbourList | undefined {
    if (this.#told.has(peer) || !this.#transport.neighbours().includes(peer)) return undefined
    this.#told.add(peer)
    return this.#own
  }

  receive(peer: NodeId, list: NeighbourList): void {
    this.#lists.set(peer, list)
  }

  of(peer: NodeId): NeighbourList | undefined {
    return this.#lists.get(peer)
  }

  /** Whether the peer is a hub that has not listed this node. */
  readonly isLeftToOthers = (peer: NodeId): boolean => {
    const list = this.#lists.get(peer)
    return list?.more === true && !list.tags.includes(this.#ownTag)
  }

  /** The place of this node in the list of the peer, from 0. Also 0 if it is not listed. */
  readonly rankAt = (peer: NodeId): number =>
    Math.max(0, this.#lists.get(peer)?.tags.indexOf(this.#ownTag) ?? 0)

  /** Forgets the lists of former neighbours, unless they are still needed. */
  prune(isNeeded: (peer: NodeId) => boolean): void {
    for (const peer of this.#lists.keys())
      if (!isNeeded(peer) && !this.#transport.neighbours().includes(peer)) this.forget(peer)
  }

  forget(peer: NodeId): void {
    this.#lists.delete(peer)
  }
}

import type { NodeId } from '../../../core/frame.ts'
import type { Connections } from './connections.ts'
import type { PeerBook } from './peer-book.ts'

/** Peers deleted from libp2p's peer store in one turn of the event loop, or an eighth of them. Each takes about 0.1 ms. */
const DELETED_AT_ONCE = 32

/** Removes the data of peers that are gone. */
export class ForgottenPeers {
  readonly #connections: Connections
  readonly #book: PeerBook
  readonly #ownsNode: boolean
  /** Peers to delete from libp2p's peer store. */
  readonly #toDelete = new Set<NodeId>()

  /** @param ownsNode - whether libp2p's peer store belongs to this package and may be cleaned */
  constructor(connections: Connections, book: PeerBook, ownsNode: boolean) {
    this.#connections = connections
    this.#book = book
    this.#ownsNode = ownsNode
  }

  /** Forgets the peer unless the cluster lists it. */
  forgetStranger(peer: NodeId): void {
    if (!this.#book.isLearned(peer)) this.forget(peer)
  }

  forget(peer: NodeId): void {
    this.#book.forget(peer)
    if (this.#ownsNode) this.#toDelete.add(peer)
  }

  /**
   * Deletes forgotten peers from libp2p's peer store. Call it some time after `forget`, because libp2p may still be
   * closing a connection or dialling.
   */
  cleanUp(): void {
    const count = Math.max(DELETED_AT_ONCE, this.#toDelete.size / 8)
    for (const peer of [...this.#toDelete].slice(0, count)) {
      this.#toDelete.delete(peer)
      if (!this.#book.knows(peer)) void this.#connections.forget(peer)
    }
  }
}

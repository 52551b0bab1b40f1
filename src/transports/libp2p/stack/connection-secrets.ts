import type { NodeId } from '../../../core/frame.ts'
import type { Access } from './access.ts'
import type { RawConnection } from './key-trial.ts'

/** Remembers the secret with which each connection was made, so that no connection outlives its secret. */
export class ConnectionSecrets {
  readonly #access: Access
  readonly #secrets = new WeakMap<RawConnection, Uint8Array>()
  readonly #admitted = new Map<RawConnection, NodeId>()

  constructor(access: Access) {
    this.#access = access
  }

  record(connection: RawConnection, secret: Uint8Array): void {
    this.#secrets.set(connection, secret)
  }

  /** The handshake has ended. Returns false if its secret was removed meanwhile. */
  admit(connection: RawConnection, peer: NodeId): boolean {
    if (!this.#isAccepted(connection)) return false
    this.#admitted.set(connection, peer)
    return true
  }

  peersWithRemovedSecret(): readonly NodeId[] {
    this.forgetClosed()
    return [...this.#admitted].flatMap(([connection, peer]) => (this.#isAccepted(connection) ? [] : peer))
  }

  /**
   * Drops the connections that have closed. They must be searched for, because a raw connection has no event for its
   * end.
   */
  forgetClosed(): void {
    for (const connection of this.#admitted.keys())
      if (connection.timeline.close !== undefined) this.#admitted.delete(connection)
  }

  #isAccepted(connection: RawConnection): boolean {
    return this.#access.accepts(this.#secrets.get(connection))
  }
}

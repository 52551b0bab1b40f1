import type { MultiaddrConnection } from '@libp2p/interface'
import type { NodeId } from '../../../core/frame.ts'
import type { Access } from './access.ts'

/** Remembers the secret with which each connection was made, so that no connection outlives its secret. */
export class ConnectionSecrets {
  readonly #access: Access
  readonly #secrets = new WeakMap<MultiaddrConnection, Uint8Array>()
  readonly #admitted = new Map<MultiaddrConnection, NodeId>()

  constructor(access: Access) {
    this.#access = access
  }

  record(connection: MultiaddrConnection, secret: Uint8Array): void {
    this.#secrets.set(connection, secret)
  }

  /** The handshake has ended. Returns false if the connection has closed meanwhile, or its secret was removed. */
  admit(connection: MultiaddrConnection, peer: NodeId): boolean {
    if (connection.status !== 'open' || !this.#isAccepted(connection)) return false
    this.#admitted.set(connection, peer)
    connection.addEventListener('close', () => this.#admitted.delete(connection))
    return true
  }

  peersWithRemovedSecret(): readonly NodeId[] {
    return [...this.#admitted].flatMap(([connection, peer]) => (this.#isAccepted(connection) ? [] : peer))
  }

  #isAccepted(connection: MultiaddrConnection): boolean {
    return this.#access.accepts(this.#secrets.get(connection))
  }
}

import { BoundedMap } from '../../../base/bounded-map.ts'
import { dialFailure } from '../dial-result.ts'
import type { Access } from '../stack/access.ts'
import type { ConnectionLike } from '../stack/libp2p-node.ts'

/** Addresses remembered at once; the oldest is dropped. Each stays only until a dial to it succeeds. */
const MAX_ADDRESSES = 1_000

/**
 * Dials again with each fallback secret when a peer refuses the first secret. One connection cannot try several, because
 * the peer says nothing until it has understood the dialler.
 */
export class SecretFallback {
  readonly #access: Access
  /** The place of the secret for the next connection to an address. Default: 0. */
  readonly #turns = new BoundedMap<string, number>(MAX_ADDRESSES)

  constructor(access: Access) {
    this.#access = access
  }

  /** The secret for a new outbound connection, or none. libp2p does not tell which dial a connection belongs to. */
  next(remoteAddr: Address): readonly Uint8Array[] {
    const secrets = this.#secrets()
    const address = keyOf(remoteAddr)
    const turn = this.#turns.get(address) ?? 0
    this.#turns.delete(address)
    if (turn + 1 < secrets.length) this.#turns.set(address, turn + 1)
    return turn < secrets.length ? secrets.slice(turn, turn + 1) : secrets.slice(0, 1)
  }

  /** Repeats a dial until a secret fits. All tries share its time limit. */
  async withEachSecret(dial: () => Promise<ConnectionLike>): Promise<ConnectionLike> {
    for (let left = this.#secrets().length - 1; ; left--) {
      try {
        const connection = await dial()
        this.#turns.delete(keyOf(connection.remoteAddr))
        return connection
      } catch (error) {
        if (left <= 0 || dialFailure(error) !== 'other-secret') throw error
      }
    }
  }

  #secrets(): readonly Uint8Array[] {
    const { secrets, fallbackSecrets = [] } = this.#access.rules
    return [...secrets.slice(0, 1), ...fallbackSecrets]
  }
}

type Address = ConnectionLike['remoteAddr']

const keyOf = (address: Address): string => address.toString().replace(/\/p2p\/.*$/, '')

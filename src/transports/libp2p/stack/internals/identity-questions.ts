import type { NodeId } from '../../../../core/frame.ts'
import { noiseOfRuntime } from '../cipher.ts'
import type { PeerIdLike } from '../libp2p-node.ts'

type Encrypters = ReturnType<typeof noiseOfRuntime>

/**
 * Lets a dial end as soon as it is known who answers. The second message of a Noise handshake has the key of that node.
 * Noise compares its id with the option `remotePeer`, and gives up if they differ. So the question costs few bytes,
 * and the other node never sees a connection come and go. The public connection gater is asked only after the handshake.
 * No version ends this, up to libp2p 3.6.2.
 */
export class IdentityQuestions {
  /** By the multiaddr that is dialled. */
  readonly #open = new Map<string, (peer: NodeId) => boolean>()

  /** The Noise encrypter, whose handshakes ask these questions. */
  encrypter(): Encrypters {
    const create = noiseOfRuntime()
    return (components) => {
      const encrypter = create(components)
      const secureOutbound = encrypter.secureOutbound.bind(encrypter)
      encrypter.secureOutbound = (connection, options) => {
        const goesOn = this.#open.get(String((connection as { readonly remoteAddr?: unknown }).remoteAddr))
        if (goesOn === undefined) return secureOutbound(connection, options)
        const remotePeer: unknown = { equals: (peer: PeerIdLike) => goesOn(peer.toString()) }
        return secureOutbound(connection, { ...options, remotePeer } as typeof options)
      }
      return encrypter
    }
  }

  /** Runs a dial to a multiaddr without a node id. It fails if `goesOn` returns false for the node that answers. */
  async ask<T>(address: string, goesOn: (peer: NodeId) => boolean, dial: () => Promise<T>): Promise<T> {
    this.#open.set(address, goesOn)
    try {
      return await dial()
    } finally {
      this.#open.delete(address)
    }
  }
}

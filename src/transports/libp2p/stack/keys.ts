import { createPrivateKey, createPublicKey, sign, verify, type KeyObject } from 'node:crypto'
import { peerIdFromString } from '@libp2p/peer-id'
import { BoundedMap } from '../../../base/bounded-map.ts'
import type { NodeId } from '../../../core/frame.ts'

/** A private key of libp2p. */
export interface PrivateKeyLike {
  readonly type: string
  /** Ed25519: the seed, then the public key, 32 bytes each. */
  readonly raw: Uint8Array
}

/** Public keys that are kept. To build one takes 10 µs, to verify a signature 80 µs. */
const MAX_KEYS = 10_000

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url')

/**
 * Signs as this node, and verifies signatures of others. `node:crypto` takes half the time of libp2p's own functions.
 *
 * Signatures include the cluster and the version of the protocol, so they are worth nothing elsewhere.
 */
export class Keys {
  readonly #privateKey: KeyObject
  readonly #context: string
  /** Undefined: the id has no Ed25519 key. */
  readonly #publicKeys = new BoundedMap<NodeId, KeyObject | undefined>(MAX_KEYS)

  constructor({ raw }: PrivateKeyLike, cluster: string) {
    const [d, x] = [base64(raw.subarray(0, 32)), base64(raw.subarray(32))]
    this.#privateKey = createPrivateKey({ key: { kty: 'OKP', crv: 'Ed25519', d, x }, format: 'jwk' })
    this.#context = `rollcall/2\n${cluster}\n`
  }

  /** Returns base64. */
  sign(text: string): string {
    return sign(null, this.#bytes(text), this.#privateKey).toString('base64')
  }

  /** Whether the node signed the text. False for an id without an Ed25519 key. */
  verify(node: NodeId, text: string, signature: string): boolean {
    const key = this.#publicKeys.getOrInsertComputed(node, publicKeyOf)
    return key !== undefined && verify(null, this.#bytes(text), key, Buffer.from(signature, 'base64'))
  }

  #bytes(text: string): Uint8Array {
    return Buffer.from(this.#context + text)
  }
}

/** The public key in a node id. */
function publicKeyOf(node: NodeId): KeyObject | undefined {
  try {
    const id = peerIdFromString(node)
    const { type, publicKey } = id
    // The same key has other spellings. With them, the entries of one node could be shown as those of many.
    if (type !== 'Ed25519' || id.toString() !== node) return undefined
    return createPublicKey({
      key: { kty: 'OKP', crv: 'Ed25519', x: base64(publicKey.raw) },
      format: 'jwk',
    })
  } catch {
    // Not a node id.
    return undefined
  }
}

import crypto from 'node:crypto'
import { noise, pureJsCrypto } from '@libp2p/noise'

/**
 * Noise, with a cipher that this runtime has. By default, Noise takes ChaCha20-Poly1305 from `node:crypto`, but only
 * for messages from 1,200 bytes on. Bun lacks it, so a node would join and then fail. The bytes on the wire are the same.
 */
export const noiseOfRuntime = (): ReturnType<typeof noise> =>
  hasNativeCipher() ? noise() : noise({ crypto: pureJsCrypto })

/** A trial, because `getCiphers()` also lists what a policy such as FIPS forbids. */
function hasNativeCipher(): boolean {
  try {
    crypto.createCipheriv('chacha20-poly1305', Buffer.alloc(32), Buffer.alloc(12), { authTagLength: 16 })
    return true
  } catch {
    return false
  }
}

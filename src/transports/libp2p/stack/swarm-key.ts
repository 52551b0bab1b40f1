import { hkdfSync } from 'node:crypto'
import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import { refusePlaceholder } from '../../../base/placeholders.ts'

/** The key of the private network. */
export const keyOfSecret = (secret: string | Uint8Array): Uint8Array =>
  new Uint8Array(hkdfSync('sha256', secret, '', 'rollcall pre-shared key 1', 32))

/**
 * Derives the libp2p pre-shared key from the `secret` of a cluster. Use it when you create the libp2p node yourself.
 * Throws `ROLLCALL_INVALID_OPTION` for a placeholder. With `@libp2p/pnet` 3.0.27, a process fails after about 5,000 connections.
 *
 * @returns the content of a `swarm.key` file, for `preSharedKey({ psk })` of `@libp2p/pnet`
 *
 * @example
 * ```ts
 * createLibp2p({ ...options, connectionProtector: preSharedKey({ psk: swarmKey(secret) }) })
 * ```
 */
export function swarmKey(secret: string | Uint8Array): Uint8Array {
  const key = keyOfSecret(secret)
  refusePlaceholder('The secret', secret)
  return fromString(`/key/swarm/psk/1.0.0/\n/base16/\n${toString(key, 'base16')}`)
}

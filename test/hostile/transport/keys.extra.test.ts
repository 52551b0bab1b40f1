import { publicKeyFromProtobuf } from '@libp2p/crypto/keys'
import { expect, test } from 'vitest'

// Libp2p decodes the key of a peer before the peer is authenticated. If the key claims an even larger length, older
// versions of @libp2p/crypto use up all memory.
test('a key is refused at once if it claims to be longer than it is', () => {
  const integer = [0x02, 0x83, 0x0f, 0xff, 0xff]
  const rsaKey = [0x30, integer.length, ...integer]
  const key = Uint8Array.of(8, 0, 0x12, rsaKey.length, ...rsaKey)
  expect(() => publicKeyFromProtobuf(key)).toThrow('invalid DER element length')
})

import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { expect, test } from 'vitest'
import { Keys } from '../../../../src/transports/libp2p/stack/keys.ts'

const CLUSTER = 'test'
const SIGNED = new TextEncoder().encode('rollcall/2\ntest\nhello')

/** The libp2p packages declare the same type twice, so this needs a cast. */
const peerIdOf = (key: unknown) => peerIdFromPrivateKey(key as Parameters<typeof peerIdFromPrivateKey>[0])

const privateKey = await generateKeyPair('Ed25519')
const id = peerIdOf(privateKey)
const node = id.toString()
const keys = new Keys(privateKey, CLUSTER)
const signature = keys.sign('hello')

test('Keys signs and verifies like a private key of libp2p', async () => {
  const key = await generateKeyPair('Ed25519')
  const own = new Keys(key, CLUSTER)
  const expected = Buffer.from(await key.sign(SIGNED)).toString('base64')
  expect(own.sign('hello')).toBe(expected)
  expect(await key.publicKey.verify(SIGNED, Buffer.from(own.sign('hello'), 'base64'))).toBe(true)
  expect(keys.verify(peerIdOf(key).toString(), 'hello', expected)).toBe(true)
})

test('a signature is valid for one node, one text and one cluster', async () => {
  const other = peerIdOf(await generateKeyPair('Ed25519')).toString()
  expect(keys.verify(node, 'hello', signature)).toBe(true)
  expect(keys.verify(node, 'hello!', signature)).toBe(false)
  expect(keys.verify(other, 'hello', signature)).toBe(false)
  expect(new Keys(privateKey, 'other').verify(node, 'hello', signature)).toBe(false)
  expect(new Keys(privateKey, 'other').sign('hello')).not.toBe(signature)
})

test('a signature that is damaged, too short or not base64 is invalid', () => {
  const bytes = Buffer.from(signature, 'base64')
  for (const at of [0, 31, 32, 63]) {
    const damaged = Buffer.from(bytes)
    damaged[at] = damaged[at]! ^ 1
    expect(keys.verify(node, 'hello', damaged.toString('base64'))).toBe(false)
  }
  for (const wrong of ['', signature.slice(0, 40), signature.slice(0, -2) + 'AAAA', '?', '\u0000', '🙂'])
    expect(keys.verify(node, 'hello', wrong)).toBe(false)
})

test('an id in another spelling is rejected, so that one node cannot pretend to be many', () => {
  const cid = id.toCID()
  for (const spelling of [cid.toString(), `z${node}`, ` ${node}`, `${node} `]) {
    expect(spelling).not.toBe(node)
    expect(keys.verify(spelling, 'hello', signature)).toBe(false)
  }
})

test('the signature of a node whose key is not Ed25519 is rejected', async () => {
  const secp256k1 = await generateKeyPair('secp256k1')
  const own = Buffer.from(await secp256k1.sign(SIGNED)).toString('base64')
  expect(keys.verify(peerIdOf(secp256k1).toString(), 'hello', own)).toBe(false)
})

test('text that is not a node id is rejected', () => {
  for (const garbage of [
    '',
    'a',
    '1',
    'Qm',
    '12D3KooW',
    '__proto__',
    '\u0000',
    '🙂',
    node.slice(0, -1),
    'z'.repeat(500),
  ])
    expect(keys.verify(garbage, 'hello', signature)).toBe(false)
  // The result for this id is cached now.
  expect(keys.verify('a', 'hello', signature)).toBe(false)
})

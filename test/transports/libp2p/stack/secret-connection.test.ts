import { randomBytes } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import type { MultiaddrConnection } from '@libp2p/interface'
import { preSharedKey } from '@libp2p/pnet'
import { byteStream, multiaddrConnectionPair } from '@libp2p/utils'
import { expect, test, vi } from 'vitest'
import { swarmKey } from '../../../../src/transports/libp2p/index.ts'
import { SecretProtector } from '../../../../src/transports/libp2p/stack/pre-shared-key.ts'
import { Cipher } from '../../../../src/transports/libp2p/stack/secret-connection.ts'

const HELLO = Buffer.from('\x13/multistream/1.0.0\n')
const [first, second, other] = [randomBytes(32), randomBytes(32), randomBytes(32)]

const protectorWith = (...secrets: Uint8Array[]) =>
  new SecretProtector({
    secretsFor: () => secrets,
    timeoutMs: 60_000,
    onMismatch: () => undefined,
    onSecret: () => undefined,
  })

interface Protector {
  protect(connection: MultiaddrConnection): Promise<MultiaddrConnection>
}

/** Begins as libp2p does: the dialler sends its greeting. */
function connect(dialler: Protector, listener: Protector) {
  const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 })
  const dialled = dialler.protect(outbound).then((connection) => {
    connection.send(HELLO)
    return connection
  })
  return { outbound, inbound, dialled, accepted: listener.protect(inbound) }
}

const pnet = () => preSharedKey({ psk: swarmKey(second), timeout: 60_000 })()

test.each([
  ['dials', () => [protectorWith(second), pnet()] as const],
  ['accepts', () => [pnet(), protectorWith(first, second)] as const],
])('a node that %s speaks the encryption of @libp2p/pnet', async (_, create) => {
  const { dialled, accepted } = connect(...create())
  const [near, far] = [byteStream(await dialled), byteStream(await accepted)]
  // No multiple of the 64 bytes of a block.
  const data = randomBytes(100_003)
  await near.write(data)
  await far.write(Buffer.concat([HELLO, data]))
  for (const side of [near, far]) {
    const received = await side.read({ bytes: HELLO.length + data.length })
    expect(Buffer.concat([HELLO, data]).equals(received.subarray())).toBe(true)
  }
})

test('large data does not disturb the other ciphers', () => {
  const [nonce, data] = [randomBytes(24), randomBytes(3_000_001)]
  using encrypt = new Cipher(nonce, first)
  using decrypt = new Cipher(nonce, first)
  // Without pieces, their shared memory would grow at each turn, until it is full.
  for (let turn = 0; turn < 25; turn++) expect(data.equals(decrypt.apply(encrypt.apply(data)))).toBe(true)
})

test.each([
  ['the dialler closes', second, (ends: Ends) => ends.outbound.close()],
  ['the listener aborts', second, (ends: Ends) => ends.inbound.abort(new Error('reset'))],
  ['the secrets differ', other, () => undefined],
])('each cipher is freed once when %s', async (_, secret, end) => {
  using used = vi.spyOn(Cipher.prototype, 'apply')
  using freed = vi.spyOn(Cipher.prototype, Symbol.dispose)
  const ends = connect(protectorWith(secret), protectorWith(first, second))
  const [near, far] = await Promise.all([ends.dialled, ends.accepted.catch(() => undefined)])
  far?.send(HELLO)
  await setImmediate()
  await Promise.try(() => end(ends))
  for (const connection of [ends.outbound, ends.inbound]) connection.abort(new Error('the test has ended'))
  expect(near.status).not.toBe('open')
  // One trial for each secret of both sides, and two ciphers for each side that has accepted the other.
  expect(freed).toHaveBeenCalledTimes(far === undefined ? 5 : 7)
  expect(new Set(freed.mock.contexts).isSupersetOf(new Set(used.mock.contexts))).toBe(true)
})

type Ends = ReturnType<typeof connect>

test.each([
  ['closes', (raw: MultiaddrConnection) => raw.close(), /probably has another secret/],
  [
    'sends other bytes',
    (raw: MultiaddrConnection) => raw.send(randomBytes(20)),
    /the peer has another secret/,
  ],
])('a dialler names the secret if the peer %s after its random bytes', async (_, act, message) => {
  const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 })
  inbound.send(Buffer.alloc(24, 200))
  const reading = byteStream(await protectorWith(first).protect(outbound)).read()
  void act(inbound)
  outbound.addEventListener('remoteCloseWrite', () => void outbound.close())
  await expect(reading).rejects.toThrow(message)
})

test('one process can use far more ciphers than fit into their shared memory, one after the other', () => {
  const nonce = randomBytes(24)
  const results = new Set<string>()
  for (let count = 0; count < 30_000; count++) {
    using cipher = new Cipher(nonce, first)
    results.add(cipher.apply(HELLO).toHex())
  }
  expect(results.size).toBe(1)
})

test('a pause, a full buffer and its end pass between the encrypted connection and the one below', async () => {
  const { outbound, dialled, accepted } = connect(protectorWith(first), protectorWith(first))
  const [near] = await Promise.all([dialled, accepted])
  near.pause()
  expect(outbound.readStatus).toBe('paused')
  near.resume()
  expect(outbound.readStatus).toBe('readable')
  vi.spyOn(outbound, 'send').mockReturnValueOnce(false)
  expect(near.send(HELLO)).toBe(false)
  outbound.dispatchEvent(new Event('drain'))
  expect(near.writableNeedsDrain).toBe(false)
})

test.each(['close', 'abort'] as const)('%s ends the connection below too', async (method) => {
  const { outbound, dialled, accepted } = connect(protectorWith(first), protectorWith(first))
  const [near] = await Promise.all([dialled, accepted])
  await (method === 'close' ? near.close() : Promise.try(() => near.abort(new Error('enough'))))
  expect(outbound.writeStatus).toBe('closed')
})

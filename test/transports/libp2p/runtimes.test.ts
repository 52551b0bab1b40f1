// What other runtimes and systems do is imitated here. `test/embedding` runs the real Bun and Deno.
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Connections } from '../../../src/transports/libp2p/dialling/connections.ts'
import { resolveMeshOptions } from '../../../src/transports/libp2p/options.ts'
import { borrowedOrigin } from '../../../src/transports/libp2p/origin/borrowed-origin.ts'
import { startRegistry } from './dialling/started-registries.ts'

function imitate(platform: string) {
  const real = process.platform
  Object.defineProperty(process, 'platform', { value: platform })
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: real }))
}

function replace(module: object, name: string, implementation: () => unknown) {
  const spy = vi.spyOn(module as Record<string, () => unknown>, name).mockImplementation(implementation)
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

test('a large message arrives on a runtime without ChaCha20-Poly1305', async () => {
  replace(crypto, 'createCipheriv', () => {
    throw new Error('Unknown cipher')
  })
  const owner = await startRegistry({})
  const metadata = { text: crypto.randomBytes(1_500).toString('base64') }
  owner.register({ name: 'Large', version: '1.0.0', metadata })
  const reader = await startRegistry({ join: owner.addresses })
  await expect.poll(() => reader.lookupAll('Large')).toMatchObject([{ metadata }])
})

test.each([
  ['win32', 'refused'],
  ['linux', 'unknown'],
])('on %s, a refusal after 2 s gives the verdict %s', async (platform, verdict) => {
  imitate(platform)
  replace(net, 'connect', () => {
    const socket = new net.Socket()
    setTimeout(() => socket.emit('error', { code: 'ECONNREFUSED' }), 2_050)
    return socket
  })
  const node = { peerId: 'self', getMultiaddrs: () => [] }
  const book = { conclusiveEndpoints: () => [{ host: '127.0.0.1', port: 1 }] }
  const origin = borrowedOrigin({ node } as never, resolveMeshOptions({}))
  expect(await new Connections(origin, book as never).checkProcess('peer')).toBe(verdict)
})

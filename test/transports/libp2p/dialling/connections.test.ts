import dns from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { NO_LOAD } from '../../../../src/base/time/load.ts'
import { Connections } from '../../../../src/transports/libp2p/dialling/connections.ts'
import { PeerBook } from '../../../../src/transports/libp2p/dialling/peer-book.ts'
import type { NodeLike } from '../../../../src/transports/libp2p/stack/libp2p-node.ts'
import type { CheckedStack } from '../../../../src/transports/libp2p/stack/stack-check.ts'
import { resolveMeshOptions } from '../../../../src/transports/libp2p/options.ts'
import { borrowedOrigin } from '../../../../src/transports/libp2p/origin/borrowed-origin.ts'
import { createDefault } from '../harness.ts'

const connectionsOf = (node: Partial<NodeLike>) =>
  new Connections(borrowedOrigin({ node } as CheckedStack, resolveMeshOptions({})), new PeerBook())

test('when an address does not answer, there is time left to dial the others', async () => {
  const dialled: string[] = []
  const node: Partial<NodeLike> = {
    peerId: 'self',
    getMultiaddrs: () => [],
    dial: (addresses, { signal }) => {
      const address = String(addresses)
      dialled.push(address)
      if (address.includes('10.0.0.2')) return Promise.resolve({ remotePeer: 'peer' } as never)
      return new Promise((_, reject) =>
        signal.addEventListener('abort', () => reject(signal.reason as Error)),
      )
    },
  }
  const connections = connectionsOf(node)
  const addresses = ['/ip4/10.0.0.1/tcp/1', '/ip4/10.0.0.2/tcp/1']
  expect(await connections.dial(addresses, 400)).toEqual({ ok: true, peer: 'peer' })
  expect(dialled).toEqual(addresses)
})

test('an address that has answered gets the whole time for its handshake', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const dial: NodeLike['dial'] = async (_, { signal, onProgress }) => {
    onProgress?.({ type: 'upgrader:encrypt-outbound-connection' })
    await new Promise((resolve) => setTimeout(resolve, 3_000))
    signal.throwIfAborted()
    return { remotePeer: 'peer' } as never
  }
  const node: Partial<NodeLike> = { peerId: 'self', getMultiaddrs: () => [], dial }
  const addresses = [1, 2, 3, 4].map((n) => `/ip4/10.0.0.${n}/tcp/1`)
  const result = connectionsOf(node).dial(addresses, 4_000)
  await vi.advanceTimersByTimeAsync(20_000)
  expect(await result).toEqual({ ok: true, peer: 'peer' })
})

test('under load, only a patient check waits for an address that accepts after 1.5 s', async () => {
  const connect = vi.spyOn(net, 'connect').mockImplementation(() => {
    const socket = new net.Socket()
    setTimeout(() => socket.emit('connect'), 1_500)
    return socket
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    connect.mockRestore()
    syncBuiltinESMExports()
  })
  const node = { peerId: 'self', getMultiaddrs: () => [] }
  const addresses = () => ['/ip4/127.0.0.1/tcp/1']
  const book = { addresses, takeAddresses: addresses }
  const origin = borrowedOrigin({ node } as never, resolveMeshOptions({}))
  const connections = new Connections(origin, book as never, undefined, () => ({ ...NO_LOAD, stretch: 3 }))
  const checks = [connections.checkAddresses('peer'), connections.checkAddresses('peer', true)]
  expect(await Promise.all(checks)).toEqual([false, true])
})

test('the check of a firewall is patient, and that of a diagnosis is not', async () => {
  using check = vi.spyOn(Connections.prototype, 'checkAddresses').mockResolvedValue(true)
  const { transport } = await createDefault()
  onTestFinished(() => transport.stop())
  expect([await transport.isAccepting?.('a'), await transport.checkAddresses?.('b')]).toEqual([true, true])
  expect(check.mock.calls).toEqual([['a', true], ['b']])
})

/** Replaces the answer of the name server until the end of the test. */
function answerLookups(answer: Promise<readonly object[]>): void {
  const lookup = vi.spyOn(dns, 'lookup').mockReturnValue(answer as never)
  syncBuiltinESMExports()
  onTestFinished(() => {
    lookup.mockRestore()
    syncBuiltinESMExports()
  })
}

test('a name server that does not answer leaves time for the other addresses', async () => {
  answerLookups(new Promise(() => undefined))
  const node: Partial<NodeLike> = {
    peerId: 'self',
    getMultiaddrs: () => [],
    dial: () => Promise.resolve({ remotePeer: 'peer' } as never),
  }
  const connections = connectionsOf(node)
  const addresses = ['/dns/slow.example/tcp/1', '/ip4/10.0.0.2/tcp/1']
  expect(await connections.dial(addresses, 400)).toEqual({ ok: true, peer: 'peer' })
})

test('a name with IPv6 addresses only is dialled as such', async () => {
  answerLookups(Promise.resolve([{ address: '2001:db8::1', family: 6 }]))
  const dialled: string[] = []
  const node: Partial<NodeLike> = {
    peerId: 'self',
    getMultiaddrs: () => [],
    dial: (addresses) => {
      dialled.push(String(addresses))
      return Promise.resolve({ remotePeer: 'peer' } as never)
    },
  }
  const connections = connectionsOf(node)
  await connections.dial(['/dns/node-1.example/tcp/1'], 400)
  expect(dialled).toEqual(['/dns6/node-1.example/tcp/1'])
})

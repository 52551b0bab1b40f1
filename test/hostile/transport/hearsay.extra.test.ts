import { once } from 'node:events'
import { createServer, type AddressInfo, type Server } from 'node:net'
import { afterEach, expect, test } from 'vitest'
import { kindOf } from '../../../src/base/this-host.ts'
import { libp2pTransport, type Libp2pTransportOptions } from '../../../src/transports/libp2p/index.ts'
import { delay, Recorder } from '../../transports/libp2p/harness.ts'
import { fakePeers } from '../../transports/libp2p/storage/state-peers.ts'

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

/** Starts servers that an attacker wants other nodes to dial. They close each connection after `openMs`. */
async function startTargets(openMs: number): Promise<{ addresses: string[]; connections: () => number }> {
  let connections = 0
  const servers: Server[] = Array.from({ length: 32 }, () =>
    createServer((socket) => {
      connections++
      socket.on('error', () => undefined)
      setTimeout(() => socket.destroy(), openMs)
    }),
  )
  const addresses: string[] = []
  for (const server of servers) {
    // On 127.0.0.1, other tests dial ranges of free ports, and the ports of nodes that were killed.
    await once(server.listen(0, '127.0.0.2'), 'listening')
    const { port } = server.address() as AddressInfo
    cleanups.push(() => server.close())
    addresses.push(`/ip4/127.0.0.2/tcp/${port}`)
  }
  return { addresses, connections: () => connections }
}

/** Tells a node about invented peers for some seconds. Returns how often it dialled them, and for how long. */
async function countDials(options: Libp2pTransportOptions, openMs = 50) {
  const { addresses, connections } = await startTargets(openMs)
  const transport = await libp2pTransport(options)
  cleanups.push(() => transport.stop())
  await transport.start(new Recorder())
  // A node waits for peers with lower ids to dial first, and waits again when their addresses change.
  const ghosts: { readonly id: string }[] = []
  while (ghosts.length < 20)
    for (const peer of await fakePeers(20)) if (peer.id > transport.id) ghosts.push(peer)
  const from = performance.now()
  for (let round = 0; round < 12; round++) {
    for (const { id } of ghosts)
      transport.learn(id, [...addresses.slice(round), ...addresses.slice(0, round)])
    await delay(250)
  }
  return { dials: connections(), seconds: (performance.now() - from) / 1_000 }
}

test.each([0, 50])(
  'a member cannot make other nodes flood a host with connections, if the host closes them after %d ms',
  async (openMs) => {
    const { dials, seconds } = await countDials({}, openMs)
    expect(dials).toBeGreaterThan(0)
    // The limit allows a burst of 100 dials and then 50 per second.
    expect(dials).toBeLessThan(150 + 50 * seconds)
  },
)

test('a node on a network does not dial loopback addresses that other nodes tell it', async () => {
  expect((await countDials({ advertise: '10.0.0.1:7400', allowAnyone: true })).dials).toBe(0)
})

test.each([
  ['127.1.2.3', 'loopback'],
  ['::1', 'loopback'],
  ['::ffff:127.0.0.1', 'loopback'],
  ['localhost', 'loopback'],
  ['169.254.169.254', 'link-local'],
  ['fe80::1', 'link-local'],
  ['0.0.0.0', 'unspecified'],
  ['::', 'unspecified'],
  ['224.0.0.1', 'multicast'],
  ['ff02::1', 'multicast'],
  ['255.255.255.255', 'broadcast'],
  ['10.0.0.1', 'normal'],
  ['2001:db8::1', 'normal'],
  ['node-1.example', 'normal'],
])('the address %s is %s', (host, kind) => {
  expect(kindOf(host)).toBe(kind)
})

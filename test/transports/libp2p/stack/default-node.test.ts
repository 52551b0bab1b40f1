import { multiaddr } from '@multiformats/multiaddr'
import { expect, onTestFinished, test, vi } from 'vitest'
import { resolveMeshOptions, resolveNodeOptions } from '../../../../src/transports/libp2p/options.ts'
import { defaultNodeSettings } from '../../../../src/transports/libp2p/default-node.ts'
import { ownParts } from '../../../../src/transports/libp2p/origin/own-origin.ts'
import { createDefault, pubsubOf } from '../harness.ts'

const openConnection = () => Object.assign(new EventTarget(), { status: 'open' }) as never

test('a node announces a public address at which it listens', async () => {
  const { transport, node } = await createDefault()
  const getAddrs = () => [multiaddr('/ip4/8.8.4.4/tcp/7400')]
  Object.assign(node.components!.transportManager!, { getAddrs })
  expect(transport.addresses()).toEqual(['/ip4/8.8.4.4/tcp/7400'])
})

test('a peer that `allow` no longer lists is refused at the end of its handshake', async () => {
  const peer = 'a peer'
  const options = resolveNodeOptions({ allow: [peer] })
  const { connectionGater } = await defaultNodeSettings(options, resolveMeshOptions({}), ownParts(options))
  const isRefused = () => connectionGater?.denyInboundUpgradedConnection?.(peer as never, openConnection())
  expect(isRefused()).toBe(false)
  options.access.change({ allow: new Set() })
  expect(isRefused()).toBe(true)
})

test('a connection whose secret was removed is refused at the end of its handshake', async () => {
  const options = resolveNodeOptions({
    secret: ['the old secret of the cluster', 'the new secret of the cluster'],
  })
  const parts = ownParts(options)
  const { connectionGater } = await defaultNodeSettings(options, resolveMeshOptions({}), parts)
  const { secrets } = options.access
  const connection = openConnection()
  parts.connectionSecrets.record(connection, secrets[0]!)
  const areRefused = () => [
    connectionGater?.denyInboundUpgradedConnection?.('a peer' as never, connection),
    connectionGater?.denyOutboundUpgradedConnection?.('a peer' as never, connection),
  ]
  expect(areRefused()).toEqual([false, false])
  options.access.change({ secrets: secrets.slice(1) })
  expect(areRefused()).toEqual([true, true])
})

interface PeerExchange {
  readonly score: { score(): number }
  pxConnect(): Promise<void>
  handlePrune(peer: string, prunes: object[]): Promise<void>
}

test('the peer records that a neighbour offers are ignored, whatever its score', async () => {
  const { node, transport } = await createDefault()
  onTestFinished(() => node.stop())
  await node.start()
  const pubsub = pubsubOf(node) as ReturnType<typeof pubsubOf> & PeerExchange
  pubsub.subscribe('topic')
  vi.spyOn(pubsub.score, 'score').mockReturnValue(1e9)
  const exchange = vi.spyOn(pubsub, 'pxConnect')
  const pruned = vi.fn()
  pubsub.addEventListener('gossipsub:prune', pruned)
  await pubsub.handlePrune(transport.id, [{ topicID: 'topic', peers: [{}] }])
  expect(pruned).toHaveBeenCalledOnce()
  expect(exchange).not.toHaveBeenCalled()
})

import { multiaddr } from '@multiformats/multiaddr'
import { expect, test } from 'vitest'
import { resolveMeshOptions, resolveNodeOptions } from '../../../../src/transports/libp2p/options.ts'
import { defaultNodeSettings } from '../../../../src/transports/libp2p/default-node.ts'
import { createV2 } from '../harness.ts'

test('a node announces a public address at which it listens', async () => {
  const { transport, node } = await createV2()
  const getAddrs = () => [multiaddr('/ip4/8.8.4.4/tcp/7400')]
  Object.assign(node.components!.transportManager!, { getAddrs })
  expect(transport.addresses()).toEqual(['/ip4/8.8.4.4/tcp/7400'])
})

test('a peer that `allow` no longer lists is refused at the end of its handshake', async () => {
  const peer = 'a peer'
  const options = resolveNodeOptions({ allow: [peer] })
  const { connectionGater } = await defaultNodeSettings(options, resolveMeshOptions({}), {
    onRefused: () => undefined,
  })
  const isRefused = () => connectionGater?.denyInboundUpgradedConnection?.(peer as never, {} as never)
  expect(isRefused()).toBe(false)
  options.access.change({ allow: new Set() })
  expect(isRefused()).toBe(true)
})

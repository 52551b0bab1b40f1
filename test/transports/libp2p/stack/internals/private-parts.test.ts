import { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { yamux } from '@chainsafe/libp2p-yamux'
import { tcp } from '@libp2p/tcp'
import { expect, onTestFinished, test, vi } from 'vitest'
import { fromLibp2p } from '../../../../../src/transports/libp2p/index.ts'
import { serverOf, type Listener } from '../../../../../src/transports/libp2p/stack/internals/tcp-server.ts'
import { CLUSTER } from '../../../../support/cluster-name.ts'
import { createV2, createV3 } from '../../harness.ts'

// The default node uses these parts without a check. An update of its packages must keep them.

test.each(['pipePeerReadStream', 'createOutboundStream', 'sendRpc', 'handleReceivedRpc', 'heartbeat'])(
  'gossipsub has the method %s',
  (name) => expect(GossipSub.prototype).toHaveProperty(name, expect.any(Function)),
)

test('yamux has a sink, and its streams have a window', () => {
  const log = Object.assign(() => undefined, { trace: () => undefined, error: () => undefined })
  const factory = yamux()({ logger: { forComponent: () => log } } as never)
  const muxer = factory.createStreamMuxer({ direction: 'outbound' })
  onTestFinished(() => muxer.abort(new Error('the test has ended')))
  expect(muxer).toHaveProperty('sink', expect.any(Function))
  const stream = muxer.newStream()
  for (const name of ['state', 'recvWindow', 'recvWindowCapacity'])
    expect(stream).toHaveProperty(name, expect.any(Number))
  expect(stream).toHaveProperty('sendWindowUpdate', expect.any(Function))
})

test('a TCP listener takes its sockets from the event connection of its server', () => {
  const log = Object.assign(() => undefined, { trace: () => undefined, error: () => undefined })
  const listener: Listener = tcp()({ logger: { forComponent: () => log } } as never).createListener(
    {} as never,
  )
  expect(serverOf(listener)?.listenerCount('connection')).toBe(1)
})

test.each([
  [2, createV2],
  [3, createV3],
])('a libp2p %i of the caller gets a warning only if its gossipsub lacks a field', async (_, create) => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const { node } = await create()
  await fromLibp2p(node, { cluster: CLUSTER })
  expect(warn.mock.calls).toEqual([])
  for (const field of ['peers', 'streamsInbound', 'streamsOutbound', 'direct', 'opts']) {
    const { pubsub } = node.services as { pubsub: object }
    const value: unknown = Reflect.get(pubsub, field)
    Reflect.set(pubsub, field, undefined)
    await fromLibp2p(node, { cluster: CLUSTER })
    Reflect.set(pubsub, field, value)
    expect(warn.mock.calls.splice(0)).toMatchObject([
      [expect.stringContaining(`field ${field},`), { code: 'ROLLCALL_STACK_MISMATCH' }],
    ])
  }
})

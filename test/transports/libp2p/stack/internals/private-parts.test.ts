import { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { tcp } from '@libp2p/tcp'
import { expect, onTestFinished, test, vi } from 'vitest'
import { fromLibp2p } from '../../../../../src/transports/libp2p/index.ts'
import { serverOf, type Listener } from '../../../../../src/transports/libp2p/stack/internals/tcp-server.ts'
import { CLUSTER } from '../../../../support/cluster-name.ts'
import { createDefault, createBorrowed, pubsubOf } from '../../harness.ts'

// The default node uses these parts without a check. An update of its packages must keep them.

test.each(['pipePeerReadStream', 'createOutboundStream', 'sendRpc', 'handleReceivedRpc', 'heartbeat'])(
  'gossipsub has the method %s',
  (name) => expect(GossipSub.prototype).toHaveProperty(name, expect.any(Function)),
)

test.each(['peers', 'streamsInbound', 'streamsOutbound', 'direct', 'opts'])(
  'gossipsub has the field %s',
  async (name) => {
    const { node } = await createDefault()
    expect(pubsubOf(node)).toHaveProperty(name, expect.anything())
  },
)

test('a TCP listener takes its sockets from the event connection of its server', () => {
  const log = Object.assign(() => undefined, { trace: () => undefined, error: () => undefined })
  const listener: Listener = tcp()({ logger: { forComponent: () => log } } as never).createListener(
    {} as never,
  )
  expect(serverOf(listener)?.listenerCount('connection')).toBe(1)
})

test('a node of the caller gets a warning only if its gossipsub lacks a field', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const { node } = await createBorrowed()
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

import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { limitBacklog } from '../../../../../src/transports/libp2p/stack/internals/gossip-backlog.ts'

function setUp() {
  const stream = { rawStream: { status: 'open' }, pushable: { readableLength: 0 } }
  const log: string[] = []
  const pubsub = {
    streamsOutbound: new Map([['peer', stream]]),
    sendRpc: (_peer: string, { messages, control }: { messages: { data: Uint8Array }[]; control?: object }) =>
      log.push(control ? `control ${messages.length}` : messages.map(({ data }) => data.length).join()) > 0,
    handleReceivedRpc: () => Promise.resolve(),
  }
  const backlog = limitBacklog(pubsub as never, () => new Promise(() => log.push('receipt')))
  const send = (sizes: number[], control?: object) => {
    const messages = sizes.map((bytes) => ({ data: new Uint8Array(bytes) }))
    pubsub.sendRpc('peer', { subscriptions: [], messages, control } as never)
  }
  return { pubsub, stream, log, send, backlog }
}

test('of an answer to IWANT, the control data and the messages that have room pass at once', async () => {
  const { log, send, backlog } = setUp()
  send([100, 20_000, 20_001], { prune: [{}], iwant: [] })
  await setImmediate()
  expect(log).toEqual(['control 0', '100', 'receipt', '20000', 'receipt'])
  backlog.flush()
  expect(log.at(-1)).toBe('20001')
})

test('a receipt waits until gossipsub has passed on the message before it', async () => {
  const { stream, log, send } = setUp()
  stream.pushable.readableLength = 20_000
  send([20_000], { iwant: [] })
  await setImmediate()
  expect(log).toEqual(['receipt', '20000'])
  stream.pushable.readableLength = 0
  await vi.waitFor(() => expect(log).toEqual(['receipt', '20000', 'receipt']))
})

import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { NO_LOAD } from '../../../../../src/base/time/load.ts'
import { limitBacklog } from '../../../../../src/transports/libp2p/stack/internals/gossip-backlog.ts'

function setUp(load = NO_LOAD) {
  const stream = { rawStream: { status: 'open' }, pushable: { readableLength: 0 } }
  const log: string[] = []
  const pubsub = {
    streamsOutbound: new Map([['peer', stream]]),
    sendRpc: (_peer: string, { messages, control }: { messages: { data: Uint8Array }[]; control?: object }) =>
      log.push(control ? `control ${messages.length}` : messages.map(({ data }) => data.length).join()) > 0,
    handleReceivedRpc: () => Promise.resolve(),
  }
  const backlog = limitBacklog(
    pubsub as never,
    () => new Promise(() => log.push('receipt')),
    () => load,
  )!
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

const STARTING = { ...NO_LOAD, areManyStarting: true }

test('a slow node among old ones sends each message at once', () => {
  const { log, send } = setUp({ ...NO_LOAD, stretch: 9 })
  send([100, 101])
  expect(log).toEqual(['100', '101'])
})

test('while many nodes start, the messages of each turn leave as one RPC', async () => {
  const { log, send } = setUp(STARTING)
  for (const turn of [100, 200]) {
    send([turn])
    await Promise.resolve()
    send([turn + 1, turn + 2])
    await setImmediate()
  }
  expect(log).toEqual(['100,101,102', '200,201,202'])
})

test('a bundle keeps its place when the starts end', () => {
  const load = { ...STARTING }
  const { log, send } = setUp(load)
  send([100])
  load.areManyStarting = false
  send([101, 102])
  expect(log).toEqual(['100,101', '102'])
})

test('a bundle has at most 32 messages', async () => {
  const { log, send } = setUp(STARTING)
  send(Array.from({ length: 70 }, () => 100))
  await setImmediate()
  expect(log.map((rpc) => rpc.split(',').length)).toEqual([32, 32, 6])
})

test('a bundle leaves before the receipt for it is asked, and at once in a flush', () => {
  const { log, send, backlog } = setUp(STARTING)
  send([100, 20_000, 40_000, 40_001, 40_002])
  expect(log).toEqual(['receipt', '100,20000'])
  backlog.flush()
  expect(log.slice(2)).toEqual(['40000,40001', '40002'])
})

test('a message of the node itself leaves at once, also while many nodes start', () => {
  const { pubsub, log, send, backlog } = setUp(STARTING)
  const data = new Uint8Array(200)
  send([100])
  backlog.publishing(data)
  pubsub.sendRpc('peer', { subscriptions: [], messages: [{ data }] } as never)
  expect(log).toEqual(['100,200'])
})

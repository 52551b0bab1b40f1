import { createServer } from 'node:net'
import { GossipSub } from '@chainsafe/libp2p-gossipsub'
import { expect, onTestFinished, test, vi } from 'vitest'
import { checkedYamux } from '../../../../../src/transports/libp2p/stack/internals/frame-check.ts'
import { checkHeartbeat } from '../../../../../src/transports/libp2p/stack/internals/heartbeat.ts'
import { checkStreamMaps } from '../../../../../src/transports/libp2p/stack/internals/gossip-streams.ts'
import { interceptSockets } from '../../../../../src/transports/libp2p/stack/internals/tcp-server.ts'
import { createV2 } from '../../harness.ts'

async function startNode() {
  const { node } = await createV2()
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

function recordWarnings() {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  return warn.mock.calls
}

const warningOf = (text: string): unknown[] => [
  expect.stringContaining(text),
  expect.objectContaining({ code: 'ROLLCALL_STACK_MISMATCH' }),
]

test('the installed libp2p has all hooks', async () => {
  const warnings = recordWarnings()
  await startNode()
  expect(warnings).toEqual([])
})

test.each(['pipePeerReadStream', 'createOutboundStream'])(
  'without %s, a node warns and starts',
  async (hook) => {
    const method: unknown = Reflect.get(GossipSub.prototype, hook)
    Reflect.set(GossipSub.prototype, hook, undefined)
    onTestFinished(() => void Reflect.set(GossipSub.prototype, hook, method))
    const warnings = recordWarnings()
    expect((await startNode()).status).toBe('started')
    expect(warnings).toEqual([warningOf(hook)])
  },
)

test('a missing heartbeat is named', () => {
  const warnings = recordWarnings()
  checkHeartbeat({})
  expect(warnings).toEqual([warningOf('heartbeat in gossipsub')])
})

test.each(['sink', 'recvWindow', 'sendWindowUpdate'])(
  'a yamux without %s is named at the start, and still opens streams',
  (hook) => {
    const stream = {
      state: 0,
      recvWindow: 1,
      recvWindowCapacity: 1,
      sendWindowUpdate: vi.fn(),
      [hook]: undefined,
    }
    const muxer = { sink: vi.fn(), abort: vi.fn(), newStream: () => stream, [hook]: undefined }
    const warnings = recordWarnings()
    const factory = checkedYamux(() => ({ createStreamMuxer: () => muxer }) as never)({} as never)
    expect(warnings).toEqual([warningOf(`${hook} in yamux`)])
    expect(muxer.abort).toHaveBeenCalledOnce()
    expect(factory.createStreamMuxer().newStream()).toBe(stream)
  },
)

test('a missing map of streams is named', () => {
  const warnings = recordWarnings()
  checkStreamMaps({ peers: new Map(), streamsInbound: new Map() })
  expect(warnings).toEqual([warningOf('streamsOutbound')])
})

test.each([
  ['has no server', {}],
  ['takes its sockets in another way', { server: createServer() }],
])('if a listener %s, the warning names the limits that are off', (_, listener) => {
  const warnings = recordWarnings()
  interceptSockets(listener as never, vi.fn(), vi.fn())
  expect(warnings).toEqual([warningOf('maxHandshakesPerSecond')])
})

import { expect, it, vi } from 'vitest'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../src/testing/index.ts'
import { internalsOf } from '../../src/tracker/internals.ts'
import type { Channel } from '../../src/tracker/ports.ts'
import {
  decodePubSubMessage,
  encodePubSubMessage,
  type PubSubMessage,
} from '../../src/wire/pubsub-message.ts'
import { listen, publishAll, TOPIC, type Listening } from './members.ts'

// The other end of these streams is written by hand, after PROTOCOL.md.

function record(text: string, bytes = Buffer.of()): Buffer {
  const header = Buffer.alloc(8)
  header.writeUInt32BE(Buffer.byteLength(text))
  header.writeUInt32BE(bytes.length, 4)
  return Buffer.concat([header, Buffer.from(text), bytes])
}

const piece = (first: number, data: Buffer, more = false): PubSubMessage => ({
  $case: 'piece',
  value: { first, data, more, ask: false },
})
const numbered = (number: number): PubSubMessage => piece(number, record(`${TOPIC}\tmessage\t${number}`))

interface Scene {
  readonly net: SimulatedNetwork
  readonly member: Listening
  readonly peer: SimNode
  /** Opens a stream, sends a hello and these messages, and returns the kinds of the answers. The last is `reset`, if it was. */
  readonly send: (messages: readonly (PubSubMessage | Uint8Array)[], hello?: object) => Promise<string[]>
}

const withPeer = (scenario: (scene: Scene) => Promise<void>) =>
  simulate({ seed: 1 }, async (net) => {
    const [node, peer] = (await cluster(2, { net })) as [SimNode, SimNode]
    const member = listen(node)
    const { pubsub } = internalsOf(peer.tracker)
    pubsub.parts.announce([{ name: 'default', role: 'sender', id: 'own' }])
    await net.run(2_000)
    const receiver = pubsub.ends().find(({ role }) => role === 'receiver')!.id
    const send: Scene['send'] = async (messages, fields) => {
      const channel = await net.settle(peer.transport.open(node.id, 'pubsub', new AbortController().signal))
      const answers: string[] = []
      void (async () => {
        for await (const bytes of channel.messages) answers.push(decodePubSubMessage(bytes)!.$case)
      })().catch(() => answers.push('reset'))
      const hello = { sender: 'own', receiver, series: 1, attempt: 0, first: 0, unsent: 0, ...fields }
      for (const message of [{ $case: 'hello', value: hello } as const, ...messages])
        channel.send('$case' in message ? encodePubSubMessage(message) : message).catch(() => undefined)
      await net.run(500)
      return answers
    }
    await scenario({ net, member, peer, send })
  })

it('a receiver reads pieces, skips repeats and unknown kinds, and reports holes', () =>
  withPeer(async ({ member, peer, send }) => {
    const long = record(`${TOPIC}\tevent\tbytes`, Buffer.of(1, 2))
    const parts = [piece(1, long.subarray(0, 5), true), piece(1, long.subarray(5))]
    const first = await send([numbered(0), Uint8Array.of(0x78, 1), ...parts, numbered(0)])
    const second = await send([numbered(1), numbered(2), numbered(4), { $case: 'end', value: 7 }])
    const gap = `gap ${peer.id}`
    expect(member.seen).toEqual([0, Uint8Array.of(1, 2), 2, gap, 4, gap])
    expect([first, second]).toEqual([
      ['receipt', 'reset'],
      ['receipt', 'closed'],
    ])
    expect(member.node.tracker.diagnostics().pubsub.lost).toBe(3)
  }))

it('a new series causes a gap, and an older one is refused', () =>
  withPeer(async ({ member, peer, send }) => {
    await send([numbered(0)])
    await send([numbered(0)], { series: 2 })
    expect(await send([numbered(1)])).toEqual(['reset'])
    await send([numbered(0), numbered(1)], { series: 3, unsent: 1 })
    expect(member.seen).toEqual([0, `gap ${peer.id}`, 0, `gap ${peer.id}`, 1])
  }))

it('a hello that a later one of its series has overtaken is refused', () =>
  withPeer(async ({ member, send }) => {
    const later = await send([numbered(0)], { attempt: 2 })
    expect(await send([numbered(1)], { attempt: 1 })).toEqual(['reset'])
    expect([later, member.seen]).toEqual([['receipt'], [0]])
  }))

it('a sender that its node does not list is refused, and so is a receiver that does not exist', () =>
  withPeer(async ({ member, send }) => {
    expect(await send([numbered(0)], { sender: 'unlisted' })).toEqual(['reset'])
    expect(await send([], { receiver: 'gone' })).toEqual(['closed'])
    expect(member.seen).toEqual([])
  }))

it('whenReady waits for the stream of each sender', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = (await cluster(2, { net })) as [SimNode, SimNode]
    const open = a.transport.open.bind(a.transport)
    const opensAt = net.clock.now() + 3_000
    a.transport.open = (peer, purpose, signal) =>
      purpose === 'pubsub' && net.clock.now() < opensAt
        ? Promise.reject(new Error('not yet'))
        : open(peer, purpose, signal)
    listen(a)
    await net.settle(listen(b).pubsub.whenReady())
    expect(net.clock.now() - opensAt).toSatisfy((ms: number) => ms > 0 && ms < 1_100)
  }))

it('a sender that never had a stream causes one gap each time that it goes', () =>
  withPeer(async ({ net, member, peer }) => {
    await net.settle(member.pubsub.whenReady())
    for (const count of [1, 2]) {
      peer.stall(60_000)
      await net.run(90_000)
      expect(member.seen).toEqual(Array(count).fill(`gap ${peer.id}`))
    }
  }))

it('a stream ends as soon as its node is no longer allowed', () =>
  withPeer(async ({ net, member, peer, send }) => {
    const answers = await send([numbered(0)])
    member.node.transport.allows = () => false
    vi.spyOn(member.node.transport, 'accessVersion', 'get').mockReturnValue(1)
    await net.run(1_600)
    expect([answers.at(-1), member.seen]).toEqual(['reset', [0, `gap ${peer.id}`]])
    expect(await send([numbered(1)])).toEqual(['reset'])
  }))

it('a goodbye that overtakes the last messages causes no gap, unless the mark stays away', async () => {
  for (const hasMark of [true, false])
    await withPeer(async ({ net, member, peer }) => {
      const { pubsub } = internalsOf(peer.tracker)
      const receiver = pubsub.ends().find(({ role }) => role === 'receiver')!.id
      const channel = await net.settle(
        peer.transport.open(member.node.id, 'pubsub', new AbortController().signal),
      )
      const send = (message: PubSubMessage) => net.settle(channel.send(encodePubSubMessage(message)))
      await send({
        $case: 'hello',
        value: { sender: 'own', receiver, series: 0, attempt: 0, first: 0, unsent: 0 },
      })
      pubsub.parts.announce([])
      for (const number of [0, 1, 2]) {
        await net.run(4_000)
        await send(numbered(number))
      }
      if (hasMark) await send({ $case: 'end', value: 3 })
      await net.run(5_100)
      expect(member.seen).toEqual(hasMark ? [0, 1, 2] : [0, 1, 2, `gap ${peer.id}`])
    })
})

it.each([
  ['no message of the protocol', 'INVALID', [Uint8Array.of(0xff)]],
  ['a cut header', 'INVALID', [piece(0, Buffer.of(0, 0))]],
  ['a cut record', 'INVALID', [piece(0, record(`${TOPIC}\tmessage\t12`).subarray(0, -1))]],
  ['a record without an event', 'INVALID', [piece(0, record(`${TOPIC}\t1`))]],
  [
    'a payload that would add a field to json',
    'INVALID',
    [piece(0, record(`${TOPIC}\tmessage\t1,"topic":"x"`))],
  ],
  ['an endless record', 'LIMIT', Array.from({ length: 50 }, () => piece(0, Buffer.alloc(100_000), true))],
])('%s ends its stream, and is reported', (_, code, messages) =>
  withPeer(async ({ member, send }) => {
    expect((await send(messages)).at(-1)).toBe('reset')
    expect(member.node.tracker.rejected).toEqual({ [`ROLLCALL_FRAME_${code}`]: 1 })
    await send([numbered(0)])
    expect(member.seen).toEqual([0])
  }),
)

it('a stream without a hello is reset, and so is one to a node without a pubsub', () =>
  withPeer(async ({ net, member: { node }, peer }) => {
    for (const [from, to] of [
      [peer, node],
      [node, peer],
    ] as const) {
      const channel = await net.settle(from.transport.open(to.id, 'pubsub', new AbortController().signal))
      await expect(net.settle(Array.fromAsync(channel.messages), 5_100)).rejects.toThrow('the peer aborted')
    }
  }))

it('a sender replaces a stream on which nothing answers, and the messages arrive', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = (await cluster(2, { net })) as [SimNode, SimNode]
    const open = a.transport.open.bind(a.transport)
    const channels: Channel[] = []
    a.transport.open = async (peer, purpose, signal) => {
      const channel = await open(peer, purpose, signal)
      if (purpose === 'pubsub') channels.push(channel)
      return channel
    }
    const [sender, receiver] = [listen(a), listen(b)]
    await net.run(120_000)
    expect(channels).toHaveLength(1)
    channels[0]!.send = () => Promise.resolve()
    publishAll(sender, [1])
    await net.run(120_000)
    expect(receiver.seen).toEqual([1])
    expect(channels).toHaveLength(2)
  }))

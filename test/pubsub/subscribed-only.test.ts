import { describe, expect, it } from 'vitest'
import { createPubSub } from '../../src/pubsub/index.ts'
import { cluster, simAddress, SimNode, simulate } from '../../src/testing/index.ts'
import {
  arrivedAt,
  isSent,
  listen,
  members,
  numbers,
  publishAll,
  slowDown,
  subscribe,
  TOPIC,
  withPair,
} from './members.ts'
import { giveSockets, silence } from './simulated-sockets.ts'

const ONLY = { subscribedOnly: true }

describe('without the option', () => {
  it(
    'each message travels at once, and a later subscription does not get it',
    withPair(async (a, b, net) => {
      a.pubsub.publish('new', 'kick')
      await net.run(3)
      expect(arrivedAt(b)).toBe(1)
      const seen = subscribe(b, 'new')
      a.pubsub.publish('new', 'hello')
      await net.run(3)
      expect(seen).toEqual(['hello'])
    }, {}),
  )

  it(
    'a subscription gets what was published during its turn, however long that takes',
    withPair(async (a, b, net) => {
      b.node.stall(3_000)
      a.pubsub.publish('new', 'paid')
      await net.run(2_900)
      const seen = subscribe(b, 'new')
      await net.run(200)
      expect(seen).toEqual(['paid'])
    }, {}),
  )

  it(
    'subscriptions and their flush send nothing',
    withPair(async (_, b, net) => {
      const { messages } = net.traffic.pubsub
      for (const number of numbers(100)) b.pubsub.subscribe(`user:${number}`, () => undefined)()
      await b.pubsub.flush()
      await net.run(3_000)
      expect(net.traffic.pubsub.messages).toBe(messages)
    }, {}),
  )
})

it('the option must be true or false', () =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, { net })
    expect(() => createPubSub(node!.tracker, { subscribedOnly: 'yes' as never })).toThrow(
      expect.objectContaining({
        code: 'ROLLCALL_INVALID_OPTION',
        message: expect.stringMatching(/subscribedOnly must be true or false, not "yes"/) as string,
      }),
    )
  }))

it('each member gets its own part of a turn, and what was left out is no loss', () =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(4, { net })
    const all = nodes.map((node, at) => listen(node, { publishOnly: at === 0, subscribedOnly: at < 3 }))
    const seen = all.slice(1).map((member, at) => subscribe(member, `part ${at}`))
    await net.settle(Promise.all(all.map(({ pubsub }) => pubsub.whenReady())))
    await net.run(3_000)
    for (const number of numbers(30_000)) all[0]!.pubsub.publish(`part ${number % 3}`, number)
    all[0]!.pubsub.publish('part 0', 'x'.repeat(300_000))
    await net.settle(all[0]!.pubsub.close())
    const partOf = (rest: number) => numbers(10_000).map((number) => 3 * number + rest)
    expect(seen).toEqual([[...partOf(0), 'x'.repeat(300_000)], partOf(1), partOf(2)])
    expect(all.map(arrivedAt)).toEqual([0, 10_001, 10_000, 30_001])
    for (const { tracker } of nodes)
      expect(tracker.diagnostics().pubsub).toMatchObject({ dropped: 0, gaps: 0 })
  }))

it('a message that nobody wants is no drop, and costs no traffic', () =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(2, { net })
    const [a, b] = [listen(nodes[0]!, { publishOnly: true }), listen(nodes[1]!, ONLY)]
    await net.settle(b.pubsub.whenReady())
    await net.run(3_000)
    const { messages } = net.traffic.pubsub
    a.pubsub.publish('unheard', 1)
    await net.settle(a.pubsub.flush())
    await net.run(10_000)
    expect([net.traffic.pubsub.messages, a.node.tracker.diagnostics().pubsub.dropped]).toEqual([messages, 0])
  }))

it(
  'a message with the option to is always sent, so a reply needs no flush',
  withPair(async (a, b, net) => {
    const seen = subscribe(b, 'reply')
    for (const to of [b.node.id, 'b']) a.pubsub.publish('reply', to, { to })
    await net.run(3)
    expect(seen).toEqual([b.node.id, 'b'])
  }),
)

it(
  'a burst that its sender drops is a gap',
  withPair(
    async (a, b, net) => {
      for (const topic of ['unheard', TOPIC]) a.pubsub.publish(topic, new Uint8Array(60_000))
      await net.run(10)
      expect(b.seen).toEqual([`gap ${a.node.id}`])
    },
    { ...ONLY, maxQueueBytes: 100_000 },
  ),
)

describe('flush', () => {
  it('waits for the slowest sender, and then the subscription gets all', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = await members(3, { net }, ONLY)
      c.node.stall(4_000)
      const [seen, start] = [subscribe(b, 'new'), net.clock.now()]
      await net.settle(b.pubsub.flush())
      expect(net.clock.now() - start).toSatisfy((ms: number) => ms >= 4_000 && ms < 4_100)
      for (const { pubsub, node } of [a, c]) pubsub.publish('new', node.id)
      await net.run(10_000)
      expect([seen.sort(), b.seen]).toEqual([[a.node.id, c.node.id], []])
    }))

  it(
    'does not wait for the subscriptions after it',
    withPair(async (a, b, net) => {
      subscribe(b, 'first')
      const flushed = b.pubsub.flush()
      await net.run(3)
      a.node.stall(3_000)
      subscribe(b, 'second')
      await net.settle(flushed, 2)
      await expect(net.settle(b.pubsub.flush(), 100)).rejects.toThrow()
    }),
  )

  it(
    'waits for the next stream if the interest is lost with its connection',
    withPair(async (a, b, net) => {
      expect(await isSent(a, b, 'new')).toBe(false)
      const seen = subscribe(b, 'new')
      await net.run(1)
      a.node.transport.sever(b.node.id)
      await net.settle(b.pubsub.flush(), 4_000)
      a.pubsub.publish('new', 1)
      await net.run(10_000)
      expect([seen, b.seen]).toEqual([[1], []])
    }),
  )

  it('waits for a sender whose answer is behind a backlog for slow listeners', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(2, { net }, ONLY)
      await net.run(3_000)
      expect(await isSent(a, b, 'new')).toBe(false)
      b.pubsub.subscribe(TOPIC, () => b.node.stall(100))
      slowDown(b)
      publishAll(a, numbers(200))
      await net.run(50)
      subscribe(b, 'new')
      await net.settle(b.pubsub.flush())
      expect(b.seen).toEqual(numbers(200))
    }))

  it.each(['the receiver', 'its node', 'the sender'])('ends when %s closes', (who) =>
    withPair(async (a, b, net) => {
      if (who !== 'the sender') a.node.stall(3_000)
      subscribe(b, 'new')
      const flushed = b.pubsub.flush()
      void (who === 'the sender' ? a.pubsub : who === 'its node' ? b.node : b.pubsub).close()
      await net.settle(flushed, 100)
      await net.run(10_000)
      expect(b.seen).toEqual([])
    })(),
  )

  it('does not wait on a node that has not joined', () =>
    simulate({ seed: 1 }, async (net) => {
      const options = { logger: false as const }
      const member = listen(
        await SimNode.start({ net, name: 'a', join: [simAddress('nobody')], options }),
        ONLY,
      )
      await net.settle(member.pubsub.flush(), 1)
      publishAll(member, [1])
      await net.run(1)
      expect(member.seen).toEqual([1])
    }))
})

describe('a sender that does not answer', () => {
  it.each([
    ['has left out a message causes a gap before its next one', 'new', ['gap', 2]],
    ['has left out nothing causes no gap', TOPIC, [1, 2]],
  ])('delays one flush by 5 s. One that %s', (_, topic, expected) =>
    withPair(async (a, b, net) => {
      a.node.stall(8_000)
      const start = net.clock.now()
      subscribe(b, 'new')
      await net.settle(b.pubsub.flush())
      subscribe(b, 'newer')
      await net.settle(b.pubsub.flush())
      expect(net.clock.now() - start).toBeCloseTo(5_000, -1)
      // As a timer of the paused process would, before it reads the interest.
      a.pubsub.publish(topic, 1)
      void a.pubsub.flush()
      publishAll(a, [2])
      await net.run(10_000)
      expect(b.seen).toEqual(expected.map((each) => (each === 'gap' ? `gap ${a.node.id}` : each)))
      expect([await isSent(a, b, 'newer'), await isSent(a, b, 'unheard')]).toEqual([true, false])
    })(),
  )

  it(
    'for the second time causes no gap for what it had left out before the first',
    withPair(async (a, b, net) => {
      a.pubsub.publish('unheard', 0)
      for (const topic of ['new', 'newer']) {
        await net.run(10_000)
        a.node.stall(8_000)
        subscribe(b, topic)
        await net.settle(b.pubsub.flush())
      }
      await net.run(10_000)
      expect(b.seen).toEqual([`gap ${a.node.id}`])
    }),
  )

  it('on a dead socket gets a new stream, although it has nothing to send', () =>
    simulate({ seed: 1 }, async (net) => {
      const nodes = await cluster(2, { net })
      const sockets = giveSockets(nodes[0]!)
      const [a, b] = [listen(nodes[0]!), listen(nodes[1]!, ONLY)]
      await net.run(5_000)
      silence(sockets.opened[0]!)
      expect(await isSent(a, b, 'new')).toBe(false)
      const seen = subscribe(b, 'new')
      await net.settle(b.pubsub.flush())
      await net.run(1_000)
      a.pubsub.publish('new', 1)
      await net.run(100)
      expect([seen, b.seen]).toEqual([[1], [`gap ${a.node.id}`]])
    }))

  it.each([
    ['down', 60_000],
    ['purged', 200_000],
  ])('and is %s causes another gap if it leaves out a message before it returns', (_, ms) =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(2, { net, permdownPeriodMs: 90_000 }, ONLY)
      await net.run(3_000)
      a.node.stall(ms)
      await net.run(ms - 1)
      const gap = `gap ${a.node.id}`
      expect(b.seen).toEqual([gap])
      subscribe(b, 'new')
      await net.settle(b.pubsub.flush(), 0.5)
      a.pubsub.publish('new', 1)
      void a.pubsub.flush()
      await net.run(60_000)
      expect(b.seen).toEqual([gap, gap])
    }),
  )
})

describe('whenReady', () => {
  it('covers each subscription from before it resolves', () =>
    simulate({ seed: 1 }, async (net) => {
      const nodes = await cluster(2, { net })
      const [a, b] = [listen(nodes[0]!), listen(nodes[1]!, ONLY)]
      const [all, state] = [[] as unknown[][], { isReady: false }]
      void b.pubsub.whenReady().then(() => {
        state.isReady = true
        for (const number of all.keys()) a.pubsub.publish(`user:${number}`, number)
        void a.pubsub.flush()
      })
      while (!state.isReady) {
        all.push(subscribe(b, `user:${all.length}`))
        await net.run(1)
      }
      await net.run(100)
      expect(all.length).toBeGreaterThan(5)
      expect(all).toEqual(numbers(all.length).map((number) => [number]))
    }))

  it(
    'covers those from before its call, also on a pubsub that was ready',
    withPair(async (a, b, net) => {
      const seen = subscribe(b, 'new')
      await net.settle(b.pubsub.whenReady())
      a.pubsub.publish('new', 1)
      await net.run(3)
      expect(seen).toEqual([1])
    }),
  )
})

it(
  'a node gets all while one of its subscribing pubsubs lacks the option, and is listed so',
  withPair(async (a, b, net) => {
    const state = async () => {
      await net.run(3_000)
      const [pubsub] = await net.settle(a.node.registry.pubsubs())
      return [pubsub?.members[1]?.subscribedOnly, await isSent(a, b, 'unheard')]
    }
    listen(b.node, { publishOnly: true })
    expect(await state()).toEqual([true, false])
    const plain = listen(b.node)
    await net.settle(plain.pubsub.whenReady())
    const seen = subscribe(plain, 'new')
    a.pubsub.publish('new', 1)
    expect([await state(), seen]).toEqual([[false, true], [1]])
    await net.settle(plain.pubsub.close())
    expect(await state()).toEqual([true, false])
    expect(await isSent(a, b, TOPIC)).toBe(true)
  }),
)

it(
  'messages that are left out cause no traffic',
  withPair(async (a, _, net) => {
    await net.run(10_000)
    const { messages } = net.traffic.pubsub
    for (const number of numbers(20)) {
      a.pubsub.publish('unheard', number)
      await net.run(500)
    }
    expect(net.traffic.pubsub.messages).toBe(messages)
  }),
)

it(
  'a member with 10,000 topics gets only those again after many quick subscriptions',
  withPair(async (a, b, net) => {
    for (const number of numbers(10_000)) subscribe(b, `user:${number}`)
    for (const number of numbers(50)) {
      subscribe(b, `quick:${number}`)
      await net.run(10)
    }
    expect(await isSent(a, b, 'unheard')).toBe(true)
    await net.run(5_000)
    expect(await isSent(a, b, 'unheard')).toBe(false)
  }),
)

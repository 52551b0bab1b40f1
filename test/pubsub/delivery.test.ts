import { describe, expect, it } from 'vitest'
import { cluster, simAddress, SimNode, simulate } from '../../src/testing/index.ts'
import { listen, members, numbers, publishAll, TOPIC } from './members.ts'

describe('M1: messages arrive once and in order', () => {
  it('reaches each member, and the sender itself after publish has returned', () =>
    simulate({ seed: 1, loss: 0.1 }, async (net) => {
      const all = await members(3, { net })
      const [a] = all
      publishAll(a, numbers(20_000))
      expect(a.seen).toEqual([])
      await net.settle(a.pubsub.flush())
      for (const { seen } of all) expect(seen).toEqual(numbers(20_000))
    }))

  it('keeps the order of messages for one node and for all', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = await members(3, { net })
      const targets = [undefined, b.node.id, a.node.id, 'nobody', undefined, b.node.id]
      for (const [number, to] of targets.entries()) a.pubsub.publish(TOPIC, number, { to })
      await net.settle(a.pubsub.flush())
      expect([a.seen, b.seen, c.seen]).toEqual([
        [0, 2, 4],
        [0, 1, 4, 5],
        [0, 4],
      ])
    }))

  it.each([false, true])('delivers what a node publishes before it has joined (realistic: %s)', (realistic) =>
    simulate({ seed: 1, realistic }, async (net) => {
      const all = await members(3, { net })
      const late = listen(await SimNode.start({ net, name: 'late', join: [simAddress('a')], options: {} }))
      publishAll(late, numbers(100))
      await net.settle(late.pubsub.flush())
      for (const { seen } of [...all, late]) expect(seen).toEqual(numbers(100))
    }),
  )

  it.each([false, true])(
    'delivers the messages of a node that stops before it has joined (realistic: %s)',
    (realistic) =>
      simulate({ seed: 1, realistic }, async (net) => {
        const all = await members(3, { net })
        const brief = listen(
          await SimNode.start({ net, name: 'brief', join: [simAddress('a')], options: {} }),
        )
        publishAll(brief, numbers(100))
        await net.settle(brief.node.close())
        await net.run(10_000)
        for (const { seen } of [...all, brief]) expect(seen).toEqual(numbers(100))
      }),
  )

  it('delivers between pubsubs that are created in the same moment', () =>
    simulate({ seed: 1, gossipLoss: 0.5 }, async (net) => {
      const all = (await cluster(4, { net })).map((node) => listen(node))
      for (const [number, each] of all.entries()) publishAll(each, [number])
      await net.settle(Promise.all(all.map(({ pubsub }) => pubsub.flush())))
      for (const { seen } of all) expect(seen.toSorted()).toEqual(numbers(4))
    }))

  it('loses and repeats nothing when connections break', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(2, { net })
      for (let round = 0; round < 100; round++) {
        publishAll(a, numbers(500, round * 500))
        await net.run(net.random.next() * 10)
        if (round % 5 === 0) a.node.transport.sever(b.node.id)
      }
      await net.settle(a.pubsub.flush())
      expect(b.seen).toEqual(numbers(50_000))
    }))

  it('sends the messages of one turn together, and waits for no timer', () =>
    simulate({ seed: 1, delayMs: [1, 1] }, async (net) => {
      const [a, b] = await members(2, { net })
      await net.run(100)
      const before = net.traffic.pubsub.messages
      publishAll(a, numbers(50))
      await net.run(1.01)
      expect(b.seen).toEqual(numbers(50))
      expect(net.traffic.pubsub.messages - before).toBe(1)
    }))
})

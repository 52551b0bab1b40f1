import { expect, it, vi } from 'vitest'
import { createPubSub } from '../../src/pubsub/index.ts'
import { simulate } from '../../src/testing/index.ts'
import { localNodeOf } from '../../src/tracker/local-node.ts'
import { listen, members, numbers, publishAll, slowDown, TOPIC } from './members.ts'

it("slow listeners get all of their node's own messages, and timers run in between", () =>
  simulate({ seed: 1 }, async (net) => {
    const [a] = await members(1, { net })
    slowDown(a)
    publishAll(a, numbers(3))
    localNodeOf(a.node.registry).clock.setTimer(() => a.seen.push('timer'), 0)
    await net.run(100)
    expect(a.seen).toEqual([0, 'timer', 1, 2])
  }))

it("close gives slow listeners the rest of their node's own messages", () =>
  simulate({ seed: 1 }, async (net) => {
    const [a] = await members(1, { net })
    slowDown(a)
    publishAll(a, numbers(3))
    await net.settle(a.pubsub.close())
    expect(a.seen).toEqual(numbers(3))
  }))

it('a listener that is added during a delivery begins with the next message', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net })
    const seen: unknown[] = []
    const end = b.pubsub.subscribe(TOPIC, () => {
      end()
      b.pubsub.subscribe(TOPIC, ({ payload }) => seen.push(payload))
    })
    publishAll(a, [1, 2])
    await net.run(100)
    expect(seen).toEqual([2])
  }))

it('a listener is not called again while it runs, also if it closes another pubsub of its name', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net })
    const other = createPubSub(b.node.registry)
    b.pubsub.subscribe('close', () => {
      other.publish(TOPIC, 'last')
      void other.close()
      b.seen.push('returned')
    })
    a.pubsub.publish('close', 1)
    await net.run(100)
    expect(b.seen).toEqual(['returned', 'last'])
  }))

it('ending a subscription again does not end a later one to its topic', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a] = await members(1, { net })
    const listener = vi.fn()
    const end = a.pubsub.subscribe('other', () => undefined)
    end()
    a.pubsub.subscribe('other', listener)
    end()
    a.pubsub.publish('other', 1)
    await net.run(100)
    expect(listener).toHaveBeenCalledOnce()
  }))

it('a name sends and receives again after its last pubsub has closed', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net })
    await net.settle(a.pubsub.close())
    const again = listen(a.node)
    await net.settle(again.pubsub.whenReady())
    publishAll(again, [1])
    await net.run(100)
    publishAll(b, [2])
    await net.run(100)
    expect([again.seen, b.seen]).toEqual([
      [1, 2],
      [1, 2],
    ])
  }))

it('a subscriber gets messages on a node that has only published until then', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net }, { publishOnly: true })
    const late = listen(b.node)
    await net.settle(late.pubsub.whenReady())
    publishAll(a, [1])
    await net.run(100)
    expect(late.seen).toEqual([1])
  }))

it('a listener that publishes and then closes reaches its own node', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net })
    for (const each of [a, b])
      each.pubsub.subscribe('stop', () => {
        each.pubsub.publish(TOPIC, 'goodbye', { to: each.node.id })
        void each.pubsub.close()
      })
    a.pubsub.publish('stop', 0)
    await net.run(1_000)
    expect([a.seen, b.seen]).toEqual([['goodbye'], ['goodbye']])
  }))

it('while close delivers a backlog, timers run, only listeners may publish, and other nodes are not heard', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net })
    slowDown(a)
    a.pubsub.subscribe(
      TOPIC,
      ({ payload }) => payload === 99 && !a.pubsub.closed && a.pubsub.publish(TOPIC, 'answer'),
    )
    publishAll(a, numbers(100))
    const closed = a.pubsub.close()
    expect(a.seen).toEqual([0])
    expect(() => publishAll(a, [-1])).toThrow('closed')
    b.pubsub.publish(TOPIC, 'late', { to: a.node.id })
    await net.settle(closed)
    expect(a.seen).toEqual(numbers(100))
    expect(b.seen).toEqual([...numbers(100), 'answer'])
  }))

it('a pubsub that closes with a backlog and the next one of its name each get their own messages', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a] = await members(1, { net })
    slowDown(a)
    publishAll(a, numbers(4))
    void a.pubsub.close()
    const next = listen(a.node)
    publishAll(next, [4])
    await net.run(100)
    expect([a.seen, next.seen]).toEqual([numbers(4), [4]])
  }))

it('a slow listener after many quick ones leaves the event loop its turn at once', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a] = await members(1, { net })
    slowDown(a)
    a.pubsub.subscribe('quick', () => undefined)
    for (const number of numbers(100)) a.pubsub.publish('quick', number)
    publishAll(a, numbers(2))
    a.node.clock.setTimer(() => a.seen.push('timer'), 0)
    await net.run(100)
    expect(a.seen).toEqual([0, 'timer', 1])
  }))

import { describe, expect, it } from 'vitest'
import { BatchQueue } from '../../src/pubsub/batch-queue.ts'
import { bucketOf } from '../../src/pubsub/buckets.ts'
import { StreamWriter } from '../../src/pubsub/stream-writer.ts'
import { Interests } from '../../src/pubsub/interests.ts'
import { simulate } from '../../src/testing/index.ts'
import type { Channel } from '../../src/tracker/ports.ts'
import { decodePubSubMessage } from '../../src/wire/pubsub-message.ts'
import { isSent, numbers, publishAll, subscribe, TOPIC, withPair } from './members.ts'

it('a topic has the bucket that the protocol defines', () => {
  // The FNV-1a hashes of these texts are 0xe40c292c and 0xbf9cf968.
  expect(['a', 'foobar'].map(bucketOf)).toEqual([0x0292c ^ 0x7206, 0x0f968 ^ 0x5fce])
})

describe('a receiver', () => {
  it(
    'takes a topic back a second after its last subscriber, unless one returns',
    withPair(async (a, b, net) => {
      const [first, second] = [1, 2].map(() => b.pubsub.subscribe('gone', () => undefined))
      b.pubsub.subscribe('back', () => undefined)()
      await net.run(10)
      const messages = net.traffic.pubsub.messages
      subscribe(b, 'back')
      first!()
      await net.run(1_100)
      expect(net.traffic.pubsub.messages).toBe(messages)
      expect(await isSent(a, b, 'gone')).toBe(true)
      second!()
      await net.run(1_100)
      expect([await isSent(a, b, 'gone'), await isSent(a, b, 'back')]).toEqual([false, true])
    }),
  )

  it(
    'sends one short interest for the topics of a turn, and all of them again on a new stream',
    withPair(async (a, b, net) => {
      const { messages, bytes } = net.traffic.pubsub
      for (const number of numbers(10_000)) {
        subscribe(b, `user:${number}`)
        void b.pubsub.flush()
      }
      await net.run(3_000)
      // The interest and its answer.
      expect(net.traffic.pubsub.messages - messages).toBe(2)
      expect(net.traffic.pubsub.bytes - bytes).toBeLessThan(11_000)
      a.node.transport.sever(b.node.id)
      await net.run(5_000)
      for (const number of numbers(100)) expect(await isSent(a, b, `user:${100 * number}`)).toBe(true)
      expect(await isSent(a, b, 'unheard')).toBe(false)
    }),
  )

  it(
    'with too many topics wants all, until it has fewer',
    withPair(async (a, b, net) => {
      const ends = numbers(20_000).map((number) => b.pubsub.subscribe(`user:${number}`, () => undefined))
      await net.run(3_000)
      expect(await isSent(a, b, 'unheard')).toBe(true)
      for (const end of ends.slice(10)) end()
      await net.run(1_100)
      expect([await isSent(a, b, 'unheard'), await isSent(a, b, 'user:9')]).toEqual([false, true])
    }),
  )

  it(
    'whose topics change all the time wants all, and sends no more interests until that ends',
    withPair(async (a, b, net) => {
      const { messages } = net.traffic.pubsub
      for (const number of numbers(3_000)) {
        b.pubsub.subscribe(`reply:${number}`, () => undefined)()
        await net.run(1)
      }
      // Each interest has an answer.
      expect(net.traffic.pubsub.messages - messages).toBeLessThan(2 * 50)
      expect(await isSent(a, b, 'unheard')).toBe(true)
      await net.run(2_100)
      expect([await isSent(a, b, 'unheard'), await isSent(a, b, TOPIC)]).toEqual([false, true])
    }),
  )
})

it(
  'a new stream learns that its receiver wants all',
  withPair(async (a, b, net) => {
    for (const number of numbers(20_000)) subscribe(b, `user:${number}`)
    await net.run(100)
    a.node.transport.sever(b.node.id)
    await net.run(5_000)
    expect(await isSent(a, b, 'unheard')).toBe(true)
  }),
)

it(
  'a bucket is wanted for as long as one of its topics has a subscriber',
  withPair(async (a, b, net) => {
    const twin = `${numbers(1_000_000).find((number) => bucketOf(`${number}`) === bucketOf(TOPIC))}`
    const seen: unknown[] = []
    const end = b.pubsub.subscribe(twin, ({ topic }) => seen.push(topic))
    for (const topic of [TOPIC, twin, TOPIC]) a.pubsub.publish(topic, 1)
    await net.run(10)
    end()
    await net.run(2_000)
    publishAll(a, [2])
    await net.run(3)
    expect([seen, b.seen]).toEqual([[twin], [1, 1, 2]])
  }),
)

it(
  'topics that are added slowly never make a receiver want all',
  withPair(async (a, b, net) => {
    for (const number of numbers(100)) {
      subscribe(b, `user:${number}`)
      await net.run(100)
      expect(await isSent(a, b, 'unheard')).toBe(false)
    }
  }),
)

it(
  'flush covers a subscription that crosses the limits, and one beyond them',
  withPair(async (a, b, net) => {
    for (const count of [20_000, 20_001]) {
      const seen = numbers(count).map((number) => subscribe(b, `user:${number}`))
      await net.settle(b.pubsub.flush(), 5)
      a.pubsub.publish(`user:${count - 1}`, count)
      await net.run(3)
      expect(seen.at(-1)).toEqual([count])
    }
  }),
)

it('a sender whose channel is full gives one answer to many interests', () =>
  simulate({ seed: 1 }, async (net) => {
    const [sent, room] = [[] as unknown[], Promise.withResolvers<undefined>()]
    const send = (bytes: Uint8Array) => (sent.push(decodePubSubMessage(bytes)), room.promise)
    const hello = { sender: 'a', receiver: 'b', series: 0, attempt: 0, first: 0, unsent: 0 }
    const writer = new StreamWriter(net.clock, { send } as Channel, new BatchQueue(), hello)
    for (const version of numbers(100_000, 1))
      writer.takeInterest({ all: true, added: [], removed: [], version })
    room.resolve(undefined)
    await net.run(1)
    expect(sent).toMatchObject([{ $case: 'hello' }, { $case: 'hinted', value: 100_000 }])
  }))

it('hints that have stopped leave no timer, which would keep the process alive', () => {
  const timers = new Set<object>()
  const setTimer = () => {
    const timer = { cancel: () => void timers.delete(timer) }
    return (timers.add(timer), timer)
  }
  const interests = new Interests({ now: () => 0, wallNow: () => 0, setTimer }, () => undefined)
  interests.enable(true)
  for (const topic of ['a', 'b']) interests.add(topic)
  interests.remove('a')
  expect(timers.size).toBe(2)
  interests.stop()
  interests.remove('b')
  interests.stop()
  expect(timers.size).toBe(0)
})

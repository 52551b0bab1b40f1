import { describe, expect, it } from 'vitest'
import { bucketOf } from '../../src/pubsub/buckets.ts'
import { TopicHints } from '../../src/pubsub/topic-hints.ts'
import { simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import { members, numbers, publishAll, TOPIC, type Listening } from './members.ts'

const withPair =
  (scenario: (a: Listening, b: Listening, net: SimulatedNetwork) => Promise<void>, options = {}) =>
  () =>
    simulate({ seed: 1, delayMs: [2, 2] }, async (net) => {
      const [a, b] = await members(2, { net }, options)
      await net.run(3_000)
      await scenario(a, b, net)
    })

const arrivedAt = ({ node }: Listening): number => node.tracker.diagnostics().pubsub.received

function subscribe({ pubsub }: Listening, topic: string): unknown[] {
  const seen: unknown[] = []
  pubsub.subscribe(topic, ({ payload }) => seen.push(payload))
  return seen
}

/** Whether a message for this topic travels at once. */
async function isSentAtOnce(a: Listening, b: Listening, topic: string): Promise<boolean> {
  const { net } = a.node
  const before = arrivedAt(b)
  a.pubsub.publish(topic, 0)
  await net.run(3)
  const isSent = arrivedAt(b) > before
  await net.settle(a.pubsub.flush())
  return isSent
}

it('a topic has the bucket that the protocol defines', () => {
  // The FNV-1a hashes of these texts are 0xe40c292c and 0xbf9cf968.
  expect(['a', 'foobar'].map(bucketOf)).toEqual([0x0292c ^ 0x7206, 0x0f968 ^ 0x5fce])
})

describe('a message without a subscriber waits', () => {
  it(
    'for a second',
    withPair(async (a, b, net) => {
      a.pubsub.publish('unheard', 1)
      await net.run(990)
      a.pubsub.publish('unheard', 2)
      expect(arrivedAt(b)).toBe(0)
      await net.run(20)
      expect(arrivedAt(b)).toBe(2)
    }),
  )

  it(
    'until a wanted one follows',
    withPair(async (a, b, net) => {
      a.pubsub.publish('unheard', 1)
      await net.run(100)
      a.pubsub.publish('unheard', 2)
      publishAll(a, [3])
      await net.run(3)
      expect([arrivedAt(b), b.seen]).toEqual([3, [3]])
      expect(await isSentAtOnce(a, b, 'unheard')).toBe(false)
    }),
  )

  it.each([
    ['bytes', 1_000, 9],
    ['batches', 1, 129],
  ])('until a piece is full of %s', (_, bytes, count) =>
    withPair(async (a, b, net) => {
      for (const number of numbers(count)) {
        expect(arrivedAt(b), `after ${number}`).toBe(0)
        a.pubsub.publish('u', new Uint8Array(bytes))
        await net.run(3)
      }
      expect(arrivedAt(b)).toBe(count)
    })(),
  )

  it.each(['flush', 'close'] as const)('until %s', (method) =>
    withPair(async (a, b, net) => {
      a.pubsub.publish('unheard', 1)
      await net.run(100)
      await net.settle(a.pubsub[method](), 20)
      expect([arrivedAt(b), b.seen]).toEqual([1, []])
    })(),
  )

  it(
    'until a burst would push it out of its queue',
    withPair(
      async (a, b, net) => {
        a.pubsub.publish('unheard', new Uint8Array(5_000))
        await net.run(100)
        a.pubsub.publish(TOPIC, new Uint8Array(99_000))
        await net.settle(a.pubsub.flush())
        expect([arrivedAt(b), b.seen.length]).toEqual([2, 1])
      },
      { maxQueueBytes: 100_000 },
    ),
  )
})

describe('a new subscription', () => {
  it(
    'gets a message that its hint crosses on the way, one round trip late',
    withPair(async (a, b, net) => {
      const seen = subscribe(b, 'new')
      a.pubsub.publish('new', 1)
      await net.run(4.5)
      expect(seen).toEqual([1])
    }),
  )

  it(
    'gets a message that was published during its turn',
    withPair(async (a, b, net) => {
      a.pubsub.publish('new', 1)
      await net.run(190)
      const seen = subscribe(b, 'new')
      await net.run(10)
      expect(seen).toEqual([1])
    }),
  )

  it(
    'gets no message that has waited from before it',
    withPair(async (a, b, net) => {
      for (const batch of [[1, 2], [3], [4, 5]]) {
        for (const number of batch) a.pubsub.publish('new', number)
        await net.run(210)
      }
      const seen = subscribe(b, 'new')
      for (const number of [6, 7]) a.pubsub.publish('new', number)
      await net.run(10)
      expect([seen, arrivedAt(b)]).toEqual([[6, 7], 7])
    }),
  )

  it(
    'of a listener gets all that its sender has published after that message, however late the listener runs',
    withPair(async (a, b, net) => {
      let seen: unknown[] = []
      b.pubsub.subscribe(TOPIC, () => (seen = subscribe(b, 'new')))
      b.node.stall(300)
      publishAll(a, [0])
      await net.run(1)
      a.pubsub.publish('new', 1)
      await net.run(310)
      expect(seen).toEqual([1])
    }),
  )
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
      expect(await isSentAtOnce(a, b, 'gone')).toBe(true)
      second!()
      await net.run(1_100)
      expect([await isSentAtOnce(a, b, 'gone'), await isSentAtOnce(a, b, 'back')]).toEqual([false, true])
    }),
  )

  it(
    'sends one short hint for the topics of a turn, and all of them again on a new stream',
    withPair(async (a, b, net) => {
      const { messages, bytes } = net.traffic.pubsub
      for (const number of numbers(10_000)) subscribe(b, `user:${number}`)
      await net.run(3_000)
      expect(net.traffic.pubsub.messages - messages).toBe(1)
      expect(net.traffic.pubsub.bytes - bytes).toBeLessThan(11_000)
      a.node.transport.sever(b.node.id)
      await net.run(5_000)
      for (const number of numbers(100)) expect(await isSentAtOnce(a, b, `user:${100 * number}`)).toBe(true)
      expect(await isSentAtOnce(a, b, 'unheard')).toBe(false)
    }),
  )

  it(
    'with too many topics wants all, until it has fewer',
    withPair(async (a, b, net) => {
      const ends = numbers(20_000).map((number) => b.pubsub.subscribe(`user:${number}`, () => undefined))
      await net.run(3_000)
      expect(await isSentAtOnce(a, b, 'unheard')).toBe(true)
      for (const end of ends.slice(10)) end()
      await net.run(1_100)
      expect([await isSentAtOnce(a, b, 'unheard'), await isSentAtOnce(a, b, 'user:9')]).toEqual([false, true])
    }),
  )

  it(
    'whose topics change all the time wants all, and sends no more hints until that ends',
    withPair(async (a, b, net) => {
      const { messages } = net.traffic.pubsub
      for (const number of numbers(3_000)) {
        b.pubsub.subscribe(`reply:${number}`, () => undefined)()
        await net.run(1)
      }
      expect(net.traffic.pubsub.messages - messages).toBeLessThan(50)
      expect(await isSentAtOnce(a, b, 'unheard')).toBe(true)
      await net.run(2_100)
      expect([await isSentAtOnce(a, b, 'unheard'), await isSentAtOnce(a, b, TOPIC)]).toEqual([false, true])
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
    expect(await isSentAtOnce(a, b, 'unheard')).toBe(true)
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
      expect(await isSentAtOnce(a, b, 'unheard')).toBe(false)
    }
  }),
)

it(
  'a message that has waited only for a slow link reaches a subscription that is younger',
  withPair(async (a, b, net) => {
    net.setFaults(a.node, b.node, { bytesPerSecond: 100_000 })
    for (const payload of [new Uint8Array(200_000), new Uint8Array(40_000)]) a.pubsub.publish(TOPIC, payload)
    a.pubsub.publish('new', 1)
    await net.run(1_000)
    const seen = subscribe(b, 'new')
    await net.settle(a.pubsub.flush())
    expect(seen).toEqual([1])
  }),
)

it('hints that have stopped leave no timer, which would keep the process alive', () => {
  const timers = new Set<object>()
  const setTimer = () => {
    const timer = { cancel: () => void timers.delete(timer) }
    return (timers.add(timer), timer)
  }
  const hints = new TopicHints({ now: () => 0, wallNow: () => 0, setTimer }, () => undefined)
  for (const topic of ['a', 'b']) hints.add(topic)
  hints.remove('a')
  expect(timers.size).toBe(2)
  hints.stop()
  hints.remove('b')
  hints.stop()
  expect(timers.size).toBe(0)
})

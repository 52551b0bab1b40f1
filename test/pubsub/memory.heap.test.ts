import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPubSub } from '../../src/pubsub/index.ts'
import { cluster, simAddress, SimNode, simulate } from '../../src/testing/index.ts'
import { heapGrowth, heapUsed } from '../support/heap-used.ts'
import { startCpuStopwatch } from '../support/stopwatch.ts'
import { members, numbers, TOPIC } from './members.ts'

const MIB = 1024 * 1024
const quiet = { seed: 1, record: [], logLimit: 1 }
const memoryUsed = async (): Promise<number> => (await heapUsed()) + process.memoryUsage().arrayBuffers

test.each([
  ['for all', 1_000, 200],
  ['for it, between those for another', 10, 400],
])(
  'a member that is frozen for a minute costs bounded memory, and gets a gap: messages %s',
  (kind, bytes, perStep) =>
    simulate(quiet, async (net) => {
      const [a, b, c] = await members(3, { net }, { maxQueueBytes: 8 * MIB })
      const before = await memoryUsed()
      b.node.stall(60_000)
      const grown: number[] = []
      for (let step = 1; step <= 590; step++) {
        for (let n = 0; n < perStep; n++)
          a.pubsub.publish('bulk', 'x'.repeat(bytes), {
            to: kind === 'for all' ? undefined : (n % 2 ? b : c).node.id,
          })
        await net.run(100)
        if (step === 200 || step === 590) grown.push((await memoryUsed()) - before)
      }
      expect(grown[0]).toBeGreaterThan(4 * MIB)
      expect(grown[0]).toBeLessThan(12 * MIB)
      // By then it is down.
      expect(grown[1]).toBeLessThan(4 * MIB)
      await net.run(10_000)
      a.pubsub.publish(TOPIC, 1)
      await net.run(100)
      expect([b.seen.at(-2), b.seen.at(-1), c.seen]).toEqual([`gap ${a.node.id}`, 1, [`gap ${b.node.id}`, 1]])
    }),
)

test.each([
  ['one topic', () => TOPIC],
  ['a topic each', (number: number) => `user:${number}`],
])('100,000 subscriptions cost no more for each than 10,000: %s', (_, topicOf) =>
  simulate(quiet, async (net) => {
    const [a, b] = await members(2, { net })
    const costOf = async (count: number) => {
      const [monitors, topics] = [numbers(count).map(() => new Monitor()), numbers(count).map(topicOf)]
      let calls = 0
      const [heap, beats] = [await heapUsed(), b.node.tracker.diagnostics().self.version]
      const subscribing = startCpuStopwatch()
      for (const [at, until] of monitors.entries()) b.pubsub.subscribe(topics[at]!, () => calls++, { until })
      const subscribeMs = subscribing()
      const bytes = (await heapUsed()) - heap
      const rest = startCpuStopwatch()
      for (const topic of new Set(topics)) a.pubsub.publish(topic, 0)
      await net.settle(a.pubsub.flush())
      for (const monitor of monitors) monitor.close()
      expect([calls, b.node.tracker.diagnostics().self.version]).toEqual([count, beats])
      return { ms: (subscribeMs + rest()) / count, bytes: bytes / count }
    }
    await costOf(10_000)
    const [few, many] = [await costOf(10_000), await costOf(100_000)]
    expect(many.bytes).toBeLessThan(1.1 * few.bytes)
    // Caches and the collector favour few objects. Work that grew with their number would be ten times as much.
    expect(many.ms).toBeLessThan(4 * few.ms)
  }),
)

test('100,000 subscriptions, flushes and refused payloads leave nothing behind', () =>
  simulate(quiet, async (net) => {
    const [a, b] = await members(2, { net })
    using until = new Monitor()
    let round = 0
    const growth = await heapGrowth(MIB, async () => {
      for (const end = round + 100_000; round < end; round++) {
        b.pubsub.subscribe(`user:${round}`, () => undefined, { until })()
        a.pubsub.publish(`user:${round}`, round, { to: round % 2 ? `node ${round}` : undefined })
        void a.pubsub.flush()
        expect(() => a.pubsub.publish(TOPIC, NaN)).toThrow()
        if (round % 100 === 99) await net.run(20)
      }
    })
    expect(growth).toBeLessThan(MIB)
  }))

test('100,000 interests and their flushes leave nothing behind, also if the sender is overdue', () =>
  simulate(quiet, async (net) => {
    const [a, b] = await members(2, { net, logger: false }, { subscribedOnly: true })
    b.pubsub.removeAllListeners('gap')
    let [round, got] = [0, 0]
    const growth = await heapGrowth(MIB, async () => {
      for (const end = round + 100_000; round < end; round++) {
        if (round % 1_000 === 0) a.node.stall(6_000)
        const unsubscribe = b.pubsub.subscribe(`user:${round}`, () => got++)
        void b.pubsub.flush()
        await net.run(20)
        for (const topic of [`user:${round}`, 'unheard']) a.pubsub.publish(topic, round)
        await net.run(20)
        unsubscribe()
      }
    })
    expect(growth).toBeLessThan(MIB)
    expect(got).toBeGreaterThan(0.7 * round)
    expect(b.node.tracker.diagnostics().pubsub.received).toBeLessThan(1.3 * round)
    expect(b.node.tracker.diagnostics().pubsub.gaps).toBeGreaterThan(0)
  }))

test('pubsubs that come and go, and streams that break, leave nothing behind', () =>
  simulate(quiet, async (net) => {
    const [a, b] = (await cluster(2, { net, maxLogWrites: 100, logger: false })) as [SimNode, SimNode]
    const other = createPubSub(b.tracker)
    const growth = await heapGrowth(MIB, async () => {
      for (let round = 0; round < 2_000; round++) {
        const pubsub = createPubSub(a.tracker, round % 2 ? { name: `${round}` } : {})
        pubsub.publish(TOPIC, round)
        if (round % 10 === 0) a.transport.sever(b.id)
        await net.settle(pubsub.close())
      }
      await net.run(60_000)
    })
    expect(growth).toBeLessThan(MIB)
    expect(other.members).toEqual([])
  }))

test('pubsubs that were closed leave nothing behind on a node that never joins', () =>
  simulate(quiet, async (net) => {
    const options = { maxLogWrites: 100, logger: false as const }
    const { tracker } = await SimNode.start({ net, name: 'a', join: [simAddress('nobody')], options })
    using _ = createPubSub(tracker)
    const growth = await heapGrowth(MIB, async () => {
      for (let round = 0; round < 20_000; round++)
        await net.settle(createPubSub(tracker, round % 2 ? { name: `${round}` } : {}).close())
    })
    expect(growth).toBeLessThan(MIB)
  }))

test('100,000 messages for nobody, in a burst and after a stop leave nothing behind', () =>
  simulate(quiet, async (net) => {
    const [a, b, c] = await members(3, { net, logger: false }, { maxQueueBytes: 10_000 })
    b.pubsub.removeAllListeners('gap')
    a.pubsub.removeAllListeners('gap')
    await net.settle(c.node.close())
    const growth = await heapGrowth(MIB, async () => {
      for (let round = 0; round < 100_000; round++) {
        a.pubsub.publish('other', 'x'.repeat(500), { to: round % 2 ? `node ${round}` : undefined })
        c.pubsub.publish(TOPIC, round)
        if (round % 100 === 99) await net.run(20)
      }
    })
    expect(growth).toBeLessThan(MIB)
  }))

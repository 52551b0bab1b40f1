import { expect, it } from 'vitest'
import { cluster, simAddress, SimNode, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'
import { createPubSub } from '../../src/pubsub/index.ts'
import { listen, members, publishAll, TOPIC, type Listening } from './members.ts'

/** Starts a node that publishes one message and ends. Returns what it then knows. */
async function runJob(net: SimulatedNetwork, publishOnly: boolean, flushes = true) {
  const { logger, warnings } = keptLog()
  const node = await SimNode.start({ net, name: 'job', join: [simAddress('a')], options: { logger } })
  const { tracker } = node
  const startedAt = net.clock.now()
  const pubsub = createPubSub(tracker, { publishOnly })
  pubsub.publish(TOPIC, 1)
  if (flushes) await net.settle(pubsub.flush())
  await net.settle(node.close())
  return {
    ms: net.clock.now() - startedAt,
    dropped: tracker.diagnostics().pubsub.dropped,
    lines: warnings.filter((line) => line.includes('pubsub')),
  }
}

const withSeedAndMember = async (net: SimulatedNetwork) => {
  const [seed, node] = await cluster(2, { net, seeds: 1, logger: false })
  const member = listen(node!)
  await net.settle(member.pubsub.whenReady())
  return { seed: seed!, member }
}

const JOBS = [true, false].flatMap((publishOnly) =>
  [true, false].map((flushes) => ({ publishOnly, flushes })),
)

it.each(JOBS)('a job waits for a seed that restarts, and for the members to find it again: %o', (job) =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const { seed, member } = await withSeedAndMember(net)
    await net.settle(seed.close())
    net.clock.setTimer(() => void seed.restart({ sameIdentity: false }), 1_500)
    expect(await runJob(net, job.publishOnly, job.flushes)).toMatchObject({ dropped: 0, lines: [] })
    expect(member.seen).toEqual([1])
  }),
)

it.each([true, false])(
  'a job waits for the others if its restarting seed is a member (whenReady: %s)',
  (waits) =>
    simulate({ seed: 1, realistic: true }, async (net) => {
      const { seed, member } = await withSeedAndMember(net)
      await net.settle(seed.close())
      const { logger, warnings } = keptLog()
      const job = listen(await SimNode.start({ net, name: 'job', join: [seed.address], options: { logger } }))
      await net.run(500)
      member.node.stall(4_000)
      await seed.restart({ sameIdentity: false })
      const again = listen(seed)
      if (waits) await net.settle(job.pubsub.whenReady())
      publishAll(job, [1])
      await net.settle(job.node.close())
      expect([again.seen, member.seen, warnings]).toEqual([[1], [1], []])
    }),
)

it.each(
  [2_000, 20_000, 300_000].flatMap((downMs) => [0, 700, 4_000].map((afterMs) => ({ downMs, afterMs }))),
)(
  'jobs reach all members through a seed that has just restarted, and is a member itself: %o',
  ({ downMs, afterMs }) =>
    simulate({ seed: 1, realistic: true }, async (net) => {
      const [seed, ...others] = await members(3, { net, seeds: 1, logger: false })
      await net.settle(seed.node.close())
      await net.run(downMs)
      await seed.node.restart({ sameIdentity: false })
      const again = listen(seed.node)
      await net.run(afterMs)
      const { logger, warnings } = keptLog()
      const run = async (number: number) => {
        const start = { net, name: `job${number}`, join: [seed.node.address], options: { logger } }
        const { pubsub, node } = listen(await SimNode.start(start), { publishOnly: true })
        await pubsub.whenReady()
        pubsub.publish(TOPIC, number)
        await pubsub.flush()
        await node.close()
      }
      await net.settle(Promise.all([run(1), run(2)]))
      for (const { seen } of [again, ...others]) expect(new Set(seen)).toEqual(new Set([1, 2]))
      expect(warnings).toEqual([])
    }),
)

it('at the first start of a cluster, two subscribers neither wait nor warn', () =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const { logger, warnings } = keptLog()
    const start = async (name: string) =>
      listen(await SimNode.start({ net, name, join: [simAddress('a')], options: { logger } }))
    const [a, b] = [await start('a'), await start('b')]
    publishAll(b, [1])
    await net.settle(b.node.close(), 1_000)
    expect([a.seen, warnings]).toEqual([[1], []])
  }))

it('in a new cluster, a later subscriber gets no earlier message of a node that only publishes', () =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const { logger, warnings } = keptLog()
    const start = (name: string) => SimNode.start({ net, name, join: [simAddress('a')], options: { logger } })
    const [seed, node] = [await start('a'), await start('b')]
    const [first, job] = [listen(seed), listen(node, { publishOnly: true })]
    await net.settle(Promise.all([first.pubsub.whenReady(), job.pubsub.whenReady()]))
    publishAll(job, [1])
    await net.run(300)
    await net.settle(first.pubsub.close())
    const later = [listen(seed), listen(await start('c'))]
    await net.settle(Promise.all(later.map(({ pubsub }) => pubsub.whenReady())))
    publishAll(job, [2])
    expect(net.clock.now()).toBeLessThan(4_000)
    await net.run(300)
    await net.settle(Promise.all([job, ...later].map(({ pubsub }) => pubsub.close())))
    expect([first, ...later].map(({ seen }) => seen)).toEqual([[1], [2], [2]])
    expect(warnings).toEqual([])
  }))

it('a job does not wait for a node that has long run alone, because its own seed is down', () =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const start = { net, name: 'a', join: [simAddress('gone')], options: { logger: false as const } }
    const member = listen(await SimNode.start(start))
    await net.run(60_000)
    const { ms, lines } = await runJob(net, true)
    expect([member.seen, lines, ms < 1_000]).toEqual([[1], [], true])
  }))

it('a job does not wait for a lone seed that has run for 5 s', () =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const [seed] = await members(1, { net })
    await net.run(5_000)
    const { ms, lines } = await runJob(net, true)
    expect([seed.seen, lines, ms < 1_000]).toEqual([[1], [], true])
  }))

it('a job that has reached only its restarted seed says so, and counts no loss', () =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const [seed] = await cluster(1, { net })
    seed!.crash()
    const restarted: Listening[] = []
    net.clock.setTimer(() => void seed!.restart().then(() => restarted.push(listen(seed!))), 500)
    const { dropped, lines } = await runJob(net, true)
    expect([restarted[0]!.seen, dropped, lines]).toEqual([[1], 0, [expect.stringContaining('only a seed')]])
  }))

it.each([
  ['that has a subscriber', 0, false],
  ['that has run for a while', 6_000, true],
])('in a cluster of two, a pubsub does not wait for members on a node %s', (_, ms, publishOnly) =>
  simulate({ seed: 1 }, async (net) => {
    const [, node] = await cluster(2, { net, seeds: 1, logger: false })
    await net.run(ms)
    const alone = listen(node!, { publishOnly })
    publishAll(alone, [1])
    await net.settle(alone.pubsub.flush(), 500)
    await net.run(10_000)
    expect(node!.tracker.diagnostics().pubsub.dropped).toBe(Number(publishOnly))
  }),
)

it('a message for the own node does not wait for a seed', () =>
  simulate({ seed: 1 }, async (net) => {
    const alone = listen(await SimNode.start({ net, name: 'a', join: [simAddress('nobody')], options: {} }))
    const { tracker } = alone.node
    alone.pubsub.publish(TOPIC, 1, { to: tracker.id })
    await net.settle(alone.node.close(), 1_500)
    expect([alone.seen, tracker.diagnostics().pubsub.dropped]).toEqual([[1], 0])
  }))

it.each(JOBS)('a job waits for a seed that is paused: %o', (job) =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const { seed, member } = await withSeedAndMember(net)
    seed.stall(3_500)
    expect(await runJob(net, job.publishOnly, job.flushes)).toMatchObject({ dropped: 0, lines: [] })
    expect(member.seen).toEqual([1])
  }),
)

it.each(JOBS.flatMap((job) => ['gone', 'paused', 'alone'].map((seedIs) => ({ ...job, seedIs }))))(
  'after 5 s, a job counts and logs what it gives up: %o',
  (job) =>
    simulate({ seed: 1, realistic: true }, async (net) => {
      const [seed] = await cluster(1, { net })
      if (job.seedIs === 'gone') seed!.crash()
      if (job.seedIs === 'paused') seed!.stall(60_000)
      const { ms, ...rest } = await runJob(net, job.publishOnly, job.flushes)
      expect(rest).toEqual({
        dropped: 1,
        lines: [
          ...(job.flushes && job.seedIs !== 'alone'
            ? ['ends its flush, although this node has not joined']
            : []),
          'has dropped 1 message, because this node has not found',
        ].map((text): unknown => expect.stringContaining(text)),
      })
      expect(ms).toSatisfy((each: number) => each >= 5_000 && each < 6_000)
    }),
)

it.each([true, false])('a job in a cluster without members does not wait (publishOnly: %s)', (publishOnly) =>
  simulate({ seed: 1 }, async (net) => {
    await cluster(2, { net })
    await net.run(5_000)
    const { ms, dropped, lines } = await runJob(net, publishOnly)
    expect(ms).toBeLessThan(3_000)
    expect([dropped, lines]).toEqual([1, [expect.stringContaining('1 message for which no member was up')]])
  }),
)

it('to takes the name of a node, also before the sender knows it', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net })
    const late = listen(await SimNode.start({ net, name: 'late', join: [a.node.address], options: {} }))
    for (const to of ['a', 'b', 'late']) late.pubsub.publish(TOPIC, to, { to })
    await net.settle(late.pubsub.whenReady())
    a.pubsub.publish(TOPIC, 'again', { to: 'b' })
    await net.run(100)
    expect([a.seen, b.seen, late.seen]).toEqual([['a'], ['b', 'again'], ['late']])
    expect(late.node.tracker.diagnostics().pubsub.dropped).toBe(0)
  }))

it('a node that is named like the id of another gets none of its messages', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b, impostor] = await members(3, { net, names: ['a', 'b', 'b-1'] })
    a.pubsub.publish(TOPIC, 1, { to: b.node.id })
    await net.run(100)
    expect([b.seen, impostor.seen]).toEqual([[1], []])
  }))

it('messages for no member are counted, and logged at a limited rate', () =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, warnings } = keptLog()
    const [, b] = await members(2, { net })
    const a = listen(await SimNode.start({ net, name: 'c', join: [b.node.address], options: { logger } }))
    a.pubsub.publish(TOPIC, 0, { to: 'early' })
    await net.settle(a.pubsub.whenReady())
    const { id } = b.node
    b.node.crash()
    await net.run(100)
    for (let n = 0; n < 100; n++) {
      a.pubsub.publish(TOPIC, n, { to: n % 2 ? id : `nobody ${n}` })
      await net.run(10)
    }
    expect(a.node.tracker.diagnostics().pubsub.dropped).toBe(101)
    expect(warnings.filter((line) => line.includes('dropped'))).toEqual([
      expect.stringContaining('1 message for which no member was up'),
    ])
  }))

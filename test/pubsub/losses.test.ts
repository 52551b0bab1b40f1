import { describe, expect, it, vi } from 'vitest'
import { createTracker } from '../../src/index.ts'
import { createPubSub } from '../../src/pubsub/index.ts'
import { cluster, simAddress, SimNode, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import { internalsOf } from '../../src/tracker/internals.ts'
import { keptLog } from '../support/kept-log.ts'
import { listen, members, numbers, publishAll, TOPIC, type Listening } from './members.ts'

const countsOf = ({ node }: Listening) => node.tracker.diagnostics().pubsub

async function timeOf(net: SimulatedNetwork, work: Promise<unknown>): Promise<number> {
  const startedAt = net.clock.now()
  await net.settle(work, 600_000)
  return net.clock.now() - startedAt
}

describe('M3: no loss is silent', () => {
  it('an overflow drops the oldest messages, and the gap comes before the rest', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(2, { net }, { maxQueueBytes: 200_000 })
      b.node.stall(1_000)
      for (let first = 0; first < 50_000; first += 5_000) {
        publishAll(a, numbers(5_000, first))
        await net.run(1)
      }
      await net.settle(a.pubsub.flush())
      const early = b.seen.indexOf(`gap ${a.node.id}`)
      const lost = (b.seen[early + 1] as number) - early
      const received = 50_000 - lost
      expect(lost).toBeGreaterThan(35_000)
      expect(a.seen).toEqual(numbers(50_000))
      expect(b.seen).toEqual([
        ...numbers(early),
        `gap ${a.node.id}`,
        ...numbers(received - early, early + lost),
      ])
      expect(countsOf(a)).toEqual({ sent: 50_000, received: 50_000, lost: 0, dropped: lost, gaps: 0 })
      expect(countsOf(b)).toEqual({ sent: 0, received, lost, dropped: 0, gaps: 1 })
    }))

  it('a message that is longer than the queue arrives', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(2, { net }, { maxQueueBytes: 1 })
      a.pubsub.publish(TOPIC, 'x'.repeat(100_000))
      await net.settle(a.pubsub.flush())
      expect(b.seen).toEqual(['x'.repeat(100_000)])
    }))

  it('an overflow before the sender has joined causes a gap', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a] = await members(1, { net })
      const node = await SimNode.start({ net, name: 'late', join: [simAddress('a')], options: {} })
      const late = listen(node, { maxQueueBytes: 100_000 })
      a.node.stall(100)
      for (let first = 0; first < 20_000; first += 2_000) {
        publishAll(late, numbers(2_000, first))
        await net.run(1)
      }
      await net.settle(late.pubsub.flush())
      expect([a.seen[0], a.seen.at(-1)]).toEqual([`gap ${node.id}`, 19_999])
      expect(countsOf(late).dropped).toBe(20_000 - a.messages.length)
    }))

  it.each([
    ['down', 600_000],
    ['purged', 40_000],
  ])('a member that was %s while frozen gets one gap, although no message follows', (_, permdownPeriodMs) =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = await members(3, { net, permdownPeriodMs })
      b.node.stall(90_000)
      await net.run(40_000)
      publishAll(a, [1])
      await net.run(80_000)
      expect(b.seen.filter((each) => each === `gap ${a.node.id}`)).toHaveLength(1)
      expect(b.seen).not.toContain(1)
      expect(c.seen).toContain(1)
      publishAll(a, [2])
      await net.run(100)
      expect(b.seen.at(-1)).toBe(2)
    }),
  )

  it('what is published while a member is down counts as dropped when it returns', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(3, { net, logger: false })
      b.node.stall(60_000)
      await net.run(40_000)
      publishAll(a, numbers(200))
      await net.run(10_000)
      expect(countsOf(a).dropped).toBe(0)
      await net.run(30_000)
      expect([countsOf(a).dropped, countsOf(b).lost]).toEqual([200, 200])
    }))

  it('a member that was frozen while nothing was published gets no gap', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(3, { net })
      publishAll(a, [1])
      await net.run(100)
      b.node.stall(60_000)
      await net.run(90_000)
      expect(b.seen).toEqual([1])
    }))

  it('a sender that was frozen until it was purged repeats no message', () =>
    simulate({ seed: 1, delayMs: [1, 1] }, async (net) => {
      const [a, b] = await members(3, { net, permdownPeriodMs: 40_000 })
      publishAll(a, [1, 2])
      await net.run(1.5)
      a.node.stall(120_000)
      await net.run(150_000)
      publishAll(a, [3])
      await net.run(100)
      expect(b.seen.filter((each) => typeof each === 'number')).toEqual([1, 2, 3])
    }))

  it('a member gets a gap for what a stranger has published behind a split', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = await cluster(3, { net })
      const early = listen(a!)
      await net.settle(early.pubsub.whenReady())
      net.partition(a!, [b!, c!])
      await net.run(40_000)
      const stranger = listen(b!)
      await net.settle(stranger.pubsub.whenReady())
      publishAll(stranger, [1])
      await net.run(1_000)
      net.heal()
      await net.run(10_000)
      expect(early.seen).toEqual([`gap ${b!.id}`])
    }))

  it('a new member gets no gap for what was published before it', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a] = await members(2, { net })
      publishAll(a, [1])
      const late = listen(await SimNode.start({ net, name: 'late', join: [simAddress('a')], options: {} }))
      await net.settle(late.pubsub.whenReady())
      publishAll(a, [2])
      await net.run(100)
      expect(late.seen).toEqual([2])
    }))

  it.each([true, false])(
    'a kill causes a gap before the messages of the next life (same id: %s)',
    (sameIdentity) =>
      simulate({ seed: 1 }, async (net) => {
        const [a, b] = await members(2, { net })
        const { id } = b.node
        publishAll(b, [1])
        await net.run(100)
        await b.node.restart({ sameIdentity })
        publishAll(listen(b.node), [2])
        await net.run(10_000)
        expect(a.seen).toEqual([1, `gap ${id}`, 2])
      }),
  )

  it('the gap of a host that lost power comes before its next life, although the old connection is still open', () =>
    simulate({ seed: 1, realistic: true }, async (net) => {
      const [a, b] = await members(2, { net })
      b.node.stall(600_000)
      const transport = net.transport({
        id: b.node.id,
        address: simAddress('other-host'),
        join: [a.node.address],
      })
      const next = createPubSub(await createTracker({ transport, clock: net.clock, random: net.random }))
      next.publish(TOPIC, 1)
      await net.until('the message arrives', 20_000, () => a.seen.length === 2)
      expect(a.seen).toEqual([`gap ${b.node.id}`, 1])
    }))

  it('a sender that is never ready repeats no message to a member that it has purged', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b, ...far] = await cluster(5, { net, permdownPeriodMs: 40_000 })
      const receiver = listen(b!)
      await net.settle(receiver.pubsub.whenReady())
      vi.spyOn(internalsOf(a!.tracker).knowledge, 'wait').mockReturnValue(new Promise(() => undefined))
      publishAll(listen(a!), [1])
      await net.run(1_000)
      net.partition(b!, [a!, ...far])
      await net.run(60_000)
      net.heal()
      await net.run(120_000)
      expect(receiver.pubsub.members).toEqual([a!.id])
      expect(receiver.seen.filter((each) => each === 1)).toEqual([1])
    }))

  it('a gap without a listener is logged, and a flood of them only once', () =>
    simulate({ seed: 1 }, async (net) => {
      const { logger, warnings } = keptLog()
      const [a, b] = await cluster(2, { net, each: (index) => (index === 0 ? { logger } : {}) })
      const [deaf, sender] = [createPubSub(a!.registry), listen(b!, { maxQueueBytes: 1 })]
      await net.settle(deaf.whenReady())
      for (let round = 0; round < 10; round++) {
        for (const number of numbers(10)) sender.pubsub.publish(TOPIC, number)
        await net.run(1_000)
      }
      expect(a!.tracker.diagnostics().pubsub.gaps).toBe(10)
      expect(warnings).toEqual([expect.stringContaining('may have missed messages of the node b (b-1)')])
    }))
})

describe('M4: a slow member delays nobody else', () => {
  it('flush waits once for a frozen member, and again when that has returned', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = await members(3, { net })
      b.node.stall(8_000)
      publishAll(a, [1])
      const flushed = a.pubsub.flush()
      await net.run(10)
      expect(c.seen).toEqual([1])
      expect(await timeOf(net, flushed)).toBeLessThan(5_100)
      publishAll(a, [2])
      expect(await timeOf(net, a.pubsub.flush())).toBeLessThan(20)
      await net.run(10_000)
      b.node.stall(400)
      publishAll(a, [3])
      await net.settle(a.pubsub.flush())
      expect(b.seen).toEqual([1, 2, 3])
    }))

  it('a stop waits 5 s for a frozen member, which then gets a gap', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(3, { net })
      const { id } = a.node
      b.node.stall(20_000)
      publishAll(a, numbers(100_000))
      expect(await timeOf(net, a.node.close())).toBeLessThan(6_100)
      await net.run(30_000)
      expect(b.seen.at(-1)).toBe(`gap ${id}`)
    }))

  it('whenReady waits a bounded time for a frozen member', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = await cluster(3, { net })
      await net.settle(Promise.all([a!, b!].map((node) => listen(node).pubsub.whenReady())))
      b!.stall(60_000)
      const ready = listen(c!).pubsub.whenReady()
      expect(await timeOf(net, ready)).toBeLessThan(5_200)
      expect(await ready).toBe(true)
    }))

  it('a killed member delays no flush, and members that stop together do not wait for each other', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = await members(3, { net })
      c.node.crash()
      publishAll(a, [1])
      expect(await timeOf(net, a.pubsub.flush())).toBeLessThan(100)
      expect(countsOf(a).dropped).toBe(1)
      publishAll(a, [2])
      publishAll(b, [3])
      expect(await timeOf(net, Promise.all([a.node.close(), b.node.close()]))).toBeLessThan(200)
    }))

  it('flush and a stop wait for a slow member while it makes progress', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a, b] = await members(2, { net })
      net.setFaults(a.node, b.node, { bytesPerSecond: 20_000 })
      a.pubsub.publish(TOPIC, new Uint8Array(400_000))
      expect(await timeOf(net, a.pubsub.flush())).toBeGreaterThan(20_000)
      expect(b.seen).toHaveLength(1)
      publishAll(a, numbers(20_000))
      await net.settle(a.node.close())
      await net.run(10_000)
      expect(b.seen.slice(1)).toEqual(numbers(20_000))
    }))

  it('flush waits for a member whose link has suddenly become slow', () =>
    simulate({ seed: 1, windowBytes: 16_000_000 }, async (net) => {
      const [a, b] = await members(2, { net })
      const burst = (count: number): Promise<void> => {
        for (let n = 0; n < count; n++) a.pubsub.publish(TOPIC, new Uint8Array(100_000))
        return net.settle(a.pubsub.flush())
      }
      await burst(100)
      net.setFaults(a.node, b.node, { bytesPerSecond: 100_000 })
      await burst(20)
      expect(b.seen).toHaveLength(120)
    }))

  it('flush and a stop end on a node that finds no seed', () =>
    simulate({ seed: 1 }, async (net) => {
      const alone = listen(await SimNode.start({ net, name: 'a', join: [simAddress('nobody')], options: {} }))
      const ready = alone.pubsub.whenReady()
      publishAll(alone, [1])
      expect(await timeOf(net, alone.pubsub.flush())).toBeLessThan(5_100)
      expect(alone.seen).toEqual([1])
      expect(await timeOf(net, alone.node.close())).toBeLessThan(5_100)
      expect(await ready).toBe(false)
    }))

  it('the first seed of a cluster is ready after 10 s, and keeps nothing for a later one', () =>
    simulate({ seed: 1 }, async (net) => {
      const join = [simAddress('a'), simAddress('b')]
      const first = listen(await SimNode.start({ net, name: 'a', join, options: {} }))
      const other = listen(await SimNode.start({ net, name: 'c', join: join.slice(1), options: {} }))
      const isOtherReady = vi.fn()
      void other.pubsub.whenReady().then(isOtherReady)
      publishAll(first, [1])
      const ready = first.pubsub.whenReady()
      expect(await timeOf(net, ready)).toBeCloseTo(10_000, -3)
      expect(await ready).toBe(true)
      await net.run(30_000)
      expect(isOtherReady).not.toHaveBeenCalled()
      const second = listen(await SimNode.start({ net, name: 'b', join, options: {} }))
      await net.settle(second.pubsub.whenReady())
      publishAll(first, [2])
      await net.run(1_000)
      expect(second.seen).toEqual([2])
    }))
})

describe('M5: messages do not hold up probes and beats', () => {
  it.each([
    [16_000, 20],
    [125_000, 100],
    [2_000_000, 5],
  ])('full speed at %i bytes a second and %i ms makes no node suspected', (bytesPerSecond, delay) =>
    simulate({ seed: 1, realistic: true }, async (net) => {
      const [a, b] = await members(2, { net, profile: 'lan' }, { maxQueueBytes: 1_000_000 })
      net.setFaults(a.node, b.node, { bytesPerSecond, delayMs: [delay, delay] })
      const before = net.traffic.pubsub.bytes
      for (let round = 0; round < 120; round++) {
        for (const { pubsub } of [a, b])
          for (let n = 0; n < 8; n++) pubsub.publish('bulk', new Uint8Array(100_000))
        await net.run(250)
      }
      expect(net.traffic.pubsub.bytes - before).toBeGreaterThan(0.6 * 2 * 30 * bytesPerSecond)
      for (const { node } of [a, b])
        expect([...node.events('node_suspected'), ...node.events('node_down')]).toEqual([])
    }),
  )
})

it('a rolling restart loses no message between running servers', () =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const running = await members(4, { net })
    const lives = running.map((life) => ({ life, from: 0, to: Infinity }))
    const senders: Listening[] = []
    const publish = async (work: Promise<unknown>): Promise<void> => {
      let isDone = false
      void work.then(() => (isDone = true))
      for (let rounds = 0; rounds < 20 || !(isDone as boolean); rounds++) {
        for (const life of running) if (!life.pubsub.closed) publishAll(life, [senders.push(life) - 1])
        await net.run(5)
      }
    }
    for (const [index, { node }] of running.entries()) {
      await publish(Promise.resolve())
      // What is on its way to a server that stops may miss it.
      lives[index]!.to = senders.length - 20
      await publish(node.close())
      await node.restart({ sameIdentity: index % 2 === 0 })
      const life = (running[index] = listen(node))
      await publish(
        life.pubsub.whenReady().then(() => lives.push({ life, from: senders.length, to: Infinity })),
      )
    }
    await net.run(10_000)
    for (const { life, from, to } of lives) {
      const seen = new Set(life.seen)
      expect(
        numbers(senders.length)
          .slice(from, to)
          .filter((number) => !seen.has(number)),
      ).toEqual([])
      expect(life.seen.filter((each) => typeof each === 'string')).toEqual([])
    }
  }))

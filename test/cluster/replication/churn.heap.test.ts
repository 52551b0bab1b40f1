import { describe, expect, test } from 'vitest'
import { cluster, expectSame, SimNode, SimulatedNetwork } from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { heapGrowth, heapUsed } from '../../support/heap-used.ts'
import { PERIOD_MS, service } from '../scenario.ts'
import type { Three, Two } from '../scenario.ts'
import { beatOf, observer } from '../scripted.ts'

const MB = 1024 * 1024

const NAMES = effort(100_000, 40_000)
/** Largest number of batches, each of 500 nodes. The test stops after the first batch without growth. */
const MAX_BATCHES = 6
/**
 * The heap may grow by less than this for each node that left, in bytes. The last 50 of them are remembered, each with
 * an id and three numbers.
 */
const MAX_GROWTH = 400

/** Traffic in `ms` without writes: bytes per gossip message, bytes per sync message, and number of control messages. */
async function quietTraffic(
  net: SimulatedNetwork,
  ms: number,
): Promise<Record<'gossip' | 'sync' | 'control', number>> {
  const before = net.traffic
  await net.run(ms)
  const { gossip, sync, control } = net.traffic
  return {
    gossip: (gossip.bytes - before.gossip.bytes) / (gossip.messages - before.gossip.messages),
    sync: (sync.bytes - before.sync.bytes) / (sync.messages - before.sync.messages),
    control: control.messages - before.control.messages,
  }
}

describe('10,000 services that are registered, updated five times and unregistered', () => {
  test('leave nothing behind in the entries, logs and heap of both nodes', async () => {
    using net = new SimulatedNetwork({ seed: 1, logLimit: 10 })
    const [a, b] = (await cluster(2, { net, flush: 'eager' })) as Two
    const once = async (count: number): Promise<void> => {
      const registrations = Array.from({ length: count }, (_, n) =>
        a.registry.register(service(`s${n}`, { v: 0, text: 'x'.repeat(200) })),
      )
      await net.run(25)
      for (let v = 1; v <= 5; v++) {
        for (const registration of registrations)
          registration.update({ metadata: { v, text: 'x'.repeat(200) } })
        await net.run(25)
      }
      expect(b.registry.services()).toHaveLength(count)
      for (const registration of registrations) registration.unregister()
      await net.run(25)
      for (const node of [a, b]) node.forgetEvents()
    }
    // The first rounds fill logs and caches to their limits. After that, the heap still grows by up to 0.9 MB. Four
    // times as many rounds do not add more, so no round leaves anything behind.
    for (let round = 0; round < 60; round++) await once(100)
    // There are 70,000 writes of 250 B. If they were kept, they would take 17 MB. Their numbers alone would take more than
    // 1 MB.
    const limit = 0.8 * MB
    const grown = await heapGrowth(limit, async () => {
      for (let round = 0; round < 100; round++) await once(100)
      await net.run(10 * PERIOD_MS)
    })
    expect(grown).toBeLessThan(limit)
    for (const node of [a, b]) {
      expect(node.registry.services()).toHaveLength(0)
      expect(node.tracker.topics()).toEqual(['$node'])
      expect(node.tracker.nodes().map(({ entries }) => entries)).toEqual([0, 0])
    }
    expectSame(a, b)
  })
})

describe('names that are used only once', () => {
  test(`${NAMES} service names leave nothing behind: messages and memory are as small as before`, async () => {
    using net = new SimulatedNetwork({ seed: 1, logLimit: 10 })
    const [a, b] = (await cluster(2, { net, flush: 'eager' })) as Two
    let names = 0
    const once = async (): Promise<void> => {
      const registrations = Array.from({ length: 1_000 }, () =>
        a.registry.register(service(`name-${++names}`)),
      )
      await net.run(60)
      expect(b.registry.services()).toHaveLength(1_000)
      // Callers look up services by name. These lookups must leave nothing behind either.
      expect(registrations.filter(({ instance }) => !b.registry.lookup(instance.name, '^1.0.0').ok)).toEqual(
        [],
      )
      for (const registration of registrations) registration.unregister()
      await net.run(60)
      expect(b.registry.lookup(`name-${names}`)).toMatchObject({ ok: false, error: 'noservice' })
      for (const node of [a, b]) node.forgetEvents()
    }
    for (let round = 0; round < 10; round++) await once()
    await net.run(60_000)
    const before = { heap: await heapUsed(), traffic: await quietTraffic(net, 300_000) }
    for (let round = 10; round < NAMES / 1_000; round++) await once()
    await net.run(60_000)
    for (const node of [a, b]) {
      expect(node.registry.services()).toHaveLength(0)
      expect(node.tracker.topics()).toEqual(['$node'])
      expect(node.tracker.list('$service')).toEqual([])
    }
    const traffic = await quietTraffic(net, 300_000)
    // Messages may be a little longer, because version numbers may have one more digit.
    expect(traffic.gossip - before.traffic.gossip).toBeLessThan(3)
    expect(traffic.sync - before.traffic.sync).toBeLessThan(3)
    // If each name left an empty record of 140 B, the 90,000 names since then would take 12 MB. The 30,000 names of a
    // quick run would take 4 MB.
    expect(((await heapUsed()) - before.heap) / MB).toBeLessThan(2)
  })

  test('after the purge, nothing remains of hundreds of nodes that left, were killed or vanished', async () => {
    using net = new SimulatedNetwork({ seed: 1, logLimit: 10 })
    const random = net.random.fork('C8')
    const options = {
      downPeriodMs: 6_000,
      permdownPeriodMs: 20_000,
      flush: 'eager',
      maxNodes: 50,
      maxJournalBytes: 100_000,
    } as const
    const stay = (await cluster(3, { net, ...options })) as Three
    const [a] = stay
    const forget = (nodes: readonly SimNode[]): void => nodes.forEach((node) => node.forgetEvents())
    // Ten nodes at a time, at ten addresses. Each node has a new identity and a service with a new name.
    const places: SimNode[] = []
    let count = 0
    const come = async (rounds: number): Promise<void> => {
      for (let round = 0; round < rounds; round++) {
        for (let index = 0; index < 10; index++) {
          const place = places[index]
          if (place !== undefined) await place.restart({ sameIdentity: false })
          else places.push(await SimNode.start({ net, name: `p${index}`, join: [a.address], options }))
          places[index]!.registry.register(service(`s${++count}`))
        }
        await net.until('seen', 20_000, () => stay.every((node) => node.registry.services().length === 10))
        for (const place of places) {
          if (random.chance(0.3)) await net.settle(place.close())
          else {
            if (random.chance(0.5)) net.isolate(place)
            place.crash()
          }
        }
        await net.until(
          'gone',
          20_000,
          () => stay.every((node) => node.registry.services().length === 0),
          250,
        )
        net.heal()
        forget([...stay, ...places])
      }
      await net.run(3 * options.permdownPeriodMs)
      forget(stay)
    }
    // Fills the caches of limited size, for example the logs of recent writes.
    const talk = stay.map((node) => node.registry.register(service('talk')))
    for (let n = 0; n < 3_000; n++) {
      for (const registration of talk) registration.update({ metadata: { n } })
      await net.run(20)
      forget(stay)
    }
    for (const registration of talk) registration.unregister()
    await come(15)
    const before = await quietTraffic(net, 120_000)
    // The heap varies by about 100 KB while the code warms up. Memory that is kept for each node would make it grow in
    // every batch. So one batch without growth proves that nothing is kept.
    let growth = Infinity
    for (let batch = 0; batch < MAX_BATCHES && growth >= MAX_GROWTH; batch++) {
      const heap = await heapUsed()
      await come(50)
      growth = ((await heapUsed()) - heap) / 500
    }
    expect(growth).toBeLessThan(MAX_GROWTH)
    for (const node of stay) {
      expect(node.tracker.nodes()).toHaveLength(3)
      expect(node.registry.services()).toHaveLength(0)
      expect(node.tracker.list('$node')).toHaveLength(3)
    }
    const after = await quietTraffic(net, 120_000)
    expect(after.gossip - before.gossip).toBeLessThan(3)
    expect(after.sync - before.sync).toBeLessThan(3)
    // Dead nodes are no longer dialled.
    expect(after.control).toBeLessThan(1.2 * before.control)
  })
})

describe('the table of purged nodes', () => {
  test('has at most maxNodes rows, and drops the oldest first', async () => {
    const node = await observer({ downPeriodMs: 3_000, permdownPeriodMs: 4_000, maxNodes: 100 })
    const { events } = node.transport
    // One neighbour may tell of only `maxNodes / 2` nodes that nobody else knows. So each of two tells of half.
    const hear = (first: number): void => {
      for (let n = first; n < first + 100; n++)
        events.gossip(`owner-${n}`, n % 2 === 0 ? 'c' : 'd', beatOf(`owner-${n}`))
    }
    const round = async (first: number): Promise<void> => {
      hear(first)
      expect(node.registry.nodes()).toHaveLength(101)
      await node.clock.advance(8_000)
      expect(node.registry.nodes()).toHaveLength(1)
      // All nodes that were purged last are remembered, so their old beats have no effect.
      node.told.length = 0
      hear(first)
      expect(node.told).toEqual([])
      // The scripted transport records the hints about silent nodes.
      node.transport.published.length = 0
    }
    for (let n = 0; n < 20; n++) await round(100 * n)
    let next = 20
    // 10,000 more nodes are purged. If they were kept, each would take at least 100 B.
    const limit = 0.8 * MB
    const grown = await heapGrowth(limit, async () => {
      for (const end = next + 100; next < end; next++) await round(100 * next)
    })
    expect(grown).toBeLessThan(limit)
    await node.registry.close()
  })
})

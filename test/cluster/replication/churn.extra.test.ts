import { describe, expect, test } from 'vitest'
import { cluster, expectSame, SimNode, simAddress, SimulatedNetwork } from '../../../src/testing/index.ts'
import {
  expectOrderly,
  instanceOf,
  metadataAt,
  onSeeds,
  PERIOD_MS,
  ROUGH,
  service,
  tapChunks,
  told,
} from '../scenario.ts'
import type { Three, Two } from '../scenario.ts'
import { effort } from '../../support/effort.ts'

const CHANGES = effort(10_000, 2_000)

describe('an instance never disappears during an update', () => {
  test.each([
    ['period', {}],
    ['eager', {}],
    ['eager', ROUGH],
  ] as const)(
    `flush %s, faults %o: constant lookups always find it during ${CHANGES} changes`,
    async (flush, faults) => {
      const net = new SimulatedNetwork({ seed: 1, logLimit: 10, ...faults })
      // The log is short, so that some updates arrive as snapshots.
      const [a, b] = (await cluster(2, { net, flush, maxLogWrites: 16 })) as Two
      const registration = a.registry.register(service('s', { n: 0 }))
      await net.until('b has it', 20_000, () => b.registry.lookup('s').ok)
      const misses: string[] = []
      let lookups = 0
      const selectors = [a, b].map((node) => node.registry.select('s', '~> 1.0'))
      const look = (): void => {
        lookups++
        for (const [index, node] of [a, b].entries()) {
          const found = [
            node.registry.lookup('s').ok,
            node.registry.lookup('s', '^1.0.0').ok,
            selectors[index]!.next().ok,
            node.registry.lookupAll('s').length === 1,
            node.tracker.getByKey('$service', 's').length === 1,
          ]
          if (found.includes(false)) misses.push(`${node.name} at ${net.clock.now()}: ${found.join()}`)
        }
      }
      for (const node of [a, b]) {
        node.registry.on('service_changed', look)
        node.tracker.on('diff', look)
      }
      // Also looks once in every turn of the event loop, between steps of the simulation.
      let over = false
      const loop = (): void => {
        if (over) return
        look()
        setImmediate(loop)
      }
      loop()
      for (let n = 1; n <= CHANGES; n++) {
        registration.update({ metadata: { n } })
        look()
        if (n % 4 === 0) await net.run(flush === 'eager' ? 20 : 100)
      }
      await net.run(20 * PERIOD_MS)
      over = true
      expect(misses).toEqual([])
      expect(lookups).toBeGreaterThan(2 * CHANGES)
      for (const node of [a, b]) {
        expect(metadataAt(node, 's')).toEqual([{ n: CHANGES }])
        expect(told(node).filter((name) => name.startsWith('service'))).not.toContain('service_down')
        const seen = node.events('service_changed').map((event) => Number(instanceOf(event).metadata['n']))
        expect(seen).toEqual([...seen].sort((x, y) => x - y))
      }
      net.end()
    },
  )
})

describe('a node that is cut off writes at least ten times the limit of its log', () => {
  test.each([
    ['for a moment', 5_000],
    ['past the down period', 60_000],
    ['past the purge', 300_000],
  ])('cut off %s: its writes arrive by snapshot', async (_, awayMs) => {
    for (const faults of [{}, ROUGH]) {
      await onSeeds(2, faults, async (net) => {
        const options = { maxLogWrites: 200, permdownPeriodMs: 120_000 }
        const [a, b, c] = (await cluster(3, { net, ...options })) as Three
        const registrations = Array.from({ length: 20 }, (_, n) =>
          a.registry.register(service(`s${n}`, { v: 0 })),
        )
        await net.run(8 * PERIOD_MS)
        net.isolate(a)
        await net.run(awayMs / 2)
        // The log is cut when it has twice `maxLogWrites`, so it never reaches further back.
        for (let write = 1; write <= 10 * 2 * options.maxLogWrites; write++) {
          registrations[write % 20]!.update({ metadata: { v: write } })
        }
        registrations.pop()!.unregister()
        await net.run(awayMs / 2)
        const chunks = tapChunks(net)
        net.heal()
        await net.until('it has arrived', 30_000, () =>
          [b, c].every((node) => metadataAt(node, 's0')[0]?.['v'] === 4_000),
        )
        await net.run(20 * PERIOD_MS)
        expectSame(a, b, c)
        for (const node of [b, c]) expect(node.registry.lookup('s19')).toMatchObject({ ok: false })
        const ofA = chunks.filter(({ owner }) => owner === a.id)
        expect(ofA.length).toBeGreaterThan(0)
        for (const chunk of ofA) expect(chunk.from).toBe(0)
        for (const node of [b, c]) expectOrderly(node)
      })
    }
  })

  test('its writes also arrive by snapshot with the default log of 4,096 writes', async () => {
    await onSeeds(1, {}, async (net) => {
      const [a, b, c] = (await cluster(3, { net })) as Three
      const registration = a.registry.register(service('s', { v: 0 }))
      await net.run(4 * PERIOD_MS)
      net.isolate(a)
      for (let v = 1; v <= 10 * a.options.maxLogWrites; v++) registration.update({ metadata: { v } })
      await net.run(8_000)
      const chunks = tapChunks(net)
      net.heal()
      await net.run(20 * PERIOD_MS)
      for (const node of [b, c]) expect(metadataAt(node, 's')).toEqual([{ v: 40_960 }])
      expect(new Set(chunks.filter(({ owner }) => owner === a.id).map((chunk) => chunk.from))).toEqual(
        new Set([0]),
      )
    })
  })
})

describe('twenty dead seeds', () => {
  test.each(['nothing listens there', 'nothing answers there'])(
    'are dialled with back-off and jitter, and cost almost no work, if %s',
    async (how) => {
      const join = Array.from({ length: 20 }, (_, n) => simAddress(`dead-${n}`))
      const redialMaxMs = 60_000
      const firsts: string[] = []
      for (const seed of [1, 2, 3]) {
        using net = new SimulatedNetwork({ seed, redialMaxMs, logLimit: 10 })
        if (how === 'nothing answers there') net.isolate(join)
        const dials = new Map(join.map((address) => [address, [] as number[]]))
        const a = await SimNode.start({ net, name: 'a', join, options: {} })
        net.tap(({ to, atMs }) => dials.get(to)?.push(atMs))
        await net.run(600_000)
        const steps = net.clock.steps
        for (const times of dials.values()) times.length = 0
        await net.run(600_000)
        const pauses = [...dials.values()].flatMap((times) => times.slice(1).map((at, n) => at - times[n]!))
        const all = [...dials.values()].flat().sort((x, y) => x - y)
        // It never gives up, and each pause is at least half of `redialMaxMs`.
        for (const times of dials.values()) expect(times.length).toBeGreaterThan(5)
        expect(all.length).toBeLessThan(20 * 10 * 2 * (how === 'nothing answers there' ? 3 : 1) + 20)
        firsts.push(String(all[0]))
        // The pauses differ, so the dials are spread over time.
        expect(new Set(pauses.map((pause) => Math.round(pause / 100))).size).toBeGreaterThan(50)
        // 400 of these steps are the ticks of the node. A node without seeds has only those.
        expect(net.clock.steps - steps).toBeLessThan(3_000)
        expect(a.registry.closed).toBe(false)
        const late = await SimNode.start({ net, name: 'dead-7', join: [], options: {} })
        net.heal()
        await net.until('a seed that comes to life is met', redialMaxMs + 5_000, () =>
          [a, late].every(({ tracker }) => tracker.nodes().length === 2),
        )
      }
      expect(new Set(firsts).size).toBe(3)
    },
  )
})

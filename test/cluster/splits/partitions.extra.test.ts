import { describe, expect, test } from 'vitest'
import { cluster, differences, expectSame, from, haveMet, LINK_DEFAULTS } from '../../../src/testing/index.ts'
import type { SimNode, SimulatedNetwork } from '../../../src/testing/index.ts'
import {
  expectOrderly,
  instanceOf,
  metadataAt,
  onSeeds,
  PERIOD_MS,
  ROUGH,
  service,
  told,
} from '../scenario.ts'
import type { Five, Four } from '../scenario.ts'
import { effort } from '../../support/effort.ts'

/** With a heartbeat every period, a rough network takes no node down: it would have to lose six in a row. */
const PURGE = { downPeriodMs: 9_000, permdownPeriodMs: 30_000, maxSilentPeriods: 1 } as const

const FAULTS = [
  ['on a good network', {}],
  ['with loss, repeats and reordering', ROUGH],
] as const

describe('metadata changes during a partition that is longer than the purge period', () => {
  test.each(FAULTS)('%s: after it, all nodes get the newest metadata by themselves', async (_, faults) => {
    for (const options of [PURGE, {}]) {
      await onSeeds(4, faults, async (net) => {
        const nodes = (await cluster(5, { net, ...options })) as Five
        const [a, b, c, d, e] = nodes
        const registrations = nodes.map((node) => node.registry.register(service(node.name, { v: 1 })))
        await net.run(6 * PERIOD_MS)
        net.partition([a, b], [c, d, e])
        await net.run(a.options.permdownPeriodMs / 2)
        for (const registration of registrations) registration.update({ metadata: { v: 2 } })
        await net.run(a.options.permdownPeriodMs)
        for (const registration of registrations) registration.update({ metadata: { v: 3 } })
        await net.run(a.options.permdownPeriodMs / 2)
        expect(a.registry.lookup('c').ok).toBe(false)
        expect(a.tracker.nodes()).toHaveLength(2)
        net.heal()
        await net.until('all have the newest', 10 * PERIOD_MS, () =>
          nodes.every((node) => nodes.every(({ name }) => metadataAt(node, name)[0]?.['v'] === 3)),
        )
        await net.run(10 * PERIOD_MS)
        expectSame(...nodes)
        for (const node of nodes) expectOrderly(node)
      })
    }
  })
})

describe('a network split that is longer than the purge period', () => {
  test.each(FAULTS)(
    '%s: after it, all nodes agree by themselves, with one service_up per returned instance',
    async (_, faults) => {
      for (const split of [1, 2]) {
        await onSeeds(6, faults, async (net) => {
          const nodes = (await cluster(5, { net, ...PURGE })) as Five
          const near = nodes.slice(0, split)
          const far = nodes.slice(split)
          for (const node of nodes) for (const n of [1, 2]) node.registry.register(service(`s${n}`))
          await net.run(6 * PERIOD_MS)
          net.partition(near, far)
          await net.run(3 * PURGE.permdownPeriodMs)
          for (const [side, other] of [
            [near, far],
            [far, near],
          ] as const) {
            for (const node of side) {
              expect(node.tracker.nodes()).toHaveLength(side.length)
              expect(node.registry.lookupAll('s1')).toHaveLength(side.length)
              expect(node.events('node_purged')).toHaveLength(other.length)
              node.forgetEvents()
            }
          }
          net.heal()
          await net.until('one view', 6 * PERIOD_MS, () => haveMet(nodes))
          await net.run(60_000)
          expectSame(...nodes)
          for (const [side, other] of [
            [near, far],
            [far, near],
          ] as const) {
            for (const node of side) {
              for (const peer of other) {
                expect(told(node, peer.id)).toEqual(['node_up', 'service_up', 'service_up'])
              }
              expect(told(node)).toHaveLength(3 * other.length)
            }
          }
        })
      }
    },
  )
})

/** Counts the dials of `node` from now on, by the address that it dials. */
function tapDials(net: SimulatedNetwork, node: SimNode): Map<string, number> {
  const dials = new Map<string, number>()
  net.tap(({ kind, from: sender, to }) => {
    if (kind === 'control' && sender === node.address) dials.set(to, (dials.get(to) ?? 0) + 1)
  })
  return dials
}

describe('a node that is cut off from all others', () => {
  test('it keeps dialling its seeds and its last known peers', async () => {
    await onSeeds(4, {}, async (net) => {
      const options = { ...PURGE, permdownPeriodMs: 600_000 }
      const nodes = (await cluster(4, { net, ...options, seeds: 1 })) as Four
      const [a, b, c, d] = nodes
      for (const cut of [a, d]) {
        net.isolate(cut)
        await net.run(60_000)
        expect(cut.tracker.nodes().filter(({ status }) => status === 'up')).toHaveLength(1)
        const dials = tapDials(net, cut)
        for (let minute = 2; minute <= 8; minute++) {
          dials.clear()
          await net.run(60_000)
          for (const peer of nodes) if (peer !== cut) expect(dials.get(peer.address)).toBeGreaterThan(5)
        }
        net.heal()
        await net.until('all have met', 4 * PERIOD_MS, () => haveMet([a, b, c, d]))
      }
    })
  })

  test('it still dials its seeds after the purge', async () => {
    await onSeeds(2, {}, async (net) => {
      const nodes = (await cluster(4, { net, ...PURGE })) as Four
      const [a, b, , d] = nodes
      net.isolate(d)
      await net.run(10 * PURGE.permdownPeriodMs)
      expect(d.tracker.nodes()).toHaveLength(1)
      const dials = tapDials(net, d)
      await net.run(60_000)
      for (const seed of [a, b]) expect(dials.get(seed.address)).toBeGreaterThan(5)
      net.heal()
      await net.until('all have met', 4 * PERIOD_MS, () => haveMet(nodes))
    })
  })

  test.each([
    ['within the purge', 2 * PURGE.downPeriodMs],
    ['past the purge', 3 * PURGE.permdownPeriodMs],
  ])('%s: it reconnects through its last known peers if its seed never returns', async (_, ms) => {
    await onSeeds(4, {}, async (net) => {
      const nodes = (await cluster(4, { net, ...PURGE, seeds: 1 })) as Four
      const [a, b, c, d] = nodes
      await net.run(4 * PERIOD_MS)
      a.crash()
      await net.run(4 * PURGE.permdownPeriodMs)
      for (const node of [b, c, d]) node.registry.register(service(node.name))
      await net.run(4 * PERIOD_MS)
      net.isolate(d)
      await net.run(ms)
      net.heal()
      // The return is a write too: the node withdraws its report of the missing nodes.
      const agree = () => haveMet([b, c, d]) && differences(b, c, d).length === 0
      await net.until('all have met, and agree', 4 * PERIOD_MS, agree)
      expectSame(b, c, d)
    })
  })
})

const SPLITS = effort(25, 10)

describe(`${SPLITS} splits and heals with changes on both sides`, () => {
  test.each([
    ['short splits', [500, 4_000], {}, {}],
    ['short splits on a rough network', [500, 4_000], {}, ROUGH],
    ['splits past the down period', [12_000, 24_000], PURGE, {}],
    ['splits past the down period on a rough network', [12_000, 24_000], PURGE, ROUGH],
  ] as const)(
    '%s: each node reports each change once, and in the end all nodes agree',
    async (_, splitMs, options, faults) => {
      await onSeeds(3, faults, async (net) => {
        const nodes = (await cluster(5, { net, ...options })) as Five
        const random = net.random.fork('C29')
        const registrations = nodes.map((node) => node.registry.register(service(node.name, { n: 0 })))
        await net.until('all see all', 60_000, () => isSettled(nodes, 0))
        for (let n = 1; n <= SPLITS; n++) {
          const near = nodes.filter(() => random.chance(0.5))
          net.partition(
            near,
            nodes.filter((node) => !near.includes(node)),
          )
          const ms = random.between(splitMs[0], splitMs[1])
          await net.run(ms / 2)
          for (const registration of registrations) registration.update({ metadata: { n } })
          await net.run(ms / 2)
          net.heal()
          await net.until('one view', 60_000, () => isSettled(nodes, n))
        }
        await net.run(20 * PERIOD_MS)
        expectSame(...nodes)
        for (const node of nodes) {
          expectOrderly(node)
          for (const owner of nodes) {
            // All nodes agree before the next split. So each change is reported once, and none is skipped.
            const changes = Array.from({ length: SPLITS + 1 }, (_, n) => n)
            expect(changesTold(node, owner), `changes of ${owner.name} at ${node.name}`).toEqual(changes)
            if (options !== PURGE) expect(node.events('node_down')).toEqual([])
          }
        }
      })
    },
  )

  test.each(FAULTS)('%s: services that a node removed while cut off do not return', async (_, faults) => {
    await onSeeds(6, faults, async (net) => {
      const nodes = (await cluster(4, { net, ...PURGE, permdownPeriodMs: 600_000 })) as Four
      const [a, b, c, d] = nodes
      const removed = a.registry.register(service('removed'))
      const changed = a.registry.register(service('changed', { v: 1 }))
      await net.run(6 * PERIOD_MS)
      net.isolate(a)
      await net.run(3 * PURGE.downPeriodMs)
      removed.unregister()
      changed.update({ metadata: { v: 2 } })
      await net.run(PURGE.downPeriodMs)
      for (const node of [b, c, d]) node.forgetEvents()
      net.heal()
      await net.until('a is back', 6 * PERIOD_MS, () => haveMet(nodes))
      await net.run(40 * PERIOD_MS)
      for (const node of [b, c, d]) {
        expect(told(node)).toEqual(['node_up', 'service_up'])
        expect(instanceOf(node.events('service_up')[0]!)).toMatchObject({
          name: 'changed',
          metadata: { v: 2 },
        })
      }
      expectSame(...nodes)
    })
  })
})

/**
 * The values of `n` that `node` reported for the instance of `owner`. A `service_up` with the last value is left out:
 * the instance was only hidden for a while.
 */
function changesTold(node: SimNode, owner: SimNode): number[] {
  let last: number | undefined
  return [...node.events('service_up'), ...node.events('service_changed')]
    .filter(from(owner))
    .sort((x, y) => x.atMs - y.atMs)
    .flatMap((event) => {
      const n = Number(instanceOf(event).metadata['n'])
      const isReturn = event.name === 'service_up' && n === last
      last = n
      return isReturn ? [] : [n]
    })
}

const isSettled = (nodes: readonly SimNode[], n: number): boolean =>
  nodes.every((node) => nodes.every(({ name }) => metadataAt(node, name)[0]?.['n'] === n)) && haveMet(nodes)

describe('four of five nodes die at once', () => {
  const deaths: Record<string, (net: SimulatedNetwork, node: SimNode) => void> = {
    'are killed': (_, node) => node.crash(),
    'lose their machines': (net, node) => {
      net.isolate(node)
      node.crash()
    },
  }
  test.each(Object.keys(deaths))(
    'they %s: the survivor purges them, and always finds its own services',
    async (death) => {
      for (const options of [PURGE, {}]) {
        for (const faults of [{}, ROUGH]) {
          await onSeeds(3, faults, async (net) => {
            const nodes = (await cluster(5, { net, ...options })) as Five
            const a = net.random.fork('C31').pick(nodes)
            const dead = nodes.filter((node) => node !== a)
            for (const node of nodes) node.registry.register(service('s'))
            a.registry.register(service('own'))
            await net.run(20 * PERIOD_MS)
            expect(a.registry.lookupAll('s')).toHaveLength(5)
            const { downPeriodMs, permdownPeriodMs } = a.options
            const diedAt = net.clock.now()
            const ids = dead.map(({ id }) => id)
            a.forgetEvents()
            for (const node of dead) deaths[death]?.(net, node)
            // On a good network, a refused dial proves a kill within 100 ms. Otherwise silence may be the only sign,
            // and a rough network delivers a beat up to five seconds late.
            const strayMs = faults === ROUGH ? LINK_DEFAULTS.strayMs : 0
            await net.run(
              death === 'are killed' && faults !== ROUGH ? 100 : downPeriodMs + PERIOD_MS + strayMs,
            )
            // The deaths are known now, so only its own instance is left.
            expect(a.registry.lookupAll('s').map(({ node }) => node)).toEqual([a.id])
            for (const id of ids) expect(told(a, id)).toEqual(['service_down', 'node_down'])
            expect(a.events('isolated')).toHaveLength(death === 'are killed' ? 0 : 1)
            const lookups: boolean[] = []
            await net.until(
              'all are purged',
              permdownPeriodMs + PERIOD_MS + strayMs,
              () => {
                lookups.push(a.registry.lookup('own').ok && a.registry.lookup('s').ok)
                return a.tracker.nodes().length === 1
              },
              500,
            )
            expect(lookups).not.toContain(false)
            expect(net.clock.now() - diedAt).toBeGreaterThan(permdownPeriodMs - 2 * downPeriodMs)
            for (const id of ids) expect(told(a, id)).toEqual(['service_down', 'node_down', 'node_purged'])
            // The survivor can still register services, and nodes can still join it.
            a.registry.register(service('new'))
            expect(a.registry.lookup('new').ok).toBe(true)
            net.heal()
            await dead[0]!.restart()
            await net.until('they meet', 4 * PERIOD_MS, () => haveMet([a, dead[0]!]))
            expectSame(a, dead[0]!)
          })
        }
      }
    },
  )
})

describe('a provider that is cut off for longer than the purge period', () => {
  test.each(FAULTS)('%s: its services return without help from the application', async (_, faults) => {
    for (const index of [0, 3]) {
      await onSeeds(4, faults, async (net) => {
        const nodes = (await cluster(4, { net, ...PURGE })) as Four
        const provider = nodes[index]!
        const others = nodes.filter((node) => node !== provider)
        for (const n of [1, 2, 3]) provider.registry.register(service(`s${n}`, { n }))
        await net.run(6 * PERIOD_MS)
        const before = others[0]!.registry.services()
        net.isolate(provider)
        await net.run(4 * PURGE.permdownPeriodMs)
        for (const node of others) {
          expect(node.registry.services()).toHaveLength(0)
          expect(node.tracker.nodes()).toHaveLength(3)
          node.forgetEvents()
        }
        net.heal()
        await net.until('it is back', 6 * PERIOD_MS, () => haveMet(nodes))
        await net.run(60_000)
        for (const node of others) {
          // These are the same instances as before, with the same ids and incarnation.
          expect([...node.registry.services()]).toEqual([...before])
          expect(told(node)).toEqual(['node_up', 'service_up', 'service_up', 'service_up'])
        }
        expectSame(...nodes)
      })
    }
  })
})

test('if a large cluster splits in half, each half reconnects, even if its nodes had connections only to the other half', async () => {
  // All nodes join through the first two, and dial the nodes that they hear of first. So the nodes of the second half
  // lose all their connections.
  await onSeeds(3, { degree: 2 }, async (net) => {
    const nodes = await cluster(24, { net, ...PURGE })
    for (const node of nodes) node.registry.register(service(node.name))
    await net.run(6 * PERIOD_MS)
    const halves = [nodes.slice(0, 12), nodes.slice(12)] as const
    const see = (count: number) => (): boolean =>
      nodes.every(({ registry }) => registry.services().length === count)
    net.partition(...halves)
    await net.until('each half sees itself', 2 * PURGE.downPeriodMs, see(12))
    for (const half of halves) expect(haveMet(half)).toBe(true)
    net.heal()
    await net.until('all see all', 6 * PERIOD_MS, see(24))
  })
})

import { describe, expect, test } from 'vitest'
import { createTracker, Monitor } from '../../../src/index.ts'
import {
  cluster,
  simAddress,
  SimNode,
  simulate,
  type SimNodeOptions,
  type SimulatedNetwork,
} from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import {
  ALL_KEYS,
  DOCS,
  keyLogs,
  KEYS,
  keysIn,
  keysOf,
  take,
  TOLD_MS,
  vanish,
  withFleet,
  work,
} from './fleet.ts'

/** Longer than a down period. */
const DOWN_MS = 40_000

interface Site {
  readonly net: SimulatedNetwork
  readonly nodes: SimNode[]
  /** The keys that these nodes hold. */
  readonly heldBy: (...nodes: SimNode[]) => string[]
  /** Starts a worker that knows only this seed. */
  readonly start: (name: string, seed: SimNode) => Promise<SimNode>
}

/** `w` stands for a node whose instance asks for all keys, and `-` for a node without an instance. */
const withSite = (kinds: string, scenario: (site: Site) => Promise<void>, options: SimNodeOptions = {}) =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(kinds.length, { net, formWithinMs: 60_000, logger: false, ...options })
    const open = new Map<SimNode, ReturnType<typeof work>>()
    const employ = (node: SimNode) => {
      node.registry.register(DOCS)
      open.set(node, work(node))
      return node
    }
    nodes.filter((_, at) => kinds[at] === 'w').forEach(employ)
    await net.run(10_000)
    const heldBy = (...some: SimNode[]) => keysIn(...some.flatMap((node) => open.get(node) ?? []))
    const start = async (name: string, seed: SimNode) =>
      employ(await SimNode.start({ net, name, join: [seed.address], options: { logger: false, ...options } }))
    await scenario({ net, nodes, heldBy, start })
  })

/** Cuts the nodes from `at` on, and those that start there later, from the others. */
function split({ net, nodes }: Site, at: number, ...later: string[]): [SimNode[], SimNode[]] {
  const sides: [SimNode[], SimNode[]] = [nodes.slice(0, at), nodes.slice(at)]
  net.partition(sides[0], [...sides[1], ...later.map(simAddress)])
  return sides
}

test.each([0, 1, 2])('the larger side keeps its holds if node %i of three is cut off', (cut) =>
  withFleet(3, async ({ net, nodes }) => {
    const holds = []
    for (const node of nodes) holds.push(await take(node, keysOf(node)[0]))
    net.isolate(nodes[cut])
    await net.run(60_000)
    expect(holds.map(({ signal }) => signal.aborted)).toEqual(nodes.map((_, at) => at === cut))
  }),
)

test('owns follows a split that ends before any node is down', () =>
  withFleet(3, async ({ net, nodes: [, , c] }) => {
    const [key] = keysOf(c)
    const owns = () => c.registry.owns(DOCS, '*', { key })
    expect(owns()).toBe(true)
    net.isolate(c)
    await net.run(c.options.downPeriodMs / 2 + 10)
    expect(owns()).toBe(false)
    net.heal()
    await net.until('c owns its key again', 10_000, owns)
    expect(c.registry.owns('Unknown', '*', { key })).toBe(false)
  }))

test.each([
  ['w--|ww', 'the side with more nodes, although the other has more instances', 0],
  ['---|ww', 'the smaller side, if it has all instances', 1],
  ['ww|w-', 'the half with more instances', 0],
  ['w-|ww', 'the half with more instances', 1],
  ['--|-w', 'the half with the only instance', 1],
  ['w|--', 'a node that is alone with the only instance', 0],
  ['w-------|wwww', 'the larger side of a large cluster', 0],
])('in the split %s, all keys go to %s', (shape, _, winner) =>
  withSite(shape.replace('|', ''), async (site) => {
    const sides = split(site, shape.indexOf('|'))
    for (let second = 0; second < 100; second++) {
      await site.net.run(1_000)
      const held = site.heldBy(...site.nodes)
      expect(held).toEqual([...new Set(held)])
    }
    expect(site.heldBy(...sides[winner])).toEqual(ALL_KEYS)
    const owners = site.nodes.filter(({ registry }) => KEYS.some((key) => registry.owns(DOCS, '*', { key })))
    expect(owners.map(({ id }) => id)).toEqual(
      sides[winner].flatMap((node) => (site.heldBy(node).length > 0 ? node.id : [])),
    )
  }),
)

test('in an even split, each service has its own larger side', () =>
  withSite('www-', async (site) => {
    const [a, , c, d] = site.nodes
    for (const { registry } of [a!, c!, d!]) registry.register({ name: 'Other', version: '1.0.0' })
    await site.net.run(TOLD_MS)
    split(site, 2)
    await site.net.run(3 * DOWN_MS)
    const ownsAny = (name: string) =>
      site.nodes.map(({ registry }) => KEYS.some((key) => registry.owns(name, '*', { key })))
    expect(ownsAny('Docs')).toEqual([true, true, false, false])
    expect(ownsAny('Other')).toEqual([false, false, true, true])
  }))

describe('hosts that vanish', () => {
  test('one after the other leave all keys with the last one, which is never told to end', () =>
    withSite('wwwww', async ({ net, nodes: [last, ...others], heldBy }) => {
      const { signal } = await take(last, keysOf(last, 'own')[0])
      for (const node of others) {
        vanish(node)
        await net.run(DOWN_MS)
      }
      expect([heldBy(last), signal.aborted]).toEqual([ALL_KEYS, false])
    }))

  test('do not add up beside a gateway, if each is replaced only later', () =>
    withSite('-w', async ({ net, nodes: [gateway, first], heldBy, start }) => {
      let worker = first
      for (let round = 0; round < 4; round++) {
        vanish(worker)
        await net.run(DOWN_MS)
        worker = await start(`w${round}`, gateway)
        await net.run(DOWN_MS)
        expect(heldBy(worker)).toEqual(ALL_KEYS)
      }
    }))

  test('at once stop the holds until the purge, and the log says for how long', async () => {
    const { lines, logger } = keyLogs()
    await withSite(
      'ww-',
      async ({ net, nodes: [a, b, c], heldBy }) => {
        for (const node of [b, c]) vanish(node)
        await net.run(20_000)
        expect(lines).toEqual([
          'this node gives up the keys of "Docs": in the last 15 s, this node has heard only 1 of 3 nodes, and 1 of 2 with an instance. It takes keys again when more of them answer, or when they are purged in about 5 min',
        ])
        await net.run(260_000)
        expect(heldBy(a)).toEqual([])
        expect(lines.slice(1)).toEqual([expect.stringMatching(/in about 4 min \(still so after 1 min\)$/)])
        await net.run(25_000)
        expect(heldBy(a)).toEqual(ALL_KEYS)
      },
      { logger, permdownPeriodMs: 300_000 },
    )
  })

  test('do not add up either if the first ones are most nodes, and have no instance', () =>
    withSite('www----', async ({ net, nodes: [a, b, c, ...callers], heldBy }) => {
      const { signal } = await take(a, keysOf(a, 'own')[0])
      callers.forEach(vanish)
      await net.run(DOWN_MS)
      vanish(c)
      await net.run(DOWN_MS)
      expect([heldBy(a, b), signal.aborted]).toEqual([ALL_KEYS, false])
    }))

  test('at once count no more when their deaths are proven', () =>
    withSite('www', async ({ net, nodes: [a, b, c], heldBy }) => {
      for (const node of [b, c]) vanish(node)
      await net.run(DOWN_MS)
      expect(heldBy(a)).toEqual([])
      for (const node of [b, c]) await node.restart({ id: `${node.name}-new` })
      net.heal()
      await net.until('a holds all keys', 60_000, () => heldBy(a).length === KEYS.length)
    }))

  test('count again after their return', () =>
    withSite('www', async ({ net, nodes: [a, b, c], heldBy }) => {
      net.isolate(c)
      await net.run(DOWN_MS)
      net.heal()
      await net.run(DOWN_MS)
      net.isolate(a)
      await net.run(2 * DOWN_MS)
      expect([heldBy(a), heldBy(b, c)]).toEqual([[], ALL_KEYS])
    }))
})

describe('a node that starts on the smaller side', () => {
  test.each([
    ['www|ww', 5_000],
    ['www|ww', 20_000],
    ['www|ww', 60_000],
    ['w--|-w', 60_000],
    ['ww|-w', 60_000],
    ...[8_000, 22_000].slice(effort(0, 2)).map((ms): [string, number] => ['wwwwwwww|wwww', ms]),
  ])('of %s after %i ms takes no key of the other side', (shape, afterMs) =>
    withSite(shape.replace('|', ''), async (site) => {
      const { net, heldBy, start } = site
      const [larger, smaller] = split(site, shape.indexOf('|'), 'new')
      await net.run(afterMs)
      await net.settle(smaller.pop()!.close())
      const newcomer = await start('new', smaller[0])
      for (let step = 0; step < 200; step++) {
        await net.run(300)
        const held = heldBy(...larger, ...smaller, newcomer)
        expect(held).toEqual([...new Set(held)])
      }
      expect(heldBy(...larger)).toEqual(ALL_KEYS)
      expect(KEYS.filter((key) => newcomer.registry.owns(DOCS, '*', { key }))).toEqual([])
      net.heal()
      await net.run(DOWN_MS)
      expect(newcomer.tracker.list('$missing')).toEqual([])
      expect(KEYS.filter((key) => newcomer.registry.owns(DOCS, '*', { key }))).toEqual([])
      expect((await take(newcomer, keysOf(newcomer, 'own')[0])).signal.aborted).toBe(false)
    }),
  )

  test.each([{ maxEntriesPerNode: 100 }, { maxReplicaBytes: 400_000 }])(
    'learns of the split from a seed that has no room for more users, with %j',
    (limit) =>
      withSite(
        'www-',
        async (site) => {
          const [larger, [seed]] = split(site, 3, 'new')
          expect(() => {
            for (let user = 0; user < 1_000; user++) seed!.tracker.track(new Monitor(), 'room', `${user}`, {})
          }).toThrow(Object.keys(limit)[0])
          await site.net.run(DOWN_MS)
          const newcomer = await site.start('new', seed!)
          await site.net.run(DOWN_MS)
          expect([site.heldBy(...larger), site.heldBy(newcomer)]).toEqual([ALL_KEYS, []])
        },
        limit,
      ),
  )

  test('learns of the split also if it is the only seed there, which the others dial again', () =>
    withSite('wwwww', async ({ net, nodes: [a, b, c, d, e], heldBy }) => {
      net.partition([a, c, d], [b, e])
      await net.run(DOWN_MS)
      await net.settle(b.close())
      await b.restart()
      b.registry.register(DOCS)
      await net.run(3 * DOWN_MS)
      expect([KEYS.filter((key) => b.registry.owns(DOCS, '*', { key })), heldBy(e)]).toEqual([[], []])
    }))

  test.each([
    ['ww-|w-', true],
    ['www|w-', false],
  ])('of %s makes the split even, so the instances decide whether it takes keys: %s', (shape, takesKeys) =>
    withSite(shape.replace('|', ''), async (site) => {
      const [, smaller] = split(site, 3, 'new')
      await site.net.run(DOWN_MS)
      const newcomer = await site.start('new', smaller[0])
      await site.net.run(20_000)
      expect(site.heldBy(newcomer).length > 0).toBe(takesKeys)
    }),
  )

  test('takes keys if that side has all instances', () =>
    withSite('---ww', async (site) => {
      const [, [d, e]] = split(site, 3, 'new')
      await site.net.run(DOWN_MS)
      await site.net.settle(e.close())
      const newcomer = await site.start('new', d)
      await site.net.run(10_000)
      expect((await take(newcomer, keysOf(newcomer, 'own')[0])).signal.aborted).toBe(false)
      await site.net.settle(d.close())
      await site.net.run(DOWN_MS)
      expect(site.heldBy(newcomer)).toEqual(ALL_KEYS)
    }))

  test('remembers the other side after its neighbour has left, until the purge, and passes nothing on', () =>
    withSite(
      'wwwww',
      async (site) => {
        const { net, heldBy, start } = site
        const [, [d, e]] = split(site, 3, 'new')
        await net.run(DOWN_MS)
        await net.settle(e.close())
        const newcomer = await start('new', d)
        await net.run(10_000)
        await net.settle(d.close())
        await net.run(200_000)
        expect([heldBy(newcomer), newcomer.tracker.list('$missing')]).toMatchObject([
          [],
          [{ meta: { nodes: [] } }],
        ])
        await net.run(55_000)
        expect(heldBy(newcomer)).toEqual(ALL_KEYS)
      },
      { permdownPeriodMs: 300_000 },
    ))

  test('forgets the other side when it has been the larger one for a while, also if its informant has left', () =>
    withSite('wwww', async ({ net, nodes: [a, b, ...others], heldBy, start }) => {
      for (const node of [b, ...others]) vanish(node)
      await net.run(DOWN_MS)
      const first = await start('first', a)
      await net.run(10_000)
      await net.settle(a.close())
      await net.run(2 * DOWN_MS)
      expect(heldBy(first)).toEqual([])
      const later = [await start('x', first), await start('y', first), await start('z', first)]
      await net.run(DOWN_MS)
      for (const node of later) await net.settle(node.close())
      await net.run(10_000)
      expect(heldBy(first)).toEqual(ALL_KEYS)
    }))

  test('takes keys once new nodes have made it the larger side', () =>
    withSite('wwww', async ({ net, nodes: [a, ...others], heldBy, start }) => {
      others.forEach(vanish)
      await net.run(DOWN_MS)
      const workers = [a, await start('x', a)]
      await net.run(10_000)
      expect(heldBy(...workers)).toEqual([])
      workers.push(await start('y', a), await start('z', a))
      await net.run(10_000)
      expect(heldBy(...workers)).toEqual(ALL_KEYS)
    }))

  test('is told of the split also if the names of the services do not fit into one entry', () =>
    withSite(
      'wwwww',
      async (site) => {
        for (let at = 0; at < 20; at++)
          site.nodes[0].registry.register({ name: `S${at}`.padEnd(100, 'x'), version: '1.0.0' })
        await site.net.run(TOLD_MS)
        const [, [d, e]] = split(site, 3, 'new')
        await site.net.run(DOWN_MS)
        await site.net.settle(e.close())
        const newcomer = await site.start('new', d)
        await site.net.run(10_000)
        expect(site.heldBy(newcomer)).toEqual([])
        expect(d.tracker.list('$missing')[0]).toMatchObject({ node: d.id, meta: { services: null } })
      },
      { maxMetaBytes: 1_024 },
    ))
})

describe('a node that returns, and still misses most nodes because they have left', () => {
  /** The first node stays, and the second one is away while all others leave. */
  const withReturn = (kinds: string, scenario: (site: Site, back: () => void) => Promise<void>) =>
    withSite(kinds, async (site) => {
      const { net, nodes } = site
      const [, away, ...others] = nodes
      net.isolate(away)
      await net.run(DOWN_MS)
      for (const node of others) await net.settle(node.close())
      await scenario(site, () => {
        net.heal()
        net.isolate(others)
      })
    })

  test('takes its keys again within a minute, and no other hold aborts', () =>
    withReturn('wwwwww', async ({ net, nodes: [a, away], heldBy }, back) => {
      const { signal } = await take(a, 'own')
      back()
      await net.run(50_000)
      expect([heldBy(a, away), signal.aborted, a.tracker.count('$missing')]).toEqual([ALL_KEYS, false, 0])
      expect((await take(away, keysOf(away, 'new')[0])).signal.aborted).toBe(false)
    }))

  test('takes keys within a minute beside a new instance, although no node that it knows has returned', () =>
    withSite('-wwww', async ({ net, nodes, start, heldBy }) => {
      const [seed, away, ...others] = nodes
      net.isolate(away)
      await net.run(DOWN_MS)
      for (const node of [...others, seed]) await net.settle(node.close())
      await seed.restart({ id: 'another seed' })
      const worker = await start('new', seed)
      await net.run(DOWN_MS)
      net.heal()
      net.isolate(others)
      await net.run(50_000)
      expect((await net.settle(away.registry.hold(DOCS, keysOf(away, 'new')[0]), 1_000)).signal.aborted).toBe(
        false,
      )
      expect(heldBy(worker, away)).toEqual(ALL_KEYS)
    }))

  test('does not stop the holds of a node that has started meanwhile', () =>
    withReturn('--wwwww', async ({ net, nodes: [seed], start }, back) => {
      const worker = await start('new', seed)
      const { signal } = await take(worker, 'own')
      await net.run(DOWN_MS)
      back()
      await net.run(2 * DOWN_MS)
      expect(signal.aborted).toBe(false)
    }))

  test('delays the keys of a node that starts just then by less than a minute', () =>
    withReturn('--wwwww', async ({ net, nodes: [seed], start, heldBy }, back) => {
      back()
      await net.until('its report arrives', DOWN_MS, () => seed.tracker.count('$missing') > 0)
      const worker = await start('new', seed)
      await net.run(45_000)
      expect(heldBy(worker)).toEqual(ALL_KEYS)
    }))
})

test('a process with only a tracker does not tell the smaller side that it may take keys', () =>
  withSite('wwwwww', async (site) => {
    const { net, nodes, heldBy } = site
    const [clock, address] = [net.clock.node(), simAddress('tracker')]
    const transport = net.transport({ id: 'tracker', address, join: [nodes[5].address], clock })
    const tracker = await createTracker({ transport, clock, logger: false })
    await net.run(5_000)
    const [, smaller] = split(site, 4, 'tracker')
    await net.run(3 * DOWN_MS)
    expect([heldBy(...smaller), tracker.nodes().filter(({ status }) => status === 'up').length]).toEqual([
      [],
      3,
    ])
    await net.settle(tracker.close())
  }))

test('an entry of another topic that has the name of the service is no instance', () =>
  withSite('w--', async (site) => {
    const { net, nodes, heldBy } = site
    for (const { tracker } of nodes) tracker.track(new Monitor(), 'jobs', 'Docs', {})
    await net.run(TOLD_MS)
    split(site, 1)
    await net.run(2 * DOWN_MS)
    expect(heldBy(nodes[0])).toEqual(ALL_KEYS)
  }))

test('the larger side, and a cluster with one lost host, write no report', () =>
  withSite('wwwww', async (site) => {
    const [larger, smaller] = split(site, 3)
    await site.net.run(DOWN_MS)
    expect([larger[0]!, smaller[0]!].map(({ tracker }) => tracker.count('$missing'))).toEqual([0, 2])
    const { version } = smaller[0].tracker.diagnostics().self
    await site.net.run(5 * DOWN_MS)
    expect(smaller[0].tracker.diagnostics().self.version).toBe(version)
  }))

test('reports that are not valid change nothing', () =>
  withSite('w-', async ({ net, nodes: [a, b], heldBy }) => {
    const nodes = ['x', 'y', 'z']
    const until = net.clock.wallNow() + 60_000
    for (const meta of [
      null,
      { nodes, services: { Docs: 1 } },
      { nodes: 3, services: null, until },
      { nodes, services: { Docs: 'x' }, until },
      { nodes, services: {}, until },
    ])
      b.tracker.track(new Monitor(), '$missing', 'nodes', meta)
    await net.run(TOLD_MS)
    expect(heldBy(a)).toEqual(ALL_KEYS)
  }))

test('a node that is back with the working side of one service still gives up the keys of another', () =>
  withSite('-wwwww', async ({ net, nodes: [seed, away, ...others], start, heldBy }) => {
    for (const node of [away!, others[0]!]) node.registry.register({ name: 'Other', version: '1.0.0' })
    await net.run(TOLD_MS)
    net.isolate(away)
    await net.run(DOWN_MS)
    for (const node of [...others, seed]) await net.settle(node.close())
    await seed.restart({ id: 'another seed' })
    const worker = await start('new', seed)
    await net.run(DOWN_MS)
    net.heal()
    net.isolate(others)
    await net.run(2 * DOWN_MS)
    const owns = (name: string) => KEYS.some((key) => away!.registry.owns(name, '*', { key: `free ${key}` }))
    expect([owns('Docs'), owns('Other'), heldBy(worker)]).toEqual([true, false, ALL_KEYS])
  }))

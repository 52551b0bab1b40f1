import { describe, expect, test } from 'vitest'
import { cluster, simAddress, SimNode, simulate } from '../../../src/testing/index.ts'
import { DOWN_MS, named, REALISTIC, shows } from '../large.ts'
import { onSeeds, PERIOD_MS } from '../scenario.ts'

const WORLD = { ...REALISTIC, seed: 1 }
const addressesOf = (nodes: readonly SimNode[]) => nodes.map(({ address }) => address)

describe('a newcomer', () => {
  test('does not prolong the life of a lost host, although each joins the one before', async () => {
    await simulate(WORLD, async (net) => {
      const nodes = await cluster(12, { net })
      await net.run(60_000)
      const lost = nodes.pop()!
      net.isolate(lost)
      lost.crash()
      for (let ms = 0; ms < DOWN_MS + 3 * PERIOD_MS; ms += PERIOD_MS) {
        nodes.push(
          await SimNode.start({ net, name: `new${ms}`, join: addressesOf(nodes.slice(-1)), options: {} }),
        )
        await net.run(PERIOD_MS)
      }
      expect(nodes.filter((node) => shows(node, lost)).map(({ name }) => name)).toEqual([])
    })
  })

  test('waits neither at its start nor later for a host that was lost before a rolling update', async () => {
    await onSeeds(3, REALISTIC, async (net) => {
      const old = await cluster(14, { net })
      await net.run(30_000)
      const lost = old.pop()!
      net.isolate(lost)
      lost.crash()
      const [fresh, readyMs]: [SimNode[], number[]] = [[], []]
      while (old.length > 0) {
        const join = addressesOf([...fresh.slice(-2), ...old.slice(-2)])
        const node = await SimNode.start({ net, name: `new${fresh.length}`, join, options: {} })
        const from = net.clock.now()
        void node.registry.whenReady().then(() => readyMs.push(net.clock.now() - from))
        fresh.push(node)
        await net.run(2_000)
        void old.shift()!.close()
      }
      await net.run(DOWN_MS)
      const statuses = fresh.flatMap(({ tracker }) =>
        tracker.diagnostics().nodes.flatMap(({ id, status }) => (id === lost.id ? status : [])),
      )
      expect(new Set(statuses)).toEqual(new Set(['down']))
      expect([readyMs.length, Math.max(...readyMs) < 3_000]).toEqual([fresh.length, true])
    })
  })

  test('shows only the living nodes of a seed that has just woken up, takes none of them down, and gets ready', async () => {
    await onSeeds(2, REALISTIC, async (net) => {
      const nodes = await cluster(24, { net })
      await net.run(90_000)
      const [seed, lost] = nodes.splice(-2)
      // Before the pause, because a message that waits in the seed would look new. P1 then counts from its arrival.
      net.isolate(lost)
      lost.crash()
      await net.run(100)
      seed.stall(40_000)
      await net.run(39_900)
      const newcomer = await SimNode.start({ net, name: 'new', join: [seed.address], options: {} })
      const shown = new Set<string>()
      newcomer.tracker.on('node_up', ({ node }) => shown.add(node.name))
      const whenReady = newcomer.registry.whenReady().then(() => shown.size)
      expect(await net.settle(whenReady, 7_000)).toBe(nodes.length + 1)
      await net.run(10_000)
      expect([...shown].sort()).toEqual([...nodes, seed!].map(({ name }) => name).sort())
      expect(named('node_down', [newcomer])).toEqual([])
    })
  })

  test('drops a node that died during the pause of its seed in time, and no other', async () => {
    await onSeeds(2, REALISTIC, async (net) => {
      const nodes = await cluster(24, { net })
      await net.run(90_000)
      const [seed, lost] = nodes.splice(-2)
      seed.stall(40_000)
      await net.run(1_000)
      net.isolate(lost)
      lost.crash()
      await net.run(38_900)
      const newcomer = await SimNode.start({ net, name: 'new', join: [seed.address], options: {} })
      const downs: string[] = []
      newcomer.tracker.on('node_down', ({ node }) => downs.push(node.name))
      // The seed wakes up after 100 ms, and may then read a last message of the lost node.
      await net.run(100 + DOWN_MS + PERIOD_MS)
      expect([...nodes, seed, lost].filter((node) => !shows(newcomer, node))).toEqual([lost])
      expect(downs.filter((name) => name !== lost.name)).toEqual([])
    })
  })
})

test('spokes that remember many dead nodes trust each other behind a new hub that knows few', async () => {
  await simulate(WORLD, async (net) => {
    const hubs = ['hub', 'successor'].map(simAddress)
    const names = Array.from({ length: 8 }, (_, n) => `spoke${n}`)
    net.limitLinks(hubs.flatMap((hub) => names.map((name) => [hub, simAddress(name)])))
    const start = (name: string, join = hubs) => SimNode.start({ net, name, join, options: {} })
    const hub = await start('hub', [])
    const spokes = await Promise.all(names.slice(0, 4).map((name) => start(name)))
    for (const name of names.slice(4)) {
      const node = await start(name)
      await net.run(5_000)
      node.crash()
    }
    await net.run(60_000)
    await net.settle(hub.close())
    await start('successor', [])
    await net.run(60_000)
    let suspicions = 0
    for (const { tracker } of spokes) tracker.on('node_suspected', () => suspicions++)
    await net.run(120_000)
    expect(suspicions).toBe(0)
  })
})

test.each([
  [DOWN_MS, 15_000],
  [120_000, 40_000],
])(
  'with a down period of %i ms, a node that joined late and is killed after a hang of %i ms is found dead',
  async (downPeriodMs, hangMs) => {
    await simulate(WORLD, async (net) => {
      const others = await cluster(11, { net, downPeriodMs })
      await net.run(20_000)
      const hung = await SimNode.start({
        net,
        name: 'late',
        join: addressesOf(others.slice(0, 2)),
        options: { downPeriodMs },
      })
      await net.run(40_000)
      hung.stall(1e9)
      await net.run(hangMs)
      hung.crash()
      await net.run(5_000)
      expect(others.map((node) => node.events('node_down')[0]?.payload[0].reason)).toEqual(
        others.map(() => 'refused'),
      )
    })
  },
)

test.each([
  [1_000, 2_000],
  [600_000, 500],
])('steps of the wall clock by %i ms, one in %i ms, cause no suspicion', async (byMs, everyMs) => {
  await simulate(WORLD, async (net) => {
    const nodes = await cluster(16, { net })
    await net.run(90_000)
    for (let ms = 0; ms < 90_000; ms += everyMs) {
      for (const node of nodes) node.jumpWall(byMs)
      await net.run(everyMs)
    }
    expect(named('node_suspected', nodes)).toEqual([])
  })
})

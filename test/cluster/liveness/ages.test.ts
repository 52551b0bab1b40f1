import { describe, expect, test, vi } from 'vitest'
import { cluster, haveMet, SimNode, simulate, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { AgeExchange } from '../../../src/tracker/failure-detection/age-exchange.ts'
import { beatMark, DEAD_MARK, encodeRows, tagsOf } from '../../../src/wire/ages.ts'
import { behind, DOWN_MS, hintsIn, named, REALISTIC, shows, tapGossip } from '../large.ts'
import { PERIOD_MS, service } from '../scenario.ts'

const WORLD = { ...REALISTIC, seed: 1 }
const NODES = 16

async function formed(net: SimulatedNetwork) {
  const nodes = await cluster(NODES, { net })
  await net.run(DOWN_MS)
  return nodes
}

describe('a member that lies about ages', () => {
  /** Starts a member that changes the ages in each of its probes. */
  async function startLiar(net: SimulatedNetwork, nodes: SimNode[], lie: object) {
    const write = Reflect.get(AgeExchange.prototype, 'write')
    const liar = await SimNode.start({
      net,
      name: 'liar',
      join: nodes.map(({ address }) => address),
      options: {},
    })
    const [own] = rowOf(liar, 0)
    const lies = { count: 0 }
    const spy = vi.spyOn(AgeExchange.prototype, 'write').mockImplementation(function (peer) {
      const ages = write.call(this, peer)
      if (ages.rows.length === 0 || Buffer.from(ages.rows).readInt32BE(0) !== own) return ages
      lies.count++
      return { ...ages, ...lie }
    })
    net.onEnd(() => spy.mockRestore())
    await net.until('it has lied to all', DOWN_MS, () => lies.count > 2 * NODES, 500)
  }

  function rowOf({ id, registry }: SimNode, ageMs: number, mark = beatMark(1)) {
    return [tagsOf(id, registry.diagnostics().self.incarnation)[0], ageMs, mark]
  }

  test.each([
    ['old and dead', (nodes: SimNode[]) => encodeRows(nodes.map((node) => rowOf(node, 1e6, DEAD_MARK)))],
    ['young, with later beats', (nodes: SimNode[]) => encodeRows(nodes.map((node) => rowOf(node, 0, 9_999)))],
    ['suspended', () => ({ receiverClockMs: 1e12 })],
  ])('takes nobody down by calling all %s', async (_, lie) => {
    await simulate(WORLD, async (net) => {
      const nodes = await formed(net)
      await startLiar(net, nodes, lie(nodes))
      await net.run(1.5 * DOWN_MS)
      expect([named('node_down', nodes), named('node_suspected', nodes)]).toEqual([[], []])
    })
  })

  test('revives no killed node, and keeps a lost one up only for two heartbeats', async () => {
    await simulate(WORLD, async (net) => {
      const nodes = await formed(net)
      const [killed, lost] = nodes.splice(-2)
      await startLiar(net, nodes, encodeRows([rowOf(killed, 0), rowOf(lost, 0)]))
      lost.registry.register(service('S'))
      await net.run(3_000)
      killed.crash()
      net.isolate(lost)
      const showing = () => [killed, lost].map((each) => nodes.filter((node) => shows(node, each)).length)
      await net.run(1.5 * DOWN_MS)
      expect(showing()).toEqual([0, nodes.length])
      // Among 17 nodes, a heartbeat is promised within 31.5 s.
      await net.run(63_000 + PERIOD_MS - 1.5 * DOWN_MS)
      expect(showing()).toEqual([0, 0])
    })
  })
})

test.each([20_000, 70_000])(
  'the changes during a split of %i ms arrive soon after it, without hints',
  async (ms) => {
    await simulate(WORLD, async (net) => {
      const nodes = await formed(net)
      const site = await behind(nodes[3], nodes, ['s0', 's1'])
      const old = site[0].registry.register(service('Old'))
      await net.run(DOWN_MS)
      net.partition(site, nodes)
      old.unregister()
      site[0].registry.register(service('New'))
      site.push(...(await behind(site[0], nodes, ['s2'])))
      await net.run(ms)
      const shown = new Set()
      for (const { registry } of nodes) registry.on('service_up', ({ instance }) => shown.add(instance.name))
      net.heal()
      await net.until('a link works', DOWN_MS, () => shown.size > 0, 100)
      const published = tapGossip(nodes)
      await net.run(5_000)
      expect(nodes.map(({ registry }) => registry.services().map(({ name }) => name))).toEqual(
        nodes.map(() => ['New']),
      )
      expect([[...shown], haveMet([...nodes, ...site]), hintsIn(published).length]).toEqual([
        ['New'],
        true,
        0,
      ])
    })
  },
)

test('along a chain of 14 nodes, nobody is suspected, and a lost end is down in time', async () => {
  await simulate(WORLD, async (net) => {
    const nodes = await cluster(1, { net })
    while (nodes.length < 14)
      nodes.push(...(await behind(nodes.at(-1), nodes, [`c${(5 * nodes.length) % 14}`])))
    await net.run(3 * DOWN_MS)
    expect([haveMet(nodes), named('node_suspected', nodes)]).toEqual([true, []])
    const lost = nodes.pop()
    net.isolate(lost)
    await net.run(DOWN_MS + PERIOD_MS)
    expect(nodes.filter((node) => shows(node, lost))).toHaveLength(0)
  })
})

test('two far nodes with a short down period trust each other from the start', async () => {
  await simulate(WORLD, async (net) => {
    const nodes = await formed(net)
    const ends = [...(await behind(nodes[3], nodes, ['left'])), ...(await behind(nodes[4], nodes, ['right']))]
    net.partition([ends[0]], [ends[1]])
    await net.run(DOWN_MS)
    const quick: SimNode[] = []
    for (const end of ends) {
      const node = await SimNode.start({
        net,
        name: `${end.name}most`,
        join: [end.address],
        options: { profile: 'local' },
      })
      net.partition(
        [node],
        [...nodes, ...ends, ...quick].filter((each) => each !== end),
      )
      quick.push(node)
      await net.run(5_000)
    }
    expect([shows(quick[0], quick[1]), named('node_suspected', quick)]).toEqual([true, []])
  })
})

test('a gateway passes on the ages of nodes for which it has no room', async () => {
  await simulate(WORLD, async (net) => {
    const nodes = await formed(net)
    const gateway = await SimNode.start({
      net,
      name: 'gateway',
      join: [nodes[0].address],
      options: { maxNodes: 4 },
    })
    const far = await SimNode.start({
      net,
      name: 'far',
      join: [gateway.address, nodes[0].address],
      options: {},
    })
    await net.run(DOWN_MS)
    net.partition([far], nodes)
    await net.run(2 * DOWN_MS)
    expect(named('node_down', [far, ...nodes])).toEqual([])
  })
})

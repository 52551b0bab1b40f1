import { expect, test } from 'vitest'
import { cluster, SimNode, simulate } from '../../../src/testing/index.ts'
import { Fleet } from '../fleet.ts'
import { behind, DOWN_MS, hintsIn, neighboursOf, REALISTIC, settled, shows, tapGossip } from '../large.ts'
import { onSeeds } from '../scenario.ts'

// In these seeds, a peer loses its place among the chosen ones after a failed dial, or during it.
test.each([4, 5, 6, 12, 46])(
  'no dial counts as failing a minute after an outage, with seed %i',
  async (seed) => {
    await simulate({ ...REALISTIC, seed }, async (net) => {
      const nodes = await cluster(16, { net })
      await net.run(20_000)
      net.partition(nodes.slice(11), nodes.slice(0, 11))
      await net.run(40_000)
      const failing = () => nodes.flatMap(({ registry }) => registry.diagnostics().dials)
      const blocked = () => nodes.flatMap(({ transport }) => transport.links.blockedPeers())
      expect(Math.min(failing().length, blocked().length)).toBeGreaterThan(0)
      net.heal()
      await net.run(60_000)
      expect([failing(), blocked()]).toEqual([[], []])
    })
  },
)

test('after 8 of 12 nodes are killed, the others avoid also those that died with all their neighbours', async () => {
  await onSeeds(3, REALISTIC, async (net) => {
    const nodes = await cluster(12, { net, seeds: 3 })
    await net.run(30_000)
    for (const node of nodes.splice(0, 8)) node.crash()
    await net.run(18_000)
    for (const { tracker } of nodes) {
      const trusted = tracker.nodes().filter(({ status, suspicion }) => status === 'up' && !suspicion)
      expect(trusted.map(({ id }) => id).sort()).toEqual(nodes.map(({ id }) => id))
    }
  })
})

test.each([20, 34])(
  'one of %i nodes that stops with all its neighbours has left, and none is reported',
  async (size) => {
    await onSeeds(2, REALISTIC, async (net) => {
      const nodes = await settled(net, size)
      const leaving = [nodes.at(-1)!, ...neighboursOf(nodes.at(-1)!, nodes)]
      const published = tapGossip(nodes)
      for (const { clock } of nodes) clock.limitCpu(0.06)
      await net.settle(Promise.all(leaving.map((node) => node.close())))
      await net.run(20_000)
      for (const node of nodes.filter(({ alive }) => alive))
        expect(node.events('node_down').map(({ payload }) => payload[0].reason)).toEqual(
          leaving.map(() => 'left'),
        )
      expect(hintsIn(published)).toHaveLength(0)
    })
  },
)

test('failed nodes go down in time although their gateway stops under load', async () => {
  await onSeeds(1, REALISTIC, async (net) => {
    const nodes = await settled(net, 17)
    const site = await behind(nodes[5]!, nodes, ['s1', 's2', 's3'])
    await net.run(120_000)
    // So the gateway measures load.
    nodes[5]!.stall(2_000)
    await net.run(2_500)
    net.isolate(site)
    await net.run(300)
    void nodes.splice(5, 1)[0]!.close()
    await net.run(DOWN_MS + 1_500)
    expect(site.filter((lost) => nodes.some((node) => shows(node, lost))).length).toBe(0)
  })
})

test.each([120_000, 10_000])(
  'a node that is behind a gateway for %i ms goes down in time when half of the cluster stops with that gateway',
  async (ageMs) => {
    await onSeeds(2, REALISTIC, async (net) => {
      const nodes = await settled(net, 19)
      const [hidden] = await behind(nodes[5]!, nodes, ['hidden'])
      await net.run(ageMs)
      for (const node of nodes.splice(5, 10)) void node.close()
      await net.run(DOWN_MS + 2_000)
      expect(nodes.filter((node) => shows(node, hidden!)).length).toBe(0)
    })
  },
)

test('nobody requests beats in a rollout, although newcomers and released seeds flood their beats', async () => {
  const fleet = await Fleet.settled(40, 1)
  const published = tapGossip(fleet.nodes)
  await fleet.timedRollout()
  expect(hintsIn(published).map(({ by }) => by.name)).toEqual([])
})

test('a node that hangs just after all its neighbours have left goes down in time, and not earlier', async () => {
  await onSeeds(2, REALISTIC, async (net) => {
    const nodes = await settled(net, 34)
    const last = nodes.pop()!
    const leaving = neighboursOf(last, nodes)
    const staying = nodes.filter((node) => !leaving.includes(node))
    void Promise.all(leaving.map((node) => node.close())).then(() => last.stall(10 * DOWN_MS))
    await net.run(DOWN_MS - 500)
    expect(staying.filter((node) => !shows(node, last)).length).toBe(0)
    await net.run(2_500)
    expect(staying.filter((node) => shows(node, last)).length).toBe(0)
  })
})

test('two neighbours that hang while half of the cluster is replaced go down in time', async () => {
  await simulate({ ...REALISTIC, seed: 1 }, async (net) => {
    const nodes = await settled(net, 34)
    // So the nodes leave and join between two ticks.
    await net.run(500)
    const around = (group: typeof nodes) => new Set(group.flatMap((node) => neighboursOf(node, nodes)))
    const pairs = nodes.flatMap((node) => neighboursOf(node, nodes).map((other) => [node, other]))
    const pair = pairs.sort((a, b) => around(a).size - around(b).size)[0]!
    const staying = [...new Set([...around(pair), ...nodes])].filter((node) => !pair.includes(node))
    for (const node of staying.splice(0, 16).reverse()) await net.settle(node.close())
    for (const node of pair) node.stall(10 * DOWN_MS)
    for (let at = 0; at < 16; at++)
      await SimNode.start({ net, name: `new${at}`, join: [staying[0]!.address] })
    await net.run(DOWN_MS + 2_000)
    expect(pair.filter((lost) => staying.some((node) => shows(node, lost))).length).toBe(0)
  })
})

import { describe, expect, test } from 'vitest'
import { cluster, haveMet, SimNode } from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { behind, DOWN_MS, hintsIn, named, neighboursOf, REALISTIC, settled, tapGossip } from '../large.ts'
import { onSeeds, service } from '../scenario.ts'

const NODES = 40

describe('a crowded seed', () => {
  test.each([1, 3])('is released, and nobody takes that for a failure: %i seeds', async (seeds) => {
    await onSeeds(effort(2, 1), REALISTIC, async (net) => {
      const nodes = await cluster(NODES, { net, seeds })
      const published = tapGossip(nodes)
      await net.run(120_000)
      const counts = nodes.map(({ transport }) => transport.neighbours().length)
      expect(counts.slice(0, seeds)).toEqual(Array.from({ length: seeds }, () => 16))
      expect(Math.min(...counts)).toBeGreaterThanOrEqual(4)
      expect(hintsIn(published)).toEqual([])
      expect(nodes.flatMap((node) => node.events())).toEqual([])
    })
  })

  test('keeps all its neighbours in a cluster of 24', async () => {
    await onSeeds(1, REALISTIC, async (net) => {
      const [seed] = await settled(net, 24)
      expect(seed!.transport.neighbours()).toHaveLength(23)
    })
  })

  test('keeps the nodes that can reach nobody else', async () => {
    await onSeeds(1, REALISTIC, async (net) => {
      const nodes = await cluster(NODES, { net, seeds: 1 })
      const site = await behind(nodes[0]!, nodes, ['s1', 's2', 's3', 's4', 's5', 's6'])
      await net.run(180_000)
      expect(neighboursOf(nodes[0]!, site)).toEqual(site)
      expect(named('node_down', [...nodes, ...site])).toEqual([])
    })
  })

  test('is taken back for good by a node that no longer hears it', async () => {
    await onSeeds(1, REALISTIC, async (net) => {
      const [seed] = (await settled(net, NODES)) as [SimNode]
      const deaf = await SimNode.start({ net, name: 'deaf', join: [seed.address], options: {} })
      const { links } = deaf.transport
      const reclaims: boolean[] = []
      const reclaim = links.reclaim.bind(links)
      links.reclaim = (peer, isUrgent) => {
        reclaims.push(isUrgent)
        reclaim(peer, isUrgent)
      }
      // No beat of the seed leaves it, as if this connection were the only way.
      seed.transport.publish = () => Promise.resolve()
      const isConnected = () => deaf.transport.neighbours().includes(seed.id)
      await net.until('it has joined', 1_000, isConnected)
      await net.until('it has released the seed', 60_000, () => !isConnected(), 100)
      await net.until('it has taken the seed back', DOWN_MS / 2, isConnected, 100)
      await net.run(3 * DOWN_MS)
      expect(reclaims).toEqual([true])
      expect(isConnected()).toBe(true)
    })
  })

  test('keeps a node up that has lost all its other neighbours', async () => {
    await onSeeds(effort(3, 1), REALISTIC, async (net) => {
      const [seed, ...others] = (await settled(net, NODES, { profile: 'lan' })) as [SimNode, ...SimNode[]]
      const node = others.find((each) => !neighboursOf(seed, others).includes(each))!
      net.partition(
        node,
        others.filter((each) => each !== node),
      )
      await net.run(DOWN_MS)
      expect(node.transport.neighbours()).toEqual([seed.id])
      expect(named('node_down', [seed, ...others, node])).toEqual([])
    })
  })

  test('joins the halves of a split that have purged each other', async () => {
    await onSeeds(1, REALISTIC, async (net) => {
      const nodes = await settled(net, NODES, { permdownPeriodMs: 300_000 })
      const seed = nodes[0]!
      const far = nodes
        .filter((node) => node !== seed && !neighboursOf(seed, nodes).includes(node))
        .slice(0, 10)
      const near = nodes.filter((node) => !far.includes(node))
      net.partition(far, near)
      await net.run(400_000)
      net.heal()
      net.partition(far, near.slice(1))
      await net.until('all have met', 2 * DOWN_MS, () => haveMet(nodes), 1_000)
    })
  })
})

describe('newcomers whose seed', () => {
  test('is far become neighbours at once', async () => {
    await onSeeds(effort(5, 1), { ...REALISTIC, delayMs: [300, 300] }, async (net) => {
      const nodes = await cluster(4, { net, seeds: 1, formWithinMs: 0 })
      const near = nodes.slice(1)
      net.setFaults(near, near, { delayMs: [1, 5] })
      await net.until('all have met', 20_000, () => haveMet(nodes))
      await net.until('they are neighbours', 3_000, () =>
        near.every((node) => neighboursOf(node, near).length === 2),
      )
    })
  })

  test('hangs while many start do not wait for the others', async () => {
    await onSeeds(effort(3, 1), REALISTIC, async (net) => {
      const [seed, ...others] = (await cluster(20, { net, seeds: 1 })) as [SimNode, ...SimNode[]]
      seed.stall(10 * DOWN_MS)
      for (const { registry } of others) registry.register(service('Late'))
      const haveAll = () => others.every(({ registry }) => registry.services('Late').length === others.length)
      await net.until('all see all', 10_000, haveAll, 100)
    })
  })
})

import { describe, expect, test } from 'vitest'
import { cluster, haveMet, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { encodeBeatRequest } from '../../../src/wire/gossip.ts'
import { effort } from '../../support/effort.ts'
import { onSeeds, service } from '../scenario.ts'
import { observer } from '../scripted.ts'

const NODES = effort(40, 24)
const LARGE = { degree: 4, delayMs: [1, 20] } as const
/** About eight from before a split, and as many in their place. */
const MAX_CONNECTIONS = 16

/**
 * Starts a cluster, and cuts it into halves.
 *
 * @param isBusy - all nodes write 3 s before. A silence counts from the last message, which on an idle link is up to 7 s old
 */
async function split(net: SimulatedNetwork, isBusy = false): Promise<SimNode[]> {
  const nodes = await cluster(NODES, { net, formWithinMs: 60_000 })
  await net.run(7_000)
  for (const { registry, tracker } of isBusy ? nodes : []) {
    registry.register(service('S'))
    tracker.flush()
  }
  await net.run(3_000)
  net.partition(nodes.slice(0, NODES / 2), nodes.slice(NODES / 2))
  return nodes
}

const mean = (nodes: readonly SimNode[], of: (node: SimNode) => number): number =>
  nodes.reduce((sum, node) => sum + of(node), 0) / nodes.length

const connections = ({ transport }: SimNode): number => transport.neighbours().length

const suspects = ({ tracker }: SimNode): number =>
  tracker.nodes().filter(({ suspicion }) => suspicion !== undefined).length

describe('a network split of a large cluster', () => {
  test.each([
    ['just after the other half went down', 45_000],
    ['when heartbeats are rare again', 100_000],
  ])('ends %s: all are up soon, and keep few connections', async (_, apartMs) => {
    await onSeeds(1, LARGE, async (net) => {
      const nodes = await split(net)
      await net.run(apartMs)
      expect(mean(nodes, (node) => node.events('node_down').length)).toBe(NODES / 2)
      net.heal()
      await net.until('all are up', 5_000, () => haveMet(nodes), 100)
      await net.run(10_000)
      // A node that dials the whole other half has more than `NODES / 2`.
      expect(mean(nodes, connections)).toBeLessThan(MAX_CONNECTIONS)
    })
  })

  test('costs few probes, and takes nobody down if it ends in time', async () => {
    await onSeeds(2, LARGE, async (net) => {
      const nodes = await split(net, true)
      await net.run(15_000)
      expect(mean(nodes, suspects)).toBeGreaterThan(0.9 * (NODES / 2))
      const before = net.traffic.probe.messages
      await net.run(10_000)
      // An idle node sends about four a second.
      expect((net.traffic.probe.messages - before) / NODES / 10).toBeLessThan(8)
      net.heal()
      await net.until('nobody is suspected', 3_000, () => mean(nodes, suspects) === 0, 100)
      await net.run(30_000)
      expect(nodes.flatMap((node) => node.events('node_down'))).toEqual([])
      expect(mean(nodes, connections)).toBeLessThan(MAX_CONNECTIONS)
    })
  })
})

test('a node answers a beat request at once, but at most three times in a down period', async () => {
  const { transport, clock } = await observer({ broadcastPeriodMs: 15_000, downPeriodMs: 30_000 })
  let answers = 0
  for (let ms = 0; ms < 30_000; ms += 100) {
    const before = transport.published.length
    transport.events.gossip('b', 'b', encodeBeatRequest())
    await clock.advance(0)
    answers += transport.published.length - before
    await clock.advance(100)
  }
  expect(answers).toBe(3)
})

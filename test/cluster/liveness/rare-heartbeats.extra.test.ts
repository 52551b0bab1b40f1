import { describe, expect, test } from 'vitest'
import { cluster, SimulatedNetwork } from '../../../src/testing/index.ts'
import type { SimNode } from '../../../src/testing/index.ts'
import { encodeHint } from '../../../src/wire/gossip.ts'
import { effort } from '../../support/effort.ts'
import { callsIn, tapGossip } from '../large.ts'
import { onSeeds, service } from '../scenario.ts'
import { beatOf, heartbeatOf, observer } from '../scripted.ts'

/** Enough nodes that an idle one beats only every 45 to 60 s. Without the ages, a silent one would stay up twice as long. */
const NODES = effort(32, 24)
const HEARTBEAT_MS = (NODES / 8) * 15_000
const DOWN_MS = 30_000
/** Time for a hint, and for the answers to it. */
const CALL_MS = 15_000
/** Within this time a node answers a beat request. */
const ANSWERS_MS = 5_000
/** After this time without writes, a node beats as rarely as it can. */
const IDLE_AFTER_MS = 120_000

/** Each node has a connection to some others only, as a large cluster has. */
const LARGE = { realistic: true, delayMs: [1, 20] } as const

async function idleCluster(net: SimulatedNetwork): Promise<SimNode[]> {
  const nodes = await cluster(NODES, { net, formWithinMs: 60_000 })
  await net.run(IDLE_AFTER_MS)
  return nodes
}

const downAt = (node: SimNode): string[] =>
  node.events('node_down').map(
    ({
      payload: [
        {
          node: { id },
        },
      ],
    }) => id,
  )

const beatsOf = (nodes: readonly SimNode[]): number =>
  nodes.reduce((sum, { registry }) => sum + registry.diagnostics().self.beat, 0)

const ids = (nodes: readonly SimNode[]): string[] => nodes.map(({ id }) => id).sort()

describe('in a large cluster with rare heartbeats', () => {
  test('a node that hangs is down on all others soon after downPeriodMs, and nobody else is', async () => {
    await onSeeds(3, LARGE, async (net) => {
      const [hung, ...others] = (await idleCluster(net)) as [SimNode, ...SimNode[]]
      hung.stall(10 * DOWN_MS)
      await net.run(DOWN_MS + CALL_MS)
      for (const node of others) expect(downAt(node)).toEqual([hung.id])
    })
  })

  test('a node that hangs only briefly makes nobody ask all for a beat', async () => {
    await onSeeds(3, LARGE, async (net) => {
      const nodes = await idleCluster(net)
      const countBeats = async (): Promise<number> => {
        const before = beatsOf(nodes)
        await net.run(ANSWERS_MS + 2_000)
        return beatsOf(nodes) - before
      }
      // Heartbeats come in bunches. So the same part of the next interval is compared.
      const usual = await countBeats()
      await net.run(HEARTBEAT_MS - ANSWERS_MS - 2_000)
      const published = tapGossip(nodes)
      // Its neighbours notice it, but it is not suspected yet.
      nodes[0]!.stall(2_000)
      expect((await countBeats()) - usual).toBeLessThan(NODES / 8)
      expect(callsIn(published)).toEqual([])
    })
  })

  test('a node that is told that it answers late takes nobody down', async () => {
    await onSeeds(3, LARGE, async (net) => {
      const nodes = await idleCluster(net)
      const [neighbour, late] = [nodes[0]!, nodes.at(-1)!]
      const { incarnation } = late.registry.diagnostics().self
      const hint = encodeHint({ node: late.id, incarnation })
      for (let ms = 0; ms < 6 * DOWN_MS; ms += 5_000) {
        await neighbour.transport.publish(hint)
        await net.run(5_000)
      }
      expect(downAt(late)).toEqual([])
    })
  })

  test('an idle node answers a hint that it is late with one beat', async () => {
    const { transport, clock, registry } = await observer()
    for (let n = 0; n < 160; n++)
      transport.events.gossip(`n${n}`, `n${n}`, beatOf(`n${n}`, { promiseMs: 86_400_000 }))
    // Its last heartbeat is a minute ago, and the next one comes in four minutes.
    await clock.advance(450_000)
    const { incarnation, beat } = registry.diagnostics().self
    transport.events.gossip('n0', 'n0', encodeHint({ node: 'a', incarnation }))
    await clock.advance(25_000)
    expect(registry.diagnostics().self.beat - beat).toBe(1)
  })

  test('after a network split each side soon takes down all nodes of the other one', async () => {
    // With more connections than the small side has nodes, every node keeps one to its own side.
    await onSeeds(3, { ...LARGE, degree: 8 }, async (net) => {
      const nodes = await idleCluster(net)
      const [few, many] = [nodes.slice(0, 6), nodes.slice(6)]
      net.partition(few, many)
      await net.run(DOWN_MS + 2 * CALL_MS)
      for (const node of few) expect(downAt(node).sort()).toEqual(ids(many))
      for (const node of many) expect(downAt(node).sort()).toEqual(ids(few))
      net.heal()
      await net.until('all are up again', 120_000, () =>
        nodes.every(({ tracker }) => tracker.nodes().every(({ status }) => status === 'up')),
      )
    })
  })

  test('a node sends its next heartbeat sooner when the cluster has become small', async () => {
    const { transport, clock } = await observer()
    const ids = Array.from({ length: 160 }, (_, n) => `n${n}`)
    for (const id of ids) transport.events.gossip(id, id, beatOf(id, { promiseMs: 86_400_000 }))
    // By now its heartbeats are five minutes apart.
    await clock.advance(600_000)
    for (const id of ids.slice(4)) transport.events.gossip(id, id, heartbeatOf(id, { beat: 2, left: true }))
    const before = transport.published.length
    await clock.advance(16_500)
    expect(transport.published.length).toBeGreaterThan(before)
  })

  test('deaths within one down period take down nobody else, also if that period is short', async () => {
    await onSeeds(3, LARGE, async (net) => {
      const nodes = await cluster(NODES, { net, downPeriodMs: 10_000, formWithinMs: 60_000 })
      await net.run(IDLE_AFTER_MS)
      const dead = nodes.splice(-3)
      for (const [at, waitMs] of [8_000, 7_000, 15_000].entries()) {
        dead[at]!.crash()
        await net.run(waitMs)
      }
      for (const node of nodes) expect(downAt(node).sort()).toEqual(ids(dead))
    })
  })

  test('a write is followed by three heartbeats within a minute, and in a small cluster by six', async () => {
    const heartbeats = async (count: number): Promise<number> => {
      using net = new SimulatedNetwork({ seed: 1, ...LARGE })
      const [node] = (await cluster(count, { net, formWithinMs: 60_000 })) as [SimNode]
      await net.run(IDLE_AFTER_MS)
      node.registry.register(service('S'))
      await net.run(2_000)
      const before = node.registry.diagnostics().self.beat
      await net.run(60_000)
      return node.registry.diagnostics().self.beat - before
    }
    expect(await heartbeats(NODES)).toBe(3)
    expect(await heartbeats(4)).toBe(6)
  })

  test('5 % loss takes nobody down, and causes few beats', async () => {
    await onSeeds(1, { ...LARGE, loss: 0.05 }, async (net) => {
      const nodes = await idleCluster(net)
      const beats = beatsOf(nodes)
      // Long enough for several heartbeats of each node.
      await net.run(180_000)
      // Each node sends up to four heartbeats, and answers a hint or two. Asking all nodes would add more.
      expect((beatsOf(nodes) - beats) / NODES).toBeLessThan(6)
      for (const node of nodes) expect(downAt(node)).toEqual([])
    })
  })
})

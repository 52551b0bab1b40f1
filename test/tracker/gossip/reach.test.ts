import { expect, test } from 'vitest'
import { cluster, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { decodeGossip } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { onSeeds } from '../../cluster/scenario.ts'

// A message that takes every path costs a hub one copy for each neighbour. So a slow hub would get slower.

/** Collects the signatures of all beats from now on, by who forwards them. */
function tapBeats(net: SimulatedNetwork) {
  const beats = { few: new Set(), all: new Set() }
  net.tap(({ kind, payload }) => {
    if (kind !== 'gossip' || payload === undefined) return
    const gossip = decodeGossip(payload, WIRE_LIMITS)
    if (gossip.kind === 'beat') beats[gossip.fewForwarders ? 'few' : 'all'].add(gossip.head.signature)
  })
  return beats
}

test('nodes that have dialled each other leave their beats to few forwarders', async () => {
  await onSeeds(5, { realistic: true }, async (net) => {
    await cluster(6, { net, seeds: 1 })
    await net.run(3_000)
    const beats = tapBeats(net)
    await net.run(10_000)
    expect(beats.few.size).toBeGreaterThan(6)
    expect(beats.all.size).toBe(0)
  })
})

test('a write reaches all nodes that have only their seed as a neighbour, without a sync', async () => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const nodes = await cluster(30, { net, seeds: 1 })
    const writer = nodes.findLast(({ transport }) => transport.neighbours().length === 1)!
    writer.registry.register({ name: 'Late', version: '1.0.0' })
    writer.tracker.flush()
    await net.run(50)
    expect(nodes.filter(({ registry }) => !registry.lookup('Late').ok)).toEqual([])
  })
})

test('a dial that is accepted and then times out is no reason to take every path', async () => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const nodes = await cluster(6, { net, seeds: 1, downPeriodMs: 120_000 })
    await net.run(30_000)
    const [slow, writer] = nodes.slice(-2) as [SimNode, SimNode]
    slow.stall(60_000)
    await net.until('a dial has failed', 30_000, () => writer.transport.dials().length > 0)
    const beats = tapBeats(net)
    writer.registry.register({ name: 'S', version: '1.0.0' })
    writer.tracker.flush()
    expect([beats.few.size, beats.all.size]).toEqual([1, 0])
  })
})

test.each([
  ['few', 'the nodes can dial each other', false, 30_000],
  ['all', 'they depend on a hub', true, 30_000],
  ['few', 'the down period is short', false, 4_000],
])('%s forward the beats while a node hangs, if %s', async (who, _, hasHub, downPeriodMs) => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const [seed, hung, ...others] = (await cluster(20, {
      net,
      seeds: 1,
      downPeriodMs,
      broadcastPeriodMs: downPeriodMs / 20,
    })) as [SimNode, SimNode, ...SimNode[]]
    if (hasHub) net.limitLinks([hung, ...others].map((other) => [seed, other]))
    await net.run(4 * downPeriodMs)
    const beats = tapBeats(net)
    hung.stall(60_000)
    await net.run(1.1 * downPeriodMs)
    const { few, all } = beats
    const share = (who === 'few' ? few : all).size / (few.size + all.size)
    expect(share).toBeGreaterThan(0.7)
    for (const other of others) expect(other.events('node_down')).toMatchObject([{ about: hung.id }])
  })
})

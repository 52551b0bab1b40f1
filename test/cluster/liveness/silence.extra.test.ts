import { describe, expect, test } from 'vitest'
import { PROFILES } from '../../../src/node/profiles.ts'
import { cluster, from, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { encodeHint } from '../../../src/wire/gossip.ts'
import { effort } from '../../support/effort.ts'
import { onSeeds, PERIOD_MS } from '../scenario.ts'
import { beatOf, observer } from '../scripted.ts'

const DOWN_MS = 30_000
/** The silence counts from the last time that any neighbour heard the node. */
const EARLIEST_MS = 27_000
/** The last message of a node is still on its way when it falls silent. */
const LATEST_MS = DOWN_MS + PERIOD_MS + 50
const LARGE = effort(40, 24)

/** Starts a cluster, and waits until its heartbeats are rare. */
async function idle(net: SimulatedNetwork, size: number): Promise<SimNode[]> {
  const nodes = await cluster(size, { net, formWithinMs: 60_000 })
  await net.run(100_000 + 1_313 * net.seed)
  return nodes
}

/** Checks that each observer took each of the nodes down once, within these times after `sinceMs`. */
function expectDown(
  observers: readonly SimNode[],
  nodes: readonly SimNode[],
  sinceMs: number,
  [earliestMs, latestMs] = [EARLIEST_MS, LATEST_MS],
): void {
  const times = observers.flatMap((each) =>
    nodes.flatMap((node) => each.events('node_down').filter(from(node))).map(({ atMs }) => atMs - sinceMs),
  )
  expect(times).toHaveLength(observers.length * nodes.length)
  expect(Math.min(...times)).toBeGreaterThan(earliestMs)
  expect(Math.max(...times)).toBeLessThan(latestMs)
}

describe('a silent node is down after downPeriodMs and at most one period', () => {
  test.each([
    [9, Infinity],
    [16, Infinity],
    [LARGE, 4],
  ])('on the others, and they on it, with %i nodes of degree %d', async (size, degree) => {
    await onSeeds(2, { degree }, async (net) => {
      const [lost, ...others] = (await idle(net, size)).reverse() as [SimNode, ...SimNode[]]
      const sinceMs = net.clock.now()
      net.isolate(lost)
      await net.run(DOWN_MS + 5_000)
      expectDown(others, [lost], sinceMs)
      expectDown([lost], others, sinceMs, [DOWN_MS / 2, LATEST_MS])
    })
  })

  test.each([
    [2, 'alone', 0],
    [LARGE / 2, 'alone', 0],
    [3, 'soon after a death', 8_000],
  ])('when %i nodes are split from a large cluster, %s', async (count, _, afterMs) => {
    await onSeeds(2, { realistic: true }, async (net) => {
      const many = await idle(net, LARGE)
      const few = many.splice(-count)
      if (afterMs > 0) many.pop()!.crash()
      await net.run(afterMs)
      const sinceMs = net.clock.now()
      net.partition(few, many)
      await net.run(DOWN_MS + 5_000)
      expectDown(many, few, sinceMs, [DOWN_MS / 2, LATEST_MS])
      expectDown(few, many, sinceMs, [DOWN_MS / 2, LATEST_MS])
    })
  })

  test('when nodes hang one after the other', async () => {
    await onSeeds(2, { realistic: true }, async (net) => {
      const nodes = await idle(net, LARGE)
      const hung = new Map<SimNode, number>()
      for (const waitMs of [1_500, 12_000, DOWN_MS + 5_000]) {
        const node = nodes.pop()!
        node.stall(10 * DOWN_MS)
        hung.set(node, net.clock.now())
        await net.run(waitMs)
      }
      for (const [node, sinceMs] of hung) expectDown(nodes, [node], sinceMs)
      for (const node of nodes) expect(node.events('node_down')).toHaveLength(hung.size)
    })
  })

  test.each([
    ['local', 1],
    ['local', 8],
    ['lan', 1],
    ['lan', 2],
    ['lan', 8],
    ['wan', 1],
  ] as const)('with the profile %s, when %i of 16 nodes are cut off', async (profile, count) => {
    const { downPeriodMs, broadcastPeriodMs } = PROFILES[profile]
    await onSeeds(3, {}, async (net) => {
      const others = await cluster(16, { net, profile })
      const lost = others.splice(0, count)
      await net.run(4 * downPeriodMs)
      const sinceMs = net.clock.now()
      net.partition(lost, others)
      await net.run(2 * downPeriodMs)
      const latestMs = downPeriodMs + broadcastPeriodMs + 50
      expectDown(others, lost, sinceMs, [downPeriodMs / 2, latestMs])
      expectDown(lost, others, sinceMs, [downPeriodMs / 2, latestMs])
    })
  })
})

test('a hint that overstates a silence takes no node down before downPeriodMs', async () => {
  const { transport, clock, told } = await observer()
  for (let n = 0; n < 20; n++) transport.events.gossip(`n${n}`, 'x', beatOf(`n${n}`, { promiseMs: 60_000 }))
  const hint = { node: 'n0', incarnation: 1_000, silentMs: Number.MAX_SAFE_INTEGER }
  transport.events.gossip('x', 'x', encodeHint(hint))
  const downs = (): string[] => told.filter((each) => each.startsWith('node_down'))
  await clock.advance(DOWN_MS)
  expect(downs()).toEqual([])
  await clock.advance(PERIOD_MS)
  expect(downs()).toHaveLength(20)
})

test('a node that does not tell its down period has the time that its promise shows', async () => {
  const { transport, clock, told } = await observer({ downPeriodMs: 4_000 })
  // With 16 nodes, these are the promises of the profiles default and lan.
  for (let n = 0; n < 15; n++)
    transport.events.gossip(`n${n}`, 'x', beatOf(`n${n}`, { promiseMs: n === 0 ? 30_000 : 4_000 }))
  const downs = (): string[] => told.filter((each) => each.startsWith('node_down'))
  await clock.advance(4_500)
  expect(downs()).toHaveLength(14)
  await clock.advance(25_000)
  expect(downs()).toHaveLength(14)
  await clock.advance(1_000)
  expect(downs().at(-1)).toBe('node_down n0 silent')
})

import { describe, expect, test } from 'vitest'
import { Monitor } from '../../../src/index.ts'
import { cluster, expectSame, simulate, type SimNodeOptions } from '../../../src/testing/index.ts'
import { infoOf, list, NAMES, startNode, startNodes, TOPIC } from './cluster.ts'
import { PERIODS } from '../observer.ts'

const DAY_MS = 86_400_000

interface Edge {
  readonly options: SimNodeOptions
  /** Number of entries of each node. */
  readonly entries?: number
  /** Meta of each entry. */
  readonly meta?: string | number
}

/** Options at the limits of what is valid. A cluster must work with each of them. */
const EDGES: Readonly<Record<string, Edge>> = {
  'maxFrameBytes 256': { options: { maxFrameBytes: 256 } },
  'maxMetaBytes 1': { options: { maxMetaBytes: 1 }, meta: 1 },
  'maxKeyBytes 8': { options: { maxKeyBytes: 8 } },
  'maxSyncChunkBytes 17,920': { options: { maxSyncChunkBytes: 17_920 }, meta: 'x'.repeat(1_000) },
  'maxSyncChunkBytes 17,920, each message full': {
    options: { maxSyncChunkBytes: 17_920, maxFrameBytes: 256 },
    meta: 'ä'.repeat(8_191),
    entries: 5,
  },
  'maxLogWrites 1': { options: { maxLogWrites: 1 } },
  'maxEntriesPerNode 1': { options: { maxEntriesPerNode: 1 }, entries: 1 },
  'maxNodes 2, with three nodes': { options: { maxNodes: 2, syncPeriodMs: 200 } },
  'maxConcurrentSyncs 1': { options: { maxConcurrentSyncs: 1 } },
  'maxSilentPeriods 1': { options: { maxSilentPeriods: 1 } },
  'short periods': { options: { broadcastPeriodMs: 5, downPeriodMs: 20, permdownPeriodMs: 20.1 } },
  'a period of a day': {
    options: {
      broadcastPeriodMs: DAY_MS,
      downPeriodMs: 2 * DAY_MS,
      permdownPeriodMs: 2 ** 31 - 1,
      probePeriodMs: DAY_MS,
      probeTimeoutMs: DAY_MS,
    },
  },
  'a silence of weeks': {
    options: {
      broadcastPeriodMs: 10_000_000,
      maxSilentPeriods: 1_000,
      downPeriodMs: 2 ** 31 - 2,
      permdownPeriodMs: 2 ** 31 - 1,
      probePeriodMs: 2 ** 31 - 1,
    },
  },
}

describe('a cluster works with', () => {
  test.each(Object.entries(EDGES))('%s', (_, { options, entries = 100, meta = 'meta' }) =>
    // Connections are checked rarely, so that the simulation of many days does not take long.
    simulate({ seed: 7, partitionNoticeMs: DAY_MS }, async (net) => {
      const [primary, node1] = await startNodes(net, 2, options)
      const { broadcastPeriodMs, downPeriodMs } = primary.options
      for (const { tracker } of [primary, node1]) {
        for (let index = 0; index < entries; index++)
          tracker.track(new Monitor(), TOPIC, `key ${index}`, meta)
      }
      const both = () => [primary, node1].every((node) => list(node).length === 2 * entries)
      await net.until(
        'both list all',
        3 * broadcastPeriodMs + 5_000,
        both,
        Math.max(10, broadcastPeriodMs / 10),
      )
      const node2 = await startNode(net, 'node2', options)
      await net.until('the new node lists all', 5_000, () => list(node2).length === 2 * entries)
      // This is long enough for many short periods. Long periods pass at least until the next beats.
      await net.run(Math.min(downPeriodMs, 1_000_000) + 2 * broadcastPeriodMs)
      expectSame(primary, node1, node2)
      for (const node of [primary, node1, node2]) {
        expect(node.events('rejected')).toEqual([])
        expect(node.events('node_down')).toEqual([])
      }
      const { id } = node1
      await net.settle(node1.close())
      await net.run(50)
      expect(primary.events('node_down')).toMatchObject([{ payload: [{ node: { id }, reason: 'left' }] }])
    }),
  )
})

describe('O1 (unlike Phoenix)', () => {
  test.each([200, 399])('an idle node stays up with a short downPeriodMs of %d', (downPeriodMs) =>
    simulate({ seed: 8 }, async (net) => {
      const options = { ...PERIODS, maxSilentPeriods: 10, downPeriodMs }
      const nodes = await cluster(3, { net, names: NAMES, ...options })
      await net.run(100 * downPeriodMs)
      for (const node of nodes) expect(node.events('node_down')).toEqual([])
    }),
  )

  test('a node with longer periods is down only after a silence of twice its promise', () =>
    simulate({ seed: 9 }, async (net) => {
      // The slow node promises a beat every 2 s. By its own options, the fast node would take it down after 0.4 s.
      const slowOptions = {
        broadcastPeriodMs: 1_000,
        maxSilentPeriods: 2,
        downPeriodMs: 4_000,
        permdownPeriodMs: 60_000,
      }
      const [fast, slow] = await cluster(2, {
        net,
        names: NAMES,
        ...PERIODS,
        permdownPeriodMs: 60_000,
        syncPeriodMs: 1_000_000,
        each: (index) => (index === 1 ? slowOptions : {}),
      })
      if (fast === undefined || slow === undefined) throw new Error('there must be two nodes')
      await net.run(60_000)
      expect(fast.events('node_down')).toEqual([])
      expect(slow.events('node_down')).toEqual([])

      const silentFrom = net.clock.now()
      slow.stall(60_000)
      await net.run(2_000)
      expect(infoOf(fast, slow.id)?.status).toBe('up')
      await net.until('it is down', 4_000, () => infoOf(fast, slow.id)?.status === 'down')
      // Its last beat was up to 2 s old when it fell silent.
      expect(net.clock.now() - silentFrom).toBeGreaterThan(2_000)
      expect(net.clock.now() - silentFrom).toBeLessThanOrEqual(4_000 + 2 * PERIODS.broadcastPeriodMs)
    }))
})

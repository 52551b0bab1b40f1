import { describe, expect, test } from 'vitest'
import { simulate, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { monitorState, Monitor } from '../../../src/tracker/monitors/monitor.ts'
import type { TrackerOptions } from '../../../src/tracker/options.ts'
import { codeOf } from '../../wire/codes.ts'
import { changes, list, startNode, startNodes, TOPIC } from './cluster.ts'
import { PERIODS } from '../observer.ts'
import { startAlone } from '../stub-transport.ts'

const TOPICS = Array.from({ length: 100 }, (_, index) => `topic-${index}`)

const isObserved = (monitor: Monitor): boolean => monitorState(monitor).isObserved

describe('untrack', () => {
  test('removes only the entry with this topic and key', async () => {
    const { tracker } = await startAlone()
    const monitor = new Monitor()
    tracker.track(monitor, 'topic', 'key', 1)
    tracker.track(monitor, 'other', 'key', 1)
    tracker.untrack(monitor, 'topic', 'key')
    expect(tracker.topics().sort()).toEqual(['$node', 'other'])
    expect(isObserved(monitor)).toBe(true)
    tracker.untrack(monitor, 'other', 'key')
    expect(tracker.topics()).toEqual(['$node'])
    expect(isObserved(monitor)).toBe(false)
    expect(monitor.closed).toBe(false)
  })

  test('removes all entries of a topic in one batch, if there is no key', async () => {
    const { tracker } = await startAlone()
    const monitor = new Monitor()
    for (const key of ['a', 'b', 'c']) tracker.track(monitor, 'topic', key, 1)
    tracker.track(monitor, 'other', 'a', 1)
    const batches: number[] = []
    tracker.on('diff', ({ leaves }) => batches.push(leaves.length))
    tracker.untrack(monitor, 'topic')
    expect(batches).toEqual([3])
    expect(tracker.topics().sort()).toEqual(['$node', 'other'])
  })

  test('removes all entries of the monitor, if there is no topic', async () => {
    const { tracker } = await startAlone()
    const [monitor, another] = [new Monitor(), new Monitor()]
    for (const topic of ['one', 'two', 'three']) {
      tracker.track(monitor, topic, 'key', 1)
      tracker.track(another, topic, 'key', 2)
    }
    tracker.untrack(monitor)
    expect(
      ['one', 'two', 'three'].map((topic) => tracker.getByKey(topic, 'key').map(({ meta }) => meta)),
    ).toEqual([[2], [2], [2]])
    expect([isObserved(monitor), isObserved(another)]).toEqual([false, true])
  })

  test('unlike Phoenix: finds an entry only by its own monitor, topic and key', async () => {
    const { tracker } = await startAlone()
    const monitor = new Monitor()
    tracker.track(monitor, 'topic', 'key', 1)
    for (const [other, topic, key] of [
      [monitor, 'topic', 'other'],
      [monitor, 'other', 'key'],
      [new Monitor(), 'topic', 'key'],
    ] as const) {
      tracker.untrack(other, topic, key)
      expect(codeOf(() => tracker.update(other, topic, key, 2))).toBe('ROLLCALL_NOT_TRACKED')
    }
    expect(tracker.getByKey('topic', 'key')).toMatchObject([{ meta: 1 }])
  })
})

test('a monitor can track each topic and key only once', async () => {
  const { tracker } = await startAlone()
  const [monitor, another] = [new Monitor(), new Monitor()]
  tracker.track(monitor, 'topic', 'key', 1)
  for (const meta of [1, 2]) {
    expect(codeOf(() => tracker.track(monitor, 'topic', 'key', meta))).toBe('ROLLCALL_ALREADY_TRACKED')
  }
  tracker.track(monitor, 'other', 'key', 1)
  tracker.track(monitor, 'topic', 'other', 1)
  tracker.track(another, 'topic', 'key', 1)
  expect(tracker.getByKey('topic', 'key')).toHaveLength(2)
  for (const [topic, key] of [
    ['topic', 'key'],
    ['other', 'key'],
    ['topic', 'other'],
  ] as const) {
    tracker.untrack(monitor, topic, key)
  }
  expect([isObserved(monitor), isObserved(another)]).toEqual([false, true])
  expect(codeOf(() => tracker.track(monitor, 'topic', 'key', 1))).toBe('nothing')
})

// Phoenix runs these tests with pools of 1, 2, 8 and 512 shards. There is no pool here, so they run with both values of
// `flush`.
describe.each<{ flush: NonNullable<TrackerOptions['flush']> }>([{ flush: 'period' }, { flush: 'eager' }])(
  'with flush $flush',
  ({ flush }) => {
    const scenario = (
      name: string,
      run: (net: SimulatedNetwork, primary: SimNode, node1: SimNode) => Promise<void>,
    ) =>
      test(name, () =>
        simulate({ seed: 4 }, async (net) => {
          const [primary, node1] = await startNodes(net, 2, { flush })
          await run(net, primary, node1)
        }),
      )
    const deliver = (net: SimulatedNetwork) => net.run(2 * PERIODS.broadcastPeriodMs)

    scenario('track returns the ref that list shows', async (net, primary, node1) => {
      const ref = primary.tracker.track(new Monitor(), TOPIC, 'key', { name: 'name' })
      await deliver(net)
      for (const node of [primary, node1]) {
        expect(node.tracker.list(TOPIC)).toMatchObject([
          { key: 'key', ref, meta: { name: 'name' }, node: primary.id },
        ])
      }
    })

    scenario(
      '100 topics are listed, and are gone after their entries were removed one by one',
      async (net, primary, node1) => {
        const monitor = new Monitor()
        const refs = TOPICS.map((topic) => primary.tracker.track(monitor, topic, 'key', topic))
        expect(new Set(refs).size).toBe(100)
        await deliver(net)
        for (const node of [primary, node1]) {
          expect(TOPICS.map((topic) => node.tracker.list(topic).map(({ ref, meta }) => [ref, meta]))).toEqual(
            TOPICS.map((topic, index) => [[refs[index], topic]]),
          )
          expect(node.tracker.topics()).toHaveLength(101)
        }
        for (const topic of TOPICS) primary.tracker.untrack(monitor, topic, 'key')
        await deliver(net)
        for (const node of [primary, node1]) expect(node.tracker.topics()).toEqual(['$node'])
      },
    )

    scenario('removing 100 entries at once causes one diff', async (net, primary, node1) => {
      const monitor = new Monitor()
      for (const topic of TOPICS) primary.tracker.track(monitor, topic, 'key', topic)
      await deliver(net)
      primary.forgetEvents()
      node1.forgetEvents()
      primary.tracker.untrack(monitor)
      await deliver(net)
      for (const node of [primary, node1]) {
        expect(node.tracker.topics()).toEqual(['$node'])
        expect(node.events('diff').map(({ payload: [{ leaves }] }) => leaves.length)).toEqual([100])
      }
    })

    scenario(
      'unlike Phoenix: an update keeps the ref, raises the version, and accepts a meta or a function',
      async (net, primary, node1) => {
        const monitor = new Monitor()
        const ref = primary.tracker.track(monitor, TOPIC, 'key', { count: 1 })
        const versions: (number | undefined)[] = []
        const noteVersion = () => versions.push(primary.tracker.getByKey(TOPIC, 'key')[0]?.version)
        noteVersion()
        expect(primary.tracker.update(monitor, TOPIC, 'key', { count: 2 })).toBe(ref)
        noteVersion()
        expect(
          primary.tracker.update(monitor, TOPIC, 'key', (meta) => ({
            count: (meta as { count: number }).count + 1,
          })),
        ).toBe(ref)
        noteVersion()
        expect(versions).toEqual([ref, ref + 1, ref + 2])
        await deliver(net)
        for (const node of [primary, node1]) {
          expect(node.tracker.getByKey(TOPIC, 'key')).toMatchObject([
            { ref, version: ref + 2, meta: { count: 3 } },
          ])
        }
      },
    )

    scenario('a node that restarts after a close has no entries', async (net, primary, node1) => {
      const monitor = new Monitor()
      node1.tracker.track(monitor, TOPIC, 'key', 1)
      await deliver(net)
      const { tracker } = node1
      await net.settle(node1.close())
      expect([tracker.closed, monitor.closed, isObserved(monitor)]).toEqual([true, false, false])
      await node1.restart()
      expect(list(node1)).toEqual([])
      await net.until('the nodes see each other again', 2_000, () => primary.tracker.nodes().length === 2)
      await deliver(net)
      expect([list(primary), list(node1)]).toEqual([[], []])
      expect(changes(primary)).toEqual(['+key', '-key (left)'])
      // The monitor is still open, and can be used with the new tracker.
      node1.tracker.track(monitor, TOPIC, 'key', 2)
      await deliver(net)
      expect(list(primary)).toEqual(['key'])
    })
  },
)

describe('two trackers in one process', () => {
  test('can share a monitor, and a tracker that closes removes only its own entry', () =>
    simulate({ seed: 5 }, async (net) => {
      const [primary, node1] = await startNodes(net, 2)
      const monitor = new Monitor()
      primary.tracker.track(monitor, TOPIC, 'shared', 'primary')
      node1.tracker.track(monitor, TOPIC, 'shared', 'node1')
      await net.run(2 * PERIODS.broadcastPeriodMs)
      const metas = () => primary.tracker.getByKey(TOPIC, 'shared').map(({ meta }) => meta)
      expect(metas()).toEqual(['primary', 'node1'])
      await net.settle(node1.close())
      await net.run(50)
      expect(metas()).toEqual(['primary'])
      expect([monitor.closed, isObserved(monitor)]).toEqual([false, true])
      monitor.close()
      expect(metas()).toEqual([])
    }))

  test('can close at the same time, and their entries disappear', () =>
    simulate({ seed: 6 }, async (net) => {
      const [primary, node1, node2] = await startNodes(net, 3)
      for (const node of [primary, node1]) node.tracker.track(new Monitor(), TOPIC, node.name, 1)
      await net.run(2 * PERIODS.broadcastPeriodMs)
      await net.settle(Promise.all([primary.close(), node1.close()]), 2_000)
      await net.run(50)
      expect(changes(node2).slice(2).sort()).toEqual(['-node1 (left)', '-primary (left)'])
      const again = await startNode(net, 'node3')
      await net.run(PERIODS.broadcastPeriodMs)
      expect(list(again)).toEqual([])
    }))
})

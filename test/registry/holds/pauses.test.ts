import { expect, test } from 'vitest'
import { cluster, simulate } from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { ask, DOCS, keyLogs, keysOf, reasonOf, routeOf, take, TOLD_MS, withFleet, work } from './fleet.ts'

const SHAPES = [2, 3, 12]
  .slice(0, effort(3, 2))
  .flatMap((count) => [1, 2, 3].map((seed) => ({ count, seed })))

test.each(SHAPES)(
  'a holder that wakes among $count nodes evicts no successor, seed $seed',
  ({ count, seed }) =>
    simulate({ seed, realistic: true }, async (net) => {
      const nodes = await cluster(count, { net, formWithinMs: 60_000, logger: false })
      for (const node of nodes) node.registry.register(DOCS)
      await net.run(5_000)
      const open = nodes.map((node) => work(node, ['job'], {}, 20_000))
      await net.run(10_000)
      const at = open.findIndex(({ size }) => size > 0)
      const stale = open[at].get('job')!.signal
      nodes[at].stall(60_000)
      await net.run(59_000)
      const next = open.findIndex(({ size }, each) => size > 0 && each !== at)
      await net.run(18_000)
      expect([stale.aborted, open[at].size, open[next].get('job')!.signal.aborted]).toEqual([true, 1, false])
      expect(nodes.map((node) => routeOf(node, 'job'))).toEqual(nodes.map(() => nodes[next].id))
    }),
)

test('a node that returns evicts nobody with a claim whose mark is still on its way', () =>
  withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
    const stale = await take(b, keysOf(b)[0])
    net.isolate(b)
    await net.run(40_000)
    const successor = await take(a, stale.key)
    a.tracker.once('node_up', () => instanceOf(b).setState('unready'))
    net.heal()
    await net.run(40_000)
    expect([stale.signal.aborted, successor.signal.aborted]).toEqual([true, false])
  }))

test.each([
  [2, 40_000, true],
  [3, 40_000, true],
  [2, 10_000, false],
  [3, 10_000, false],
  [1, 40_000, true],
])(
  'with %i instances, the signal after a block of %i ms is aborted at once: %s',
  (count, blockMs, aborts) => {
    const { lines, logger } = keyLogs()
    return withFleet(
      count,
      async ({ net, nodes: [a], join }) => {
        await join('caller')
        const [hold, other, released] = await Promise.all(
          keysOf(a)
            .slice(0, 3)
            .map((key) => a.registry.hold(DOCS, key)),
        )
        const kept = other.signal
        released.release()
        let seen: boolean[] = []
        // This timer is the first that runs after the block.
        a.clock.setTimer(() => (seen = [hold.signal.aborted, released.signal.aborted]), 0)
        a.stall(blockMs)
        await net.run(blockMs + TOLD_MS)
        expect([...seen, kept.aborted]).toEqual([aborts, false, aborts])
        expect(
          lines.some((line) => line.includes('gives up the keys of "Docs": this process was paused')),
        ).toBe(aborts)
        if (aborts) expect(reasonOf(hold).message).toContain('this process was paused')
      },
      { logger },
    )
  },
)

test('a short block that ends a time without news aborts the signal at once', () =>
  withFleet(3, async ({ net, nodes: [a] }) => {
    const hold = await take(a, keysOf(a)[0])
    net.isolate(a)
    await net.run(5_000)
    let seen = false
    a.clock.setTimer(() => (seen = hold.signal.aborted), 0)
    const requests: ReturnType<typeof ask>[] = []
    a.clock.setTimer(() => requests.push(ask(a, keysOf(a)[1])), 0)
    a.stall(12_000)
    await net.run(12_000 + TOLD_MS)
    expect([seen, requests[0].state]).toEqual([true, 'ROLLCALL_NOT_OWNER'])
    expect(reasonOf(hold).message).toContain('heard only 1 of 3 nodes')
  }))

test.each([0, 40_000])(
  'a process that blocks for 3 s again and again gets its keys, after a pause of %i ms',
  (pauseMs) =>
    withFleet(3, async ({ net, nodes: [a] }) => {
      const keys = keysOf(a, 'busy ').slice(0, 12)
      a.stall(pauseMs)
      await net.run(pauseMs + 50)
      const requests = []
      for (const key of keys) {
        a.stall(3_000)
        await net.run(3_001)
        requests.push(ask(a, key, { wait: true }))
        await net.run(100)
      }
      expect(requests.map(({ state }) => state)).toEqual(keys.map(() => 'held'))
      expect(requests.slice(pauseMs === 0 ? 0 : 6).filter(({ tookMs }) => tookMs > 100)).toEqual([])
    }),
)

test('a node that is alone keeps its holds through any pause', () =>
  withFleet(1, async ({ net, nodes: [a] }) => {
    const hold = await take(a, 'k')
    a.stall(60_000)
    await net.run(65_000)
    expect(hold.signal.aborted).toBe(false)
  }))

test('the only holder evicts nobody who has replaced it during its pause', () =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    const b = await join('b')
    const { signal } = await take(a, 'k')
    a.stall(60_000)
    await net.run(40_000)
    b.registry.register(DOCS)
    const successor = await take(b, 'k')
    await net.run(60_000)
    expect([signal.aborted, successor.signal.aborted]).toEqual([true, false])
  }))

test('a drain writes no claim again, and an instance that is ready again marks those that were told to end', () =>
  withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
    const { key } = await take(b, keysOf(b)[0])
    const claim = () => a.tracker.getByKey('$hold', key)[0]?.meta
    instanceOf(b).update({ weight: 0, state: 'unready' })
    await net.run(TOLD_MS)
    expect(claim()).not.toHaveProperty('ending')
    instanceOf(b).update({ state: 'ready' })
    await net.run(TOLD_MS)
    expect([claim(), routeOf(a, key)]).toMatchObject([{ ending: true }, a.id])
  }))

import { describe, expect, test } from 'vitest'
import { Table } from '../../core/life/table.ts'
import type { SignOfLife } from '../../../src/core/liveness.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { createTracker, type Tracker } from '../../../src/tracker/tracker.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { StubTransport } from '../stub-transport.ts'

const sign = (beat: number, heardAt: number): SignOfLife => ({
  incarnation: 1,
  beat,
  promiseMs: 1,
  heardAt,
  direct: true,
})

/** A membership in which `b` is up since time 0. */
function withPeer(): Table {
  const membership = new Table({ downPeriodMs: 5, permdownPeriodMs: 10, maxNodes: 10 })
  membership.receiveSign('b', sign(1, 0), 0)
  membership.markUp('b', { incarnation: 1, version: 0 }, 0)
  return membership
}

describe('incarnations', () => {
  const startTracker = (clock: VirtualClock, seed: number, id = 'same') =>
    createTracker({ transport: new StubTransport(id), clock, random: new SeededRandom(seed), name: 'n1' })
  const incarnation = (tracker: Tracker): number => tracker.nodes()[0]?.incarnation ?? 0

  test('processes with one id that start in the same ms have different incarnations', async () => {
    const clock = new VirtualClock()
    const trackers = await Promise.all([1, 2, 3].map((seed) => startTracker(clock, seed)))
    expect(new Set(trackers.map(incarnation)).size).toBe(3)
  })

  test('a process that starts later has a higher incarnation, whatever its random part is', async () => {
    const clock = new VirtualClock()
    const later = new VirtualClock()
    const first = await createTracker({
      transport: new StubTransport(),
      clock,
      random: { next: () => 1 - Number.EPSILON },
    })
    await later.advance(1)
    const second = await createTracker({
      transport: new StubTransport(),
      clock: later,
      random: { next: () => 0 },
    })
    expect(incarnation(second)).toBeGreaterThan(incarnation(first))
    expect(Number.isSafeInteger(incarnation(second))).toBe(true)
  })

  test('unlike Phoenix: two nodes can have one name, because only the id identifies them', async () => {
    const clock = new VirtualClock()
    const [one, other] = [await startTracker(clock, 1, 'id-1'), await startTracker(clock, 2, 'id-2')]
    expect([one, other].map(({ id, name }) => [id, name])).toEqual([
      ['id-1', 'n1'],
      ['id-2', 'n1'],
    ])
    expect(one.nodes()).toMatchObject([{ id: 'id-1', name: 'n1', self: true, status: 'up' }])
  })
})

describe('a node', () => {
  test('comes up again after a heartbeat and an answer, and keeps its incarnation', () => {
    const membership = withPeer()
    const was = membership.get('b')
    membership.receiveSign('b', sign(2, 3), 3)
    expect(membership.get('b')).toEqual({ ...was, lastBeat: { ...was?.lastBeat, beat: 2, heardAt: 3 } })
    expect(membership.verdicts(9).down).toEqual(['b'])
    expect(membership.get('b')?.status).toBe('down')
    membership.receiveSign('b', sign(3, 9), 9)
    membership.answer('b', 9)
    expect(membership.markUp('b', { incarnation: 1, version: 0 }, 9)).toBe(true)
    expect(membership.get('b')).toEqual({
      ...was,
      lastBeat: { ...was?.lastBeat, beat: 3, heardAt: 9 },
      life: { is: 'up', upAt: 9 },
      answeredAt: 9,
    })
  })

  test('is down after downPeriodMs, and still known', () => {
    const membership = withPeer()
    expect(membership.verdicts(6)).toEqual({ down: ['b'], purged: [] })
    expect(membership.get('b')).toMatchObject({ status: 'down', lastBeat: { heardAt: 0, beat: 1 } })
    expect(membership.size).toBe(1)
  })

  test('is purged after permdownPeriodMs', () => {
    const membership = withPeer()
    membership.verdicts(6)
    expect(membership.verdicts(11)).toMatchObject({ down: [], purged: [{ node: 'b' }] })
    expect(membership.get('b')).toBeUndefined()
    expect(membership.size).toBe(0)
  })

  test('is unchanged if it was just heard', () => {
    const membership = withPeer()
    const was = membership.get('b')
    expect(membership.verdicts(0)).toEqual({ down: [], purged: [] })
    expect(membership.get('b')).toBe(was)
  })
})

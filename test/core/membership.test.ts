import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { updateLastBeat, type SignOfLife } from '../../src/core/liveness.ts'
import { deadlines } from '../../src/core/life/deadlines.ts'
import { reasonOf } from '../../src/core/life/member.ts'
import type { MembershipLimits } from '../../src/core/membership.ts'
import { RetiredTable } from '../../src/core/retired.ts'
import { effort } from '../support/effort.ts'
import { Table } from './life/table.ts'

const LIMITS: MembershipLimits = { downPeriodMs: 30, permdownPeriodMs: 100, maxNodes: 4 }
const sign = (beat: number, heardAt: number, extra: Partial<SignOfLife> = {}): SignOfLife => ({
  incarnation: 1,
  beat,
  promiseMs: 10,
  heardAt,
  direct: false,
  ...extra,
})
const HEAD = { incarnation: 1, version: 3 }

/** A membership in which `b` came up at 0 with beat 1. */
function withMember(limits: Partial<MembershipLimits> = {}): Table {
  const membership = new Table({ ...LIMITS, ...limits })
  expect(membership.receiveSign('b', sign(1, 0), 0)).toEqual({ kind: 'new' })
  expect(membership.markUp('b', HEAD, 0)).toBe(true)
  return membership
}

describe('verdicts by silence', () => {
  test.each([
    [0, 10, 'up'],
    [30, 10, 'up'],
    [30.1, 10, 'down'],
    [100, 10, 'down'],
    [100.1, 10, 'purge'],
    // A promise of 20 ms allows a silence of 40 ms. No promise delays the purge.
    [40, 20, 'up'],
    [40.1, 20, 'down'],
    [100, 1e9, 'up'],
    [100.1, 1e9, 'purge'],
  ])('silent for %d ms after a promise of %d: %s', (silentMs, promiseMs, verdict) => {
    const membership = withMember()
    membership.receiveSign('b', sign(2, 0, { promiseMs }), 0)
    membership.verdicts(silentMs)
    expect(membership.get('b')?.status ?? 'purge').toBe(verdict)
  })
})

test('the count of recent deaths follows a death, the time and the purge', () => {
  const membership = withMember()
  expect(membership.countDeadSince(0)).toBe(0)
  membership.markDead('b', 'refused', 5)
  expect([0, 4, 5, 4].map((at) => membership.countDeadSince(at))).toEqual([1, 1, 0, 1])
  membership.verdicts(200)
  expect(membership.countDeadSince(4)).toBe(0)
})

test('the first beat creates a member, a newer one restarts its silence, a repeated one does not', () => {
  const membership = withMember()
  expect(membership.receiveSign('b', sign(1, 9), 9)).toEqual({ kind: 'unchanged' })
  expect(membership.get('b')?.lastBeat.heardAt).toBe(0)
  expect(membership.receiveSign('b', sign(2, 9), 9)).toEqual({ kind: 'newer' })
  expect(membership.get('b')?.lastBeat).toMatchObject({ beat: 2, heardAt: 9 })
})

test('heardAt never goes back and is never in the future', async () => {
  await fc.assert(
    fc.property(fc.array(fc.record({ beat: fc.nat(9), at: fc.nat(50), direct: fc.boolean() })), (signs) => {
      let last = updateLastBeat(undefined, sign(1, 0), 0)
      for (const { beat, at, direct } of signs) {
        const next = updateLastBeat(last, sign(beat, at, { direct }), 25)
        expect(next.heardAt).toBeGreaterThanOrEqual(last.heardAt)
        expect(next.heardAt).toBeLessThanOrEqual(25)
        expect(next.beat).toBeGreaterThanOrEqual(last.beat)
        if (!direct && beat <= last.beat) expect(next).toBe(last)
        last = next
      }
    }),
  )
})

test('a probe message keeps a node up, but does not bring it back and is not a beat', () => {
  const membership = withMember()
  membership.tell('b', { is: 'heardDirectly' }, 25)
  expect(membership.get('b')?.lastBeat).toMatchObject({ beat: 1, heardAt: 25 })
  expect(membership.verdicts(55).down).toEqual([])
  expect(membership.verdicts(55.1).down).toEqual(['b'])
  membership.tell('b', { is: 'heardDirectly' }, 60)
  membership.tell('nobody', { is: 'heardDirectly' }, 60)
  expect(membership.markUp('b', HEAD, 60)).toBe(false)
  expect(membership.get('b')).toMatchObject({ status: 'down', lastBeat: { heardAt: 25 } })
  expect(membership.size).toBe(1)
})

test('a silent node goes down once and is purged once, each after its period', () => {
  const membership = withMember()
  expect(membership.verdicts(30)).toEqual({ down: [], purged: [] })
  expect(membership.verdicts(31).down).toEqual(['b'])
  expect(membership.get('b')).toMatchObject({ status: 'down', life: { reason: 'silent' } })
  expect(membership.verdicts(32)).toEqual({ down: [], purged: [] })
  expect(membership.verdicts(101).purged.map((member) => member.node)).toEqual(['b'])
  expect(membership.verdicts(102)).toEqual({ down: [], purged: [] })
  expect(membership.size).toBe(0)
})

test('a silence longer than permdownPeriodMs gives a down and a purge in one tick', () => {
  const verdicts = withMember().verdicts(500)
  expect(verdicts.down).toEqual(['b'])
  expect(verdicts.purged).toHaveLength(1)
})

/** The verdicts about all members. Unlike `judge`, it remembers nothing, and visits each of them. */
function verdictsOf(membership: Table, now: number) {
  const judged = [...membership.all()].map((member) => {
    const { downAt, purgeAt } = deadlines(member, membership.around)
    return { node: member.node, isPurged: now > purgeAt, isDown: member.status === 'up' && now > downAt }
  })
  return {
    down: judged.filter(({ isDown }) => isDown).map(({ node }) => node),
    purged: judged.filter(({ isPurged }) => isPurged).map(({ node }) => node),
  }
}

const STEPS: Record<string, (membership: Table, node: string, now: number, beat: number) => void> = {
  beat: (membership, node, now, beat) => membership.receiveSign(node, sign(beat, now), now),
  lateBeat: (membership, node, now, beat) => membership.receiveSign(node, sign(beat, now - 25), now),
  longPromise: (membership, node, now, beat) =>
    membership.receiveSign(node, sign(beat, now, { promiseMs: 40 }), now),
  restart: (membership, node, now, beat) =>
    membership.receiveSign(node, sign(beat, now, { incarnation: beat }), now),
  up: (membership, node, now) => {
    const incarnation = membership.get(node)?.lastBeat.incarnation ?? 0
    membership.markUp(node, { incarnation, version: 0 }, now)
  },
  touch: (membership, node, now) => membership.tell(node, { is: 'heardDirectly' }, now),
  age: (membership, node, now) => membership.tell(node, { is: 'lived', at: now, via: 'c' }, now),
  refuse: (membership, node, now) => membership.markDead(node, 'refused', now),
  answer: (membership, node, now) => membership.answer(node, now),
  forget: (membership, node) => membership.tell(node, { is: 'removed', reason: 'silent' }, 0),
}

test('judge finds the same nodes as a visit of all members, and the counts are right, after any steps', async () => {
  // Nodes must often come up, so that many of them can go down.
  const name = fc.constantFrom('beat', 'beat', 'up', 'up', 'up', ...Object.keys(STEPS))
  const step = fc.record({
    names: fc.array(name, { maxLength: 4 }),
    node: fc.constantFrom('b', 'c', 'd'),
    afterMs: fc.constantFrom(0, 0.1, 1, 5, 15, 29.9, 30, 31, 70),
  })
  const steps = fc.array(step, { maxLength: 40, size: 'max' })
  let downs = 0
  await fc.assert(
    fc.property(steps, fc.constantFrom(1, 2, Infinity), (steps, limit) => {
      const membership = new Table(LIMITS)
      let now = 0
      for (const [index, { names, node, afterMs }] of steps.entries()) {
        now += afterMs
        for (const name of names) STEPS[name]?.(membership, node, now, index + 1)
        const expected = verdictsOf(membership, now)
        const { down, purged } = membership.verdicts(now, limit)
        expect({ down, purged: purged.map((member) => member.node) }).toEqual(expected)
        downs += expected.down.length
        const members = [...membership.all()]
        expect([membership.upCount, membership.counts.silent]).toEqual([
          members.filter(({ status }) => status === 'up').length,
          members.filter((member) => member.status !== 'up' && reasonOf(member) === 'silent').length,
        ])
      }
    }),
    { numRuns: effort(1_000, 200) },
  )
  expect(downs).toBeGreaterThan(50)
})

describe('markUp', () => {
  test('needs the latest known version of the same incarnation', () => {
    const membership = new Table(LIMITS)
    membership.receiveSign('b', sign(1, 0), 0)
    membership.noteVersion('b', 1, 7)
    expect(membership.markUp('b', undefined, 0)).toBe(false)
    expect(membership.markUp('b', { incarnation: 1, version: 6 }, 0)).toBe(false)
    expect(membership.markUp('b', { incarnation: 2, version: 7 }, 0)).toBe(false)
    expect(membership.markUp('b', { incarnation: 1, version: 7 }, 0)).toBe(true)
    expect(membership.markUp('b', { incarnation: 1, version: 7 }, 0)).toBe(false)
    expect(membership.upCount).toBe(1)
  })

  test('noteVersion ignores lower versions and other incarnations', () => {
    const membership = withMember()
    membership.noteVersion('b', 1, 7)
    membership.noteVersion('b', 1, 5)
    membership.noteVersion('b', 2, 99)
    expect(membership.get('b')?.latest).toBe(7)
  })

  test('rejects a node that was last heard too long ago', () => {
    const membership = new Table(LIMITS)
    membership.receiveSign('b', sign(1, 0), 31)
    expect(membership.markUp('b', HEAD, 31)).toBe(false)
  })
})

describe('after proof of death', () => {
  test('no beat brings a node back, however late and direct it is', () => {
    const membership = withMember()
    expect(membership.markDead('b', 'refused', 10)).toBe(true)
    expect(membership.markDead('b', 'refused', 10)).toBe(false)
    expect(membership.get('b')).toMatchObject({ status: 'down', life: { reason: 'refused' } })
    membership.receiveSign('b', sign(2, 80, { direct: true }), 80)
    expect(membership.markUp('b', HEAD, 80)).toBe(false)
    membership.answer('b', 80)
    expect(membership.markUp('b', HEAD, 80)).toBe(true)
    expect(membership.get('b')).toMatchObject({ status: 'up', life: { is: 'up' } })
  })

  test('the proof replaces the reason silent, but no other reason', () => {
    for (const reason of ['refused', 'replaced'] as const) {
      const membership = withMember()
      membership.verdicts(31)
      expect(reasonOf(membership.get('b')!)).toBe('silent')
      expect(membership.markDead('b', reason, 40)).toBe(false)
      expect(membership.get('b')).toMatchObject({ status: 'down', life: { reason } })
      expect(membership.countSilent(40)).toEqual({ known: 0, silent: 0 })
      membership.markDead('b', 'refused', 41)
      membership.markDead('b', 'replaced', 41)
      expect(reasonOf(membership.get('b')!)).toBe(reason)
    }
  })

  test('a new incarnation can come up at once', () => {
    const membership = withMember()
    membership.markDead('b', 'refused', 10)
    const result = membership.receiveSign('b', sign(1, 11, { incarnation: 2 }), 11)
    expect(result).toMatchObject({ kind: 'restarted', was: { status: 'down' } })
    expect(membership.markUp('b', { incarnation: 2, version: 0 }, 11)).toBe(true)
    expect(membership.receiveSign('b', sign(99, 12), 12)).toEqual({ kind: 'outdated' })
  })
})

describe('J4: old incarnations do not come back', () => {
  test('a node goes down only once, even if leave, refuse and purge come twice and in any order', () => {
    const orders = [
      ['leave', 'refuse', 'judge'],
      ['refuse', 'leave', 'judge'],
      ['judge', 'leave', 'leave'],
      ['refuse', 'judge', 'leave'],
    ] as const
    for (const order of orders) {
      const membership = withMember()
      const ups: boolean[] = []
      for (const step of [...order, ...order]) {
        const was = membership.get('b')?.status === 'up'
        if (step === 'leave') membership.markLeft('b', 1)
        else if (step === 'refuse') membership.markDead('b', 'refused', 1)
        else membership.verdicts(500)
        ups.push(was && membership.get('b')?.status !== 'up')
      }
      expect(ups.filter(Boolean)).toHaveLength(1)
      expect(membership.size).toBe(0)
      expect(membership.upCount).toBe(0)
    }
  })

  test('after a leave, only a higher incarnation is accepted', () => {
    const membership = withMember()
    expect(membership.markLeft('b', 1)).toMatchObject({ node: 'b', status: 'up' })
    expect(membership.markLeft('b', 1)).toBeUndefined()
    expect(membership.hasLeft('b', 1)).toBe(true)
    expect(membership.receiveSign('b', sign(1e9, 5), 5)).toEqual({ kind: 'outdated' })
    expect(membership.receiveSign('b', sign(1, 5, { incarnation: 2 }), 5)).toEqual({ kind: 'new' })
    expect(membership.markLeft('b', 1)).toBeUndefined()
    expect(membership.get('b')?.lastBeat.incarnation).toBe(2)
  })

  test('the leave of an unknown node is remembered', () => {
    const membership = new Table(LIMITS)
    expect(membership.markLeft('b', 1)).toBeUndefined()
    expect(membership.receiveSign('b', sign(1, 0), 0)).toEqual({ kind: 'outdated' })
  })

  test('after a purge, an old beat does not bring the node back, a newer one does', () => {
    const membership = withMember()
    membership.receiveSign('b', sign(5, 1), 1)
    membership.verdicts(200)
    expect(membership.receiveSign('b', sign(5, 200), 200)).toEqual({ kind: 'outdated' })
    // This beat is newer, but it was heard very long ago. The peer that reports it should have purged the node, too.
    expect(membership.receiveSign('b', sign(6, 99), 200)).toEqual({ kind: 'outdated' })
    expect(membership.receiveSign('b', sign(6, 199), 200)).toEqual({ kind: 'new' })
    expect(membership.retiredCount).toBe(0)
  })

  test('J2: a purged node comes back only with all writes that were known', () => {
    const membership = withMember()
    membership.noteVersion('b', 1, 7)
    membership.verdicts(200)
    membership.receiveSign('b', sign(6, 199), 200)
    membership.answer('b', 200)
    expect(membership.markUp('b', { incarnation: 1, version: 6 }, 200)).toBe(false)
    expect(membership.markUp('b', { incarnation: 1, version: 7 }, 200)).toBe(true)
  })

  test('the table of retired nodes is bounded and drops the oldest first', () => {
    const table = new RetiredTable(3, () => true)
    for (const node of ['a', 'b', 'c', 'a', 'd']) table.add(node, { incarnation: 1, version: 1, beat: 1 })
    expect(table.size).toBe(3)
    expect(['a', 'b', 'c', 'd'].map((node) => table.get(node) !== undefined)).toEqual([
      true,
      false,
      true,
      true,
    ])
  })
})

test('there are at most maxNodes members; a leave makes room for another', () => {
  const membership = new Table(LIMITS)
  for (const node of ['b', 'c', 'd', 'e']) membership.receiveSign(node, sign(1, 0), 0)
  expect(membership.receiveSign('f', sign(1, 0), 0)).toEqual({ kind: 'full' })
  membership.markLeft('c', 1)
  expect(membership.receiveSign('f', sign(1, 0), 0)).toEqual({ kind: 'new' })
})

test('a pause of this node is left out of a silence, and is no sign of life', () => {
  const membership = withMember()
  membership.pause = { from: 20, to: 520 }
  expect(membership.verdicts(530)).toEqual({ down: [], purged: [] })
  expect(membership.get('b')?.lastBeat.heardAt).toBe(0)
  expect(membership.verdicts(531).down).toEqual(['b'])
  expect(membership.verdicts(600).purged).toEqual([])
  expect(membership.verdicts(601).purged).toHaveLength(1)
})

test('countSilent counts the nodes that fell silent lately', () => {
  const membership = withMember({ maxNodes: 10, permdownPeriodMs: 1_000 })
  membership.receiveSign('c', sign(1, 0), 0)
  membership.markUp('c', HEAD, 0)
  membership.verdicts(31)
  expect(membership.countSilent(31)).toEqual({ known: 2, silent: 2 })
  expect(membership.countSilent(61)).toEqual({ known: 0, silent: 0 })
  expect(membership.countSilent(31, (node) => node === 'b')).toEqual({ known: 1, silent: 1 })
  membership.receiveSign('c', sign(2, 62), 62)
  membership.answer('c', 62)
  membership.markUp('c', HEAD, 62)
  expect(membership.countSilent(31).silent).toBe(1)
})

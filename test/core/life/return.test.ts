import { describe, expect, test } from 'vitest'
import type { Member } from '../../../src/core/life/member.ts'
import { dueAt } from '../../../src/core/life/deadlines.ts'
import {
  AROUND,
  CONNECTED,
  counts,
  DEAD,
  doubted,
  DOWN,
  DOWN_AT,
  DOWN_MS,
  heard,
  NOW,
  RETURNING,
  tell,
} from './cases.ts'

const DELIVERED = { is: 'delivered', via: 'c' } as const
const answer = (askedAt: number) => ({ is: 'answered', askedAt, syncWith: 'c' }) as const
const asked = (member: Member, lastAt: number, more = {}) =>
  doubted(member, {
    questions: { lastAt, openUntil: lastAt + 700, isRepeat: false, ...more },
  })

describe.each([
  ['down', DOWN],
  ['dead', DEAD],
])('a node that is %s', (state, member) => {
  const beating = heard(member, NOW)
  const large = counts({ all: 20 })

  test('is pinged through the neighbour that delivers its beat, and stays hidden', () => {
    const { outcome, effects } = tell(beating, DELIVERED, large)
    expect([outcome, effects]).toEqual([
      `${state}: pingThrough`,
      [{ do: 'pingThrough', via: 'c', answer: answer(NOW) }],
    ])
  })

  test('returns only by an answer to a question from after it went down', () => {
    expect([DOWN_AT - 1, DOWN_AT].map((at) => tell(beating, answer(at)).outcome)).toEqual([
      `${state}:`,
      'returning: sync',
    ])
  })

  test('is not asked again while an answer may be on its way, unless it syncs itself', () => {
    const after = (ms: number) => tell(asked(beating, NOW - ms), DELIVERED, large).outcome
    expect([after(699), after(700)]).toEqual([`${state}:`, `${state}: pingThrough`])
    expect(tell(asked(beating, NOW), { is: 'offered', via: 'b' }).effects).toMatchObject([
      { via: 'b', answer: { syncWith: undefined } },
    ])
  })

  test('is challenged a second time, and a third time only after another beat', () => {
    const first = asked(heard(member, NOW - 700), NOW - 700)
    expect(dueAt(first, AROUND)).toBe(NOW)
    const second = tell(first, { is: 'time' })
    expect(second.outcome).toBe(`${state}: challenge`)
    expect(dueAt(second.member, AROUND)).toBeGreaterThan(NOW + DOWN_MS)
    expect(dueAt(heard(second.member, NOW + 1), AROUND)).toBe(NOW + 700)
  })
})

test('a node that has answered stays hidden if it is not complete, or was not heard lately', () => {
  expect(tell({ ...RETURNING, latest: 1 }, { is: 'admitted' }).outcome).toBe('returning:')
  expect(tell(heard(DOWN, NOW - DOWN_MS - 1), answer(NOW)).outcome).toBe('down:')
})

test('a node that falls silent again after its answer must answer anew', () => {
  const { member } = tell(heard(RETURNING, NOW - DOWN_MS - 1), { is: 'time' })
  expect(tell(heard(member, NOW), answer(NOW - 1)).outcome).toBe('down:')
})

test('in a small cluster, a dead node that beats is also dialled', () => {
  expect([DEAD, DOWN].map((member) => tell(heard(member, NOW), DELIVERED).outcome)).toEqual([
    'dead: pingThrough dial',
    'down: pingThrough',
  ])
})

test('after an accepted dial, only the head of the node itself brings it up, because a later process may have its id', () => {
  const { member } = tell(DEAD, { is: 'dialled', found: 'alive', purpose: 'return' })
  const offered = (via: string, around = {}) => tell(member, { is: 'offered', via }, around).outcome
  expect([offered('b', CONNECTED), offered('c', CONNECTED), offered('c')]).toEqual([
    'returning: admit',
    'returning: pingThrough',
    'down: dial',
  ])
})

describe('after an accepted dial, a slow connection to the node does not hide it', () => {
  const { member } = tell(DEAD, { is: 'dialled', found: 'alive', purpose: 'return' })
  const OFFERED = { is: 'offered', via: 'c' } as const

  test.each([DELIVERED, OFFERED])('a neighbour that has $is news of it is asked, once at a time', (news) => {
    const first = tell(member, news, CONNECTED)
    const asks = ({ effects }: typeof first) => effects.filter((effect) => effect.do === 'pingThrough')
    expect(asks(first)).toEqual([{ do: 'pingThrough', via: 'c', answer: answer(NOW) }])
    expect(asks(tell(first.member, news, CONNECTED))).toEqual([])
    const answered = tell(first.member, answer(NOW), CONNECTED).member
    expect(tell(answered, OFFERED, CONNECTED).outcome).toBe('returning: admit')
  })

  test('once it has offered its own head, any peer may bring its entries', () => {
    const shown = tell(member, { is: 'offered', via: 'b' }, CONNECTED).member
    expect(tell(shown, OFFERED, CONNECTED).outcome).toBe('returning: admit')
  })
})

test.each([
  ['none of its entries', undefined],
  ['only the entries of its earlier life', { incarnation: 0, version: 9 }],
])('a node that has answered stays hidden if the replica has %s', (_, head) => {
  expect(tell(RETURNING, { is: 'admitted' }).member.life.is).toBe('up')
  expect(tell(RETURNING, { is: 'admitted' }, { held: () => head }).outcome).toBe('returning:')
})

test('a node that has answered is synced with the neighbour that delivers its beat, unless it is to send its own head and can', () => {
  const own = tell(DEAD, { is: 'dialled', found: 'alive', purpose: 'return' }).member
  const peerOf = (member: Member, around: object) =>
    tell(member, DELIVERED, around).effects.find((effect) => effect.do === 'sync').via
  expect([peerOf(own, CONNECTED), peerOf(own, {}), peerOf(RETURNING, CONNECTED)]).toEqual(['b', 'c', 'c'])
})

test('in a large cluster, an offer causes a dial of a silent node, but not of one that has refused', () => {
  const offered = (member: Member) => tell(member, { is: 'offered', via: 'c' }, counts({ all: 8 })).effects
  expect(offered(DEAD)).toEqual([{ do: 'hint', kind: 'late', pauseMs: DOWN_MS }])
  expect(offered(DOWN)).toMatchObject([{ do: 'dial' }])
})

test('in a small cluster, an offer also causes a dial of a node that has refused', () => {
  expect(tell(DEAD, { is: 'offered', via: 'c' }, counts({ all: 7 })).effects).toMatchObject([{ do: 'dial' }])
})

test('a beat from before the last question causes no further one', () => {
  const after = (heardAt: number) => tell(asked(heard(DOWN, heardAt), NOW - 700), DELIVERED).outcome
  expect([after(NOW - 700), after(NOW - 699)]).toEqual(['down:', 'down: pingThrough'])
})

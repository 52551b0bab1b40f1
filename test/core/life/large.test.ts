import { describe, expect, test } from 'vitest'
import type { Member } from '../../../src/core/life/member.ts'
import { deadlines, dueAt } from '../../../src/core/life/deadlines.ts'
import { aged, AROUND, CONNECTED, counts, DEAD, doubted, DOWN, DOWN_AT, DOWN_MS } from './cases.ts'
import { heard, NOW, SUSPECTED, tell, UP } from './cases.ts'

const LARGE = counts({ all: 40, up: 40 })
const TIME = { is: 'time' } as const
/** Its last heartbeat is 20 s old, and allows 50 s. */
const RARE: Member = {
  ...UP,
  downPeriodMs: DOWN_MS,
  lastBeat: { ...UP.lastBeat, promiseMs: 25_000, heardAt: NOW - 20_000 },
}

describe('a node with rare heartbeats', () => {
  test.each([
    [5_400, {}, 'up:'],
    [5_401, {}, 'suspected: suspected'],
    [8_001, {}, 'suspected: suspected hint'],
    [DOWN_MS + 1, {}, 'down: down'],
    [6_400, { load: { stretch: 3 } }, 'up:'],
    [6_401, { load: { stretch: 3 } }, 'suspected: suspected'],
    [6_901, { load: { stretch: 9 } }, 'suspected: suspected'],
    [DOWN_MS + 1, { load: { stretch: 9 } }, 'down: down'],
    [3_000, { haveManyDied: () => true }, 'up:'],
    [3_001, { haveManyDied: () => true }, 'suspected: suspected'],
  ])('and an age of %i ms, with %o, is %s', (ageMs, around, outcome) => {
    expect(tell(RARE, TIME, { ...aged(NOW - ageMs), ...around }).outcome).toBe(outcome)
  })

  test.each([
    [4_000, 6_000],
    [9_000, 8_000],
  ])('whose age usually reaches %i ms is suspected after %i ms', (usualMs, ms) => {
    const around = {
      ...AROUND,
      haveManyDied: () => true,
      ages: { ...aged(NOW).ages, usualMs: () => usualMs },
    }
    expect(deadlines(RARE, around).suspectAt).toBe(NOW + ms)
  })

  test('is due for the suspicion, and then for the question', () => {
    const around = { ...AROUND, ...aged(NOW) }
    expect([RARE, { ...RARE, life: SUSPECTED.life }].map((each) => dueAt(each, around) - NOW)).toEqual([
      5_400, 8_000,
    ])
  })

  test('is asked by its neighbours, by others only without a hint, and by nobody in a split', () => {
    const asks = (around: object) => tell(RARE, TIME, around).effects.slice(1)
    expect(asks({ ...aged(NOW - 9_000), ...CONNECTED })).toMatchObject([{ pauseMs: DOWN_MS / 6 }])
    expect(asks(aged(NOW - 9_000))).toMatchObject([{ pauseMs: 9_000 }])
    expect(asks(aged(NOW - 9_000, true))).toEqual([])
  })

  test('is asked and goes down when its heartbeats are missing, whatever its age', () => {
    const after = (ms: number) => tell(heard(RARE, NOW - ms), TIME, aged(NOW, true)).outcome
    expect([46_000, 46_001, 50_001].map(after)).toEqual(['up:', 'up: hint', 'down: down'])
  })

  test('that has just come up has time for its first age before it is suspected, but not before it is down', () => {
    const after = (ms: number, silentMs: number) =>
      tell({ ...RARE, life: { is: 'up', upAt: NOW - ms } }, TIME, aged(NOW - silentMs)).outcome
    expect([after(2_400, 7_000), after(2_401, 7_000), after(0, 12_001)]).toEqual([
      'up:',
      'suspected: suspected',
      'down: down',
    ])
  })

  test('comes up only if it has lived within two thirds of a down period, as an age or its answer shows', () => {
    const joining = { ...RARE, status: 'joining', life: { is: 'joining' } } as const
    const admit = (livedAt: number, answeredAt?: number) =>
      tell({ ...joining, answeredAt }, { is: 'admitted' }, aged(livedAt)).outcome
    expect([admit(NOW - 8_001), admit(NOW - 8_000), admit(NOW - 8_001, NOW - 1)]).toEqual([
      'joining:',
      'up: up',
      'up: up',
    ])
    expect(tell(joining, { is: 'lived', at: NOW, via: 'c' }, aged(NOW)).outcome).toBe('joining: admit')
  })

  test('that is suspected for its age is trusted again with a young one, and not on the word of a neighbour', () => {
    const { member } = tell(RARE, TIME, aged(NOW - 7_000))
    const after = (at: number) => tell(member, { is: 'lived', at, via: 'c' }, aged(at)).outcome
    expect([NOW - 3_000, NOW - 2_999].map(after)).toEqual(['suspected:', 'up: recovered'])
    expect(tell(member, { is: 'reached' }, aged(NOW - 7_000)).outcome).toBe('suspected:')
  })
})

describe('a node that is down', () => {
  test.each([
    ['has lived since', DOWN, DOWN_AT, 'returning: admit'],
    [
      'has lived since, and written',
      { ...DOWN, lastBeat: { ...DOWN.lastBeat, beat: 2 } },
      DOWN_AT,
      'returning: sync',
    ],
    ['has lived only before', DOWN, DOWN_AT - 1, 'down:'],
    ['was proven dead', DEAD, NOW, 'dead:'],
    [
      'was proven dead, and has failed to return',
      { ...DEAD, life: { ...DEAD.life, is: 'down' } },
      NOW,
      'down:',
    ],
  ])('and %s', (_, member, at, outcome) => {
    expect(tell(member, { is: 'lived', at, via: 'c' }, aged(at)).outcome).toBe(outcome)
  })

  test('returns with the sync that follows its age', () => {
    expect(tell(DOWN, { is: 'offered', via: 'c' }, aged(NOW)).outcome).toBe('returning: admit')
  })

  test.each(['delivered', 'offered'] as const)('and is %s gets a challenge only if no age follows', (is) => {
    const { member, outcome } = tell(heard(DOWN, NOW), { is, via: 'c' }, aged(0))
    expect(outcome).toBe('down:')
    expect(tell(member, TIME, { ...aged(0), runTime: (at) => at + 700 }).outcome).toBe('down: challenge')
  })
})

test('a far node is dialled only after a lost connection, and pinged only while few are overdue', () => {
  const check = { is: 'checkDue', kind: 'silent', unlessHeardAfter: NOW } as const
  expect(tell(UP, { is: 'hinted', kind: 'late' }, aged(0)).outcome).toBe('up:')
  expect(tell(doubted(UP, { lostAt: NOW }), check, aged(0)).outcome).toBe('up: dial')
  expect(tell(UP, check, aged(0)).outcome).toBe('up: ping')
  expect(tell(UP, check, aged(0, true)).outcome).toBe('up: wait')
})

test('the search for a far node sends no hint, and ends with the suspicion', () => {
  const search = { is: 'pinging', cause: 'silent', since: NOW, round: 0 } as const
  const around = { ...aged(0), hints: { ...AROUND.hints, lastAt: () => NOW } }
  const { member, outcome } = tell(
    doubted(UP, { search }),
    { is: 'pinged', isReached: false, purpose: search },
    around,
  )
  expect(outcome).toBe('up: wait')
  expect(tell(member, { is: 'waited', search: member.doubt.search! }, around).outcome).toBe(
    'suspected: suspected',
  )
})

test('a forwarded beat after the last hint ends a new suspicion, unless the node is a neighbour', () => {
  const member = { ...SUSPECTED, life: { ...SUSPECTED.life, since: NOW } }
  const sign = { ...UP.lastBeat, beat: 2, heardAt: NOW, direct: false }
  const after = (hintAt: number, around = {}) =>
    tell(
      member,
      { is: 'beat', sign },
      { ...LARGE, hints: { ...AROUND.hints, lastAt: () => hintAt }, ...around },
    ).outcome
  expect([after(NOW), after(NOW + 1), after(NOW, CONNECTED)]).toEqual([
    'up: recovered',
    'suspected:',
    'suspected:',
  ])
})

test('the question to a returning node stays open for longer', () => {
  const { doubt } = tell(
    heard(DOWN, NOW),
    { is: 'delivered', via: 'c' },
    { ...LARGE, challenges: { extraWaitMs: 3_000 } },
  )
  expect(doubt.questions?.openUntil).toBe(NOW + AROUND.hints.answerMs + 3_000)
})

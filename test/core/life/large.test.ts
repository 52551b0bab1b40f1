import { describe, expect, test } from 'vitest'
import type { Member } from '../../../src/core/life/member.ts'
import {
  AROUND,
  CONNECTED,
  counts,
  doubted,
  DOWN,
  DOWN_MS,
  heard,
  NOW,
  SUSPECTED,
  tell,
  UP,
} from './cases.ts'

const MAY_LACK_WITNESSES = { mayLackWitnesses: () => true }
const LARGE = counts({ all: 40, up: 40 })
const CLUSTERS = {
  large: LARGE,
  'large, after many deaths': { ...LARGE, ...MAY_LACK_WITNESSES },
  'small, after many deaths': MAY_LACK_WITNESSES,
  split: { ...counts({ all: 40, up: 40, searched: 9 }), countReported: () => 9 },
  'just split': { ...LARGE, countReported: () => 9 },
}

test.each([
  ['large', 'up:'],
  ['large, after many deaths', 'up: wait'],
] as const)('a hint about a late node is checked only if it may have no witness: %s', (cluster, outcome) => {
  expect(tell(UP, { is: 'hinted', kind: 'late' }, CLUSTERS[cluster]).outcome).toBe(outcome)
})

test.each([
  ['silent', 'large', 'dial'],
  ['silent', 'just split', 'ping'],
  ['silent', 'large, after many deaths', 'dial'],
  ['late', 'just split', 'dial'],
  ['late', 'large, after many deaths', 'ping'],
  ['late', 'small, after many deaths', 'dial'],
] as const)('the check of a %s node (%s) begins with a %s', (kind, cluster, effect) => {
  const { outcome, doubt } = tell(UP, { is: 'checkDue', kind, unlessHeardAfter: NOW }, CLUSTERS[cluster])
  expect([outcome, doubt.search?.cause]).toEqual([`up: ${effect}`, effect === 'ping' ? kind : undefined])
})

test.each([
  ['late', 'large', []],
  ['silent', 'large, after many deaths', []],
  ['late', 'large, after many deaths', [{ do: 'hint', kind: 'late', pauseMs: 5_000 }]],
] as const)('the failed ping of a %s node (%s) sends the hints %j', (cause, cluster, hints) => {
  const search = { is: 'pinging', cause, since: NOW, round: 0 } as const
  const pinged = { is: 'pinged', isReached: false, purpose: search } as const
  expect(tell(doubted(UP, { search }), pinged, CLUSTERS[cluster]).effects).toMatchObject([
    ...hints,
    { do: 'wait' },
  ])
})

describe('a neighbour that has not answered a call', () => {
  const asks = (member: Member, leftMs: number, cluster: keyof typeof CLUSTERS, isNamed = true) => {
    const since = NOW + leftMs - DOWN_MS
    const call = { at: since, until: NOW, since, isNamed }
    return tell({ ...heard(member, since), call }, { is: 'time' }, { ...CLUSTERS[cluster], ...CONNECTED })
      .effects
  }

  test('is asked only in the last quarter of its time, if a split explains its silence', () => {
    expect(asks(SUSPECTED, 3_001, 'split')).toEqual([])
    expect(asks(SUSPECTED, 3_000, 'split')).toMatchObject([{ reportedPauseMs: DOWN_MS / 4 }])
  })

  test('is asked by other nodes than its neighbours only in the last eighth, in a split', () => {
    expect(asks(SUSPECTED, 1_501, 'split')[0]).not.toHaveProperty('askedWithinMs')
    expect(asks(SUSPECTED, 1_500, 'split')[0]).toHaveProperty('askedWithinMs')
  })

  test('is asked sooner without a split, a suspicion or a report', () => {
    const others = [
      asks(SUSPECTED, 3_001, 'large'),
      asks(UP, 3_001, 'split'),
      asks(SUSPECTED, 3_001, 'split', false),
    ]
    for (const effects of others) expect(effects).toMatchObject([{ reportedPauseMs: DOWN_MS / 6 }])
  })

  test.each([
    ['large, after many deaths', DOWN_MS / 6],
    ['small, after many deaths', 500],
    ['large', 500],
  ] as const)('is asked less often if all nodes suspect it and ask: %s', (cluster, pauseMs) => {
    expect(asks(SUSPECTED, 2_000, cluster)).toMatchObject([{ pauseMs }])
    expect(asks(UP, 2_000, cluster)).toMatchObject([{ pauseMs: 500 }])
  })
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
    { ...LARGE, challenges: { patienceMs: 3_000 } },
  )
  expect(doubt.questions?.openUntil).toBe(NOW + AROUND.hints.answerMs + 3_000)
})

import { expect, test } from 'vitest'
import type { Member } from '../../../src/core/life/member.ts'
import { beatsRarely, call, deadlines, dueAt, openCall } from '../../../src/core/life/silence.ts'
import { step } from '../../../src/core/life/step.ts'
import { AROUND, counts, DOWN, heard, RETURNING, tell, UP } from './cases.ts'
import { DOWN_MS, HEARD_AT, NOW, PURGE_MS } from './cases.ts'

const promising = (promiseMs: number, downPeriodMs?: number): Member => ({
  ...UP,
  downPeriodMs,
  lastBeat: { ...UP.lastBeat, promiseMs, heardAt: 0 },
})
/** Without a call, it may be silent for 50 s. */
const RARE = promising(25_000, DOWN_MS)

test('a silent node is asked for a beat when a third of its time is left, and again and again', () => {
  const after = (ms: number) => tell(heard(UP, NOW - ms), { is: 'time' })
  expect([8_000, DOWN_MS, DOWN_MS + 1].map((ms) => after(ms).outcome)).toEqual([
    'up:',
    'up: hint',
    'down: down',
  ])
  const { member, effects } = after(10_000)
  expect(effects).toEqual([{ do: 'hint', kind: 'late', pauseMs: 500, reportedPauseMs: DOWN_MS }])
  expect(dueAt(member, AROUND)).toBe(NOW + DOWN_MS / 16)
  expect(after(DOWN_MS + 1).effects).toMatchObject([{ reason: 'silent' }])
})

test('a node that is purged as soon as it is down is asked as often after a report as without one', () => {
  const limits = { ...AROUND.limits, permdownPeriodMs: DOWN_MS }
  const { effects } = tell(heard(UP, NOW - 10_000), { is: 'time' }, { limits })
  expect(effects).toMatchObject([{ pauseMs: 500, reportedPauseMs: 500 }])
})

test('from one tick before the last eighth of the time that a report gives, it is asked unless that was done in the last third', () => {
  const after = (ms: number, heardMs = 20_000) => {
    const call = { at: NOW - 8_000, until: NOW - 5_000, since: NOW - ms, isNamed: true }
    return tell({ ...heard(RARE, NOW - heardMs), call }, { is: 'time' }).effects[0]
  }
  expect(after(8_000, 49_000)).toMatchObject({ do: 'hint' })
  expect(after(8_000, 49_000)).not.toHaveProperty('askedWithinMs')
  expect(after(9_899)).not.toHaveProperty('askedWithinMs')
  expect(after(9_900)).toHaveProperty('askedWithinMs', 4_000)
})

test('a returning node that stays silent is down again', () => {
  const after = (ms: number) => tell(heard(RETURNING, NOW - ms), { is: 'time' }).outcome
  expect([after(DOWN_MS), after(DOWN_MS + 1)]).toEqual(['returning:', 'down:'])
  expect([RETURNING, DOWN].map((member) => dueAt(member, AROUND) - HEARD_AT)).toEqual([DOWN_MS, PURGE_MS])
})

test('a node beats rarely if two promises are longer than its down period', () => {
  const members = [promising(6_000), promising(6_001), promising(6_001, 20_000)]
  expect(members.map((member) => beatsRarely(member, AROUND.limits))).toEqual([false, true, false])
})

test.each([
  ['tells a shorter one', promising(25_000, 1_000), 4, DOWN_MS],
  ['tells a longer one', promising(25_000, 20_000), 4, 20_000],
  ['promises much', promising(25_000), 4, 50_000],
  ['promises much, in a larger cluster', promising(25_000), 15, 25_000],
  ['promises twice as much', promising(DOWN_MS), 4, DOWN_MS],
])('the down period of a called node that %s', (_, member, all, periodMs) => {
  const around = { ...AROUND, ...counts({ all }) }
  expect(deadlines(call(member, { is: 'called', silentMs: 0 }, 0, around), around).downAt).toBe(periodMs)
})

test.each([
  ['2/5 of a period before a plain call', [{}], 4_800],
  ['at most half a period before the first call', [{ silentMs: 9_000 }], 6_000],
  [
    'at the earliest time that calls tell',
    [{ silentMs: 1_000 }, { silentMs: 3_000 }, { silentMs: 2_000 }],
    3_000,
  ],
  [
    'when a hint that names the node says',
    [{ silentMs: 3_000 }, { silentMs: 1_000, isNamed: true }, { silentMs: 0 }],
    1_000,
  ],
  [
    'at the latest time that such hints tell',
    [2_000, 1_000, 3_000].map((silentMs) => ({ silentMs, isNamed: true })),
    1_000,
  ],
])('the silence of a called node began %s', (_, calls, ms) => {
  let member = RARE
  for (const called of calls) member = call(member, { is: 'called', ...called }, 20_000, AROUND)
  expect(deadlines(member, AROUND).downAt).toBe(20_000 - ms + DOWN_MS)
})

test.each([
  ['during the silence', 15_201, 20_000],
  ['before the silence', 15_200, 15_200],
  ['never', undefined, 15_200],
])(
  'a called node gets a whole period only from an observer that is slow: delays %s',
  (_, longDelayAt, since) => {
    const called = call(RARE, { is: 'called' }, 20_000, AROUND)
    const { member } = step(called, { is: 'time' }, 24_000, { ...AROUND, load: { longDelayAt } })
    expect(member.call?.since).toBe(since)
  },
)

test('an observer that stays slow still asks a called node before it goes down', () => {
  const around = { ...AROUND, load: { longDelayAt: 23_000 } }
  const { member } = step(call(RARE, { is: 'called' }, 20_000, around), { is: 'time' }, 24_000, around)
  expect(step(member, { is: 'time' }, 28_001, around).effects).toMatchObject([{ do: 'hint' }])
})

test('a sign of life answers a call a quarter of the own down period later', () => {
  const { member } = tell(promising(25_000, 4_000), { is: 'called' })
  expect([999, 1_000].map((ms) => openCall(heard(member, NOW + ms), AROUND)?.at)).toEqual([NOW, undefined])
  expect(call(member, { is: 'called' }, NOW + 500, AROUND).call).toMatchObject({
    at: NOW,
    until: NOW + 1_500,
  })
})

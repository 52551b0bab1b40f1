import { expect, test } from 'vitest'
import type { Member } from '../../../src/core/life/member.ts'
import { beatsRarely, deadlines, dueAt } from '../../../src/core/life/deadlines.ts'
import { aged, AROUND, counts, DOWN, heard, RETURNING, tell, UP } from './cases.ts'
import { DOWN_MS, HEARD_AT, NOW, PURGE_MS } from './cases.ts'

const promising = (promiseMs: number, downPeriodMs?: number): Member => ({
  ...UP,
  downPeriodMs,
  lastBeat: { ...UP.lastBeat, promiseMs, heardAt: 0 },
})

test('a silent node is asked for a beat when a third of its time is left, and again and again', () => {
  const after = (ms: number) => tell(heard(UP, NOW - ms), { is: 'time' })
  expect([8_000, DOWN_MS, DOWN_MS + 1].map((ms) => after(ms).outcome)).toEqual([
    'up:',
    'up: hint',
    'down: down',
  ])
  const { member, effects } = after(10_000)
  expect(effects).toEqual([{ do: 'hint', kind: 'late', pauseMs: 500, isDue: true }])
  expect(dueAt(member, AROUND)).toBe(NOW + DOWN_MS / 16)
  expect(after(DOWN_MS + 1).effects).toMatchObject([{ reason: 'silent' }])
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
])('the down period of a node that %s', (_, member, all, periodMs) => {
  const around = { ...AROUND, ...aged(0), ...counts({ all }) }
  expect(deadlines(member, around).downAt).toBe(periodMs)
})

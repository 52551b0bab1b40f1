import { expect, test } from 'vitest'
import type { FailureWindow } from '../../../src/registry/balance/failure-window.ts'
import { isStreakWorse } from '../../../src/registry/balance/streak-verdict.ts'

const moment = (at: number) => ({ at, order: at })
const start = { last: moment(0), streakStart: moment(0), marks: [moment(0)] }
const of = (failures: number, calls: number, more = {}) =>
  ({ failures, calls, streak: 0, ...start, ...more }) as FailureWindow
const streak = (length: number) => of(length, length, { streak: length })

test.each([
  [5, undefined, true],
  [1, streak(1), true],
  [5, streak(2), false],
  [6, streak(2), true],
  [50, streak(3), false],
  [8, of(50, 100), false],
])('a streak of %i is worse than %j: %s', (length, peer, is) =>
  expect(isStreakWorse(streak(length), peer)).toBe(is),
)

test.each([
  [1, 250, true],
  [1, 249, false],
  [0, 250, false],
])(
  'a streak with a mark at %i that lasts %i ms is worse than that of a peer whose last call was at 0: %s',
  (mark, ms, is) =>
    expect(isStreakWorse(of(9, 9, { marks: [moment(mark)], last: moment(ms) }), streak(9))).toBe(is),
)

test.each([
  [1_000, 900],
  [900, 1_000],
])(
  'a peer last called at %i is idle 250 ms after both that call and a streak that began at %i',
  (call, began) => {
    const peer = { ...streak(9), last: moment(call) }
    const isWorseAt = (at: number) =>
      isStreakWorse(of(9, 9, { streakStart: moment(began), marks: [moment(1_001)], last: moment(at) }), peer)
    expect([1_249, 1_250].map(isWorseAt)).toEqual([false, true])
  },
)

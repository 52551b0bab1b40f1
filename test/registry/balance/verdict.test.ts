import { expect, test } from 'vitest'
import type { Trouble } from '../../../src/registry/balance/trouble.ts'
import * as verdict from '../../../src/registry/balance/verdict.ts'

const moment = (at: number) => ({ at, order: at })
const start = { last: moment(0), rowStart: moment(0), marks: [moment(0)] }
const of = (failures: number, calls: number, more = {}) =>
  ({ failures, calls, failuresInRow: 0, avoidances: 0, ...start, ...more }) as Trouble
const row = (length: number) => of(length, length, { failuresInRow: length })

test.each([
  [of(5, 5), of(0, 7), true],
  [of(5, 5), of(0, 6), false],
  [of(4, 4), of(0, 200), false],
  [of(101, 200), of(50, 200), true],
  [of(100, 200), of(50, 200), false],
  [of(10, 50), of(4, 50), false],
])('%j is clearly worse than %j: %s', (own, peer, is) => expect(verdict.isClearlyWorse(own, peer)).toBe(is))

test.each([
  [5, undefined, true],
  [1, row(1), true],
  [5, row(2), false],
  [6, row(2), true],
  [50, row(3), false],
  [8, of(50, 100), false],
])('a row of %i is worse than %j: %s', (length, peer, is) =>
  expect(verdict.isRowWorse(row(length), peer)).toBe(is),
)

test.each([
  [of(8, 40), of(0, 0), true, true],
  [of(8, 40), of(0, 0), false, false],
  [of(8, 40), of(0, 200), false, true],
  [of(8, 200), of(0, 0), true, false],
  [of(8, 40), of(0, 20), true, false],
  [of(8, 40), of(2, 2), true, true],
  [of(8, 40, { avoidances: 1 }), of(3, 31), true, true],
  [of(8, 40, { avoidances: 1 }), of(3, 30), true, false],
])('a version with %j loses its calls to one with %j (lower: %s): %s', (own, peer, isLower, does) =>
  expect(verdict.isVersionWorse(own, peer, isLower)).toBe(does),
)

test('the failures of one instance are not those of its version, unless it had all calls', () => {
  const siblings = [of(0, 0), of(5, 20), of(4, 20)]
  expect(siblings.map((each) => verdict.isWidespread(of(75, 100), each))).toEqual([true, true, false])
})

test.each([
  [1, 5],
  [2, 10],
  [9, 20],
])('with %i instances, %i failures in a row are all calls', (instances, needed) =>
  expect([needed - 1, needed].map((count) => verdict.failsAll(count, instances))).toEqual([false, true]),
)

test.each([
  [1, 250, true],
  [1, 249, false],
  [0, 250, false],
])(
  'a row with a mark at %i that lasts %i ms is worse than that of a peer whose last call was at 0: %s',
  (mark, ms, is) =>
    expect(verdict.isRowWorse(of(9, 9, { marks: [moment(mark)], last: moment(ms) }), row(9))).toBe(is),
)

test.each([
  [0, { rejected: 30 }, { calls: 100, failures: 30 }],
  [0, { others: 30 }, { calls: 130, failures: 30 }],
  [20, { rejected: 30 }, { calls: 100, failures: 0 }],
  [20, { rejected: 60 }, { calls: 100, failures: 28 }],
])('beside a version that rejects %i of 100 calls, a peer with %j counts as %j', (rejected, peer, tally) => {
  const none = { calls: 100, failures: 0, others: 0, rejected: 0 }
  expect(verdict.asPeerOf({ ...none, rejected }, { ...none, ...peer })).toEqual(tally)
})

test('one instance takes over from six that fail half of their calls, but not from seven', () =>
  expect([6, 7].map((instances) => verdict.canTakeOver(of(5, 10), instances, 1))).toEqual([true, false]))

test('two instances take over from twice as many, and none cannot even replace a dead version', () => {
  expect([12, 13].map((instances) => verdict.canTakeOver(of(5, 10), instances, 2))).toEqual([true, false])
  expect(verdict.canTakeOver(of(10, 10), 1, 0)).toBe(false)
})

test('failures of the other kind that both versions have count against the peer only above the margin', () => {
  const own = { calls: 100, failures: 0, others: 25, rejected: 0 }
  const tallies = [25, 100].map((others) => verdict.asPeerOf(own, { ...own, others }))
  expect(tallies).toEqual([
    { calls: 100, failures: 0 },
    { calls: 141, failures: 41 },
  ])
})

test.each([
  [1_000, 900],
  [900, 1_000],
])(
  'a peer last called at %i is idle 250 ms after both that call and a row that began at %i',
  (call, began) => {
    const peer = { ...row(9), last: moment(call) }
    const isWorseAt = (at: number) =>
      verdict.isRowWorse(
        of(9, 9, { rowStart: moment(began), marks: [moment(1_001)], last: moment(at) }),
        peer,
      )
    expect([1_249, 1_250].map(isWorseAt)).toEqual([false, true])
  },
)

test('other instances clear their version only once they would have had three failures', () =>
  expect([5, 6].map((calls) => verdict.isWidespread(of(50, 100), of(0, calls)))).toEqual([true, false]))

import { expect, test } from 'vitest'
import * as rates from '../../../src/registry/observers/blame/failure-rates.ts'

const of = (failures: number, calls: number) => ({ failures, calls })

test.each([
  [of(5, 5), of(0, 7), true],
  [of(5, 5), of(0, 6), false],
  [of(4, 4), of(0, 200), false],
  [of(101, 200), of(50, 200), true],
  [of(100, 200), of(50, 200), false],
  [of(10, 50), of(4, 50), false],
])('%j is clearly worse than %j: %s', (own, peer, is) => expect(rates.isClearlyWorse(own, peer)).toBe(is))

test('the failures of one instance are not those of its version, unless it had all calls', () => {
  const siblings = [of(0, 0), of(5, 20), of(4, 20)]
  expect(siblings.map((each) => rates.isWidespread(of(75, 100), each))).toEqual([true, true, false])
})

test.each([
  [1, 5],
  [2, 10],
  [9, 20],
])('with %i instances, %i failures in a row are all calls', (instances, needed) =>
  expect([needed - 1, needed].map((count) => rates.failsAll(count, instances))).toEqual([false, true]),
)

test.each([
  [0, { rejected: 30 }, { calls: 100, failures: 30 }],
  [0, { others: 30 }, { calls: 130, failures: 30 }],
  [20, { rejected: 30 }, { calls: 100, failures: 0 }],
  [20, { rejected: 60 }, { calls: 100, failures: 28 }],
])('beside a version that rejects %i of 100 calls, a peer with %j counts as %j', (rejected, peer, tally) => {
  const none = { calls: 100, failures: 0, others: 0, rejected: 0 }
  expect(rates.asPeerOf({ ...none, rejected }, { ...none, ...peer })).toEqual(tally)
})

test('failures of the other kind that both versions have count against the peer only above the margin', () => {
  const own = { calls: 100, failures: 0, others: 25, rejected: 0 }
  const tallies = [25, 100].map((others) => rates.asPeerOf(own, { ...own, others }))
  expect(tallies).toEqual([
    { calls: 100, failures: 0 },
    { calls: 141, failures: 41 },
  ])
})

test('other instances clear their version only once they would have had three failures', () =>
  expect([5, 6].map((calls) => rates.isWidespread(of(50, 100), of(0, calls)))).toEqual([true, false]))

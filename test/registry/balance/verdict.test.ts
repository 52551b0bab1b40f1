import { expect, test } from 'vitest'
import type { Trouble } from '../../../src/registry/balance/trouble.ts'
import * as verdict from '../../../src/registry/balance/verdict.ts'

const of = (failures: number, calls: number, more = {}) =>
  ({ failures, calls, failuresInRow: 0, avoidances: 0, ...more }) as Trouble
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

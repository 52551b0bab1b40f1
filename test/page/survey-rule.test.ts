import { expect, test } from 'vitest'
import { isOld, pauseMsOf } from '../../src/page/data/survey-rule.ts'

test.each([
  [4, 10_000, 3_000],
  [200, 60_000, 18_000],
])(
  'with %i nodes, the page asks after %i ms, and after %i ms if they have changed',
  (count, usual, early) => {
    expect([pauseMsOf(count, false), pauseMsOf(count, true)]).toEqual([usual, early])
    expect([isOld(usual + 5_000, count), isOld(usual + 30_000, count)]).toEqual([false, true])
  },
)

import { expect, test } from 'vitest'
import { RetryBudget } from '../../../src/calls/http/retry-budget.ts'

function retriesAt(budget: RetryBudget, now: number): number {
  let count = 0
  while (budget.takeRetry(now)) count++
  return count
}

test('allows a share of the calls of the last ten seconds', () => {
  const budget = new RetryBudget({ retryBudget: 0.2, minRetriesPerSecond: 0 })
  const call = (count: number, now: number): void => {
    for (let index = 0; index < count; index++) budget.addCall(now)
  }
  call(100, 0)
  expect(retriesAt(budget, 9_000)).toBe(20)
  call(100, 9_500)
  // The first calls no longer count, but their retries still do.
  expect(retriesAt(budget, 10_000)).toBe(0)
  call(50, 18_000)
  expect(retriesAt(budget, 18_000)).toBe(10)
  expect(retriesAt(budget, 60_000)).toBe(0)
})

test('allows some retries without any call', () => {
  const budget = new RetryBudget({ retryBudget: 0.2, minRetriesPerSecond: 3 })
  expect([retriesAt(budget, 0), retriesAt(budget, 9_999), retriesAt(budget, 10_000)]).toEqual([30, 0, 30])
})

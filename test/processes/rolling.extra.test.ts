import { expect, test } from 'vitest'
import { rollingRestarts } from './rolling.ts'

const ROUNDS = 10

test('no request fails while three servers are restarted two at a time, ten times each', async () => {
  const { requests, failures, answered, restarts } = await rollingRestarts(ROUNDS)
  expect(failures).toEqual([])
  expect(restarts).toBe(3 * ROUNDS)
  expect(answered).toBe(3 + restarts)
  expect(requests).toBeGreaterThan(10 * restarts)
})

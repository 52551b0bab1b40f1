import { expect, test } from 'vitest'
import { effort } from '../support/effort.ts'
import { checkStory } from './checker.ts'
import { numbers } from './members.ts'

const stories = numbers(effort(60, 2), 1).map((seed) => ({
  seed,
  realistic: seed % 2 === 0,
  nodes: seed % 10 === 0 ? 11 : 3 + (seed % 3),
}))

test.each(stories)('clean stops and broken connections lose nothing: %o', async (story) => {
  const { deliveries, gaps } = await checkStory({ ...story, isGentle: true })
  expect(deliveries).toBeGreaterThan(1_000)
  expect(gaps).toBe(0)
})

test.each(stories)('M1 to M5 hold through kills, freezes, splits and restarts: %o', async (story) => {
  const { deliveries, gaps } = await checkStory({ ...story, isGentle: false })
  expect(deliveries).toBeGreaterThan(1_000)
  expect(gaps).toBeGreaterThan(0)
})

import { expect, test } from 'vitest'
import { drawDay } from '../promises/day.ts'
import { effort } from '../support/effort.ts'
import { playDay } from './play-day.ts'

/** Days that can leave a lost host listed for too long, or make living nodes look suspect. Day 9 can leave a dead node `joining`. */
const SEEDS = [9, 32, 69, 104, 24, 45, 50, 59].slice(0, effort(8, 4))

test.each(SEEDS)('day %i keeps the promises, and ends without a false alarm', async (seed) => {
  const { broken, figures } = await playDay(drawDay(seed))
  expect(broken).toBeUndefined()
  expect(figures).toMatchObject({ falseDowns: 0, suspicions: 0, quietSuspicions: 0, failingDials: 0 })
  expect(figures.listed).toBeLessThanOrEqual(35)
})

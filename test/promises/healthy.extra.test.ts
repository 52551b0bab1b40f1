import { expect, test } from 'vitest'
import { effort } from '../support/effort.ts'
import { failureOf } from './shorten.ts'
import { drawHealthyStory } from './story.ts'

/** In 168, the answer to a hint overtakes the hint. In 1002 and 1101, a blocked reader gets a second connection. */
const HEALTHY_SEEDS = [...Array.from({ length: 30 }, (_, index) => 47 + index), 168, 1002, 1101].slice(
  0,
  effort(33, 3),
)

test.each(HEALTHY_SEEDS)('changes show in time in the healthy world of seed %i', async (seed) => {
  expect(await failureOf(drawHealthyStory(seed))).toBeUndefined()
})

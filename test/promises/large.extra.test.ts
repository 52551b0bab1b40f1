import { expect, test } from 'vitest'
import { effort } from '../support/effort.ts'
import { failureOf } from './shorten.ts'
import { drawAgesStory, drawLargeStory } from './story.ts'

/** Single failures and lost neighbourhoods. In 113, a hint about a silence arrives late. In 160, missing heartbeats end the time of a hinted node. In 1110, a paused node requests beats. In 1170, a far node asks before the neighbours do. `test/released` has those with the last release. */
const LARGE_SEEDS = [24, 13, 16, 18, 26, 28, 30, 31, 33, 34, 42, 44, 45, 113, 160, 1110, 1170].slice(
  0,
  effort(17, 2),
)

test.each(LARGE_SEEDS)('the promises hold in the large world of seed %i', async (seed) => {
  expect(await failureOf(drawLargeStory(seed))).toBeUndefined()
})

// In 14 and 1116, some nodes purge one of two nodes with equal tags long before the others do.
test.each([1, 2, 3, 4, 14, 1116].slice(0, effort(6, 1)))(
  'the promises hold with the faulty clocks and equal tags of seed %i',
  async (seed) => {
    expect(await failureOf(drawAgesStory(seed))).toBeUndefined()
  },
)

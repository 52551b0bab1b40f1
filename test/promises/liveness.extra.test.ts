import { expect, test } from 'vitest'
import { effort } from '../support/effort.ts'
import { failureOf } from './shorten.ts'
import { LONG_STORIES, STORIES } from './stories.ts'
import { drawHealthyStory, drawLargeStory, drawStory } from './story.ts'

const SEEDS = Array.from({ length: effort(60, 4) }, (_, index) => 47 + index)

/** A restart behind a firewall that rejects, a death with writes on a slow link, handshakes that outlast an overload, and a late report before a purge. */
const RARE_SEEDS = [33, 268, 294, 164].slice(0, effort(4, 0))

test.each([...SEEDS, ...RARE_SEEDS])(
  'the promises of liveness hold in the world of seed %i',
  async (seed) => {
    expect(await failureOf(drawStory(seed))).toBeUndefined()
  },
)

test.each(SEEDS.slice(0, effort(30, 3)))(
  'changes show in time in the healthy world of seed %i',
  async (seed) => {
    expect(await failureOf(drawHealthyStory(seed))).toBeUndefined()
  },
)

/** Single failures and lost neighbourhoods. In 113, a hint about a silence arrives late. `test/released` has those with the last release. */
const LARGE_SEEDS = [24, 13, 16, 18, 26, 28, 30, 31, 33, 34, 42, 44, 45, 113].slice(0, effort(14, 2))

test.each(LARGE_SEEDS)('they hold in the large world of seed %i', async (seed) => {
  expect(await failureOf(drawLargeStory(seed))).toBeUndefined()
})

test.each(Object.entries({ ...STORIES, ...LONG_STORIES }))('they hold when %s', async (_, story) => {
  expect(await failureOf(story)).toBeUndefined()
})

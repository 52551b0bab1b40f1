import { expect, test } from 'vitest'
import { effort } from '../support/effort.ts'
import { failureOf } from './shorten.ts'
import { LONG_STORIES, STORIES } from './stories.ts'
import { drawHealthyStory, drawLargeStory, drawStory } from './story.ts'

const SEEDS = Array.from({ length: effort(60, 4) }, (_, index) => 47 + index)

/** A restart behind a firewall that rejects, a death with writes on a slow link, handshakes that outlast an overload, a late report before a purge, the kill of a hung node that is being dialled, a slow answer at a shared address, and a firewall at a slow node. */
const RARE_SEEDS = [33, 268, 294, 164, 114, 204, 274].slice(0, effort(7, 0))

test.each([...SEEDS, ...RARE_SEEDS])(
  'the promises of liveness hold in the world of seed %i',
  async (seed) => {
    expect(await failureOf(drawStory(seed))).toBeUndefined()
  },
)

/** In 168, the answer to a hint overtakes the hint. */
const HEALTHY_SEEDS = [...SEEDS.slice(0, 30), 168].slice(0, effort(31, 3))

test.each(HEALTHY_SEEDS)('changes show in time in the healthy world of seed %i', async (seed) => {
  expect(await failureOf(drawHealthyStory(seed))).toBeUndefined()
})

/** Single failures and lost neighbourhoods. In 113, a hint about a silence arrives late. In 160, missing heartbeats end the time of a reported node. `test/released` has those with the last release. */
const LARGE_SEEDS = [24, 13, 16, 18, 26, 28, 30, 31, 33, 34, 42, 44, 45, 113, 160].slice(0, effort(15, 2))

test.each(LARGE_SEEDS)('they hold in the large world of seed %i', async (seed) => {
  expect(await failureOf(drawLargeStory(seed))).toBeUndefined()
})

test.each(Object.entries({ ...STORIES, ...LONG_STORIES }))('they hold when %s', async (_, story) => {
  expect(await failureOf(story)).toBeUndefined()
})

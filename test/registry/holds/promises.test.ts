import { expect, test } from 'vitest'
import { effort } from '../../support/effort.ts'
import { drawStory, play } from './promises/play.ts'

const stories = Array.from({ length: effort(50, 2) }, (_, at) => drawStory(at + 1))

test.each(stories)('H1 to H6 hold in the story $seed: $size nodes, profile $profile', async (story) => {
  const { grants, aborts, refusals, routes } = await play(story)
  expect(grants).toBeGreaterThan(100)
  expect(Math.min(aborts, refusals, routes)).toBeGreaterThan(0)
})

import { expect, test } from 'vitest'
import { failureOf } from '../promises/shorten.ts'
import { drawLargeStory } from '../promises/story.ts'
import { lacksHistory, LAST_RELEASE } from './project.ts'

test.for([9, 11, 39])(
  'the promises hold in the large world of seed %i, where some nodes run the last release',
  async (seed, { skip }) => {
    skip(lacksHistory(LAST_RELEASE), 'this clone lacks the last release')
    const story = drawLargeStory(seed)
    expect(story.earlier).not.toEqual([])
    expect(await failureOf(story)).toBeUndefined()
  },
)

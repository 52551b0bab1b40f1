import { expect } from 'vitest'
import { failureOf } from '../promises/shorten.ts'
import { drawLargeStory } from '../promises/story.ts'
import { testWithRelease } from './release.ts'

for (const seed of [9, 11, 39]) {
  testWithRelease(
    `the promises hold in the large world of seed ${seed}, where some nodes run it`,
    async () => {
      const story = drawLargeStory(seed)
      expect(story.earlier!.hosts).not.toEqual([])
      expect(await failureOf(story)).toBeUndefined()
    },
  )
}

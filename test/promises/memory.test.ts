import { describe, expect, test } from 'vitest'
import { effort } from '../effort.ts'
import { CrowdedWorld } from './crowded-world.ts'
import { drawStory, SIMULATED } from './story.ts'

const SCALE = {
  ...SIMULATED,
  sizes: [
    [2, 5],
    [6, 8],
    [9, 14],
  ],
} as const
const SEEDS = effort(5, 1)

describe.each([0, 0.5, 0.93, 1, 1.5, 3].map((fullness, at) => [fullness, 1_000 * at]))(
  'with users for %f times the memory',
  (fullness, firstSeed) => {
    test.each(Array.from({ length: SEEDS }, (_, at) => firstSeed + at + 1))(
      'story %i keeps all promises',
      { timeout: 120_000 },
      async (seed) => {
        const world = new CrowdedWorld(drawStory(seed, SCALE), fullness)
        await expect(world.play()).resolves.toBeUndefined()
      },
    )
  },
)

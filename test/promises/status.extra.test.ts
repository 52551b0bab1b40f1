import { expect, test } from 'vitest'
import { effort } from '../support/effort.ts'
import { StatusWorld } from './status-world.ts'
import { drawStory, SIMULATED } from './story.ts'

const SCALE = {
  ...SIMULATED,
  hasSimulatedFaults: false,
  sizes: [
    [2, 3],
    [3, 5],
    [3, 10],
  ],
} as const
const FIRST = Number(process.env['ROLLCALL_TEST_SEED'] ?? 1)

test.each(Array.from({ length: effort(30, 4) }, (_, at) => FIRST + at))(
  'the last status of each user is the truth after story %i',
  async (seed) => {
    await expect(new StatusWorld(drawStory(seed, SCALE)).play()).resolves.toBeUndefined()
  },
)

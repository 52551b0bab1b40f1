import { describe, expect, test } from 'vitest'
import { effort } from '../support/effort.ts'
import { CrowdedWorld } from './crowded-world.ts'
import { REACHES, seedsOf } from './layout.ts'
import { drawStory, SIMULATED, type Story } from './story.ts'

const SCALE = {
  ...SIMULATED,
  hasSimulatedFaults: false,
  sizes: [
    [2, 5],
    [6, 8],
    [9, 14],
  ],
} as const
const SEEDS = effort(3, 1)

describe.each([0, 0.5, 0.93, 1, 1.5, 3].map((fullness, at) => [fullness, 1_000 * at]))(
  'with users for %f times the memory',
  (fullness, firstSeed) => {
    test.each(Array.from({ length: SEEDS }, (_, at) => firstSeed + at + 1))(
      'story %i keeps all promises',
      async (seed) => {
        const world = new CrowdedWorld(drawStory(seed, SCALE), fullness)
        await expect(world.play()).resolves.toBeUndefined()
      },
    )
  },
)

describe.each([...new Set(REACHES)])('with seeds that stay full, in the layout "%s"', (reach) => {
  function play(story: Story) {
    const seeds = story.options.flatMap((_, host) => seedsOf(story, host))
    return new CrowdedWorld(story, 1.5, seeds).play()
  }
  const options = { profile: 'lan' } as const
  const writeInSplit: Story['steps'] = [
    { atMs: 20_000, do: 'split', side: [5], ms: 40_000 },
    { atMs: 20_100, do: 'write', host: 3 },
  ]

  test.each<[string, Story['steps']]>([
    ['is new', [{ atMs: 20_000, do: 'replace', host: 5, keepsId: false, options }]],
    ['returns after a split', writeInSplit],
  ])('a node that %s gets all services', async (_, steps) => {
    const layout = { size: 6, reach, hubs: 1, wall: 'drops' } as const
    const all = Array.from({ length: layout.size }, () => options)
    await expect(
      play({ ...layout, seed: 1, maxBackoffMs: 10_000, options: all, steps }),
    ).resolves.toBeUndefined()
  })

  test.each(Array.from({ length: SEEDS }, (_, at) => 7_001 + at))(
    'story %i keeps all promises',
    async (seed) => {
      await expect(
        play({ ...drawStory(seed, { ...SCALE, sizes: [[4, 10]] }), reach }),
      ).resolves.toBeUndefined()
    },
  )
})

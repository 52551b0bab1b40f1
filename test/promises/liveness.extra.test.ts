import { expect, test } from 'vitest'
import { effort } from '../support/effort.ts'
import { failureOf } from './shorten.ts'
import { drawStory } from './story.ts'

const SEEDS = Array.from({ length: effort(60, 4) }, (_, index) => 47 + index)

/** A restart behind a firewall that rejects, a death with writes on a slow link, handshakes that outlast an overload, a late report before a purge, the kill of a hung node that is being dialled, a slow answer at a shared address, a firewall at a slow node, and an old report that reaches a newcomer. */
const RARE_SEEDS = [33, 268, 294, 164, 114, 204, 274, 297].slice(0, effort(8, 0))

test.each([...SEEDS, ...RARE_SEEDS])(
  'the promises of liveness hold in the world of seed %i',
  async (seed) => {
    expect(await failureOf(drawStory(seed))).toBeUndefined()
  },
)

import { describe, expect, test } from 'vitest'
import { cluster, expectSame, simulate, type SimNode } from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { OPTIONS, World } from '../world.ts'

const SEEDS = effort(300, 10)
const STEPS = 40

describe('random faults on five nodes', () => {
  // In ten blocks, so that the test runner shows the progress.
  test.each(Array.from({ length: 10 }, (_, block) => block))('block %d of seeds', async (block) => {
    for (let seed = block * (SEEDS / 10); seed < (block + 1) * (SEEDS / 10); seed++) await run(seed)
  })
})

/** A failure prints its seed; `await run(seed)` replays it. */
async function run(seed: number): Promise<void> {
  await simulate(
    { seed, loss: 0.1, delayMs: [1, 50], repeat: 0.1, reorder: 0.1, redialMaxMs: 1_000 },
    async (net) => {
      const random = net.random.fork('chaos')
      const nodes = await cluster(5, { net, ...OPTIONS, flush: seed % 2 === 0 ? 'eager' : 'period' })
      const world = new World(net, random, nodes)
      for (let step = 0; step < STEPS; step++) await world.step()
      await world.calm()
      expectSame(...nodes)
      expectAllUp(nodes)
      world.expectAllShown()
    },
  )
}

/** Every node sees all five up, and has rejected no message. */
function expectAllUp(nodes: readonly SimNode[]): void {
  for (const node of nodes) {
    expect(node.tracker.nodes().filter(({ status }) => status === 'up')).toHaveLength(5)
    expect(node.events('rejected')).toEqual([])
  }
}

import { expect, test } from 'vitest'
import { NO_LOAD } from '../../../src/base/time/load.ts'
import { SeededRandom, VirtualClock } from '../../../src/testing/index.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { SyncLoop } from '../../../src/tracker/sync/sync-loop.ts'
import { StubTransport } from '../stub-transport.ts'

/** A loop that has run for ten minutes. Each of its syncs takes 10 ms. */
async function setUp() {
  const clock = new VirtualClock()
  const transport = Object.assign(new StubTransport('a'), { neighbours: () => ['b', 'c'] })
  const world = { fails: false, load: { ...NO_LOAD }, syncs: [] as string[] }
  const loop: SyncLoop = new SyncLoop(
    resolveTrackerOptions({ transport, clock, random: new SeededRandom(1) }),
    {
      load: world.load,
      gaps: { need: () => undefined, nextPeer: () => undefined },
      periodMs: () => 30_000,
      sync: async (_, cause) => {
        const startedAt = clock.now()
        world.syncs.push(cause)
        await new Promise<void>((resolve) => clock.setTimer(resolve, 10))
        loop.ended(startedAt, world.fails)
      },
    },
  )
  /** Returns the causes of the syncs of this time. */
  const run = async (ms: number, eachStep?: () => void) => {
    for (let left = ms; left > 0; left -= 50) {
      eachStep?.()
      if (clock.now() % 1_500 === 0) loop.look()
      await clock.advance(50)
    }
    return world.syncs.splice(0)
  }
  await run(600_000)
  return { loop, world, run }
}

test('while nothing is missing, it syncs once in each period', async () => {
  const { run } = await setUp()
  expect([10, 11]).toContain((await run(300_000)).length)
})

test.each([
  [1, 41],
  [4, 11],
])('with a stretch of %i, any number of reasons cause %i syncs in 10 s', async (stretch, syncs) => {
  const { loop, world, run } = await setUp()
  world.load.stretch = stretch
  expect(await run(10_000, () => loop.hurry('gap'))).toHaveLength(syncs)
})

test('while syncs fail, the pause doubles whatever asks for one, and one success ends that', async () => {
  const { loop, world, run } = await setUp()
  world.fails = true
  expect((await run(60_000, () => loop.hurry('gap'))).length).toBeLessThanOrEqual(8)
  world.fails = false
  expect((await run(30_000))[0]).toBe('retry')
  expect(await run(300, () => loop.hurry('gap'))).toContain('gap')
})

test('after news of unknown nodes, it syncs again only when no more newcomers come', async () => {
  const { loop, world, run } = await setUp()
  while ((await run(50)).length === 0);
  loop.heardNews()
  Object.assign(world.load, { stretch: 1.5, untilCalmMs: 5_000 })
  expect(await run(20_000)).toEqual([])
  Object.assign(world.load, NO_LOAD)
  expect(await run(1_500)).toEqual(['periodic'])
})

import { expect, test } from 'vitest'
import { NO_LOAD } from '../../../src/base/time/load.ts'
import { SeededRandom, VirtualClock } from '../../../src/testing/index.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { SyncLoop } from '../../../src/tracker/sync/sync-loop.ts'
import { StubTransport } from '../stub-transport.ts'

/** A loop that has run for ten minutes. Each of its syncs takes `world.syncMs`. */
async function setUp(options = {}) {
  const clock = new VirtualClock()
  const transport = Object.assign(new StubTransport('a'), { neighbours: () => ['b', 'c', 'd'] })
  const world = { fails: false, syncMs: 10, load: { ...NO_LOAD }, need: undefined, syncs: [], peers: [] }
  const loop: SyncLoop = new SyncLoop(
    resolveTrackerOptions({ transport, clock, random: new SeededRandom(1), ...options }),
    {
      load: world.load,
      gaps: { need: () => world.need, nextPeer: () => 'd' },
      periodMs: () => 30_000,
      sync: async (peer, cause) => {
        const startedAt = clock.now()
        world.syncs.push(cause)
        world.peers.push(peer)
        await new Promise<void>((resolve) => clock.setTimer(resolve, world.syncMs))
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
  world.peers.length = 0
  return { clock, loop, world, run }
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

test('periodic syncs go to every neighbour', async () => {
  const { world, run } = await setUp()
  await run(900_000)
  expect(new Set(world.peers)).toEqual(new Set(['b', 'c', 'd']))
})

test('a hurried sync goes to its peer, or to another one if that is no neighbour', async () => {
  const { loop, world, run } = await setUp()
  await run(2_000, () => loop.hurry('gap', 'c'))
  expect(new Set(world.peers.splice(0))).toEqual(new Set(['c']))
  await run(2_000, () => loop.hurry('gap', 'gone'))
  expect(world.peers.length).toBeGreaterThan(5)
  expect(world.peers).not.toContain('gone')
})

test('an urgent gap is synced four times a second, with the peer that can fill it', async () => {
  const { clock, loop, world, run } = await setUp()
  world.need = { since: clock.now(), isUrgent: true }
  loop.wake(0)
  expect(await run(990)).toEqual(Array(5).fill('gap'))
  expect(new Set(world.peers)).toEqual(new Set(['d']))
})

// The pauses are 1.5, 3, 6 and 12 s. With a stretch of 4, they are 6, 7.5 and 15 s.
test.each([
  [1, 4],
  [4, 2],
])('with a stretch of %i, a gap that stays is synced %i times in 24 s', async (stretch, syncs) => {
  const { clock, world, run } = await setUp()
  world.load.stretch = stretch
  while ((await run(50)).length === 0);
  world.need = { since: clock.now() - 1_500, isUrgent: false }
  expect(await run(24_000)).toEqual(Array(syncs).fill('gap'))
})

test('at most maxConcurrentSyncs run, one with each peer, and the others follow', async () => {
  const { loop, world, run } = await setUp({ maxConcurrentSyncs: 2 })
  world.syncMs = 1_000
  for (const peer of ['b', 'b', 'c', 'd']) loop.add(peer, 'gap')
  await run(900)
  expect(world.peers.splice(0)).toEqual(['b', 'c'])
  await run(200)
  expect(world.peers).toEqual(['b', 'd'])
})

test('a waiting sync is withdrawn only for its own cause, or for any', async () => {
  const { loop, world, run } = await setUp({ maxConcurrentSyncs: 1 })
  for (const peer of ['b', 'c', 'd', 'e']) loop.add(peer, 'gap')
  loop.delete('c', 'periodic')
  loop.delete('d', 'gap')
  loop.delete('e')
  await run(100)
  expect(world.peers).toEqual(['b', 'c'])
})

test('syncs that fail at the same time count as one failure, which delays no urgent sync', async () => {
  const { loop, world, run } = await setUp()
  world.fails = true
  for (const peer of ['b', 'c', 'd']) loop.add(peer, 'gap')
  await run(50)
  world.fails = false
  loop.hurry('gap')
  expect(await run(300)).toEqual(['gap'])
})

test('a closed loop starts no sync', async () => {
  const { loop, run } = await setUp()
  loop.close()
  loop.add('b', 'gap')
  expect(await run(60_000, () => loop.hurry('gap'))).toEqual([])
})

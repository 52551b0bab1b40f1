import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { Redials } from '../../../src/tracker/failure-detection/redials.ts'

/** The neighbour b was heard at 1 s, and goes down after a silence of 30 s. A dial takes 2 s. */
async function setUp(nowMs = 15_000) {
  const clock = new VirtualClock()
  const world = { heardAt: 1_000, answers: true, hasLongDelays: false, dialledAt: [], broken: [] }
  const dialAgain = () => {
    world.dialledAt.push(clock.now())
    return new Promise((resolve) => clock.setTimer(() => resolve(world.answers), 2_000))
  }
  const redials = new Redials(
    { clock, probeTimeoutMs: 1_000, transport: { dialAgain } },
    {
      load: world as never,
      downPeriodOf: () => 30_000,
      heardAt: () => world.heardAt,
      broken: (peer) => world.broken.push(peer),
    },
  )
  await clock.advance(nowMs)
  return { clock, redials, world }
}

test('a silent neighbour is dialled after half of the down period. If it answers, the old connection is broken', async () => {
  const { clock, redials, world } = await setUp()
  redials.plan('b', 4_000)
  await clock.advance(4_000)
  expect([world.dialledAt, world.broken]).toEqual([[16_000], ['b']])
})

test('a probe that ends before that time plans no dial', async () => {
  const { redials } = await setUp()
  expect(redials.plan('b', 1_000)).toBeUndefined()
})

test('after a pause of this node, the probe gets half of its time-out before the dial', async () => {
  const { clock, redials, world } = await setUp(60_000)
  redials.plan('b', 1_000)
  await clock.advance(1_000)
  expect(world.dialledAt).toEqual([60_500])
})

test.each([
  ['the neighbour is heard', { heardAt: 15_000 }],
  ['this node is slow', { hasLongDelays: true }],
])('there is no dial if %s', async (_, change) => {
  const { clock, redials, world } = await setUp()
  redials.plan('b', 4_000)
  Object.assign(world, change)
  await clock.advance(4_000)
  expect(world.dialledAt).toEqual([])
})

test.each([
  ['the neighbour does not answer the dial either', { answers: false }],
  ['the neighbour is heard during the dial', { heardAt: 16_500 }],
])('the old connection stays if %s', async (_, change) => {
  const { clock, redials, world } = await setUp()
  redials.plan('b', 4_000)
  await clock.advance(1_500)
  Object.assign(world, change)
  await clock.advance(4_000)
  expect([world.dialledAt, world.broken]).toEqual([[16_000], []])
})

test('only one dial to a neighbour runs at a time', async () => {
  const { clock, redials, world } = await setUp()
  world.answers = false
  for (let probes = 0; probes < 4; probes++) {
    redials.plan('b', 4_000)
    await clock.advance(1_000)
  }
  expect(world.dialledAt).toEqual([16_000, 18_500])
})

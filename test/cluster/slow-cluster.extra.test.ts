import { expect, test } from 'vitest'
import { EVENTS } from '../../bench/events/events.ts'
import { Stage } from '../../bench/events/stage.ts'
import * as testing from '../../src/testing/index.ts'

test.each([
  ['hang', 1.2],
  ['timed-rollout', 1],
] as const)(
  'a %s costs a slow cluster at most %d times the messages of a fast one',
  async (event, factor) => {
    const play = (cpuShare: number) => Stage.play(testing, { size: 24, seed: 1, cpuShare }, EVENTS[event])
    const [fast, slow] = [await play(Infinity), await play(0.06)]
    expect(slow['false downs']).toBe(0)
    expect(slow['messages']).toBeLessThanOrEqual(factor * fast['messages']!)
  },
)

// With seed 1, a node looks for gateways while the seeds are too busy to accept in time.
test.each([1, 18])(
  'a slow rollout of 40 nodes calls no roll, and no seed has all as neighbours (%d)',
  async (seed) => {
    const figures = await Stage.play(testing, { size: 40, seed, cpuShare: 0.1 }, async (stage) => {
      let neighbours = 0
      const look = () => {
        neighbours = Math.max(
          neighbours,
          ...stage.running.map(({ transport }) => transport.neighbours().length),
        )
        stage.net.clock.setTimer(look, 1_000)
      }
      look()
      await EVENTS.rollout(stage)
      return { neighbours }
    })
    expect(figures['false downs']).toBe(0)
    expect(figures['messages']).toBeLessThan(5 * 37)
    // The 16 that a seed keeps, and two batches of newcomers.
    expect(figures['neighbours']).toBeLessThanOrEqual(36)
  },
)

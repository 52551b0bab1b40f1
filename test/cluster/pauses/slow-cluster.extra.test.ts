import { expect, test } from 'vitest'
import { Fleet } from '../fleet.ts'

test.each([
  ['hang', 1.2],
  ['timedRollout', 1],
] as const)(
  'a %s costs a slow cluster at most %d times the messages of a fast one',
  async (event, factor) => {
    const [fast, slow] = [await Fleet.settled(24, 1), await Fleet.settled(24, 1, 0.06)]
    await fast[event]()
    await slow[event]()
    expect(slow.falseDowns).toBe(0)
    expect(slow.messages).toBeLessThanOrEqual(factor * fast.messages)
  },
)

// With seed 1, a node looks for gateways while the seeds are too busy to accept in time.
test.each([1, 18])(
  'a slow rollout of 40 nodes causes no beat request, and no seed has all as neighbours (%d)',
  async (seed) => {
    const fleet = await Fleet.settled(40, seed, 0.1)
    let neighbours = 0
    const look = () => {
      neighbours = Math.max(
        neighbours,
        ...fleet.running.map(({ transport }) => transport.neighbours().length),
      )
      fleet.net.clock.setTimer(look, 1_000)
    }
    look()
    await fleet.rollout()
    expect(fleet.falseDowns).toBe(0)
    expect(fleet.messages).toBeLessThan(5 * 37)
    // The 16 that a seed keeps, and two batches of newcomers.
    expect(neighbours).toBeLessThanOrEqual(36)
  },
)

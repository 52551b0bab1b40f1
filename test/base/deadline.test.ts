import { expect, test } from 'vitest'
import { VirtualClock, type NodeClock } from '../../src/testing/virtual-clock.ts'
import type { Timer } from '../../src/base/time/clock.ts'
import { setDeadline } from '../../src/base/time/deadline.ts'

interface Started {
  readonly time: VirtualClock
  readonly clock: NodeClock
  readonly deadline: Timer
  readonly expiries: readonly number[]
}

function start(ms: number): Started {
  const time = new VirtualClock()
  const clock = time.node()
  const expiries: number[] = []
  return { time, clock, expiries, deadline: setDeadline(clock, () => expiries.push(time.now()), ms) }
}

test.each([0, 0.5, 7, 3_001, 86_400_000])('without a stall, a deadline of %d ms is exact', async (ms) => {
  const { time, expiries } = start(ms)
  await time.advance(2 * ms + 1)
  expect(expiries).toEqual([ms])
})

test.each([
  ['begins with it', 0, 4_000],
  ['ends long before it', 100, 1_000],
  ['ends just before it', 100, 2_899],
  ['ends just after it', 100, 2_901],
  ['lasts an hour', 1_500, 3_600_000],
])('a stall that %s uses up at most a tenth of a deadline', async (_what, atMs, stallMs) => {
  const { time, clock, expiries } = start(3_000)
  await time.advance(atMs)
  clock.stall(stallMs)
  await time.advance(stallMs + 3_000)
  expect(expiries).toHaveLength(1)
  expect(expiries[0]! - stallMs).toBeGreaterThanOrEqual(2_700)
  expect(expiries[0]! - stallMs).toBeLessThanOrEqual(3_000)
})

test('after a stall at the very end, a second is left to read what has arrived', async () => {
  const { time, clock, expiries } = start(3_000)
  await time.advance(2_999)
  clock.stall(5_000)
  await time.advance(10_000)
  expect(expiries).toEqual([2_999 + 5_000 + 1_000])
})

test('timers that are only a little late do not prolong a deadline', async () => {
  const { time, clock, expiries } = start(3_000)
  for (let count = 0; count < 100; count++) {
    clock.stall(40)
    await time.advance(41)
  }
  expect(expiries[0]).toBeLessThanOrEqual(3_040)
})

test('a deadline ends in a process that stalls all the time', async () => {
  const { time, clock, expiries } = start(3_000)
  for (let count = 0; count < 20; count++) {
    clock.stall(2_000)
    await time.advance(2_001)
  }
  expect(expiries).toHaveLength(1)
})

test('a deadline can be cancelled after a stall', async () => {
  const { time, clock, deadline, expiries } = start(3_000)
  clock.stall(4_000)
  await time.advance(5_000)
  deadline.cancel()
  await time.advance(10_000)
  expect(expiries).toEqual([])
})

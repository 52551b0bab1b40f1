import { expect, test } from 'vitest'
import { Ticker } from '../../src/base/time/ticker.ts'
import { VirtualClock } from '../../src/testing/virtual-clock.ts'

test('the run time stands still while a tick is overdue, also before that tick has run', async () => {
  const world = new VirtualClock()
  const clock = world.node()
  const ticker = new Ticker(clock, 100, () => undefined)
  ticker.start(100)
  await world.advance(250)
  clock.stall(1_050)
  await world.advance(1_000)
  expect(ticker.runTime(1_250)).toBe(300)
  await world.advance(500)
  expect([200, 800, 1_300, 1_750].map(ticker.runTime)).toEqual([200, 300, 300, 750])
  // What it reads just after the pause may have arrived at any time since the tick before.
  expect([150, 1_310, 1_700].map((at) => ticker.arrivalOf(at))).toEqual([150, 200, 1_700])
})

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

test('work runs with the last tick of its time span, and needs a timer of its own if there is none', async () => {
  const clock = new VirtualClock()
  const ticker = new Ticker(clock, 100, () => undefined)
  const ran: string[] = []
  const plan = (fromMs: number, toMs: number) =>
    ticker.within(fromMs, toMs, () => ran.push(`${fromMs}-${toMs} at ${clock.now()}`))
  expect(plan(0, 1_000)).toBeUndefined()
  ticker.start(50)
  expect([plan(0, 49), plan(51, 149)]).toEqual([undefined, undefined])
  plan(0, 349)
  plan(50, 50)
  plan(0, 150)?.cancel()
  plan(0, 450)
  await clock.advance(400)
  ticker.stop()
  await clock.advance(400)
  expect(ran).toEqual(['50-50 at 50', '0-349 at 250'])
})

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { systemClock } from '../../src/base/time/system.ts'
import { TurnLimiter } from '../../src/base/time/turn-limiter.ts'

function burst(turns: TurnLimiter, count: number): number[] {
  const done: number[] = []
  for (let at = 0; at < count; at++) turns.run(() => done.push(at))
  return done
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at)

test('a burst runs in order, 32 tasks in each turn, and a later task runs at once', async () => {
  const turns = new TurnLimiter(systemClock, 32)
  const done = burst(turns, 120)
  for (const count of [32, 64, 96, 120, 120]) {
    expect(done).toEqual(upTo(count))
    await setImmediate()
  }
  expect(burst(turns, 32)).toEqual(upTo(32))
})

test('no more tasks wait than the limit', () => {
  expect(burst(new TurnLimiter(systemClock, 32, 10), 120)).toEqual(upTo(110))
})

test('a function that waits runs once, and later tasks run after it', async () => {
  const turns = new TurnLimiter(systemClock, 32)
  const done = burst(turns, 70)
  const waiting = (): void => void done.push(70)
  turns.run(waiting)
  await setImmediate()
  turns.run(() => done.push(71))
  turns.run(waiting)
  await setImmediate()
  expect(done).toEqual(upTo(72))
})

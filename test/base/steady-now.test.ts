import { expect, onTestFinished, test, vi } from 'vitest'
import { steadyNow, systemClock } from '../../src/base/time/system.ts'
import { stall } from '../support/stall.ts'

test('fake timers neither stop nor advance the steady time', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const before = steadyNow(systemClock)
  stall(5)
  vi.advanceTimersByTime(3_600_000)
  expect(steadyNow(systemClock) - before).toSatisfy((ms: number) => ms >= 4 && ms < 3_600_000)
})

import { once } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { timeoutSignal } from './stopwatch.ts'

test('a time-out uses the real time, even if a later test fakes the timers', async () => {
  const signal = timeoutSignal(5)
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  await once(signal, 'abort')
  expect(vi.getTimerCount()).toBe(0)
})

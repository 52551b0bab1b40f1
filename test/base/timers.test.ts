import { afterEach, expect, test, vi } from 'vitest'
import { clearTimeout, performance, setTimeout } from '../../src/base/timers.ts'

afterEach(() => void vi.useRealTimers())

const realTimeout = globalThis.setTimeout
const realPause = (ms: number) => new Promise<void>((resolve) => realTimeout(resolve, ms))

test('a timer fires once, by fake time or after the fakes, unless it is cleared', async () => {
  const fired: string[] = []
  vi.useFakeTimers()
  setTimeout(() => fired.push('hurried'), 2)
  setTimeout(() => fired.push('left'), 4)
  clearTimeout(setTimeout(() => fired.push('cleared'), 1))
  vi.advanceTimersByTime(3)
  await realPause(10)
  expect(fired).toEqual(['hurried'])
  vi.useRealTimers()
  await realPause(10)
  expect(fired).toEqual(['hurried', 'left'])
})

test('periodic work stays out of the fake timers', async () => {
  const next = new Promise<NodeJS.Timeout>((resolve) =>
    setTimeout(() => resolve(setTimeout(vi.fn(), 1_000)), 1),
  )
  vi.useFakeTimers()
  const timer = await next
  expect(vi.getTimerCount()).toBe(0)
  clearTimeout(timer)
})

test('the clock counts fake time, and never goes back', () => {
  const before = performance.now()
  vi.useFakeTimers()
  expect(performance.now()).toBeGreaterThanOrEqual(before)
  vi.advanceTimersByTime(60_000)
  const advanced = performance.now()
  expect(advanced).toBeGreaterThanOrEqual(before + 60_000)
  vi.useRealTimers()
  expect(performance.now()).toBeGreaterThan(advanced - 0.001)
})

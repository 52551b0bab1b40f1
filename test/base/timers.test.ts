import { mock } from 'node:test'
import { afterEach, describe, expect, test, vi } from 'vitest'
import {
  clearInterval,
  clearTimeout,
  nextTurn,
  performance,
  setInterval,
  setTimeout,
} from '../../src/base/timers.ts'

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

test('a cleared timer leaves neither a fake nor a spare', () => {
  const countReal = () => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length
  const before = countReal()
  vi.useFakeTimers()
  clearTimeout(setTimeout(vi.fn(), 60_000))
  expect([vi.getTimerCount(), countReal()]).toEqual([0, before])
})

test('the clock ignores the system time', () => {
  const before = performance.now()
  vi.useFakeTimers({ toFake: ['Date'] })
  performance.now()
  vi.setSystemTime(Date.now() + 3_600_000)
  expect(performance.now() - before).toBeLessThan(3_600_000)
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

describe('with the mocks of node:test', () => {
  afterEach(() => mock.timers.reset())

  test('the clock follows a mocked Date', () => {
    const real = performance.now()
    mock.timers.enable({ now: Date.now() })
    const before = performance.now()
    setTimeout(vi.fn(), 10)
    mock.timers.tick(60_000)
    expect(performance.now() - before).toBeCloseTo(60_000)
    expect(before - real).toBeLessThan(60_000)
  })

  test('the clock follows the timers if Date is real', () => {
    mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
    const before = performance.now()
    const hours: number[] = []
    const interval = setInterval(
      () => hours.push(Math.round((performance.now() - before) / 3_600_000)),
      3_600_000,
    )
    mock.timers.tick(7_200_000)
    clearInterval(interval)
    expect(hours).toEqual([1, 2])
  })

  test('the event loop still turns', async () => {
    mock.timers.enable()
    await expect(nextTurn()).resolves.toBeUndefined()
  })

  test('a timer of an earlier test does not remove one of the next', () => {
    mock.timers.enable()
    const earlier = setTimeout(vi.fn(), 60_000)
    mock.timers.reset()
    mock.timers.enable()
    const next = vi.fn()
    globalThis.setTimeout(next, 10)
    clearTimeout(earlier)
    mock.timers.tick(10)
    expect(next).toHaveBeenCalledOnce()
  })
})

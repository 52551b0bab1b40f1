import fc from 'fast-check'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { RunningCalls, type RunningCall } from '../../src/fetch/running-calls.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => {
  // Vitest remembers a spy on a fake timer. This call in a later file would put that fake back.
  vi.restoreAllMocks()
  vi.useRealTimers()
})

const callOf = (timedOut: () => void): RunningCall => ({
  older: undefined,
  newer: undefined,
  dueAt: Infinity,
  timedOut,
})

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom('add', 'delete', 'set', 'set', 'clear', 'wait'),
    which: fc.nat(),
    ms: fc.integer({ min: 1, max: 20 }),
  }),
  { size: 'max', maxLength: 60 },
)

test('each call times out exactly when a timer of its own would fire', () => {
  fc.assert(
    fc.property(steps, (all) => {
      const running = new RunningCalls<RunningCall>(() => undefined)
      const timers = new Map<RunningCall, NodeJS.Timeout | undefined>()
      const [found, expected] = [new Set<string>(), new Set<string>()]
      const names = new Map<RunningCall, number>()
      const now = (call: RunningCall): string => `${names.get(call)} at ${performance.now()}`
      for (const { kind, which, ms } of all) {
        const call = [...timers.keys()][which % timers.size]
        if (kind === 'wait') vi.advanceTimersByTime(ms)
        else if (kind === 'add' || call === undefined) {
          const added = callOf(() => found.add(now(added)))
          names.set(added, names.size)
          timers.set(added, undefined)
          running.add(added)
        } else {
          clearTimeout(timers.get(call))
          if (kind === 'delete') {
            timers.delete(call)
            running.delete(call)
            running.delete(call)
          } else running.setDueAt(call, kind === 'set' ? performance.now() + ms : Infinity)
          const fire = () => expected.add(now(call))
          if (kind === 'set') timers.set(call, setTimeout(fire, ms))
        }
        expect(
          running
            .list()
            .map((each) => names.get(each)!)
            .sort(),
        ).toEqual([...timers.keys()].map((each) => names.get(each)!).sort())
      }
      vi.runAllTimers()
      expect(found).toEqual(expected)
    }),
  )
})

test('a handler that throws does not keep other calls from timing out', () => {
  const running = new RunningCalls<RunningCall>(() => undefined)
  const timedOut = vi.fn<() => void>()
  const throws = callOf(() => {
    throw new Error('handler')
  })
  for (const call of [throws, callOf(timedOut)]) {
    running.add(call)
    running.setDueAt(call, performance.now() + 5)
  }
  expect(() => vi.runAllTimers()).toThrow('handler')
  vi.runAllTimers()
  expect(timedOut).toHaveBeenCalledTimes(1)
})

test('the timer keeps the process alive only while a call runs', () => {
  const setTimer = vi.spyOn(globalThis, 'setTimeout')
  const onEmpty = vi.fn<() => void>()
  const running = new RunningCalls<RunningCall>(onEmpty)
  const call = callOf(() => undefined)
  running.add(call)
  running.setDueAt(call, performance.now() + 5_000)
  const timer = setTimer.mock.results[0]?.value as NodeJS.Timeout
  running.delete(call)
  expect([timer.hasRef(), onEmpty.mock.calls.length]).toEqual([false, 1])
  running.add(call)
  expect(timer.hasRef()).toBe(true)
})

import { expect, test } from 'vitest'
import { eventLoopProbe } from '../../../src/registry/health/probes/event-loop.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { CountingClock } from './fixtures.ts'

const NEVER = new AbortController().signal
const SAMPLE_MS = 20

/** An event loop that a test can block, with its check. */
function createLoop(maxLagMs: number) {
  const time = new VirtualClock()
  const clock = time.node()
  const check = eventLoopProbe({ maxLagMs, clock })
  /** Blocks the loop for `ms`, then lets it run for `freeMs`. */
  const block = async (ms: number, freeMs = 1_000): Promise<void> => {
    clock.stall(ms)
    await time.advance(ms + freeMs)
  }
  return { time, block, run: () => check(NEVER), dispose: () => check[Symbol.dispose]() }
}

test('passes while the loop is not blocked, even on the first run', async () => {
  const { time, run } = createLoop(1)
  for (let n = 0; n < 10; n++) {
    expect(run()).toBeUndefined()
    await time.advance(999)
  }
})

test.each([
  // A measured block is too short by up to one sample period.
  [100 + SAMPLE_MS, undefined],
  [100 + SAMPLE_MS + 1, 'the event loop was blocked for 101 ms'],
  [5_000, 'the event loop was blocked for 4980 ms'],
])('with a limit of 100 ms, a block of %i ms gives: %s', async (ms, message) => {
  const { block, run } = createLoop(100)
  run()
  await block(ms)
  if (message === undefined) expect(run()).toBeUndefined()
  else expect(run).toThrow(message)
})

test('the longest block since the previous run counts once', async () => {
  const { block, run } = createLoop(100)
  run()
  await block(50)
  await block(300)
  await block(50)
  expect(run).toThrow('blocked for 280 ms')
  expect(run()).toBeUndefined()
  await block(50)
  expect(run()).toBeUndefined()
})

test('a block right after or right before a run counts once', async () => {
  const { time, block, run } = createLoop(100)
  run()
  await block(300, 0)
  expect(run).toThrow('blocked for 280 ms')
  await time.advance(1_000)
  expect(run()).toBeUndefined()
})

test('a block counts even if the sample after it is still pending', () => {
  let now = 0
  const clock = Object.assign(new CountingClock(), { now: () => now })
  const check = eventLoopProbe({ maxLagMs: 100, clock })
  check(NEVER)
  now = 300
  expect(() => check(NEVER)).toThrow('blocked for 280 ms')
  expect(check(NEVER)).toBeUndefined()
})

test('there is no timer before the first run and after dispose; another run starts again', async () => {
  const clock = new CountingClock()
  const check = eventLoopProbe({ maxLagMs: 100, clock })
  expect(clock.pending).toBe(0)
  check(NEVER)
  check(NEVER)
  expect(clock.pending).toBe(1)
  await clock.advance(1_000)
  check[Symbol.dispose]()
  check[Symbol.dispose]()
  expect(clock.pending).toBe(0)
  await clock.advance(60_000)
  expect(check(NEVER)).toBeUndefined()
  expect(clock.pending).toBe(1)
  await clock.advance(60_000)
  expect(check(NEVER)).toBeUndefined()
  check[Symbol.dispose]()
})

test('by default it measures this process, and does not keep it alive', async () => {
  const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
  const before = timers()
  using check = eventLoopProbe({ maxLagMs: 500 })
  check(NEVER)
  expect(timers()).toBe(before)
  const end = performance.now() + 700
  while (performance.now() < end);
  expect(() => check(NEVER)).toThrow('the event loop was blocked')
  await new Promise(setImmediate)
})

test.each([
  [{ maxLagMs: 0 }, 'The option maxLagMs is 0: must be a number above 0'],
  [{ maxLagMs: Infinity }, 'The option maxLagMs is Infinity: must be a number above 0'],
  [{ maxLagMs: '5' }, 'The option maxLagMs is "5": must be a number above 0'],
  [{}, 'The option maxLagMs is undefined: must be a number above 0'],
  [{ maxLagMs: 5, p99: 5 }, 'there is no option "p99". The options are maxLagMs, clock'],
])('rejects %j: %s', (options, message) => {
  expect(() => eventLoopProbe(options as { maxLagMs: number })).toThrow(
    expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT', message }),
  )
})

test('a block before the registration ended does not count for the next one', async () => {
  const { time, block, run, dispose } = createLoop(100)
  run()
  await block(300)
  dispose()
  await time.advance(1_000)
  expect(run()).toBeUndefined()
})

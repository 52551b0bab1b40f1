import { expect, test } from 'vitest'
import { CheckRunner, type CheckResult } from '../../../src/registry/health/check-runner.ts'
import type { Check } from '../../../src/registry/health/types.ts'
import { CountingClock } from './fixtures.ts'

const TIMEOUT_MS = 100

/** A runner, the results of its runs, and the signals of the check. */
function createRunner(check: Check) {
  const clock = new CountingClock()
  const results: (CheckResult & { at: number })[] = []
  const signals: AbortSignal[] = []
  const recorded: Check = (signal) => {
    signals.push(signal)
    return check(signal)
  }
  const runner = new CheckRunner(recorded, TIMEOUT_MS, clock)
  const start = (): void => runner.start((result) => results.push({ ...result, at: clock.now() }))
  return { clock, results, signals, runner, start }
}

/** A check that settles `ms` after its call. */
const after =
  (clock: () => CountingClock, ms: number, settle: (resolve: (value: unknown) => void) => void) =>
  (): Promise<unknown> =>
    new Promise((resolve) => clock().time.setTimer(() => settle(resolve), ms))

const thenable = (then: (resolve: (value: unknown) => void) => void): unknown => ({ then })

test.each<[string, Check]>([
  ['true', () => true],
  ['nothing', () => undefined],
  ['null', () => null],
  ['0', () => 0],
  ['a promise of nothing', () => Promise.resolve()],
  ['a Response that is ok', () => new Response(null, { status: 204 })],
  ['another object with ok: false', () => ({ ok: false })],
  ['a thenable', () => thenable((resolve) => resolve('well'))],
])('a check that returns %s passes', async (_, check) => {
  const { clock, results, start } = createRunner(check)
  start()
  await clock.advance(0)
  expect(results).toEqual([{ result: 'passed', error: undefined, at: 0 }])
  expect(clock.pending).toBe(0)
})

const broken = new Error('broken')
const statusError = (status: number): Error => new Error(`the response has status ${status}`)
const raise = (): never => {
  throw broken
}

test.each<[string, Check, unknown]>([
  ['returns false', () => false, undefined],
  ['resolves to false', () => Promise.resolve(false), undefined],
  ['returns a thenable of false', () => thenable((resolve) => resolve(false)), undefined],
  ['resolves to a 503', () => Promise.resolve(new Response('', { status: 503 })), statusError(503)],
  ['returns a redirect', () => Response.redirect('http://localhost/login'), statusError(302)],
  ['throws', raise, broken],
  ['rejects', () => Promise.reject(broken), broken],
  ['returns a thenable that throws', () => thenable(raise), broken],
])('a check that %s fails', async (_, check, error) => {
  const { clock, results, start } = createRunner(check)
  start()
  await clock.advance(0)
  expect(results).toEqual([{ result: 'probe-failed', error, at: 0 }])
  expect(clock.pending).toBe(0)
})

test.each([200, 500])('the body of a Response with status %i is cancelled', async (status) => {
  let isCancelled = false
  const body = new ReadableStream({ cancel: () => void (isCancelled = true) })
  const { clock, start } = createRunner(() => new Response(body, { status }))
  start()
  await clock.advance(0)
  expect(isCancelled).toBe(true)
})

test('a check can go on reading the Response that it returns', async () => {
  const response = new Response('well')
  const reader = response.body!.getReader()
  const { clock, results, start } = createRunner(() => response)
  start()
  await clock.advance(0)
  expect([results[0].result, (await reader.read()).done]).toEqual(['passed', false])
})

test('a result 1 ms before the deadline counts, and the signal is not aborted', async () => {
  const { clock, results, signals, start } = createRunner(
    after(
      () => clock,
      TIMEOUT_MS - 1,
      (resolve) => resolve(true),
    ),
  )
  start()
  await clock.advance(1_000)
  expect(results).toEqual([{ result: 'passed', error: undefined, at: TIMEOUT_MS - 1 }])
  expect(signals[0]?.aborted).toBe(false)
})

test.each([
  ['at the deadline', TIMEOUT_MS, true],
  ['one ms after it', TIMEOUT_MS + 1, true],
  ['with false, after it', TIMEOUT_MS + 50, false],
])('a result %s is ignored: the run times out at the deadline', async (_, ms, answer) => {
  const { clock, results, signals, start } = createRunner(
    after(
      () => clock,
      ms,
      (resolve) => resolve(answer),
    ),
  )
  start()
  await clock.advance(TIMEOUT_MS - 1)
  expect(signals[0]?.aborted).toBe(false)
  await clock.advance(1)
  expect(signals[0]?.reason).toMatchObject({ name: 'TimeoutError' })
  await clock.advance(1_000)
  expect(results).toEqual([{ result: 'probe-timeout', error: signals[0]?.reason as unknown, at: TIMEOUT_MS }])
  expect(clock.pending).toBe(0)
})

test('a late rejection is ignored, and is not reported as unhandled', async () => {
  const { clock, results, start } = createRunner((signal) => {
    return new Promise((_, reject) => signal.addEventListener('abort', () => reject(broken)))
  })
  start()
  await clock.advance(TIMEOUT_MS)
  await new Promise(setImmediate)
  expect(results.map(({ result }) => result)).toEqual(['probe-timeout'])
})

test('a check that blocks the event loop past its deadline times out', async () => {
  let now = 0
  const clock = Object.assign(new CountingClock(), { now: () => now })
  const results: CheckResult[] = []
  const block = (): boolean => {
    now = TIMEOUT_MS
    return true
  }
  new CheckRunner(block, TIMEOUT_MS, clock).start((result) => results.push(result))
  await new Promise(setImmediate)
  expect(results).toMatchObject([{ result: 'probe-timeout', error: { name: 'TimeoutError' } }])
  expect(clock.pending).toBe(0)
})

test('a run waits for the unsettled call of an earlier run, with its own deadline', async () => {
  const settle: ((value: unknown) => void)[] = []
  const { clock, results, signals, start } = createRunner(
    () => new Promise((resolve) => settle.push(resolve)),
  )
  start()
  await clock.advance(TIMEOUT_MS)
  start()
  await clock.advance(TIMEOUT_MS - 1)
  expect([signals.length, results.length]).toEqual([1, 1])
  await clock.advance(1)
  start()
  expect(results.map(({ result, at }) => `${at} ${result}`)).toEqual([
    '100 probe-timeout',
    '200 probe-timeout',
  ])

  await clock.advance(50)
  settle[0]?.(false)
  await clock.advance(0)
  expect([signals.length, results.length]).toEqual([2, 2])
  settle[1]?.(true)
  await clock.advance(0)
  expect(results[2]).toMatchObject({ result: 'passed', at: 250 })
  expect(clock.pending).toBe(0)
})

test('a call that settles between two runs does not delay the next run', async () => {
  const settle: ((value: unknown) => void)[] = []
  const { clock, signals, start } = createRunner(() => new Promise((resolve) => settle.push(resolve)))
  start()
  await clock.advance(TIMEOUT_MS)
  settle[0]?.(true)
  await clock.advance(1)
  expect(signals).toHaveLength(1)
  start()
  expect(signals).toHaveLength(2)
})

test('cancel aborts the run, and onDone is not called', async () => {
  const { clock, results, signals, runner, start } = createRunner(
    (signal) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(broken))),
  )
  start()
  runner.cancel()
  expect(signals[0]?.reason).toMatchObject({ name: 'AbortError' })
  expect(clock.pending).toBe(0)
  runner.cancel()
  await clock.advance(1_000)
  expect(results).toEqual([])
})

test('a check that cancels its own run leaves no timer', async () => {
  const { clock, results, runner, start } = createRunner(() => runner.cancel())
  start()
  expect(clock.pending).toBe(0)
  await clock.advance(1_000)
  expect(results).toEqual([])
})

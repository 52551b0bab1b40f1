import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { resolveHealthOptions, type ResolvedProbe } from '../../../src/registry/health/options.ts'
import { addResult, NO_RESULTS, Probe, type Verdict } from '../../../src/registry/health/probe.ts'
import type { Check } from '../../../src/registry/health/types.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { nextUncaught } from '../../tracker/uncaught.ts'
import { fixedRandom, CountingClock, scriptedCheck } from './fixtures.ts'

const PROBE_DEFAULTS = resolveHealthOptions({ liveness: () => true }).liveness

/** A probe and the results of its runs. `!` marks a new verdict. */
function createProbe(
  options: Partial<ResolvedProbe> = {},
  random = fixedRandom(0.5),
  check?: (clock: CountingClock) => Check,
) {
  const clock = new CountingClock()
  const script = scriptedCheck(clock)
  const results: string[] = []
  const resolved = { ...PROBE_DEFAULTS, check: check?.(clock) ?? script.check, ...options }
  const probe = new Probe('readiness', resolved, {
    clock,
    random,
    onRun: ({ result }, isNewVerdict) => results.push(`${result}${isNewVerdict ? '!' : ''}`),
  })
  return { clock, script, results, probe }
}

test('the first run starts after the initial delay, the others once per period', async () => {
  const { clock, script, probe } = createProbe({ initialDelayMs: 250, periodMs: 1_000 })
  await clock.advance(10_000)
  expect(script.calls).toEqual([])
  probe.start()
  await clock.advance(249)
  expect(script.calls).toEqual([])
  await clock.advance(2_001)
  expect(script.calls).toEqual([10_250, 11_250, 12_250])
})

test('without a delay the first run starts at once, but not before start returns', async () => {
  const { clock, script, probe } = createProbe()
  probe.start()
  expect(script.calls).toEqual([])
  await clock.advance(0)
  expect(script.calls).toEqual([0])
})

test('the period counts from start to start', async () => {
  const starts: number[] = []
  const slow =
    (clock: CountingClock): Check =>
    () => {
      starts.push(clock.now())
      return new Promise<void>((resolve) => clock.time.setTimer(resolve, 700))
    }
  const { clock, results, probe } = createProbe({ periodMs: 1_000 }, fixedRandom(0.5), slow)
  probe.start()
  await clock.advance(2_700)
  expect(starts).toEqual([0, 1_000, 2_000])
  expect(results).toEqual(['passed!', 'passed', 'passed'])
})

test('a run that is longer than the period delays the next one', async () => {
  const starts: number[] = []
  const slow =
    (clock: CountingClock): Check =>
    () => {
      starts.push(clock.now())
      return new Promise<void>((resolve) => clock.time.setTimer(resolve, 1_500))
    }
  const { clock, results, probe } = createProbe({ periodMs: 1_000, timeoutMs: 2_000 }, fixedRandom(0.5), slow)
  probe.start()
  await clock.advance(3_000)
  expect(starts).toEqual([0, 1_500, 3_000])
  expect(results).toEqual(['passed!', 'passed'])
})

test.each([
  [0, 900],
  [0.25, 950],
  [0.5, 1_000],
  [1 - 2 ** -32, 1_100],
])(
  'with a jitter of 0.1 and the random number %d, a period of 1,000 ms becomes %d ms',
  async (draw, periodMs) => {
    const { clock, script, probe } = createProbe({ periodMs: 1_000, jitter: 0.1 }, fixedRandom(draw))
    probe.start()
    await clock.advance(2_500)
    expect(script.calls[1]).toBeCloseTo(periodMs, 5)
  },
)

test('every period has its own random length within the jitter', async () => {
  const { clock, script, probe } = createProbe({ periodMs: 1_000, jitter: 0.5 }, new SeededRandom(1))
  probe.start()
  await clock.advance(500_000)
  const periods = script.calls.slice(1).map((at, index) => at - (script.calls[index] ?? NaN))
  expect(Math.min(...periods)).toBeGreaterThanOrEqual(500)
  expect(Math.min(...periods)).toBeLessThan(520)
  expect(Math.max(...periods)).toBeLessThan(1_500)
  expect(Math.max(...periods)).toBeGreaterThan(1_480)
})

test('the verdict changes after enough equal results in a row, and is reported once', async () => {
  const { clock, script, results, probe } = createProbe({
    initialDelayMs: 500,
    periodMs: 1_000,
    rise: 2,
    fall: 3,
  })
  probe.start()
  for (const result of [true, true, true, false, false, true, false, false, false, false, true, true]) {
    script.result = result
    await clock.advance(1_000)
  }
  const [p, f] = ['passed', 'probe-failed']
  expect(results).toEqual([p, 'passed!', p, f, f, p, f, f, 'probe-failed!', f, p, 'passed!'])
})

test('a check that never settles times out once per period, and is called again after growing pauses', async () => {
  const calls: number[] = []
  const hang =
    (clock: CountingClock): Check =>
    () => {
      calls.push(clock.now())
      return new Promise(() => undefined)
    }
  const { clock, results, probe } = createProbe({ periodMs: 1_000, timeoutMs: 300 }, fixedRandom(0.5), hang)
  probe.start()
  await clock.advance(2_299)
  expect(results).toEqual(['probe-timeout', 'probe-timeout'])
  await clock.advance(1)
  expect(results).toEqual(['probe-timeout', 'probe-timeout', 'probe-timeout!'])
  expect(calls).toEqual([0])
  await clock.advance(240_000)
  expect(calls).toEqual([0, 6_000, 17_000, 38_000, 79_000, 140_000, 201_000])
})

test('a check passes again beside a call that hangs, whose late end changes nothing', async () => {
  const [hung, calls] = [Promise.withResolvers(), [] as number[]]
  const check = (clock: CountingClock) => () => {
    calls.push(clock.now())
    return calls.length === 1 ? hung.promise : calls.length !== 3 || new Promise(() => undefined)
  }
  const { clock, results, probe } = createProbe({ periodMs: 1_000, timeoutMs: 300 }, fixedRandom(0.5), check)
  probe.start()
  await clock.advance(7_100)
  expect(results.at(-1)).toMatch(/^passed/)
  hung.resolve(true)
  await clock.advance(6_000)
  expect(calls).toEqual([0, 6_000, 7_000, 13_000])
})

test('after stop, there is no timer and no further call of the check, even if a run was active', async () => {
  const { clock, script, results, probe } = createProbe()
  probe.start()
  probe.stop()
  expect(clock.pending).toBe(0)
  await clock.advance(60_000)
  expect([script.calls, results]).toEqual([[], []])

  const signals: AbortSignal[] = []
  const running = createProbe({}, fixedRandom(0.5), () => (signal) => {
    signals.push(signal)
    return new Promise(() => undefined)
  })
  running.probe.start()
  await running.clock.advance(500)
  running.probe.stop()
  expect(running.clock.pending).toBe(0)
  expect(signals.map(({ aborted }) => aborted)).toEqual([true])
  await running.clock.advance(60_000)
  expect([signals.length, running.results]).toEqual([1, []])
})

test('a call of stop in onRun leaves no timer', async () => {
  const clock = new CountingClock()
  const script = scriptedCheck(clock)
  const probe: Probe = new Probe(
    'liveness',
    { ...PROBE_DEFAULTS, check: script.check },
    { clock, random: fixedRandom(0.5), onRun: () => probe.stop() },
  )
  probe.start()
  await clock.advance(60_000)
  expect(script.calls).toHaveLength(1)
  expect(clock.pending).toBe(0)
})

test('stop disposes the check, and an error in dispose is uncaught', async () => {
  const error = new Error('cannot dispose')
  const check = Object.assign(() => true, {
    [Symbol.dispose]: () => {
      throw error
    },
  })
  const { probe } = createProbe({ check })
  probe.start()
  const uncaught = nextUncaught()
  probe.stop()
  expect(await uncaught).toBe(error)
})

/** The verdict after each result. `p` is a pass, `f` a failure. */
function verdicts(results: string, rise: number, fall: number): string {
  let streak = NO_RESULTS
  return Array.from(results)
    .map((result) => {
      streak = addResult(streak, result === 'p', { rise, fall })
      return { passing: 'P', failing: 'F', unknown: '-' }[streak.verdict ?? 'unknown']
    })
    .join('')
}

test.each([
  // results, rise, fall, verdicts
  ['p', 1, 3, 'P'],
  ['ppp', 3, 1, '--P'],
  ['f', 1, 1, 'F'],
  ['fff', 1, 3, '--F'],
  ['pfff', 1, 3, 'PPPF'],
  ['pffpff', 1, 3, 'PPPPPP'],
  ['pfpfpf', 1, 2, 'PPPPPP'],
  ['pfpfpf', 2, 2, '------'],
  ['fpfpfpp', 2, 1, 'FFFFFFP'],
  ['ffpppff', 3, 2, '-FFFPPF'],
])('results %s with rise %i and fall %i give the verdicts %s', (results, rise, fall, expected) => {
  expect(verdicts(results, rise, fall)).toBe(expected)
})

test('the verdict comes from the last long enough row of equal results', async () => {
  const limit = fc.integer({ min: 1, max: 4 })
  const given = fc.record({ results: fc.array(fc.boolean(), { maxLength: 40 }), rise: limit, fall: limit })
  await fc.assert(
    fc.property(given, ({ results, rise, fall }) => {
      let streak = NO_RESULTS
      let expected: Verdict | undefined
      results.forEach((result, index) => {
        streak = addResult(streak, result, { rise, fall })
        const last = (n: number): boolean[] => results.slice(0, index + 1).slice(-n)
        if (last(rise).length === rise && last(rise).every(Boolean)) expected = 'passing'
        if (last(fall).length === fall && !last(fall).some(Boolean)) expected = 'failing'
        expect(streak.verdict).toBe(expected)
      })
    }),
  )
})

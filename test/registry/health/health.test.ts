import { describe, expect, test } from 'vitest'
import type { Check, HealthReport, ProbeRun } from '../../../src/registry/health/types.ts'
import { codeOf } from '../../wire/codes.ts'
import { nextUncaught } from '../../tracker/uncaught.ts'
import { fixedRandom, scriptedCheck, createHealth } from './fixtures.ts'

const PERIOD = { periodMs: 1_000, jitter: 0 } as const

/** A `Health` with checks that a test can make pass or fail. They run every second from 100 ms on. */
function withProbes(fields: ('startup' | 'liveness' | 'readiness')[], maxRecoveryDelayMs = 0, draws = [0.5]) {
  const results = { startup: true as unknown, liveness: true as unknown, readiness: true as unknown }
  const calls: string[] = []
  const checkOf =
    (name: keyof typeof results): Check =>
    () => {
      calls.push(`${at.clock.now()} ${name}`)
      return results[name]
    }
  const options = fields.map((name) => [
    name,
    { ...PERIOD, initialDelayMs: 100, fall: 3, check: checkOf(name) },
  ])
  const at = createHealth(
    { ...(Object.fromEntries(options) as object), maxRecoveryDelayMs: maxRecoveryDelayMs },
    { random: fixedRandom(...draws) },
  )
  return { ...at, results, calls }
}

describe('at the start', () => {
  test('an instance without a startup and a readiness probe is ready, and there is no report', async () => {
    const { clock, health, reports } = withProbes(['liveness'])
    expect(health.report).toEqual({ state: 'ready', reason: 'passing', capabilities: {} })
    health.start()
    await clock.advance(10_000)
    expect(reports).toEqual([])
  })

  test('an instance with a startup or a readiness probe is starting, and no probe runs before start', async () => {
    for (const probe of ['startup', 'readiness'] as const) {
      const { clock, health, calls } = withProbes([probe])
      expect(health.report).toEqual({ state: 'starting', reason: 'starting', capabilities: {} })
      await clock.advance(60_000)
      expect(calls).toEqual([])
      health.start()
      health.start()
      await clock.advance(100)
      expect(calls).toEqual([`60100 ${probe}`])
    }
  })

  test('an instance without a readiness probe is ready when its startup probe has passed', async () => {
    const { clock, health, reports, results } = withProbes(['startup'])
    results.startup = false
    health.start()
    await clock.advance(2_000)
    expect(reports).toEqual([])
    results.startup = true
    await clock.advance(60_000)
    expect(reports).toEqual(['2100 ready passing'])
  })

  test('when the startup probe has passed, it stops and the other probes start', async () => {
    const { clock, health, calls, results } = withProbes(['startup', 'liveness', 'readiness'])
    results.startup = false
    health.start()
    await clock.advance(1_200)
    results.startup = true
    await clock.advance(2_000)
    expect(calls).toEqual([
      '100 startup',
      '1100 startup',
      '2100 startup',
      '2200 liveness',
      '2200 readiness',
      '3200 liveness',
      '3200 readiness',
    ])
  })

  test('a failing startup probe ends the instance', async () => {
    const { clock, health, reports, results, calls } = withProbes(['startup', 'liveness'])
    results.startup = false
    health.start()
    await clock.advance(2_099)
    expect(reports).toEqual([])
    await clock.advance(1)
    expect(reports).toEqual(['2100 gone by startup probe-failed'])
    expect(health.report).toMatchObject({ state: 'gone', reason: 'probe-failed' })
    expect(clock.pending).toBe(0)
    await clock.advance(60_000)
    expect(calls).toHaveLength(3)
  })

  test('by default startup may fail for five minutes', async () => {
    const { clock, health, reports } = createHealth({ startup: () => false })
    health.start()
    await clock.advance(29 * 10_000 - 1)
    expect(reports).toEqual([])
    await clock.advance(1)
    expect(reports).toEqual(['290000 gone by startup probe-failed'])
  })
})

describe('readiness', () => {
  test('an instance is starting until its readiness probe has passed, even after many failures', async () => {
    const { clock, health, reports } = createHealth((clock) => {
      const answers = 'ffffffpfpp'
      return {
        readiness: { ...PERIOD, rise: 2, fall: 3, check: () => answers[clock.now() / 1_000] === 'p' },
      }
    })
    health.start()
    await clock.advance(8_999)
    expect(health.report.state).toBe('starting')
    expect(reports).toEqual([])
    await clock.advance(1)
    expect(reports).toEqual(['9000 ready passing'])
  })

  test('the state and its reason follow the probe', async () => {
    const { clock, health, reports, results } = withProbes(['readiness'])
    health.start()
    await clock.advance(500)
    results.readiness = false
    await clock.advance(3_000)
    results.readiness = true
    await clock.advance(1_000)
    results.readiness = new Promise(() => undefined)
    await clock.advance(10_000)
    expect(reports).toEqual([
      '100 ready passing',
      '3100 unready probe-failed',
      '4100 ready passing',
      // The check hangs from 5,100 ms on, so three runs in a row time out after 1 s each.
      '8100 unready probe-timeout',
    ])
  })

  test('failures that are not in a row change nothing', async () => {
    const { clock, health, reports, results } = withProbes(['readiness'])
    health.start()
    await clock.advance(500)
    for (let n = 0; n < 50; n++) {
      results.readiness = n % 3 === 2
      await clock.advance(1_000)
    }
    expect(reports).toEqual(['100 ready passing'])
  })
})

describe('recovery', () => {
  /** An instance that is unready from 3,100 ms and passes again at 4,100 ms. */
  async function recovering(maxRecoveryDelayMs: number, draw: number) {
    const at = withProbes(['readiness'], maxRecoveryDelayMs, [0.5, 0.5, 0.5, 0.5, 0.5, draw, 0.5])
    at.health.start()
    await at.clock.advance(500)
    at.results.readiness = false
    await at.clock.advance(3_000)
    at.results.readiness = true
    await at.clock.advance(600)
    at.reports.length = 0
    return at
  }

  test('an instance that recovers waits for a random part of maxRecoveryDelayMs before it is ready', async () => {
    const { clock, health, reports } = await recovering(800, 0.75)
    expect(health.report).toMatchObject({ state: 'unready', reason: 'recovering' })
    await clock.advance(599)
    expect(health.report.state).toBe('unready')
    await clock.advance(1)
    expect(reports).toEqual(['4700 ready passing'])
  })

  test('there is no delay before the first ready', async () => {
    const { clock, health, reports } = withProbes(['readiness'], 800, [0.75])
    health.start()
    await clock.advance(100)
    expect(reports).toEqual(['100 ready passing'])
  })

  test('with maxRecoveryDelayMs 0 there is no delay', async () => {
    const { clock, reports } = await recovering(0, 0.75)
    expect(reports).toEqual([])
    expect(clock.pending).toBe(1)
  })

  test('a failure during the delay cancels it', async () => {
    const { clock, health, reports, results } = await recovering(10_000, 0.9)
    results.readiness = false
    await clock.advance(3_000)
    expect(reports).toEqual(['7100 unready probe-failed'])
    expect(clock.pending).toBe(1)
    await clock.advance(60_000)
    expect(reports).toHaveLength(1)
    expect(health.report.state).toBe('unready')
  })

  test.each([
    ['drain', 'draining'],
    ['stop', 'gone'],
  ] as const)('%s during the delay cancels it', async (end, state) => {
    const { clock, health } = await recovering(10_000, 0.9)
    health[end]()
    expect(clock.pending).toBe(0)
    await clock.advance(60_000)
    expect(health.report.state).toBe(state)
  })
})

describe('liveness', () => {
  test('a failing liveness probe ends the instance, and onGone receives the last run', async () => {
    const ends: ProbeRun[] = []
    const error = new Error('deadlock')
    const { clock, health, reports } = createHealth(
      {
        liveness: {
          ...PERIOD,
          check: () => {
            throw error
          },
        },
        readiness: { ...PERIOD, check: () => true },
      },
      { onGone: (run) => ends.push(run) },
    )
    health.start()
    await clock.advance(1_999)
    expect(ends).toEqual([])
    await clock.advance(60_000)
    expect(ends).toEqual([{ probe: 'liveness', result: 'probe-failed', error, tookMs: 0 }])
    expect(health.report).toMatchObject({ state: 'gone', reason: 'probe-failed' })
    expect(reports).toEqual(['0 ready passing'])
    expect(clock.pending).toBe(0)
  })

  test('onGone reports a timeout as a timeout', async () => {
    const { clock, health, reports } = createHealth({
      liveness: { ...PERIOD, timeoutMs: 300, check: () => new Promise(() => undefined) },
    })
    health.start()
    await clock.advance(2_300)
    expect(reports).toEqual(['2300 gone by liveness probe-timeout'])
  })
})

describe('capabilities', () => {
  test('each capability follows its own probe and does not change the state', async () => {
    const reports: HealthReport[] = []
    const { clock, health } = createHealth(
      (clock) => ({
        readiness: { ...PERIOD, check: () => true },
        capabilities: {
          read: { ...PERIOD, initialDelayMs: 100, check: () => true },
          write: { ...PERIOD, initialDelayMs: 200, fall: 2, check: () => clock.now() < 1_000 },
        },
      }),
      { onChange: (report) => reports.push(report) },
    )
    expect(health.report.capabilities).toEqual({ read: 'unready', write: 'unready' })
    health.start()
    await clock.advance(2_199)
    const ready = { state: 'ready', reason: 'passing' }
    expect(reports).toEqual([
      { ...ready, capabilities: { read: 'unready', write: 'unready' } },
      { ...ready, capabilities: { read: 'ready', write: 'unready' } },
      { ...ready, capabilities: { read: 'ready', write: 'ready' } },
    ])
    await clock.advance(60_000)
    expect(reports.slice(3)).toEqual([{ ...ready, capabilities: { read: 'ready', write: 'unready' } }])
    expect(reports.every(Object.isFrozen)).toBe(true)
    expect(reports.every(({ capabilities }) => Object.isFrozen(capabilities))).toBe(true)
  })

  test('the probes of capabilities wait for the startup probe', async () => {
    const { clock, health, runs } = createHealth((clock) => ({
      startup: { ...PERIOD, check: () => clock.now() >= 2_000 },
      capabilities: { write: { ...PERIOD, check: () => true } },
    }))
    health.start()
    await clock.advance(2_999)
    expect(runs).toEqual([
      '0 startup probe-failed 0',
      '1000 startup probe-failed 0',
      '2000 startup passed 0',
      '2000 capabilities.write passed 0',
    ])
  })
})

describe('a state set by hand', () => {
  test('is shown until it is cleared; then the state of the probes shows at once', async () => {
    const { clock, health, reports, results } = withProbes(['readiness'])
    health.start()
    await clock.advance(500)
    health.setManual('unready', 'disk is swapped')
    expect(health.manualState).toEqual({ state: 'unready', reason: 'disk is swapped' })
    results.readiness = false
    await clock.advance(5_000)
    results.readiness = true
    await clock.advance(5_000)
    expect(reports).toEqual(['100 ready passing', '500 unready manual'])
    health.clearManual()
    expect(reports.slice(2)).toEqual(['10500 ready passing'])
    expect(health.manualState).toBeUndefined()

    health.setManual('ready')
    results.readiness = false
    await clock.advance(5_000)
    health.clearManual()
    expect(reports.slice(3)).toEqual(['10500 ready manual', '15500 unready probe-failed'])
  })

  test('can be set before start', async () => {
    const { clock, health, reports } = withProbes(['startup'])
    health.setManual('unready')
    health.start()
    await clock.advance(5_000)
    expect(reports).toEqual(['0 unready manual'])
    health.clearManual()
    expect(reports.slice(1)).toEqual(['5000 ready passing'])
  })

  test('does not keep the instance alive when liveness fails', async () => {
    const { clock, health, reports, results } = withProbes(['liveness'])
    health.start()
    health.setManual('ready')
    results.liveness = false
    await clock.advance(5_000)
    expect(reports).toEqual(['0 ready manual', '2100 gone by liveness probe-failed'])
    expect(health.manualState).toBeUndefined()
  })

  test('gives no report when nothing changes', () => {
    const { health, reports } = withProbes([])
    health.clearManual()
    health.setManual('unready', 'one')
    health.setManual('unready', 'two')
    expect(reports).toEqual(['0 unready manual'])
    expect(health.manualState?.reason).toBe('two')
  })

  test('gives a report when it changes', () => {
    const { health, reports } = withProbes([])
    health.setManual('ready')
    health.setManual('unready')
    expect(reports).toEqual(['0 ready manual', '0 unready manual'])
  })

  test('must be ready or unready, and its reason a string', () => {
    const { health } = withProbes([])
    for (const state of ['starting', 'draining', 'gone', 'x', undefined]) {
      expect(codeOf(() => health.setManual(state as 'ready'))).toBe('ROLLCALL_INVALID_ARGUMENT')
    }
    expect(codeOf(() => health.setManual('ready', 5 as unknown as string))).toBe('ROLLCALL_INVALID_ARGUMENT')
    expect(health.manualState).toBeUndefined()
  })
})

describe('drain and stop', () => {
  test('drain stops all probes, overrides a state set by hand, and is final', async () => {
    const { clock, health, reports, calls } = withProbes(['liveness', 'readiness'])
    health.start()
    await clock.advance(500)
    health.setManual('unready')
    health.drain()
    expect(clock.pending).toBe(0)
    health.setManual('ready')
    health.clearManual()
    health.drain()
    await clock.advance(60_000)
    expect(reports).toEqual(['100 ready passing', '500 unready manual', '500 draining draining'])
    expect(calls).toHaveLength(2)
    health.stop()
    expect(health.report).toMatchObject({ state: 'gone', reason: 'ended' })
  })

  test.each(['drain', 'stop'] as const)('after %s, start does nothing', async (end) => {
    const { clock, health, calls } = withProbes(['startup', 'liveness', 'readiness'])
    health[end]()
    health.start()
    await clock.advance(60_000)
    expect(calls).toEqual([])
  })

  test('stop aborts all runs, leaves no timer, and calls no listener', async () => {
    const signals: AbortSignal[] = []
    const hang: Check = (signal) => {
      signals.push(signal)
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('aborted'))))
    }
    const probe = { ...PERIOD, timeoutMs: 900, check: hang }
    const { clock, health, reports, runs } = createHealth({
      liveness: probe,
      readiness: probe,
      capabilities: { read: probe },
    })
    health.start()
    await clock.advance(500)
    health.stop()
    health.stop()
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, true, true])
    expect(clock.pending).toBe(0)
    await clock.advance(60_000)
    expect([reports, runs]).toEqual([[], []])
    expect(health.report).toMatchObject({ state: 'gone', reason: 'ended' })
    health.setManual('ready')
    health.clearManual()
    health.drain()
    expect(health.report.state).toBe('gone')
  })
})

describe('listeners', () => {
  test('onProbeRun comes before onChange, and the report is already current', async () => {
    const log: unknown[] = []
    const error = new Error('no disk')
    const made = createHealth(
      (clock) => ({
        readiness: {
          ...PERIOD,
          check: () =>
            new Promise((resolve, reject) => {
              clock.time.setTimer(() => (clock.now() < 1_000 ? resolve(true) : reject(error)), 40)
            }),
          fall: 1,
        },
      }),
      {
        onProbeRun: (run) => log.push([run, made.health.report.state]),
        onChange: ({ state }) => log.push(state),
      },
    )
    made.health.start()
    await made.clock.advance(1_500)
    const run = { probe: 'readiness', tookMs: 40 }
    expect(log).toEqual([
      [{ ...run, result: 'passed', error: undefined }, 'ready'],
      'ready',
      [{ ...run, result: 'probe-failed', error }, 'unready'],
      'unready',
    ])
  })

  test('if onProbeRun calls stop, no other listener is called', async () => {
    const calls: string[] = []
    const made = createHealth(
      { liveness: { ...PERIOD, fall: 1, check: () => false } },
      {
        onProbeRun: ({ probe }) => {
          calls.push(probe)
          made.health.stop()
        },
        onGone: () => calls.push('gone'),
      },
    )
    made.health.start()
    await made.clock.advance(60_000)
    expect(calls).toEqual(['liveness'])
    expect(made.clock.pending).toBe(0)
  })

  test('if onProbeRun sets a state, there is one report, with the latest state', async () => {
    const calls: string[] = []
    const made = createHealth(
      { readiness: { ...PERIOD, check: () => true } },
      {
        onProbeRun: () => made.health.setManual('unready'),
        onChange: ({ state, reason }) => calls.push(`${state} ${reason}`),
      },
    )
    made.health.start()
    await made.clock.advance(0)
    expect(calls).toEqual(['unready manual'])
  })

  test('onGone is called even if onProbeRun changes the state', async () => {
    const made = createHealth(
      { liveness: { ...PERIOD, fall: 1, check: () => false } },
      {
        onProbeRun: () => {
          made.health.setManual('unready')
          made.health.clearManual()
          made.health.drain()
        },
      },
    )
    made.health.start()
    await made.clock.advance(0)
    expect(made.reports).toEqual(['0 gone by liveness probe-failed'])
  })

  test('an error in a listener is uncaught, and the probes continue', async () => {
    const error = new Error('listener')
    const script = { calls: 0 }
    const { clock, health, reports } = createHealth(
      {
        readiness: {
          ...PERIOD,
          check: () => {
            script.calls++
          },
        },
      },
      {
        onProbeRun: () => {
          if (script.calls === 1) throw error
        },
      },
    )
    const uncaught = nextUncaught()
    health.start()
    await clock.advance(1_000)
    expect(await uncaught).toBe(error)
    expect(reports).toEqual(['0 ready passing'])
    expect(script.calls).toBe(2)
  })

  test('two probes can use the same check', async () => {
    const { clock, health, reports } = createHealth((clock) => {
      const { check } = scriptedCheck(clock)
      return { startup: check, readiness: check, liveness: check }
    })
    health.start()
    await clock.advance(60_000)
    expect(reports).toEqual(['0 ready passing'])
  })
})

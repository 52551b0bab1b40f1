import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { LookupOptions, ServiceSpec } from '../../../src/index.ts'
import { observer } from '../../cluster/scripted.ts'
import { keptLog } from '../../support/kept-log.ts'

/** Each item is an instance of Billing. Its place in the list is its `metadata.at`. */
async function setUp(specs: (string | Partial<ServiceSpec>)[], options: Parameters<typeof observer>[0] = {}) {
  const { logger, warnings } = keptLog()
  const { registry, clock } = await observer({ safeRollouts: true, logger, ...options })
  onTestFinished(() => registry.close())
  const handles = specs.map((spec, at) =>
    registry.register({
      name: 'Billing',
      version: '1.0.0',
      metadata: { at },
      ...(typeof spec === 'string' ? { version: spec } : spec),
    }),
  )
  const pick = (at: number) => registry.acquire('Billing', undefined, { metadata: { at } })
  const eject = (...places: number[]) => {
    for (const at of places) for (let count = 0; count < 5; count++) pick(at).report('error')
  }
  const chosen = (lookup?: LookupOptions) => {
    const results = Array.from({ length: 24 }, () => registry.lookup('Billing', undefined, lookup))
    return [...new Set(results.map((result) => Number(result.ok && result.service.metadata['at'])))].sort(
      (a, b) => a - b,
    )
  }
  const reasons = (lookup?: LookupOptions) =>
    registry.explain('Billing', undefined, lookup).map(({ reason }) => reason)
  return { registry, clock, handles, warnings, pick, eject, chosen, reasons }
}

test('the option must be a boolean', () =>
  expect(observer({ safeRollouts: 'yes' as never })).rejects.toThrow(
    'safeRollouts must be true or false, not "yes"',
  ))

test('a new version gets all lookups when it has half of the instances, unless the lookup says otherwise', async () => {
  const { chosen, handles } = await setUp(['1.0.0', '1.0.0', '1.0.1'])
  expect([chosen(), chosen({ minShare: 0 }), chosen({})]).toEqual([[0, 1, 2], [2], [0, 1, 2]])
  handles[0]!.unregister()
  expect([chosen(), chosen({ versions: 'all' }), chosen({ minShare: 1 })]).toEqual([[2], [1, 2], [1, 2]])
})

test.each<LookupOptions>([{}, { minShare: 0 }, { balance: 'least-pending' }])(
  'with %j, the next lower version replaces one that is all outliers or weight 0',
  async (lookup) => {
    const { chosen, eject, reasons } = await setUp([
      '1.0.0',
      '1.0.1',
      '1.0.2',
      { version: '1.0.2', weight: 0 },
    ])
    eject(2)
    expect(chosen(lookup)).toEqual([1])
    expect(reasons(lookup)).toEqual(['outlier', 'weight', 'returned', 'older'])
    eject(1)
    expect(chosen(lookup)).toEqual([0])
  },
)

test('an outlier does not count towards the share of its version', async () => {
  const { chosen, eject, pick } = await setUp(['1.0.0', '1.0.1', '1.0.1'])
  eject(1)
  pick(1).release()
  expect(chosen()).toEqual([0, 2])
})

test('if all are outliers, the highest version with a weight is used', async () => {
  const { chosen, eject } = await setUp(['1.0.0', '1.0.1', { version: '1.0.2', weight: 0 }])
  eject(0, 1)
  expect(chosen()).toEqual([1])
})

test.each([
  [undefined, 1],
  ['>= 0.0.0', 0],
])(
  'calls with the requirement %s that reach several majors cause %i warnings',
  async (requirement, count) => {
    const { registry, warnings } = await setUp(['1.0.0', '1.1.0', '2.0.0', '3.0.0'])
    for (let done = 0; done < 20; done++) registry.acquire('Billing', requirement).report('ok')
    expect(warnings).toEqual(Array(count).fill(expect.stringContaining('two major versions of Billing')))
  },
)

test.each([
  ['2.0.0', {}, [0]],
  ['1.0.0', {}, [1]],
  ['2.0.0', { outlierErrors: Infinity }, [1]],
])(
  'beside %s, with %j, the calls of a 2.1.0 that fails every second one go to %j',
  async (lower, options, places) => {
    const { registry, clock, chosen } = await setUp([lower, '2.1.0'], options)
    for (let done = 0, calls = 0; done < 200; done++) {
      const pick = registry.acquire('Billing')
      pick.report(pick.service!.version === '2.1.0' && ++calls % 2 === 0 ? 'error' : 'ok')
      await clock.advance(50)
    }
    expect(chosen()).toEqual(places)
  },
)

test('without the option, the highest version keeps all lookups', async () => {
  const { chosen, eject } = await setUp(['1.0.0', '1.0.0', { version: '1.0.1', weight: 0.1 }], {
    safeRollouts: undefined,
  })
  eject(2)
  expect(chosen()).toEqual([2])
})

describe('one call tests an instance after its pause', () => {
  async function onTrial(safeRollouts = true) {
    const made = await setUp(['1.0.0', '1.0.0'], { safeRollouts })
    made.eject(1)
    await made.clock.advance(1_000)
    expect(made.chosen()).toEqual([0, 1])
    const trial = made.pick(1)
    await made.clock.advance(60_000)
    expect(made.chosen()).toEqual(safeRollouts ? [0] : [0, 1])
    return { ...made, trial }
  }

  test('an error doubles the pause, and a further call tests it', async () => {
    const { trial, clock, chosen, pick, registry } = await onTrial()
    trial.report('error')
    for (let done = 0; done < 10; done++) pick(0).report('ok')
    await clock.advance(1_999)
    expect([chosen(), registry.diagnostics().services.outliers]).toEqual([[0], 1])
    await clock.advance(1)
    expect(chosen()).toEqual([0, 1])
    pick(1)
    await clock.advance(100_000)
    expect(chosen()).toEqual([0])
  })

  test.each(['succeeds', 'is released twice', 'never ends'])(
    'the instance gets all its calls if that one %s',
    async (end) => {
      const { trial, clock, chosen, pick, registry } = await onTrial()
      if (end === 'succeeds') trial.report('ok')
      else if (end === 'is released twice') {
        trial.release()
        const second = pick(1)
        expect(chosen()).toEqual([0])
        second.release()
      } else await clock.advance(60_000)
      pick(1)
      expect(chosen()).toEqual([0, 1])
      await clock.advance(120_000)
      expect(registry.diagnostics().services.outliers).toBe(0)
    },
  )

  test('not without the option', async () => {
    expect((await onTrial(false)).registry.diagnostics().services.outliers).toBe(0)
  })
})

describe('a version that fails all its calls', () => {
  async function caller(versions: string[], options = {}) {
    const made = await setUp(versions, { safeRollouts: false, ...options })
    const call = (count: number, outcome: 'ok' | 'error', requirement?: string) => {
      for (let done = 0; done < count; done++) made.registry.acquire('Billing', requirement).report(outcome)
    }
    const findings = async () =>
      (await Promise.all([made.registry.examine(), made.clock.advance(20_000)]))[0].findings
    return { ...made, call, findings }
  }

  test('is logged once, and is a finding until a call succeeds or the version goes', async () => {
    const { call, warnings, findings, handles, registry } = await caller(['0.9.0', '1.0.0', '1.0.1'])
    call(4, 'error')
    call(1, 'ok')
    call(4, 'error')
    registry.acquire('Billing').release()
    expect([warnings, await findings()]).toEqual([[], []])
    call(3, 'error')
    expect(await findings()).toMatchObject([
      {
        code: 'failing-version',
        severity: 'warning',
        service: 'Billing',
        runbook: 'bad-rollout',
        nodes: [registry.tracker.id],
      },
    ])
    call(1, 'ok')
    expect(await findings()).toEqual([])
    call(5, 'error')
    call(1, 'error', '== 1.0.1')
    expect(await findings()).toHaveLength(1)
    handles[2]!.unregister()
    expect(await findings()).toEqual([])
    expect(warnings).toEqual([
      expect.stringMatching(/last 5 calls to Billing 1.0.1 .* lower version 1.0.0.*safeRollouts/),
    ])
  })

  test('stays a finding when the lower version has gone', async () => {
    const { call, findings, handles, registry } = await caller(['1.0.0', '1.0.1'])
    call(1, 'ok')
    call(5, 'error')
    handles[0]!.unregister()
    expect(await findings()).toMatchObject([{ code: 'failing-version' }])
    const last = registry.acquire('Billing')
    handles[1]!.setState('unready')
    last.report('error')
    expect(registry.lookup('Billing').ok).toBe(false)
  })

  test('is a finding, but is not logged, if no lower version matches the calls', async () => {
    const { call, warnings, findings } = await caller(['1.0.0', '2.0.0'])
    call(50, 'error', '~> 2.0')
    expect([warnings, await findings()]).toMatchObject([[], [{ code: 'failing-version' }]])
  })

  test.each([
    [2, 10],
    [9, 20],
  ])('with %i instances, it takes %i calls', async (instances, calls) => {
    const { call, warnings } = await caller(['1.0.0', ...Array<string>(instances).fill('1.0.1')])
    call(calls - 1, 'error')
    expect(warnings).toHaveLength(0)
    call(1, 'error')
    expect(warnings).toHaveLength(1)
  })

  test('is a warning of the process if there is no logger', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    const { call } = await caller(['1.0.0', '1.0.1'], { logger: undefined })
    call(9, 'error')
    expect(warn.mock.calls).toEqual([
      [expect.stringContaining('Billing 1.0.1'), { code: 'ROLLCALL_CALL_FAILED' }],
    ])
  })
})

test('a release that fails every call is avoided and named although the calls of the old version stay open', async () => {
  const { registry, warnings } = await setUp(['1.0.0', '1.0.0', ...Array<string>(6).fill('1.0.1')])
  let failures = 0
  for (let done = 0; done < 100; done++) {
    const pick = registry.acquire('Billing')
    if (pick.service!.version === '1.0.0') continue
    pick.report('error')
    failures++
  }
  expect(failures).toBeLessThanOrEqual(30)
  expect(warnings).toEqual([expect.stringContaining('Billing 1.0.1')])
})

test('one abort of many parallel calls moves no traffic', async () => {
  const { registry, chosen } = await setUp(['1.0.0', '1.0.0', '1.0.1', '1.0.1'])
  for (const pick of Array.from({ length: 10 }, () => registry.acquire('Billing'))) pick.note('abandoned')
  expect(chosen()).toEqual([2, 3])
})

test('users who abort do not stay on an old version that answers only 404', async () => {
  const { registry, clock } = await setUp(['1.0.0', '1.0.1', '1.0.1'])
  let rejected = 0
  for (let done = 0; done < 60; done++) {
    const pick = registry.acquire('Billing')
    await clock.advance(50)
    if (pick.service!.version === '1.0.1') pick.note('abandoned')
    else rejected++
    pick.endTrial!(true)
    pick.report('ok')
  }
  expect(rejected).toBeLessThanOrEqual(5)
})

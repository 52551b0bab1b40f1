import { expect, test } from 'vitest'
import { cluster, SimulatedNetwork } from '../../../../src/testing/index.ts'
import type { Three, Two } from '../../../cluster/scenario.ts'

const BILLING = { name: 'Billing', version: '2.1.0' }

test('the history of a service has each transition, with its time, revision and reason', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b] = (await cluster(2, { net, flush: 'eager' })) as Two
  const seen: { at: number; revision: number }[] = []
  const note = (): void => {
    using pick = a.registry.acquire('Billing')
    seen.push({ at: a.clock.wallNow(), revision: pick.revision })
  }
  a.registry.on('service_up', note).on('service_changed', note).on('service_down', note)
  const billing = b.registry.register({ ...BILLING, state: 'starting' })
  for (const change of [
    () => billing.update({ state: 'unready', reason: 'no database' }),
    () => billing.update({ weight: 3, metadata: { region: 'eu' } }),
    () => billing.unregister(),
  ]) {
    await net.run(1_000)
    change()
  }
  await net.run(1_000)
  const records = a.registry.history('Billing')
  expect(records).toMatchObject(seen)
  expect(records.map(({ kind, from, to, reason, text }) => [kind, from, to, reason, text])).toEqual([
    ['service_up', undefined, 'starting', undefined, 'Billing 2.1.0 on b appeared as starting'],
    [
      'service_changed',
      'starting',
      'unready',
      'no database',
      'Billing 2.1.0 on b went from starting to unready: no database',
    ],
    [
      'service_changed',
      'unready',
      'unready',
      'no database',
      'Billing 2.1.0 on b changed its weight, metadata',
    ],
    ['service_down', 'unready', undefined, 'unregistered', 'Billing 2.1.0 on b is gone: unregistered'],
  ])
  const { incarnation } = b.registry.diagnostics().self
  expect(records[0]).toMatchObject({ instance: billing.instance.id, node: b.id, nodeName: 'b', incarnation })
  expect(JSON.parse(JSON.stringify(records))).toStrictEqual(records)
  expect([records, ...records].every((each) => Object.isFrozen(each))).toBe(true)
})

test('verdicts about a node have their evidence, and keep its name after the purge', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b] = (await cluster(3, { net, flush: 'eager', permdownPeriodMs: 60_000 })) as Three
  b.registry.register(BILLING)
  await net.run(1_000)
  const since = a.clock.wallNow()
  net.isolate(b)
  await net.run(120_000)
  const records = a.registry.history(undefined, { since })
  expect(records.map(({ kind, nodeName }) => `${kind} ${nodeName}`)).toEqual([
    'node_suspected b',
    'service_down b',
    'node_down b',
    'node_purged b',
  ])
  const [, gone, down] = records
  expect(gone?.text).toBe('Billing 2.1.0 on b is gone: its node went down (silent)')
  expect(down?.silentMs).toBeGreaterThanOrEqual(a.options.downPeriodMs)
  expect(down?.text).toMatch(/^b is down: it was silent for too long\. It was last heard 3\d\.\d s before$/)
})

test('outliers, freezes and refusals are recorded', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b] = (await cluster(2, { net, flush: 'eager', outlierErrors: 1 })) as Two
  b.registry.register(BILLING)
  await net.run(1_000)
  const since = a.clock.wallNow()
  a.registry.acquire('Billing').report('error')
  await net.run(2_000)
  a.registry.freeze()
  a.registry.unfreeze()
  a.registry.reload({ authorize: () => false })
  expect(a.registry.history(undefined, { since }).map(({ text }) => text)).toEqual([
    'Billing on b is avoided: calls of this process to it failed',
    'Billing on b is no longer avoided',
    'a is frozen: its lookups do not follow changes',
    'a is no longer frozen',
    expect.stringMatching(/^Billing on b was rejected as unauthorized: /),
    'Billing 2.1.0 on b is gone: unauthorized',
  ])
})

test.each([
  ['is unregistered', 'gone', 'Billing on b is gone, so its failed calls are forgotten'],
  ['falls silent', 'gone', 'Billing on b is gone, so its failed calls are forgotten'],
  [
    'is suspected',
    'suspected',
    'Billing on b has ended its pause after failed calls, but its node is suspected',
  ],
])('an outlier that %s is not said to get calls again', async (fate, reason, text) => {
  using net = new SimulatedNetwork({ seed: 1 })
  const pauseMs = fate === 'is suspected' ? 20_000 : 60_000
  const options = { outlierErrors: 1, outlierBackoffMs: pauseMs, maxOutlierBackoffMs: pauseMs }
  const [a, b] = (await cluster(3, { net, flush: 'eager', ...options })) as Three
  const billing = b.registry.register(BILLING)
  b.registry.register({ ...BILLING, state: 'unready' })
  await net.run(1_000)
  a.registry.acquire('Billing').report('error')
  if (fate === 'is unregistered') billing.unregister()
  else net.isolate(b)
  await net.run(50_000)
  const ends = a.registry.history('Billing').filter(({ kind }) => kind === 'outlier_ended')
  expect(ends).toMatchObject([{ reason, text }])
})

test('limit keeps the newest records, also inside one diff', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b] = (await cluster(2, { net })) as Two
  for (const round of [0, 1]) {
    for (let n = 0; n < 600; n++) b.registry.register({ name: `s${600 * round + n}`, version: '1.0.0' })
    await net.run(5_000)
  }
  const names = (limit?: number): unknown[] =>
    a.registry.history(undefined, { limit }).map(({ service }) => service)
  expect(names(2)).toEqual(['s1198', 's1199'])
  expect(names()).toEqual(Array.from({ length: 1_000 }, (_, n) => `s${200 + n}`))
})

test('many changes push out the oldest changes, but no verdict', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(2, { net, maxJournalBytes: 40_000 })) as Two
  const billing = a.registry.register(BILLING)
  for (let n = 0; n < 500; n++) billing.update({ reason: `${n}` })
  const reasons = a.registry.history('Billing').map(({ reason }) => Number(reason))
  expect(reasons.length).toBeGreaterThan(20)
  expect(reasons.length).toBeLessThan(50)
  expect(reasons).toEqual(reasons.map((_, n) => 500 - reasons.length + n))
  expect(a.registry.history()[0]?.text).toBe('b is up')
  billing.update({ metadata: { text: 'x'.repeat(15_000) } })
  billing.update({ metadata: {} })
  expect(a.registry.history('Billing').length).toBeLessThan(0.6 * reasons.length)
})

test.each([
  ['', {}, 'The name of the service'],
  ['Billing', { limit: 0 }, 'The option limit'],
  ['Billing', { limit: 10_001 }, 'The option limit'],
  ['Billing', { since: Number.NaN }, 'The option since'],
  ['Billing', { since: '5' as never }, 'The option since'],
  ['Billing', { until: 1 }, 'until'],
])('history(%j, %j) is refused', async (name, options, text) => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = await cluster(1, { net })
  expect(() => a!.registry.history(name, options as never)).toThrow(text)
})

test('a lever is recorded with its author and reason, and so is its effect', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(2, { net })) as Two
  a.registry.register(BILLING)
  const terms = { reason: 'bad build', forMs: 5_000, scope: 'node' } as const
  a.registry.levers.pull({ kind: 'out-of-service', service: 'Billing', ...terms })
  a.registry.levers.pull({ kind: 'shift', service: 'Mail', zone: 'east', percent: 0, ...terms })
  await net.run(6_000)
  expect(
    a.registry
      .history('Billing', { limit: 4 })
      .map(({ text }) => text)
      .sort(),
  ).toEqual([
    expect.stringMatching(/^Billing 2.1.0 on a went from ready to unready.*, because of a lever$/),
    'Billing 2.1.0 on a went from unready to ready, because of a lever',
    expect.stringMatching(/^a pulled the lever .*Billing.*: bad build$/),
    expect.stringMatching(/^the lever .* has ended: expired$/),
  ])
})

test('each log line ends with the revision and the incarnation of its record', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const lines: string[] = []
  const write = (line: string): void => void lines.push(line)
  const logger = { debug: write, info: write, warn: write, error: write }
  const [a, b] = (await cluster(2, { net, each: (at) => (at === 0 ? { logger } : {}) })) as Two
  const billing = b.registry.register(BILLING)
  await net.run(5_000)
  billing.unregister()
  await net.run(5_000)
  a.registry.levers.pull({
    kind: 'ignore-probe',
    service: 'Billing',
    reason: 'x',
    forMs: 5_000,
    scope: 'node',
  })
  const records = a.registry.history('Billing')
  expect(records.map(({ incarnation }) => incarnation)).toEqual(
    [b, b, a].map(({ registry }) => registry.incarnation),
  )
  expect(records.at(-1)?.revision).toBe(a.registry.revision)
  expect(lines.map((line) => /\[.*$/.exec(line)?.[0])).toEqual(
    records.map(({ revision, incarnation }) => `[revision ${revision}, incarnation ${incarnation}]`),
  )
})

test('a text leaves out a reason that only repeats the state', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a] = (await cluster(2, { net })) as Two
  const billing = a.registry.register({ ...BILLING, reason: 'ready' })
  await net.settle(billing.drain({ graceMs: 2_000 }))
  expect(a.registry.history('Billing').map(({ reason, text }) => [reason, text])).toEqual([
    ['ready', 'Billing 2.1.0 on a appeared as ready'],
    ['draining', 'Billing 2.1.0 on a went from ready to draining'],
    ['drained', 'Billing 2.1.0 on a is gone: drained'],
  ])
})

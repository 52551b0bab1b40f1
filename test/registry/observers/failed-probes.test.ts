import { expect, test } from 'vitest'
import { describeFailure } from '../../../src/registry/health/describe-failure.ts'
import { cluster, SimulatedNetwork, type SimNode } from '../../../src/testing/index.ts'
import { keptLog } from '../../support/kept-log.ts'

test('all nodes say that a probe fails, and only the log of its own node has the error', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [own, other] = [keptLog(), keptLog()]
  const [a, b] = (await cluster(2, { net, each: (at) => ({ logger: [own, other][at]!.logger }) })) as [
    SimNode,
    SimNode,
  ]
  let works = false
  const readiness = () => works || Promise.reject(new Error('hunter2 is wrong'))
  const registration = a.registry.register({ name: 'Billing', version: '1.0.0' }, { health: { readiness } })
  const explained = () => b.registry.explain('Billing')[0]!.text

  await net.run(15_000)
  expect(explained()).toBe('Billing 1.0.0 on a is starting, not ready: its probes have not passed yet')
  expect(own.infos.slice(1)).toEqual([
    'the readiness probe of Billing 1.0.0 does not pass yet: hunter2 is wrong',
  ])
  expect(own.warnings).toEqual([])
  await net.run(100_000)
  expect(a.registry.history('Billing').slice(1)).toMatchObject([
    { kind: 'probe_failed', text: 'Billing 1.0.0 on a fails its readiness probe: probe-failed' },
  ])
  expect([a.registry.history('Mail'), registration.instance.reason]).toEqual([[], 'starting'])

  for (works of [true, false]) {
    await net.run(40_000)
    registration.update({ weight: works ? 2 : 3 })
    await net.run(2_000)
  }
  expect(explained()).toContain('is unready, not ready: its probe fails')
  expect(own.warnings).toEqual(Array(2).fill('the readiness probe of Billing 1.0.0 fails: hunter2 is wrong'))
  expect(a.registry.history().filter(({ kind }) => kind === 'probe_failed')).toHaveLength(1)
  expect(other.infos).toEqual([
    'Billing 1.0.0 is starting on a (a-1): its probes have not passed yet',
    'Billing 1.0.0 became available on a (a-1)',
    'Billing 1.0.0 is unready on a (a-1): its probe fails, see the log of its node',
  ])
  expect(
    JSON.stringify([a, b].map(({ registry }) => [registry.history(), registry.explain('Billing')])),
  ).not.toContain('hunter2')
})

const circle = new Error('again')
circle.cause = circle

test.each([
  [undefined, 'the check returned false'],
  ['two\r\nlines', 'two lines'],
  [null, 'null'],
  [{ code: 'EDOWN' }, 'EDOWN'],
  [Object.create(null), 'an error without a message'],
  [new Error('fetch failed', { cause: new AggregateError([new Error('refused')]) }), 'fetch failed: refused'],
  [circle, 'again'],
  [new Error('x'.repeat(9_000)), 'x'.repeat(500)],
])('error %# of a probe becomes one line', (error: unknown, text) => {
  expect(describeFailure({ probe: 'readiness', result: 'probe-failed', error, tookMs: 0 })).toBe(text)
})

import { metrics } from '@opentelemetry/api'
import { DataPointType, MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { Registry as Register } from 'prom-client'
import { expect, onTestFinished, test } from 'vitest'
import { collectMetrics } from '../../src/metrics/index.ts'
import { observeMetrics } from '../../src/opentelemetry/index.ts'
import { cluster, SimulatedNetwork } from '../../src/testing/index.ts'
import type { Three, Two } from '../cluster/scenario.ts'

class Reader extends MetricReader {
  protected onShutdown = (): Promise<void> => Promise.resolve()
  protected onForceFlush = (): Promise<void> => Promise.resolve()
}

function startSdk() {
  const reader = new Reader()
  const provider = new MeterProvider({ readers: [reader] })
  onTestFinished(() => provider.shutdown())
  const collect = async () => {
    const { resourceMetrics, errors } = await reader.collect()
    expect(errors).toEqual([])
    return resourceMetrics.scopeMetrics.flatMap((scope) => scope.metrics)
  }
  return { provider, collect }
}

test('the SDK gets the same metrics, labels and values as prom-client, at each collection', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b] = (await cluster(3, { net })) as Three
  const { provider, collect } = startSdk()
  const register = new Register()
  observeMetrics(a.registry, { meter: provider.getMeter('test'), prefix: 'x_' })
  collectMetrics(a.registry, { register, prefix: 'x_' })
  for (const act of [() => b.registry.register({ name: 'Mail', version: '1.0.0' }), () => b.crash()]) {
    act()
    await net.run(5_000)
    const actual = (await collect()).map(
      ({ descriptor: { name, description }, dataPointType, dataPoints }) => ({
        name: dataPointType === DataPointType.SUM ? `${name}_total` : name,
        help: description,
        values: new Set(dataPoints.map(({ attributes, value }) => ({ labels: attributes, value }))),
      }),
    )
    const expected = (await register.getMetricsAsJSON())
      .filter(({ values }) => values.length > 0)
      .map(({ name, help, values }) => ({
        name,
        help,
        values: new Set(values.map(({ labels, value }) => ({ labels, value }))),
      }))
    expect(actual.length).toBeGreaterThan(40)
    expect(actual).toEqual(expected)
  }
})

test('the global provider is the default, and the observation ends with the registry', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [{ registry }] = (await cluster(2, { net })) as Two
  const { provider, collect } = startSdk()
  metrics.setGlobalMeterProvider(provider)
  onTestFinished(() => metrics.disable())
  const listeners = registry.listenerCount('service_up')
  observeMetrics(registry)
  const lag = (await collect()).find(({ descriptor }) => descriptor.name === 'rollcall_watch_lag_seconds')
  expect(lag?.descriptor.unit).toBe('s')
  await net.settle(registry.close())
  expect(registry.listenerCount('service_up')).toBe(listeners)
  registry.services = () => expect.unreachable()
  await collect()
  expect(() => observeMetrics(registry)).toThrow(expect.objectContaining({ code: 'ROLLCALL_CLOSED' }))
})

test.each([{ meter: {} }, { prefix: 'a:' }, { prefix: '_' }, { maxServices: -1 }, { register: 1 }])(
  'the options %j are refused',
  async (options) => {
    using net = new SimulatedNetwork({ seed: 1 })
    const [{ registry }] = (await cluster(2, { net })) as Two
    expect(() => observeMetrics(registry, options as never)).toThrow(Object.keys(options)[0])
  },
)

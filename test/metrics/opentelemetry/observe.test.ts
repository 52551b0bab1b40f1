import { metrics } from '@opentelemetry/api'
import { DataPointType, MeterProvider, MetricReader, type DataPoint } from '@opentelemetry/sdk-metrics'
import { Registry as Register } from 'prom-client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { collectMetrics } from '../../../src/metrics/index.ts'
import { observeMetrics } from '../../../src/metrics/opentelemetry/index.ts'
import { cluster, SimulatedNetwork } from '../../../src/testing/index.ts'
import type { Three, Two } from '../../cluster/scenario.ts'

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
  return { provider, reader, collect }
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

/** Returns a function that collects, and lists the series of one metric that are not 0. */
function nonZeroOf(reader: Reader, name: string): () => Promise<string[]> {
  return async () => {
    const { resourceMetrics } = await reader.collect()
    return resourceMetrics.scopeMetrics
      .flatMap((scope) => scope.metrics)
      .filter(({ descriptor }) => descriptor.name === name)
      .flatMap(({ dataPoints }): DataPoint<unknown>[] => dataPoints)
      .filter(({ value }) => value !== 0)
      .map(({ attributes }) => Object.values(attributes).join(' '))
  }
}

test.each([
  ['rollcall_instances', ['Old unready'], ['Next ready']],
  ['rollcall_service_unavailable_seconds', ['Old'], []],
])('no reader keeps the last %s of a service that has lost its label', async (name, before, after) => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [{ registry }] = (await cluster(2, { net })) as Two
  const readers = [new Reader(), new Reader()]
  const provider = new MeterProvider({ readers })
  onTestFinished(() => provider.shutdown())
  observeMetrics(registry, { meter: provider.getMeter('test'), maxServices: 1 })
  const expectAll = async (series: readonly string[]) => {
    for (const reader of readers) {
      const own = (await nonZeroOf(reader, name)()).filter((labels) => labels !== 'other')
      expect(own).toEqual(series)
    }
  }
  const old = registry.register({ name: 'Old', version: '1.0.0', state: 'unready' })
  await net.run(5_000)
  await expectAll(before)
  old.unregister()
  registry.register({ name: 'Next', version: '1.0.0' })
  await net.run(5_000)
  await expectAll(after)
  await expectAll(after)
})

test('the shared label ends with its last service', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [{ registry }] = (await cluster(2, { net })) as Two
  const { provider, reader } = startSdk()
  observeMetrics(registry, { meter: provider.getMeter('test'), maxServices: 1 })
  const instances = nonZeroOf(reader, 'rollcall_instances')
  registry.register({ name: 'Billing', version: '1.0.0' })
  const mail = registry.register({ name: 'Mail', version: '1.0.0' })
  expect(await instances()).toEqual(['Billing ready', 'other ready'])
  mail.unregister()
  expect(await instances()).toEqual(['Billing ready'])
})

test('the gauges of a closed registry are 0, its counters stay, and a successor is exported at once', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [a, b] = (await cluster(2, { net })) as Two
  const { provider, reader } = startSdk()
  const meter = provider.getMeter('test')
  const removal = vi.spyOn(meter, 'removeBatchObservableCallback')
  const instances = nonZeroOf(reader, 'rollcall_instances')
  observeMetrics(a.registry, { meter })
  a.registry.register({ name: 'Mail', version: '1.0.0' })
  await net.run(5_000)
  expect(await instances()).toEqual(['Mail ready'])
  await net.settle(a.registry.close())
  expect(await nonZeroOf(reader, 'rollcall_instance_ups')()).toHaveLength(1)
  expect(await instances()).toEqual([])
  expect(removal).toHaveBeenCalledOnce()

  await net.run(5_000)
  const first = observeMetrics(b.registry, { meter })
  b.registry.register({ name: 'Billing', version: '1.0.0' })
  expect(await instances()).toEqual(['Billing ready'])
  first[Symbol.dispose]()
  observeMetrics(b.registry, { meter })
  expect(await instances()).toEqual(['Billing ready'])
})

test.each([{ meter: {} }, { prefix: 'a:' }, { prefix: '_' }, { maxServices: -1 }, { register: 1 }])(
  'the options %j are refused',
  async (options) => {
    using net = new SimulatedNetwork({ seed: 1 })
    const [{ registry }] = (await cluster(2, { net })) as Two
    expect(() => observeMetrics(registry, options as never)).toThrow(Object.keys(options)[0])
  },
)

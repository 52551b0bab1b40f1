import { Counter, Gauge } from 'prom-client'
import type { Metric } from 'prom-client'
import { queueMicrotask } from '../base/timers.ts'
import type { Registry } from '../registry/registry.ts'
import type { Tracker } from '../tracker/tracker.ts'
import { argumentError } from '../base/validation.ts'
import { checkPromClient } from './api-check.ts'
import type { Exemplars } from './exemplars.ts'
import { resolveMetricsOptions } from './options.ts'
import type { MetricsOptions, ResolvedMetricsOptions } from './options.ts'
import { startReading } from './reading.ts'
import type { Samples } from './samples.ts'
import { METRICS } from './definitions.ts'
import type { MetricKind, MetricName } from './definitions.ts'

export { checkPromClient }

/** The metrics of one registry, registered with prom-client. */
export interface MetricsCollection extends Disposable {
  /** Removes the metrics from prom-client and stops counting. Idempotent. Also happens when the registry closes. */
  stop(): void
}

/**
 * Registers the metrics of a registry or a tracker with prom-client. Event counters start at 0 now. Everything else is read at each scrape.
 *
 * Cost of a scrape: proportional to the number of known instances and nodes.
 *
 * When one process has several registries, give each its own `register` or its own `prefix`.
 *
 * The counters of instances that appear, change and go, and of nodes that go up and down, have an exemplar with the
 * `revision` and the `incarnation` of their last event. Only a `register` in the format OpenMetrics prints exemplars.
 *
 * A process has five time series for each service, two more for each service that it calls, and three for each kind of its
 * probes. A service that has lost all its instances is reported with 0, until a running service needs its place among the
 * `maxServices`. If more services than that are running, it keeps its place for at least 15 minutes, so that an alert can
 * fire.
 *
 * Throws:
 * - `ROLLCALL_INVALID_ARGUMENT`: an option is invalid, or the `register` already has a metric with one of the names
 * - `ROLLCALL_CLOSED`: the registry is closed
 * - `ROLLCALL_PACKAGE_MISMATCH`: prom-client is older than version 13
 *
 * @example
 * collectMetrics(registry)
 * http.createServer(async (_, response) => response.end(await register.metrics())).listen(9090)
 */
export function collectMetrics(source: Registry | Tracker, options: MetricsOptions = {}): MetricsCollection {
  checkPromClient()
  const resolved = resolveMetricsOptions(options)
  const { register, prefix, maxServices } = resolved
  const reading = startReading(source, maxServices)
  const { tracker, names, exemplars } = reading
  try {
    checkNamesAreFree(names, resolved)
  } catch (error) {
    reading.stop()
    throw error
  }

  const getSamples = oncePerTurn(reading.read)
  const metrics = names.map(
    (name) => [prefix + name, addMetric(name, resolved, getSamples, exemplars)] as const,
  )

  const stop = (): void => {
    tracker.off('close', stop)
    reading.stop()
    for (const [name, metric] of metrics) {
      // The program may have replaced the metric by its own.
      if (register.getSingleMetric(name) === metric) register.removeSingleMetric(name)
    }
  }
  tracker.once('close', stop)
  return { stop, [Symbol.dispose]: stop }
}

/** Throws `ROLLCALL_INVALID_ARGUMENT` if the register has a metric with one of these names. */
export function checkNamesAreFree(
  names: readonly string[],
  { register, prefix }: ResolvedMetricsOptions,
): void {
  const taken = names.find((name) => register.getSingleMetric(prefix + name) !== undefined)
  if (taken === undefined) return
  throw argumentError(
    'The option prefix',
    prefix,
    `must be different, because the register already has a metric ${prefix}${taken}`,
  )
}

function addMetric(
  name: MetricName,
  { register, prefix }: ResolvedMetricsOptions,
  getSamples: () => Partial<Samples>,
  exemplars: Exemplars,
): Metric {
  const { type, help, labels }: MetricKind = METRICS[name]
  const definition = { name: prefix + name, help, labelNames: [...labels], registers: [register] }
  if (type === 'gauge') {
    return new Gauge({
      ...definition,
      collect() {
        this.reset()
        for (const { labels, value } of getSamples()[name] ?? []) this.set(labels, value)
      },
    })
  }
  const counter = new Counter({
    ...definition,
    collect() {
      this.reset()
      for (const { labels, value } of getSamples()[name] ?? []) this.inc(labels, value)
    },
  })
  // The exemplars of prom-client would have the time of the scrape. Only a register for OpenMetrics prints them.
  const get = counter.get.bind(counter)
  counter.get = async () => {
    const metric = await get()
    const values = metric.values.map((series) => {
      const last = exemplars.of(name, series.labels['reason']?.toString())
      if (last === undefined) return series
      const { at, ...labelSet } = last
      return { ...series, exemplar: { labelSet, value: 1, timestamp: at / 1_000 } }
    })
    return { ...metric, values }
  }
  return counter
}

/** A scrape collects all metrics in one turn of the event loop. They share one reading, so they are consistent and cheap. */
function oncePerTurn(read: () => Partial<Samples>): () => Partial<Samples> {
  let latest: Partial<Samples> | undefined
  return () => {
    if (latest === undefined) {
      latest = read()
      queueMicrotask(() => (latest = undefined))
    }
    return latest
  }
}

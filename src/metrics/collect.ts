import { Counter, Gauge } from 'prom-client'
import type { Metric } from 'prom-client'
import { RollcallError } from '../errors.ts'
import type { Registry } from '../registry/registry.ts'
import { argumentError, checkRegistry } from '../registry/api/check.ts'
import { EventCounters } from './event-counters.ts'
import type { Exemplars } from './exemplars.ts'
import { resolveMetricsOptions } from './options.ts'
import type { MetricsOptions, ResolvedMetricsOptions } from './options.ts'
import { readSamples } from './samples.ts'
import type { Samples } from './samples.ts'
import { ServiceLabels } from './service-labels.ts'
import { METRIC_NAMES, METRICS } from './definitions.ts'
import type { MetricKind, MetricName } from './definitions.ts'

/** The metrics of one registry, registered with prom-client. */
export interface MetricsCollection {
  /** Removes the metrics from prom-client and stops counting. Idempotent. Also happens when the registry closes. */
  stop(): void
}

/**
 * Registers the metrics of a registry with prom-client. Event counters start at 0 now. Everything else is read at each scrape.
 *
 * Cost of a scrape: proportional to the number of known instances and nodes.
 *
 * When one process has several registries, give each its own `register` or its own `prefix`.
 *
 * Throws:
 * - `ROLLCALL_INVALID_ARGUMENT`: an option is invalid, or the `register` already has a metric with one of the names
 * - `ROLLCALL_CLOSED`: the registry is closed
 *
 * @example
 * collectMetrics(registry)
 * http.createServer(async (_, response) => response.end(await register.metrics())).listen(9090)
 */
export function collectMetrics(registry: Registry, options: MetricsOptions = {}): MetricsCollection {
  const resolved = resolveMetricsOptions(options)
  checkRegistry(registry)
  if (registry.closed) throw new RollcallError('ROLLCALL_CLOSED')
  checkNamesAreFree(METRIC_NAMES, resolved)

  const { register, prefix, maxServices } = resolved
  const serviceLabels = new ServiceLabels(maxServices)
  const counters = new EventCounters(registry, serviceLabels)
  const getSamples = oncePerTurn(() => readSamples(registry, counters, serviceLabels))
  const metrics = METRIC_NAMES.map(
    (name) => [prefix + name, addMetric(name, resolved, getSamples, counters.exemplars)] as const,
  )

  const stop = (): void => {
    registry.tracker.off('close', stop)
    counters.stop()
    for (const [name, metric] of metrics) {
      // The program may have replaced the metric by its own.
      if (register.getSingleMetric(name) === metric) register.removeSingleMetric(name)
    }
  }
  registry.tracker.once('close', stop)
  return { stop }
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
  getSamples: () => Samples,
  exemplars: Exemplars,
): Metric {
  const { type, help, labels }: MetricKind = METRICS[name]
  const definition = { name: prefix + name, help, labelNames: [...labels], registers: [register] }
  if (type === 'gauge') {
    return new Gauge({
      ...definition,
      collect() {
        this.reset()
        for (const { labels, value } of getSamples()[name]) this.set(labels, value)
      },
    })
  }
  const counter = new Counter({
    ...definition,
    collect() {
      this.reset()
      for (const { labels, value } of getSamples()[name]) this.inc(labels, value)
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
function oncePerTurn(read: () => Samples): () => Samples {
  let latest: Samples | undefined
  return () => {
    if (latest === undefined) {
      latest = read()
      queueMicrotask(() => (latest = undefined))
    }
    return latest
  }
}

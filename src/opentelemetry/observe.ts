import { metrics } from '@opentelemetry/api'
import type { BatchObservableCallback, Meter, Observable } from '@opentelemetry/api'
import { RollcallError } from '../base/errors.ts'
import { METRICS, type MetricKind, type MetricName } from '../metrics/definitions.ts'
import { resolveNaming, type NamingOptions } from '../metrics/naming.ts'
import { startReading } from '../metrics/reading.ts'
import type { Registry } from '../registry/registry.ts'
import type { Tracker } from '../tracker/tracker.ts'
import { argumentError, checkOptions, hasMethods } from '../base/validation.ts'
import { LIBRARY_VERSION } from '../base/version.ts'

/** Options of `observeMetrics`. */
export interface ObserveOptions extends NamingOptions {
  /** The meter for the metrics. Default: the meter `rollcall` of the global provider. Set that provider before. */
  readonly meter?: Meter | undefined
}

/** The metrics of one registry, given to OpenTelemetry. */
export interface MetricsObservation {
  /** Stops observing and counting. Idempotent. Also happens when the registry closes. */
  stop(): void
}

/**
 * Gives the metrics of a registry or a tracker to OpenTelemetry: the same ones that `collectMetrics` gives to prom-client. Event counters
 * start at 0 now. Cost of a collection: proportional to the number of known instances and nodes.
 *
 * Counters have no `_total` in their names, because the exporters for Prometheus add it. Only prom-client gets the metrics
 * of a proxy. It alone gets exemplars too, because the observable instruments of OpenTelemetry cannot have them.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_CLOSED` if the registry is closed, or `ROLLCALL_PACKAGE_MISMATCH` if the API is too old.
 */
export function observeMetrics(source: Registry | Tracker, options: ObserveOptions = {}): MetricsObservation {
  checkOptions(options, ['meter', 'prefix', 'maxServices'])
  const { meter = globalMeter() } = options
  if (!hasMethods(meter, ['addBatchObservableCallback'])) {
    throw argumentError('The option meter', meter, 'must be a Meter of OpenTelemetry')
  }
  const { prefix, maxServices } = resolveNaming(options)
  if (!/^[a-zA-Z]\w*$/.test(prefix)) {
    throw argumentError('The option prefix', prefix, 'must begin with a letter, and must not contain a colon')
  }

  const reading = startReading(source, maxServices)
  const { tracker, names } = reading
  const instruments = new Map(names.map((name) => [name, createInstrument(meter, prefix, name)]))
  const observe: BatchObservableCallback = (result) => {
    const samples = reading.read()
    for (const [name, instrument] of instruments) {
      for (const { labels, value } of samples[name] ?? []) result.observe(instrument, value, labels)
    }
  }
  const observables = [...instruments.values()]
  meter.addBatchObservableCallback(observe, observables)

  const stop = (): void => {
    tracker.off('close', stop)
    reading.stop()
    meter.removeBatchObservableCallback(observe, observables)
  }
  tracker.once('close', stop)
  return { stop }
}

function globalMeter(): Meter {
  if (hasMethods(metrics, ['getMeter'])) return metrics.getMeter('rollcall', LIBRARY_VERSION)
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    'The installed @opentelemetry/api has no metrics. Version 1.3 or later is needed: npm install @opentelemetry/api@1',
  )
}

/** OpenTelemetry names a counter without `_total`. Its exporters for Prometheus add that again. */
function createInstrument(meter: Meter, prefix: string, name: MetricName): Observable {
  const { type, help: description }: MetricKind = METRICS[name]
  const options = { description, unit: name.endsWith('_seconds') ? 's' : '' }
  return type === 'gauge'
    ? meter.createObservableGauge(prefix + name, options)
    : meter.createObservableCounter(prefix + name.replace(/_total$/, ''), options)
}

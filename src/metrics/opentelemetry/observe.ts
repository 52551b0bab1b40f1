import { metrics } from '@opentelemetry/api'
import type { BatchObservableCallback, Meter, Observable } from '@opentelemetry/api'
import { readAll, rule } from '../../base/option-table.ts'
import { RollcallError } from '../../base/errors.ts'
import { queueMicrotask } from '../../base/timers.ts'
import { METRICS, type MetricKind, type MetricName } from '../definitions.ts'
import { NAMING_OPTIONS, type NamingOptions } from '../naming.ts'
import { startReading } from '../reading.ts'
import type { Sample, Samples } from '../samples.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { argumentError, hasMethods } from '../../base/validation.ts'
import { LIBRARY_VERSION } from '../../base/version.ts'

/** Options of `observeMetrics`. */
export interface ObserveOptions extends NamingOptions {
  /** The meter for the metrics. Default: the meter `rollcall` of the global provider. Set that provider before. */
  readonly meter?: Meter | undefined
}

/** The metrics of one registry, given to OpenTelemetry. */
export interface MetricsObservation extends Disposable {
  /** Stops counting. The next collection is the last, and sets all gauges to 0. Idempotent. Also happens when the registry closes. */
  stop(): void
}

/**
 * Gives the metrics of a registry or a tracker to OpenTelemetry: the same ones that `collectMetrics` gives to prom-client. Event counters
 * start at 0 now. Cost of a collection: proportional to the number of known instances and nodes.
 *
 * Counters have no `_total` in their names, because the exporters for Prometheus add it. Only prom-client gets the metrics
 * of a proxy. It alone gets exemplars too, because the observable instruments of OpenTelemetry cannot have them.
 *
 * The SDK cannot forget a series. So the gauges of a service that has lost its label stay at 0, and still count towards the
 * cardinality limit of the SDK. Its default of 2,000 series is enough for about 500 names of services in the life of a process.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_CLOSED` if the registry is closed, or `ROLLCALL_PACKAGE_MISMATCH` if the API is too old.
 */
export function observeMetrics(source: Registry | Tracker, options: ObserveOptions = {}): MetricsObservation {
  const isMeter = rule('must be a Meter of OpenTelemetry', (value) =>
    hasMethods(value, ['addBatchObservableCallback']),
  )
  const {
    meter = globalMeter(),
    prefix,
    maxServices,
  } = readAll({ meter: [isMeter], ...NAMING_OPTIONS }, options)
  if (!/^[a-zA-Z]\w*$/.test(prefix)) {
    throw argumentError('The option prefix', prefix, 'must begin with a letter, and must not contain a colon')
  }

  const reading = startReading(source, maxServices)
  const { tracker, names } = reading
  const instruments = new Map(names.map((name) => [name, createInstrument(meter, prefix, name)]))
  const observables = [...instruments.values()]
  let isStopped = false
  let previous: Partial<Samples> = {}
  const observe: BatchObservableCallback = (result) => {
    const samples = isStopped ? {} : reading.read()
    for (const [name, instrument] of instruments) {
      const current = samples[name] ?? []
      const ended = METRICS[name].type === 'gauge' ? zerosForEnded(previous[name] ?? [], current) : []
      for (const { labels, value } of [...current, ...ended]) result.observe(instrument, value, labels)
    }
    previous = samples
    // The SDK is in a loop over its callbacks, and would skip the next one if this one were removed at once.
    if (isStopped) queueMicrotask(() => meter.removeBatchObservableCallback(observe, observables))
  }
  meter.addBatchObservableCallback(observe, observables)

  const stop = (): void => {
    tracker.off('close', stop)
    reading.stop()
    isStopped = true
  }
  tracker.once('close', stop)
  return { stop, [Symbol.dispose]: stop }
}

/**
 * A 0 for each series that has ended since the previous collection. With cumulative export, the SDK repeats the last value
 * of a series for ever. So the alert about a service that has lost its label would never end.
 */
function zerosForEnded(previous: readonly Sample[], current: readonly Sample[]): Sample[] {
  const keyOf = ({ labels }: Sample): string => JSON.stringify(labels)
  const living = new Set(current.map(keyOf))
  return previous.filter((sample) => !living.has(keyOf(sample))).map(({ labels }) => ({ labels, value: 0 }))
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

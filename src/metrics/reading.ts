import { RollcallError } from '../base/errors.ts'
import type { Registry } from '../registry/registry.ts'
import type { Tracker } from '../tracker/tracker.ts'
import { checkRegistryOrTracker } from '../base/checks.ts'
import { METRIC_NAMES, type MetricName } from './definitions.ts'
import { EventCounters, partsOf } from './event-counters.ts'
import type { Exemplars } from './exemplars.ts'
import { readSamples, readTrackerSamples, type Samples } from './samples.ts'
import { ServiceLabels } from './service-labels.ts'

/** The metrics of a registry or a tracker, for any library that exports them. */
export interface Reading {
  readonly tracker: Tracker
  /** A tracker has none of the metrics about services. */
  readonly names: readonly MetricName[]
  readonly exemplars: Exemplars
  readonly read: () => Partial<Samples>
  /** Stops counting events. */
  readonly stop: () => void
}

/** Starts counting events. Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_CLOSED`. */
export function startReading(source: Registry | Tracker, maxServices: number): Reading {
  checkRegistryOrTracker(source)
  if (source.closed) throw new RollcallError('ROLLCALL_CLOSED')
  const [tracker, registry] = partsOf(source)
  const serviceLabels = new ServiceLabels(maxServices)
  const counters = new EventCounters(source, serviceLabels)
  const read = (): Partial<Samples> =>
    registry === undefined
      ? readTrackerSamples(tracker, tracker.diagnostics(), counters)
      : readSamples(registry, counters, serviceLabels)
  const names = registry === undefined ? (Object.keys(read()) as MetricName[]) : METRIC_NAMES
  return { tracker, names, exemplars: counters.exemplars, read, stop: () => counters.stop() }
}

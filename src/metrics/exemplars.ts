import { incarnationOf } from '../registry/definition/instance.ts'
import type { Registry } from '../registry/registry.ts'
import type { Instance } from '../registry/api/types.ts'
import { systemClock } from '../base/time/system.ts'
import type { NodeInfo } from '../tracker/types.ts'

/** The last event that a time series has counted. Its numbers lead to the record in the journal. */
export interface Exemplar {
  readonly revision: number
  /** Of the node that the event is about. */
  readonly incarnation: number
  /** Ms since the epoch. */
  readonly at: number
}

/** The counters that have exemplars. */
type ExemplarMetric =
  | 'instance_ups_total'
  | 'instance_downs_total'
  | 'instance_changes_total'
  | 'node_ups_total'
  | 'node_downs_total'

interface LastEvent {
  readonly about: Instance | NodeInfo
  readonly revision: number
  readonly at: number
}

/** Keeps the last event of each time series that has exemplars. */
export class Exemplars {
  readonly #registry: Pick<Registry, 'revision'>
  /** By the name of the metric, then by the value of its label `reason`. */
  readonly #last = new Map<string, Map<string | undefined, LastEvent>>()

  constructor(registry: Pick<Registry, 'revision'>) {
    this.#registry = registry
  }

  /** A metric has counted an event about this instance or node. */
  note(metric: ExemplarMetric, about: Instance | NodeInfo, reason?: string): void {
    const byReason = this.#last.getOrInsertComputed(metric, () => new Map())
    byReason.set(reason, { about, revision: this.#registry.revision, at: systemClock.wallNow() })
  }

  /** Undefined if the time series has no exemplar. */
  of(metric: string, reason: string | undefined): Exemplar | undefined {
    const last = this.#last.get(metric)?.get(reason)
    if (last === undefined) return undefined
    const { about, revision, at } = last
    return { revision, incarnation: 'incarnation' in about ? about.incarnation : incarnationOf(about.id), at }
  }
}

import type { RegistryNode } from '../api/node.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { ServiceRecord } from '../state/service-record.ts'

/** How long `isHeard` repeats an answer, ms. */
const CACHE_MS = 100

/**
 * Tells whether this node is on the smaller side of a split. Of the nodes with an instance of a service, it must have heard at
 * least half within half of the down period. The larger side takes its keys only after a whole period.
 */
export class Majority {
  readonly limitMs: number
  readonly #node: Pick<RegistryNode, 'tracker' | 'clock'>
  readonly #index: ServiceIndex
  readonly #answers = new WeakMap<ServiceRecord, { edition: number; until: number; isHeard: boolean }>()

  constructor(node: Pick<RegistryNode, 'tracker' | 'clock' | 'options'>, index: ServiceIndex) {
    this.limitMs = node.options.downPeriodMs / 2
    this.#node = node
    this.#index = index
  }

  /** The time until this node is on the smaller side if it hears nothing more, ms. 0 or less: it is. Infinity if it is half by itself. */
  leftMs(service: string): number {
    const { tracker } = this.#node
    const up = new Set([tracker.id, ...tracker.getByKey(SERVICE_TOPIC, service).map(({ node }) => node)])
    const silent = new Set(tracker.nodes().flatMap(({ id, reason }) => (reason === 'silent' ? id : [])))
    const hidden = silent.size === 0 ? [] : tracker.hidden(SERVICE_TOPIC, service)
    const down = silent.intersection(new Set(hidden.map(({ node }) => node)))
    const half = Math.ceil((up.size + down.size) / 2)
    const silences = [...up].map((node) => tracker.silenceOf(node)).sort((a, b) => a - b)
    return half === 1 ? Infinity : this.limitMs - (silences[half - 1] ?? Infinity)
  }

  /** Whether `leftMs` is above 0, for frequent questions. False for a service without instances. */
  isHeard(service: string): boolean {
    const record = this.#index.get(service)
    if (record === undefined) return false
    const [edition, now] = [this.#index.editionOf(service), this.#node.clock.now()]
    const known = this.#answers.get(record)
    if (known?.edition === edition && now < known.until) return known.isHeard
    const leftMs = this.leftMs(service)
    const isHeard = leftMs > 0
    this.#answers.set(record, {
      edition,
      isHeard,
      until: now + Math.min(CACHE_MS, isHeard ? leftMs : Infinity),
    })
    return isHeard
  }
}

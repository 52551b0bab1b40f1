import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { RegistryNode } from '../api/node.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'
import type { Authorizer } from '../stages/authorizer.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { ServiceRecord } from '../state/service-record.ts'

interface MajorityParts extends Pick<RegistryNode, 'tracker' | 'clock' | 'options'> {
  readonly index: ServiceIndex
  readonly authorizer: Pick<Authorizer, 'hasRefused'>
}

/** How long `isHeard` repeats an answer, ms. */
const CACHE_MS = 100

/**
 * Tells whether this node is on the smaller side of a split. Of the nodes with an instance of a service, it must have heard at
 * least half within half of the down period. The larger side takes its keys only after a whole period.
 */
export class Majority {
  readonly limitMs: number
  readonly #parts: MajorityParts
  readonly #answers = new WeakMap<ServiceRecord, { edition: number; until: number; isHeard: boolean }>()

  constructor(parts: MajorityParts) {
    this.limitMs = parts.options.downPeriodMs / 2
    this.#parts = parts
  }

  /** The time until this node is on the smaller side if it hears nothing more, ms. 0 or less: it is. Infinity if it is half by itself. */
  leftMs(service: string): number {
    const { tracker, authorizer } = this.#parts
    const nodesOf = (entries: readonly Entry<Json>[]): Set<NodeId> =>
      new Set(entries.flatMap((entry) => (authorizer.hasRefused(entry) ? [] : entry.node)))
    const up = nodesOf(tracker.getByKey(SERVICE_TOPIC, service)).add(tracker.id)
    const silent = new Set(tracker.nodes().flatMap(({ id, reason }) => (reason === 'silent' ? id : [])))
    const hidden = silent.size === 0 ? [] : tracker.hidden(SERVICE_TOPIC, service)
    const down = silent.intersection(nodesOf(hidden))
    const half = Math.ceil((up.size + down.size) / 2)
    const silences = [...up].map((node) => tracker.silenceOf(node)).sort((a, b) => a - b)
    return half === 1 ? Infinity : this.limitMs - (silences[half - 1] ?? Infinity)
  }

  /** Whether `leftMs` is above 0, for frequent questions. False for a service without instances. */
  isHeard(service: string): boolean {
    const { index, clock } = this.#parts
    const record = index.get(service)
    if (record === undefined) return false
    const [edition, now] = [index.editionOf(service), clock.now()]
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

import type { Clock } from '../../../base/time/clock.ts'
import type { Deadlines } from '../../../tracker/views/deadlines.ts'
import type { ServicesView, ViewedService } from '../../../tracker/views/types.ts'
import type { ServiceRecord } from '../../state/service-record.ts'
import type { ServiceIndex } from '../../state/service-index.ts'
import type { UnavailableServices } from '../journal/unavailable.ts'

type Counted = Pick<ServicesView, 'services' | 'omitted'>

/** A view is encoded, checked and compared in one turn of the event loop. More rows would block it for too long. */
const MAX_SERVICES = 2_000
/** A result is used again for this many times as long as it took. So requests cannot keep the node busy. */
const KEEP_FACTOR = 10
/** Below the shortest pause between the two surveys of an examination. */
const MAX_KEEP_MS = 800

export interface ServiceCountsPorts {
  readonly index: ServiceIndex
  readonly unavailable: UnavailableServices
  readonly clock: Clock
  readonly deadlines: Deadlines
}

/** Counts the instances of each service, for the view of this node. Cost: proportional to all instances. */
export class ServiceCounts {
  readonly #ports: ServiceCountsPorts
  /** A count that may be used again. */
  #result: Counted | undefined

  constructor(ports: ServiceCountsPorts) {
    this.#ports = ports
  }

  /** Those without a ready instance first, then by name. So all nodes leave out the same services. */
  view(): Counted {
    if (this.#result !== undefined) return this.#result
    const { clock, deadlines } = this.#ports
    const startedAt = clock.now()
    this.#result = this.#count()
    void deadlines
      .wait(Math.min(MAX_KEEP_MS, KEEP_FACTOR * (clock.now() - startedAt)))
      .then(() => (this.#result = undefined))
    return this.#result
  }

  #count(): Counted {
    const { index } = this.#ports
    const unavailable = new Map(
      this.#ports.unavailable.list().map(({ name, forMs }) => [name, Math.round(forMs)]),
    )
    const first = new FirstRows()
    for (const [name, forMs] of unavailable)
      if (index.get(name) === undefined) first.add(rowOf(name, undefined, forMs))
    for (const record of index.records()) {
      const name = record.entries[0]?.key
      if (name !== undefined) first.add(rowOf(name, record, unavailable.get(name)))
    }
    const rows = first.sorted()
    return { services: rows, omitted: first.added - rows.length }
  }
}

function rowOf(name: string, record: ServiceRecord | undefined, forMs: number | undefined): ViewedService {
  const counts = { starting: 0, ready: 0, unready: 0, draining: 0, other: 0 }
  for (const { meta } of record?.entries ?? []) {
    const state = meta.state ?? 'ready'
    counts[Object.hasOwn(counts, state) ? (state as keyof typeof counts) : 'other']++
  }
  const unavailableMs = counts.ready === 0 ? (forMs ?? null) : null
  return { name, counts, revision: record?.changedAt ?? 0, unavailableMs }
}

/** Keeps the first `MAX_SERVICES` rows, without sorting all of them at once. */
class FirstRows {
  added = 0
  #rows: ViewedService[] = []
  /** Rows after this one are not needed. */
  #last: ViewedService | undefined

  add(row: ViewedService): void {
    this.added++
    if (this.#last !== undefined && compareRows(row, this.#last) > 0) return
    if (this.#rows.push(row) === 2 * MAX_SERVICES) this.#last = this.sorted().at(-1)
  }

  sorted(): readonly ViewedService[] {
    this.#rows = this.#rows.sort(compareRows).slice(0, MAX_SERVICES)
    return this.#rows
  }
}

const compareRows = (a: ViewedService, b: ViewedService): number =>
  Math.sign(a.counts.ready) - Math.sign(b.counts.ready) || (a.name < b.name ? -1 : 1)

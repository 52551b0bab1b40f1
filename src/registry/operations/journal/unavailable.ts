import { BoundedMap } from '../../../base/bounded-map.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { isAddedByLever, isReady, type ServiceEntry } from '../../definition/instance.ts'
import type { ServiceChange } from '../../state/service-changes.ts'
import type { ServiceIndex } from '../../state/service-index.ts'
import type { UnavailableService } from './types.ts'
import type { Observer, Step } from '../../state/steps.ts'

/** Names that are followed. They take at most 400 KB. */
const MAX_NAMES = 1_024
/** A service without any instance is forgotten after this time, ms. It may have been removed on purpose. */
const FORGET_AFTER_MS = 3_600_000

/** Times are ms on the clock. */
interface Outage {
  readonly since: number
  /** The last change of the service. */
  changedAt: number
  /** Whether that change left no instance. */
  isEmpty: boolean
}

const isForgotten = ({ isEmpty, changedAt }: Outage, now: number): boolean =>
  isEmpty && now - changedAt >= FORGET_AFTER_MS

/** A service to which levers have added instances. */
interface Addition {
  /** Number of these instances. */
  count: number
  /** Whether a node has registered the service too, before or meanwhile. */
  wasRegistered: boolean
}

/** Follows which services have no ready instance, and since when. A service that only levers made ends with them. */
export class UnavailableServices implements Observer {
  readonly #index: ServiceIndex
  readonly #clock: Clock
  /** By name, the longest first. */
  readonly #outages = new BoundedMap<string, Outage>(MAX_NAMES)
  /** By name. It has at most one item for each lever. */
  readonly #additions = new Map<string, Addition>()

  constructor(index: ServiceIndex, clock: Clock) {
    this.#index = index
    this.#clock = clock
  }

  observe(steps: readonly Step[]): void {
    for (const step of steps) if (step.kind === 'services') this.#follow(step.changes)
  }

  /** See `Registry.unavailable`. */
  list(): readonly UnavailableService[] {
    const now = this.#clock.now()
    const services: UnavailableService[] = []
    for (const [name, outage] of this.#outages) {
      if (isForgotten(outage, now)) continue
      const instances = this.#index.get(name)?.size ?? 0
      services.push(Object.freeze({ name, forMs: Math.round(now - outage.since), instances }))
    }
    return Object.freeze(services)
  }

  /** Also true for a service that `list` has forgotten. */
  has(name: string): boolean {
    return this.#outages.has(name)
  }

  clear(): void {
    this.#outages.clear()
    this.#additions.clear()
  }

  /** Cost: one pass over the changes. */
  #follow(changes: readonly ServiceChange[]): void {
    let doubtful: Set<string> | undefined
    for (const change of changes) {
      if (change.kind === 'rejected') continue
      const { key } = change.entry
      const hasEnded = this.#countAdded(change.kind, change.entry)
      if (hasEnded || (change.kind !== 'down' && isReady(change.entry))) {
        if (this.#outages.size > 0) this.#outages.delete(key)
      } else if ((doubtful ??= new Set()).size < MAX_NAMES) doubtful.add(key)
    }
    if (doubtful !== undefined) for (const name of doubtful) this.#review(name)
  }

  /** Returns whether this change removes the last instance of a service that only levers made. */
  #countAdded(kind: ServiceChange['kind'], entry: ServiceEntry): boolean {
    const { key: name } = entry
    const addition = this.#additions.size > 0 ? this.#additions.get(name) : undefined
    if (addition === undefined) {
      if (kind === 'up' && isAddedByLever(entry))
        this.#additions.set(name, { count: 1, wasRegistered: this.#isRegistered(name) })
    } else if (!isAddedByLever(entry)) addition.wasRegistered = true
    else if (kind === 'up') addition.count++
    else if (kind === 'down' && --addition.count === 0) {
      this.#additions.delete(name)
      return !addition.wasRegistered
    }
    return false
  }

  /** Whether a node has an instance of the service, or its instances are still missed. */
  #isRegistered(name: string): boolean {
    const outage = this.#outages.get(name)
    if (outage !== undefined && !isForgotten(outage, this.#clock.now())) return true
    return this.#index.get(name)?.entries.some((entry) => !isAddedByLever(entry)) === true
  }

  #review(name: string): void {
    const record = this.#index.get(name)
    if (record !== undefined && record.ready > 0) return
    const isEmpty = record === undefined
    const now = this.#clock.now()
    const known = this.#outages.get(name)
    if (known !== undefined && !isForgotten(known, now)) {
      known.changedAt = now
      known.isEmpty = isEmpty
      return
    }
    this.#outages.set(name, { since: now, changedAt: now, isEmpty })
  }
}

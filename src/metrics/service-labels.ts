/** Label value shared by all services without their own. */
export const OTHER = 'other'
/** Time for the alerts about a service that has gone, ms. */
const OUTAGE_MS = 15 * 60_000

/**
 * Gives `max` services their own value of the label `service`. This limits the number of time series.
 *
 * A service that has gone is reported with 0 instances, until a living one needs its place. If not all living ones fit
 * anyway, it keeps its place during an outage.
 */
export class ServiceLabels {
  readonly #max: number
  /** When each last had instances. */
  readonly #assigned = new Map<string, number>()
  #now = 0

  constructor(max: number) {
    this.#max = max
  }

  /** Services with their own label value, those first that have been gone for longest. */
  get assigned(): Iterable<string> {
    return this.#assigned.keys()
  }

  /** Whether further services get the shared value. */
  get isFull(): boolean {
    return this.#assigned.size >= this.#max
  }

  /** These services have instances now. */
  update(living: ReadonlySet<string>, now: number): void {
    this.#now = now
    for (const service of living) if (this.#assigned.delete(service)) this.#assigned.set(service, now)
    const keptMs = living.size > this.#max ? OUTAGE_MS : 0
    for (const service of living) {
      if (this.labelOf(service) === service) continue
      const [[oldest, livedAt] = [undefined, now]] = this.#assigned
      if (oldest === undefined || living.has(oldest) || now - livedAt < keptMs) return
      this.#assigned.delete(oldest)
      this.#assigned.set(service, now)
    }
  }

  /** Deletes the values of labels that were given away. */
  prune<Value>(byLabel: Map<string, Value>): ReadonlyMap<string, Value> {
    for (const label of byLabel.keys())
      if (label !== OTHER && !this.#assigned.has(label)) byLabel.delete(label)
    return byLabel
  }

  labelOf(service: string): string {
    if (service === OTHER || this.#assigned.has(service)) return service
    if (this.isFull) return OTHER
    this.#assigned.set(service, this.#now)
    return service
  }
}

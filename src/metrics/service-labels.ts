/** Label value shared by all services without their own. */
export const OTHER = 'other'

/**
 * Gives `max` services their own value of the label `service`. This limits the number of time series.
 *
 * A service that has gone is reported with 0 instances, until a living one needs its place.
 */
export class ServiceLabels {
  readonly #max: number
  readonly #assigned = new Set<string>()

  constructor(max: number) {
    this.#max = max
  }

  /** Services with their own label value, those first that have been gone for longest. */
  get assigned(): Iterable<string> {
    return this.#assigned
  }

  /** Whether further services get the shared value. */
  get isFull(): boolean {
    return this.#assigned.size >= this.#max
  }

  /** These services have instances now. */
  update(living: ReadonlySet<string>): void {
    for (const service of living) if (this.#assigned.delete(service)) this.#assigned.add(service)
    for (const service of living) {
      if (this.labelOf(service) === service) continue
      const [oldest] = this.#assigned
      if (oldest === undefined || living.has(oldest)) return
      this.#assigned.delete(oldest)
      this.#assigned.add(service)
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
    this.#assigned.add(service)
    return service
  }
}

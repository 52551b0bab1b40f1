/** Label value shared by all services without their own. */
export const OTHER = 'other'

/**
 * Gives the first `max` services their own value of the label `service`. This limits the number of time series.
 *
 * A service keeps its value for ever. When it has gone, it is reported with 0 instances, and its value is not given to another
 * service.
 */
export class ServiceLabels {
  readonly #max: number
  readonly #assigned = new Set<string>()

  constructor(max: number) {
    this.#max = max
  }

  /** Services with their own label value, oldest first. */
  get assigned(): Iterable<string> {
    return this.#assigned
  }

  /** Whether further services get the shared value. */
  get isFull(): boolean {
    return this.#assigned.size >= this.#max
  }

  labelOf(service: string): string {
    if (service === OTHER || this.#assigned.has(service)) return service
    if (this.isFull) return OTHER
    this.#assigned.add(service)
    return service
  }
}

/** At least so many requests count, however old they are: callers send few to an instance that they avoid. */
const MIN_REQUESTS = 200
/** Requests are counted in slices of time, so that the memory does not grow with the load. */
const SLICES = 200

/** Counts the requests of the `spanMs` before the latest one. */
export class RequestWindow {
  requests = 0
  failures = 0
  lastFailedPath: string | undefined
  lastAt = 0
  readonly #spanMs: number
  readonly #slices: { readonly at: number; requests: number; failures: number }[] = []

  constructor(spanMs: number) {
    this.#spanMs = spanMs
  }

  add(at: number, path: string, hasFailed: boolean): void {
    let slice = this.#slices.at(-1)
    if (slice === undefined || at - slice.at >= this.#spanMs / SLICES)
      this.#slices.push((slice = { at, requests: 0, failures: 0 }))
    for (const counts of [this, slice]) {
      counts.requests++
      if (hasFailed) counts.failures++
    }
    this.lastAt = at
    if (hasFailed) this.lastFailedPath = path
    this.#dropBefore(at - this.#spanMs)
  }

  #dropBefore(start: number): void {
    for (let [oldest] = this.#slices; oldest !== undefined; [oldest] = this.#slices) {
      if (oldest.at >= start || this.requests - oldest.requests < MIN_REQUESTS) break
      this.#slices.shift()
      this.requests -= oldest.requests
      this.failures -= oldest.failures
    }
    if (this.failures === 0) this.lastFailedPath = undefined
  }
}

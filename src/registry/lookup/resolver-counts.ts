/** A scrape every 60 s or more often sees each answer. */
const WINDOW_MS = 60_000

/** What all cached resolvers of a registry have answered. Times are ms on the clock. */
export class ResolverCounts {
  /** Cached answers that contained an instance that `lookupAll` would no longer return. */
  staleUses = 0
  #window = 0
  #oldestMs = 0
  /** The same of the window before. */
  #oldestBeforeMs = 0

  /** A resolver gave an answer of this age from its cache. */
  answered(ageMs: number, now: number): void {
    this.#advance(now)
    this.#oldestMs = Math.max(this.#oldestMs, ageMs)
  }

  /** The age of the oldest answer of the last one to two minutes. */
  ageMs(now: number): number {
    this.#advance(now)
    return Math.max(this.#oldestMs, this.#oldestBeforeMs)
  }

  #advance(now: number): void {
    const window = Math.floor(now / WINDOW_MS)
    if (window === this.#window) return
    this.#oldestBeforeMs = window === this.#window + 1 ? this.#oldestMs : 0
    this.#oldestMs = 0
    this.#window = window
  }
}

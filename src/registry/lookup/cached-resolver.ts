import type { Clock } from '../../base/time/clock.ts'
import { argumentError } from '../../base/validation.ts'
import { numberFault } from '../definition/validation.ts'
import type { ServiceView } from './service-view.ts'
import type { Instance } from '../api/types.ts'
import type { ResolverCounts } from './resolver-counts.ts'
import type { FilterOptions } from '../api/lookups.ts'

export interface CachedResolverOptions extends FilterOptions {
  /**
   * How long a result is cached, ms. Higher costs fewer lookups, and returns instances that are gone for longer. 0:
   * no cache.
   */
  readonly ttlMs: number
  /** Default: any version. */
  readonly requirement?: string | undefined
}

/** Caches a list of instances, and counts what the cache saves and costs. Made by `registry.cachedResolver`. */
export class CachedResolver {
  readonly #view: ServiceView
  readonly #clock: Clock
  readonly #ttlMs: number
  readonly #counts: ResolverCounts
  #cached: readonly Instance[] = []
  #cachedAt = -Infinity
  /** The list with which the cached one was last compared, and the result. */
  #compared = this.#cached
  #lacksOne = false
  #resolves = 0
  #staleUses = 0

  /** Throws `ROLLCALL_INVALID_ARGUMENT` unless `ttlMs` is 0 or more. */
  constructor(view: ServiceView, clock: Clock, ttlMs: number, counts: ResolverCounts) {
    const fault = numberFault(ttlMs, 0, Number.MAX_SAFE_INTEGER)
    if (fault !== undefined) throw argumentError('The option ttlMs', ttlMs, fault)
    this.#view = view
    this.#clock = clock
    this.#ttlMs = ttlMs
    this.#counts = counts
  }

  /** Number of cache misses. */
  get resolves(): number {
    return this.#resolves
  }

  /** Number of cached answers that contained an instance that `lookupAll` would no longer return. */
  get staleUses(): number {
    return this.#staleUses
  }

  /** The result of `lookupAll`, at most `ttlMs` old. Frozen. */
  resolve(): readonly Instance[] {
    const now = this.#clock.now()
    if (now - this.#cachedAt >= this.#ttlMs) {
      this.#resolves++
      this.#cachedAt = now
      this.#cached = this.#view.snapshot().instances
      return this.#cached
    }
    this.#counts.answered(now - this.#cachedAt, now)
    if (this.#isStale()) {
      this.#staleUses++
      this.#counts.staleUses++
    }
    return this.#cached
  }

  /** Compares the lists only after a change. */
  #isStale(): boolean {
    const present = this.#view.snapshot().instances
    if (present === this.#cached) return false
    if (present !== this.#compared) {
      const ids = new Set(present.map(({ id }) => id))
      this.#compared = present
      this.#lacksOne = this.#cached.some(({ id }) => !ids.has(id))
    }
    return this.#lacksOne
  }
}

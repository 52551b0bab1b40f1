import { BlockList } from '../../base/block-list.ts'
import type { Random } from '../../base/time/clock.ts'
import { AcquiredPick } from '../balance/pick.ts'
import type { Balancer, Edited, Hits } from '../balance/balancer.ts'
import type { CallTracker } from '../balance/call-tracker.ts'
import { createBalancer } from '../balance/create-balancer.ts'
import { Shifted } from '../balance/shifted.ts'
import { argumentError, isRecord } from '../api/check.ts'
import type { LookupCounts } from './lookup-counts.ts'
import { forCalls, keyFault } from './query.ts'
import type { Query } from './query.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { Instance } from '../api/types.ts'
import type { LookupHit, LookupMiss, LookupResult, ServicePick, ServiceSelector } from '../api/lookups.ts'
import { Answer, asDegraded } from './answer.ts'
import { Detour } from './detour.ts'
import { lowestVersionOf } from './groups.ts'
import { compareVersions } from '../versions/version.ts'

/** See `ServiceSelector`. It balances between the instances of an `Answer`. */
export class Selector implements ServiceSelector {
  readonly query: Query
  readonly #index: ServiceIndex
  readonly #calls: CallTracker
  readonly #counts: LookupCounts
  readonly #random: Random
  readonly #isBehind: () => boolean
  readonly #answer: Answer
  readonly #balancer: Balancer
  /** Chooses instead of the balancer while a lever `shift` divides the instances. */
  #shifted: Shifted | undefined
  /** Retries have their own turns. Otherwise the instance after a broken one would be skipped each time. */
  #retryBalancer: Balancer | undefined
  /** Where each moved hash key goes, by the instances that it avoids. Finding that costs a pass over the service. */
  #moved: WeakMap<object, { readonly edition: number; readonly hit: LookupHit | undefined }> | undefined
  /** Takes the calls that instances with a reduced share do not get. */
  #detour: Detour | undefined
  /** Chooses for `acquire`, if that has other rules than `next`. */
  #ofCalls: Selector | undefined
  /** The answer of `all`. */
  #matching: Answer | undefined
  /** The edition of the index that the fields below belong to. They are copied here, because `next` must be fast. */
  #edition = -1
  #hits: Hits = NO_HITS
  #miss: LookupMiss
  #isStale = false

  constructor(
    query: Query,
    index: ServiceIndex,
    random: Random,
    calls: CallTracker,
    counts: LookupCounts,
    isBehind: () => boolean,
  ) {
    this.query = query
    this.#index = index
    this.#calls = calls
    this.#counts = counts
    this.#random = random
    this.#isBehind = isBehind
    this.#answer = new Answer(query, index, calls.paused)
    this.#balancer = createBalancer(query.balance, random, calls)
    this.#miss = this.#answer.miss
  }

  next(key: string | undefined = this.query.key): LookupResult {
    if (key !== undefined || this.query.balance === 'hash') this.#checkKey(key)
    // Stale instances expire, so each call has to check them.
    if (this.#edition !== this.#index.edition || this.#isStale) this.#refresh()
    const hits = this.#hits
    if (hits.length === 0) {
      this.#counts[this.#miss.error]++
      // The index learns of a pause from a timer. Only a miss can afford to read the clock.
      return this.#isBehind() ? asDegraded(this.#miss) : this.#miss
    }
    if (this.#isStale) this.#counts.stale++
    else this.#counts.found++
    const moved = key === undefined ? undefined : this.#nextOfMoved(key)
    if (moved !== undefined) return moved
    const hit =
      this.#shifted === undefined
        ? hits.at(this.#balancer.pick(hits, key ?? ''))
        : this.#shifted.pick(key ?? '')
    if (hit === undefined) return this.#miss
    return this.#calls.shares.reductions > 0 ? this.#applyShare(hit, key) : hit
  }

  /** Returns another instance if this one has a reduced share, and the call is not part of it. */
  #applyShare(hit: LookupHit, key: string | undefined): LookupHit {
    const { shares } = this.#calls
    const reduced = shares.divert(hit.service, key)
    if (reduced === undefined) return hit
    this.#detour ??= new Detour(this.query, this.#index, this.#random, this.#calls)
    const other = this.#detour.pick(hit, reduced, key ?? '')
    return other !== undefined && shares.takes(other.service) ? other : hit
  }

  acquire(key: string | undefined = this.query.key, tried?: readonly Pick<Instance, 'id'>[]): ServicePick {
    if (this.query.ofCalls !== undefined) {
      this.#ofCalls ??= new Selector(
        forCalls(this.query),
        this.#index,
        this.#random,
        this.#calls,
        this.#counts,
        this.#isBehind,
      )
      return this.#ofCalls.acquire(key, tried)
    }
    const result = (tried === undefined ? undefined : this.#nextUntried(key, tried)) ?? this.next(key)
    return new AcquiredPick(result, this.#index.revisionOf(this.query.name), this.#calls, this, key)
  }

  /** Undefined if no other instance matches. Cost: one pass over the service. */
  #nextUntried(key: string | undefined, tried: readonly Pick<Instance, 'id'>[]): LookupHit | undefined {
    if (!isListOfRecords(tried))
      throw argumentError('The argument tried', tried, 'must be a list of instances')
    if (tried.length === 0) return undefined
    this.#checkKey(key)
    const { shares } = this.#calls
    const ids = tried.map(({ id }) => id)
    const hit = this.#pickWithout(new Set(ids), key)
    if (hit === undefined) return undefined
    this.#counts.found++
    const reduced = shares.divert(hit.service, key)
    const other = reduced && this.#pickWithout(new Set([...ids, ...reduced]), key)
    return other !== undefined && shares.takes(other.service) ? other : hit
  }

  /** Undefined unless the key has left its usual instance, and another one can take it. */
  #nextOfMoved(key: string): LookupHit | undefined {
    const avoided = this.#calls.keys.avoidedBy(this.query.name, key)
    if (avoided === undefined) return undefined
    const edition = this.#index.editionOf(this.query.name)
    this.#moved ??= new WeakMap()
    let known = this.#moved.get(avoided)
    if (known?.edition !== edition) {
      const other = this.#pickWithout(avoided, key)
      known = { edition, hit: other && this.#mayReturn(other.service) ? other : undefined }
      this.#moved.set(avoided, known)
    }
    const { hit } = known
    return hit === undefined || this.#calls.isOutlier(hit.service.id) ? undefined : hit
  }

  /** A plain lookup stays with the highest version, even if calls with its key have failed there. */
  #mayReturn({ version }: Instance): boolean {
    if (this.query.skipsUnusable) return true
    return compareVersions(version, lowestVersionOf(this.query, this.#answer.groups) ?? version) >= 0
  }

  #pickWithout(ids: ReadonlySet<string>, key: string | undefined): LookupHit | undefined {
    const parts = this.#answer.partsWithout(ids)
    const hits = parts[0]?.items
    if (hits === undefined) return undefined
    if (parts.length > 1)
      return this.#newShifted()
        .over(parts)
        .pick(key ?? '')
    this.#retryBalancer ??= createBalancer(this.query.balance, this.#random, this.#calls)
    return hits.at(this.#retryBalancer.pick(hits, key ?? ''))
  }

  /** All matching instances of all versions, the highest version first. The same list until the service changes. */
  all(): readonly Instance[] {
    this.#matching ??= new Answer({ ...this.query, stale: 'fail-closed' }, this.#index)
    this.#matching.refresh()
    return this.#matching.instances
  }

  #checkKey(key: unknown): void {
    const fault = keyFault(this.query.balance, key)
    if (fault !== undefined) throw argumentError('The key', key, fault)
  }

  #refresh(): void {
    const answer = this.#answer
    this.#edition = this.#index.edition
    if (!answer.refresh(this.#edited)) return
    const { parts, isStale } = answer
    this.#hits = parts[0]?.items ?? NO_HITS
    this.#isStale = isStale
    this.#shifted = parts.length > 1 ? (this.#shifted ?? this.#newShifted()).over(parts) : undefined
    if (parts.length === 0) this.#miss = answer.miss
    if (isStale) this.#index.staleInstances.noteReturned(this.query.name)
  }

  readonly #edited: Edited = (...edit) => {
    this.#balancer.edited?.(...edit)
    this.#shifted?.edited(...edit)
  }

  #newShifted(): Shifted {
    return new Shifted(this.query.balance, this.#random, this.#calls)
  }
}

const isListOfRecords = (value: unknown): boolean => Array.isArray(value) && value.every(isRecord)

const NO_HITS: Hits = new BlockList()

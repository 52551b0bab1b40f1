import { BlockList } from '../../base/block-list.ts'
import type { Random } from '../../base/time/clock.ts'
import { AcquiredPick } from '../balance/pick.ts'
import { usesKey, type Balancer, type Edited, type Hits } from '../balance/balancer.ts'
import type { CallTracker } from '../balance/call-tracker.ts'
import { createBalancer } from '../balance/create-balancer.ts'
import { Shifted } from '../balance/shifted.ts'
import { argumentError, isRecord } from '../../base/validation.ts'
import type { LookupCounts } from './lookup-counts.ts'
import { forCalls, keyFault, whyOutOfReach } from './query.ts'
import type { Query } from './query.ts'
import type { Claim } from '../state/claims.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { Instance } from '../api/types.ts'
import type { LookupHit, LookupMiss, LookupResult, ServicePick, ServiceSelector } from '../api/lookups.ts'
import { Answer, asDegraded, NO_INSTANCE } from './answer.ts'
import { Detour } from './detour.ts'
import { lowestVersionOf } from './groups.ts'
import { compareVersions } from '../versions/version.ts'

/** From so many instances on, a retry does not pass over all of them. */
const MANY = 32
/** A balancer may choose a tried instance several times. */
const SPARE_TURNS = 8

/** What the clients of rollcall use in place of `acquire`, because a call may have to wait for its instance. */
export type CallSelector = Pick<Selector, 'query' | 'choose' | 'pickOf' | 'takers'>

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
  /** The same for `#nextOfMany`. It stays with one list, and so keeps what it has derived from it. */
  #manyBalancer: Balancer | undefined
  /** Where each moved hash key goes, by the instances that it avoids. Finding that costs a pass over the service. */
  #moved: WeakMap<object, { readonly edition: number; readonly hit: LookupHit | undefined }> | undefined
  /** Takes the calls that instances with a reduced share do not get. */
  #lazyDetour: Detour | undefined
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
    if (key !== undefined || usesKey(this.query.balance)) this.#checkKey(key)
    // Stale instances expire, so each call has to check them.
    if (this.#edition !== this.#index.edition || this.#isStale) this.#refresh()
    const hits = this.#hits
    if (hits.length === 0) return this.#missed(this.#miss)
    if (key !== undefined && this.query.isAgreed) return this.#ownerOf(key)
    if (this.#isStale) this.#counts.stale++
    else this.#counts.found++
    const moved = key === undefined ? undefined : this.#nextOfMoved(key)
    if (moved !== undefined) return moved
    const hit = this.#pick(key ?? '')
    if (hit === undefined) return this.#miss
    return this.#calls.shares.reductions > 0 ? this.#applyShare(hit, key) : hit
  }

  #pick(key: string): LookupHit | undefined {
    const hits = this.#hits
    return this.#shifted === undefined ? hits.at(this.#balancer.pick(hits, key)) : this.#shifted.pick(key)
  }

  #missed(miss: LookupMiss): LookupMiss {
    this.#counts[miss.error]++
    // The index does not know that this node is joining, and learns of a pause of the process only from a timer. So a
    // miss asks directly. A hit does not, because reading the clock would slow each lookup.
    return this.#index.nodes.isDegraded || this.#isBehind() ? asDegraded(miss) : miss
  }

  /** An owner that this host cannot reach is a miss, because the nodes on its own host still send it the key. */
  #ownerOf(key: string): LookupResult {
    const claims = this.#index.claimsOf(this.query.name, key)
    const hit = (claims.length === 0 ? undefined : this.#holderOf(claims)) ?? this.#pick(key)
    if (hit === undefined || whyOutOfReach(hit.service.node, hit.service, this.#index.nodes) !== undefined)
      return this.#missed(NO_INSTANCE)
    this.#counts.found++
    return hit
  }

  /** A holder keeps its key while it is ready and was not told to end, also if the hash would give it no key at all. */
  #holderOf(claims: readonly Claim[]): LookupHit | undefined {
    const { hitsById } = this.#allMatching
    return claims
      .map(({ instance, isEnding }) => (isEnding ? undefined : hitsById.get(instance)))
      .find((hit) => hit?.service.state === 'ready')
  }

  /** Returns another instance if this one has a reduced share, and the call is not part of it. */
  #applyShare(hit: LookupHit, key: string | undefined): LookupHit {
    const { shares } = this.#calls
    const reduced = shares.divert(hit.service, key)
    if (reduced === undefined) return hit
    const other = this.#detour.pick(hit, reduced, key ?? '')
    return other !== undefined && shares.takes(other.service) ? other : hit
  }

  /** The selector that chooses for calls. */
  get ofCalls(): Selector {
    if (this.query.ofCalls === undefined) return this
    return (this.#ofCalls ??= new Selector(
      forCalls(this.query),
      this.#index,
      this.#random,
      this.#calls,
      this.#counts,
      this.#isBehind,
    ))
  }

  acquire(key: string | undefined = this.query.key, tried?: readonly Pick<Instance, 'id'>[]): ServicePick {
    if (tried !== undefined && !isListOfRecords(tried))
      throw argumentError('The argument tried', tried, 'must be a list of instances')
    const { ofCalls } = this
    return ofCalls.pickOf(
      ofCalls.choose(
        key,
        tried?.map(({ id }) => id),
      ),
      key,
    )
  }

  /** The first half of `acquire`. It counts no call as in flight, so its result may stay unused. */
  choose(key: string | undefined, tried?: readonly string[]): LookupResult {
    if (tried === undefined || tried.length === 0 || this.query.isAgreed) return this.next(key)
    return this.#nextUntried(key, tried) ?? this.next(key)
  }

  /** The second half of `acquire`. */
  pickOf(result: LookupResult, key: string | undefined): ServicePick {
    return new AcquiredPick(result, this.#index.revisionOf(this.query.name), this.#calls, this, key)
  }

  /** The instances that can take any call without a key now, by id. The same map until they change. */
  takers(): ReadonlyMap<string, LookupHit> {
    if (this.#edition !== this.#index.edition || this.#isStale) this.#refresh()
    const reduced =
      this.#isStale || this.query.isAgreed ? undefined : this.#calls.shares.reducedOf(this.query.name)
    return (reduced === undefined ? this.#answer : this.#detour.answerWithout(reduced)).hitsById
  }

  get #detour(): Detour {
    return (this.#lazyDetour ??= new Detour(this.query, this.#index, this.#random, this.#calls))
  }

  /** In a large service, a few tried instances do not change which version or zone is used. So the next turns find another one. */
  #nextOfMany(ids: readonly string[], key: string | undefined): LookupHit | undefined {
    if (this.#edition !== this.#index.edition || this.#isStale) this.#refresh()
    const [hits, { balance }] = [this.#hits, this.query]
    if (hits.length < MANY || this.#isStale) return undefined
    const balancer = (this.#manyBalancer ??= createBalancer(balance, this.#random, this.#calls))
    for (let turn = 0; turn < ids.length + SPARE_TURNS; turn++) {
      const hit =
        this.#shifted?.pick(key ?? '', ids) ??
        hits.at(balance === 'first' ? turn : balancer.pick(hits, key ?? '', ids))
      if (hit !== undefined && !ids.includes(hit.service.id) && !this.#calls.shares.divert(hit.service, key))
        return hit
    }
    return undefined
  }

  /** Undefined if no other instance matches. */
  #nextUntried(key: string | undefined, ids: readonly string[]): LookupHit | undefined {
    this.#checkKey(key)
    const { shares } = this.#calls
    const quick = this.#nextOfMany(ids, key)
    const hit = quick ?? this.#pickWithout(new Set(ids), key)
    if (hit === undefined) return undefined
    this.#counts.found++
    if (hit === quick) return hit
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
    return this.#allMatching.instances
  }

  get #allMatching(): Answer {
    this.#matching ??= new Answer({ ...this.query, stale: 'fail-closed' }, this.#index)
    this.#matching.refresh()
    return this.#matching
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
    this.#manyBalancer?.edited?.(...edit)
    this.#shifted?.edited(...edit)
  }

  #newShifted(): Shifted {
    return new Shifted(this.query.balance, this.#random, this.#calls)
  }
}

const isListOfRecords = (value: unknown): boolean => Array.isArray(value) && value.every(isRecord)

const NO_HITS: Hits = new BlockList()

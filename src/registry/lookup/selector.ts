import type { Random } from '../../tracker/ports.ts'
import { AcquiredPick } from '../balance/pick.ts'
import type { Balancer } from '../balance/balancer.ts'
import type { CallTracker } from '../balance/call-tracker.ts'
import { createBalancer } from '../balance/create-balancer.ts'
import { Shifted } from '../balance/shifted.ts'
import { findCandidates, findEligible, noCandidates } from './candidates.ts'
import { argumentError, isRecord } from '../api/check.ts'
import type { LookupCounts } from './lookup-counts.ts'
import { keyFault } from './query.ts'
import type { Query } from './query.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { ServiceRecord } from '../state/service-record.ts'
import { findStale, StaleChoice } from './stale.ts'
import type { Instance } from '../api/types.ts'
import type { LookupHit, LookupMiss, LookupResult, ServicePick, ServiceSelector } from '../api/lookups.ts'

/** See `ServiceSelector`. It caches the candidates until the service changes. */
export class Selector implements ServiceSelector {
  readonly query: Query
  readonly #index: ServiceIndex
  readonly #calls: CallTracker
  readonly #counts: LookupCounts
  readonly #random: Random
  /** The balancer of the query. */
  readonly #usual: Balancer
  /** The balancer of `#hits`: another one under a lever `shift`. */
  #balancer: Balancer
  /** Retries have their own turns. Otherwise the instance after a broken one would be skipped each time. */
  #retryBalancer: Balancer | undefined
  #record: ServiceRecord | undefined
  #revision = -1
  #hits: readonly LookupHit[] = NO_HITS
  #miss: LookupMiss
  #staleChoice: StaleChoice | undefined
  /** The result of `all`, and the state of the service that it belongs to. */
  #all:
    | { readonly record: ServiceRecord; readonly revision: number; readonly instances: readonly Instance[] }
    | undefined

  constructor(query: Query, index: ServiceIndex, random: Random, calls: CallTracker, counts: LookupCounts) {
    this.query = query
    this.#index = index
    this.#calls = calls
    this.#counts = counts
    this.#random = random
    this.#balancer = this.#usual = createBalancer(query.balance, random, calls)
    this.#miss = noCandidates(index.nodes)
  }

  next(key: string | undefined = this.query.key): LookupResult {
    if (key !== undefined || this.query.balance === 'hash') this.#checkKey(key)
    const record = this.#record
    if (record === undefined || record.revision !== this.#revision) this.#refresh()
    const hits = this.#hits
    if (hits.length === 0) {
      this.#counts[this.#miss.error]++
      return this.#miss
    }
    if (this.#staleChoice === undefined) this.#counts.found++
    else this.#counts.stale++
    return hits[this.#balancer.pick(hits, key ?? '')] ?? this.#miss
  }

  acquire(key: string | undefined = this.query.key, tried?: readonly Pick<Instance, 'id'>[]): ServicePick {
    const result = (tried === undefined ? undefined : this.#nextUntried(key, tried)) ?? this.next(key)
    const record = this.#record
    const isFresh = record?.revision === this.#revision
    const revision = isFresh ? record.changedAt : this.#index.revisionOf(this.query.name)
    return new AcquiredPick(result, revision, this.#calls)
  }

  /** Undefined if no other instance matches. Cost: one pass over the service. */
  #nextUntried(key: string | undefined, tried: readonly Pick<Instance, 'id'>[]): LookupHit | undefined {
    if (!isListOfRecords(tried))
      throw argumentError('The argument tried', tried, 'must be a list of instances')
    const record = this.#index.get(this.query.name)
    if (tried.length === 0 || record === undefined) return undefined
    this.#checkKey(key)
    const { hits, parts } = findCandidates(this.query, record, this.#index.nodes, this.#calls, tried)
    if (hits.length === 0) return undefined
    this.#counts.found++
    if (parts !== undefined)
      return hits[
        this.#newShifted()
          .over(parts)
          .pick(hits, key ?? '')
      ]
    this.#retryBalancer ??= createBalancer(this.query.balance, this.#random, this.#calls)
    return hits[this.#retryBalancer.pick(hits, key ?? '')]
  }

  /** All matching instances of all versions, the highest version first. The same list until the service changes. */
  all(): readonly Instance[] {
    const record = this.#index.get(this.query.name)
    if (record === undefined) return NO_INSTANCES
    if (this.#all?.record !== record || this.#all.revision !== record.revision) {
      const instances = Object.freeze(findEligible(this.query, record, this.#index.nodes))
      this.#all = { record, revision: record.revision, instances }
    }
    return this.#all.instances
  }

  #checkKey(key: unknown): void {
    const fault = keyFault(this.query.balance, key)
    if (fault !== undefined) throw argumentError('The key', key, fault)
  }

  #refresh(): void {
    // A record without instances is deleted. The name may have a new record since.
    const record = this.#index.get(this.query.name)
    if (this.#staleChoice?.holds(record) === true) return
    const { nodes } = this.#index
    const found = record === undefined ? undefined : findCandidates(this.query, record, nodes, this.#calls)
    const hits = found?.hits ?? NO_HITS
    const staleChoice = hits.length === 0 ? this.#findStaleChoice() : undefined
    this.#record = record
    // Stale instances expire, so each call has to check them.
    this.#revision = staleChoice === undefined ? (record?.revision ?? -1) : -1
    this.#staleChoice = staleChoice
    this.#hits = staleChoice?.choice.hits ?? hits
    const parts = (staleChoice?.choice ?? found)?.parts
    if (parts === undefined) this.#balancer = this.#usual
    else
      this.#balancer = (this.#balancer instanceof Shifted ? this.#balancer : this.#newShifted()).over(parts)
    this.#miss = found?.miss ?? noCandidates(nodes)
  }

  #newShifted(): Shifted {
    return new Shifted(this.query.balance, this.#random, this.#calls)
  }

  #findStaleChoice(): StaleChoice | undefined {
    if (this.query.stale !== 'keep-last') return undefined
    const staleInstances = findStale(this.query, this.#index)
    if (staleInstances === undefined) return undefined
    this.#index.staleInstances.noteReturned(this.query.name)
    return new StaleChoice(this.query, this.#index, staleInstances, this.#calls)
  }
}

const isListOfRecords = (value: unknown): boolean => Array.isArray(value) && value.every(isRecord)

const NO_HITS: readonly LookupHit[] = []
const NO_INSTANCES: readonly Instance[] = Object.freeze([])

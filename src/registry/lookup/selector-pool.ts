import { ChurnMap } from '../../base/churn-map.ts'
import type { Random } from '../../base/time/clock.ts'
import type { CallTracker } from '../balance/call-tracker.ts'
import { isRecord } from '../../base/validation.ts'
import { GenerationCache } from '../versions/generation-cache.ts'
import { toServiceRef } from '../definition/definition.ts'
import { instanceId, type ServiceEntry } from '../definition/instance.ts'
import { newLookupCounts, type LookupCounts } from './lookup-counts.ts'
import { filterKey, isSameFilter } from './metadata-filter.ts'
import {
  defaultStale,
  defaultVersions,
  LOOKUP_DEFAULTS,
  LOOKUP_FIELDS,
  nameOf,
  readQuery,
  requirementOf,
  schemaOf,
} from './query.ts'
import type { Query, QueryContext } from './query.ts'
import { Selector } from './selector.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { Instance, ServiceDefinition, ServiceRef } from '../api/types.ts'
import type { FilterOptions, LookupOptions, LookupResult, ServicePick } from '../api/lookups.ts'
import type { Step } from '../state/steps.ts'

/** Cached selectors: keys per service, see `keyOf`, and sets of options per key. */
const MAX_KEYS = 256
const MAX_OPTIONS = 16

/** The selectors of one service. */
interface Prepared {
  /**
   * The selector of the last lookup without options. Most services are looked up in one way only, which then needs no
   * second map.
   */
  plain: Selector | undefined
  /** The same for `ownerOf`. */
  byOwner: Selector | undefined
  readonly byKey: GenerationCache<string | undefined, Selector[]>
}

/** Caches a selector for each lookup that callers repeat, so that `lookup` costs little more than `next`. */
export class SelectorPool {
  readonly #index: ServiceIndex
  readonly #random: Random
  readonly #calls: CallTracker
  readonly #counts: LookupCounts
  readonly #context: QueryContext
  readonly #isBehind: () => boolean
  readonly #byName = new ChurnMap<string, Prepared>()

  constructor(
    index: ServiceIndex,
    context: QueryContext,
    random: Random,
    calls: CallTracker,
    counts: LookupCounts,
    isBehind = (): boolean => false,
  ) {
    this.#index = index
    this.#context = context
    this.#random = random
    this.#calls = calls
    this.#counts = counts
    this.#isBehind = isBehind
  }

  /** Number of services with a cached selector. */
  get size(): number {
    return this.#byName.size
  }

  /** Throws as `readQuery`. */
  lookup(
    service: ServiceRef,
    requirement: string | undefined,
    options: LookupOptions | undefined,
  ): LookupResult {
    return this.#get(service, requirement, options).next(options?.key)
  }

  /** A lookup with the balance `owner` and no other option. Throws as `readQuery`. */
  ownerOf(named: ServiceRef, requirement: string | undefined, key: string | undefined): LookupResult {
    const service = toServiceRef(named)
    const prepared = this.#byName.get(nameOf(service))
    let selector = prepared?.byOwner
    if (selector === undefined || !isFor(selector, service, requirementOf(service, requirement))) {
      selector = this.#get(service, requirement, { balance: 'owner', key })
      if (prepared !== undefined) prepared.byOwner = selector
    }
    return selector.next(key)
  }

  /** Throws as `readQuery`. */
  acquire(
    service: ServiceRef,
    requirement: string | undefined,
    options: LookupOptions | undefined,
    tried: readonly Pick<Instance, 'id'>[] | undefined,
  ): ServicePick {
    return this.#get(service, requirement, options).acquire(options?.key, tried)
  }

  /** Throws as `readQuery`. */
  lookupAll(
    service: ServiceRef,
    requirement: string | undefined,
    options: FilterOptions | undefined,
  ): readonly Instance[] {
    return this.#get(service, requirement, options).all()
  }

  /** Throws as `readQuery`. */
  ofCalls(
    service: ServiceRef,
    requirement: string | undefined,
    options: LookupOptions | undefined,
  ): Selector {
    return this.#get(service, requirement, options).ofCalls
  }

  /** The same object for the same lookup, while the service has instances. Throws as `readQuery`. */
  queryOf(service: ServiceRef, requirement: string | undefined, options: LookupOptions | undefined): Query {
    return this.#get(service, requirement, options).query
  }

  #get(named: ServiceRef, given: string | undefined, options: LookupOptions | undefined): Selector {
    const service = toServiceRef(named)
    const requirement = requirementOf(service, given)
    const prepared = this.#byName.get(nameOf(service))
    const plain = prepared?.plain
    if (plain !== undefined && options === undefined && isFor(plain, service, requirement)) return plain

    const selector =
      this.#find(prepared, service, requirement, options) ?? this.#prepare(service, requirement, options)
    if (prepared !== undefined && options === undefined) prepared.plain = selector
    return selector
  }

  select(service: ServiceRef, requirement: string | undefined, options: LookupOptions | undefined): Selector {
    return this.#make(readQuery(this.#context, service, requirement, options))
  }

  /** The result of a lookup that the metrics do not count. */
  peek(query: Query): LookupResult {
    return this.#make(query, newLookupCounts()).next()
  }

  /** Removes what is cached for instances and services that are gone. */
  forget(steps: readonly Step[]): void {
    if (this.#calls.size === 0 && this.#byName.size === 0) return
    for (const step of steps) {
      if (step.kind === 'stale') for (const entry of step.replaced) this.#forget(entry)
      if (step.kind !== 'services') continue
      for (const change of step.changes) if (change.kind === 'down') this.#forget(change.entry)
    }
  }

  #forget(entry: ServiceEntry): void {
    if (this.#calls.size > 0) this.#calls.forget(instanceId(entry))
    if (this.#byName.has(entry.key) && !this.#hasInstances(entry.key)) this.#byName.delete(entry.key)
  }

  /** Whether a lookup can return an instance of the service. With `keep-last` it may be on a silent node. */
  #hasInstances(name: string): boolean {
    return this.#index.get(name) !== undefined || this.#index.staleInstances.has(name)
  }

  #make(query: Query, counts = this.#counts): Selector {
    return new Selector(query, this.#index, this.#random, this.#calls, counts, this.#isBehind)
  }

  #find(
    prepared: Prepared | undefined,
    service: ServiceRef,
    requirement: string | undefined,
    options: LookupOptions | undefined,
  ): Selector | undefined {
    if (prepared === undefined || !isKnown(options)) return undefined
    for (const selector of prepared.byKey.get(keyOf(requirement, options)) ?? NO_SELECTORS) {
      if (selector.query.schema === schemaOf(service) && isSameQuery(selector.query, options, this.#context))
        return selector
    }
    return undefined
  }

  #prepare(
    service: ServiceRef,
    requirement: string | undefined,
    options: LookupOptions | undefined,
  ): Selector {
    // Without a key, because lookups with different keys share the selector.
    const selector = this.#make({
      ...readQuery(this.#context, service, requirement, options),
      key: undefined,
    })
    const { name } = selector.query
    // Unknown names are not cached: callers can ask for any number of them.
    if (!this.#hasInstances(name)) return selector
    let prepared = this.#byName.get(name)
    if (prepared === undefined) {
      prepared = { plain: undefined, byOwner: undefined, byKey: new GenerationCache(MAX_KEYS) }
      this.#byName.set(name, prepared)
    }
    const key = keyOf(requirement, options)
    const selectors = prepared.byKey.get(key)
    if (selectors === undefined || selectors.length >= MAX_OPTIONS) {
      prepared.byKey.set(key, [selector])
    } else selectors.push(selector)
    return selector
  }
}

const isFor = (
  { query }: Selector,
  service: string | ServiceDefinition,
  requirement: string | undefined,
): boolean => query.text === requirement && query.schema === schemaOf(service)

/** The requirement, with the options that can have hundreds of values. The others have a few. */
const keyOf = (requirement: string | undefined, options: LookupOptions | undefined): string | undefined =>
  options?.node === undefined && options?.function === undefined && options?.metadata === undefined
    ? requirement
    : `${options.node ?? ''}\n${options.function ?? ''}\n${filterKey(options.metadata)}\n${String(requirement)}`

const NO_SELECTORS: readonly Selector[] = []
const NO_OPTIONS: LookupOptions = Object.freeze({})

/** Whether these options would produce this query. Name and requirement are equal already. */
function isSameQuery(query: Query, options: LookupOptions = NO_OPTIONS, context: QueryContext): boolean {
  return (
    query.node === options.node &&
    query.zone === options.zone &&
    query.function === options.function &&
    query.state === (options.state ?? LOOKUP_DEFAULTS.state) &&
    query.capability === options.capability &&
    query.minZoneInstances === (options.minZoneInstances ?? LOOKUP_DEFAULTS.minZoneInstances) &&
    query.prerelease === (options.prerelease ?? context.prerelease) &&
    isSameFilter(query.metadata, options.metadata) &&
    query.versions === (options.versions ?? defaultVersions(options)) &&
    query.asksForAll === (options.versions === 'all') &&
    query.givenMinShare === options.minShare &&
    query.balance === (options.balance ?? LOOKUP_DEFAULTS.balance) &&
    query.stale === (options.stale ?? defaultStale(options, context)) &&
    keepsFor(query, options.maxStaleMs, context)
  )
}

const keepsFor = ({ stale, maxStaleMs }: Query, asked: number | undefined, context: QueryContext): boolean =>
  stale === 'keep-last' ? maxStaleMs === (asked ?? context.maxStaleMs) : asked === undefined

/** Unknown options must fail in every call, not only in the first. */
function isKnown(options: LookupOptions | undefined): boolean {
  if (options === undefined) return true
  if (!isRecord(options)) return false
  for (const key in options) {
    if (!(LOOKUP_FIELDS as readonly string[]).includes(key)) return false
  }
  return true
}

import type { RollcallError } from '../../errors.ts'
import type { Clock, Random } from '../../tracker/ports.ts'
import { CallTracker } from '../balance/call-tracker.ts'
import type { OutlierRules } from '../balance/outlier.ts'
import { checkOptions } from '../api/check.ts'
import type { PastLookup, WhyOptions } from '../operations/journal/types.ts'
import { explainPast } from '../operations/journal/why.ts'
import type { ServiceChange } from '../state/service-changes.ts'
import type { ServiceState } from '../state/service-state.ts'
import type { Instance, ServiceRef } from '../api/types.ts'
import type {
  CallOutcome,
  Explanation,
  FilterOptions,
  LookupOptions,
  LookupResult,
  ServicePick,
  ServiceSelector,
  WaitOptions,
} from '../api/lookups.ts'
import { ServiceView } from './service-view.ts'
import { CachedResolver, type CachedResolverOptions } from './cached-resolver.ts'
import { explainHidden, explainInstances, explainInvalid, explainRefused, withFreeze } from './explain.ts'
import { newLookupCounts, type LookupCounts } from './lookup-counts.ts'
import { FILTER_FIELDS, nameOf, PRESENT_FIELDS, readQuery, type QueryContext } from './query.ts'
import { ResolverCounts } from './resolver-counts.ts'
import { SelectorPool } from './selector-pool.ts'
import { serviceList } from './service-list.ts'
import { staleIds } from './stale.ts'
import { Waiters } from './waiters.ts'

export interface LookupsParts {
  readonly services: ServiceState
  readonly clock: Clock
  readonly random: Random
  readonly queries: QueryContext
  readonly outliers: OutlierRules
}

const WAIT_FIELDS = [...PRESENT_FIELDS, 'signal', 'timeoutMs'] as const
const RESOLVER_FIELDS = [...FILTER_FIELDS, 'ttlMs', 'requirement'] as const

/** Answers every kind of lookup. What each method does, and its errors, are documented at the `Registry` method of the same name. */
export class Lookups {
  readonly counts: LookupCounts = newLookupCounts()
  readonly #parts: LookupsParts
  readonly #calls: CallTracker
  readonly #pool: SelectorPool
  readonly #waiters: Waiters
  readonly #resolverCounts = new ResolverCounts()

  constructor(parts: LookupsParts) {
    const { services, clock, random, queries, outliers } = parts
    this.#parts = parts
    this.#calls = new CallTracker({
      clock,
      rules: outliers,
      changed: (service, instance, isOutlier) => {
        services.index.get(service)?.invalidate()
        services.journal.outlierChanged(service, instance, isOutlier)
      },
    })
    this.#pool = new SelectorPool(services.index, queries, random, this.#calls, this.counts)
    this.#waiters = new Waiters(clock)
  }

  /** Number of instances that this process avoids because calls to them failed. */
  get outliers(): number {
    return this.#calls.outliers
  }

  /** Results that callers have reported since the start. */
  get calls(): ReadonlyMap<string, Readonly<Record<CallOutcome, number>>> {
    return this.#calls.outcomes
  }

  /** See `RegistryDiagnostics.resolvers`. */
  get resolvers(): { readonly ageMs: number; readonly staleUses: number } {
    const counts = this.#resolverCounts
    return { ageMs: Math.round(counts.ageMs(this.#parts.clock.now())), staleUses: counts.staleUses }
  }

  // The types of a definition are a promise of the caller, which only its schema checks. So the results are cast.

  lookup<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: LookupOptions<S>,
  ): LookupResult<S> {
    return this.#pool.lookup(service, requirement, options) as LookupResult<S>
  }

  acquire<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: LookupOptions<S>,
    tried?: readonly Pick<Instance, 'id'>[],
  ): ServicePick<S> {
    return this.#pool.acquire(service, requirement, options, tried) as ServicePick<S>
  }

  select<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: LookupOptions<S>,
  ): ServiceSelector<S> {
    return this.#pool.select(service, requirement, options) as ServiceSelector<S>
  }

  lookupAll<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options?: FilterOptions<S>,
  ): readonly Instance<S>[] {
    if (options !== undefined) checkOptions(options, FILTER_FIELDS)
    return this.#pool.lookupAll(service, requirement, options) as readonly Instance<S>[]
  }

  async waitFor<S extends ServiceRef>(
    service: S,
    requirement?: string,
    options: WaitOptions<S> = {},
  ): Promise<Instance<S>> {
    checkOptions(options, WAIT_FIELDS)
    const { signal, timeoutMs, ...lookup } = options as WaitOptions
    const filters: LookupOptions = { ...lookup, stale: 'fail-closed' }
    // Through the pool, so that equal calls share one search after each change.
    const selector = { next: () => this.#pool.lookup(service, requirement, filters) }
    return (await this.#waiters.wait(nameOf(service), selector, { signal, timeoutMs })) as Instance<S>
  }

  cachedResolver(name: string, options: CachedResolverOptions): CachedResolver {
    checkOptions(options, RESOLVER_FIELDS)
    const { ttlMs, requirement, ...filters } = options
    const { queries, services, clock } = this.#parts
    const query = readQuery(queries, name, requirement, { ...filters, stale: 'fail-closed' })
    const view = new ServiceView(query, services.index, () => services.epoch)
    return new CachedResolver(view, clock, ttlMs, this.#resolverCounts)
  }

  explain(service: ServiceRef, requirement?: string, options?: LookupOptions): readonly Explanation[] {
    const { queries, services } = this.#parts
    const { index } = services
    const query = readQuery(queries, service, requirement, options)
    const { name } = query
    const record = index.get(name)
    const stale = staleIds(query, index, this.#calls)
    const visible =
      record === undefined ? [] : explainInstances(query, record, index.nodes, this.#calls, stale)
    // During a freeze, lookups may still find an instance whose node is down by now.
    const known = new Set(visible.map(({ instance }) => instance?.id))
    return [
      ...withFreeze(visible, services.freezeOrder),
      ...explainHidden(services.hiddenInstances(name, known), stale),
      ...explainRefused(services.refusedInstances(name)),
      ...explainInvalid(services.entries(name)),
    ]
  }

  why(service: ServiceRef, requirement?: string, options?: WhyOptions): PastLookup {
    return explainPast({ ...this.#parts, calls: this.#calls }, service, requirement, options)
  }

  services(name?: string, options: Pick<FilterOptions, 'node'> = {}): readonly Instance[] {
    checkOptions(options, ['node'])
    return serviceList(this.#parts.services.instances(name, options.node))
  }

  /** Takes in a change of services. Cost: proportional to the number of changes. */
  changed(changes: readonly ServiceChange[]): void {
    this.#pool.forget(changes)
    this.#waiters.wake(changes)
  }

  rejectWaiters(reason: RollcallError): void {
    this.#waiters.rejectAll(reason)
  }

  clear(): void {
    this.#calls.clear()
  }
}

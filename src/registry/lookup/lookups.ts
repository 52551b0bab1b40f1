import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { RollcallError } from '../../base/errors.ts'
import type { Random } from '../../base/time/clock.ts'
import { argumentError, checkOptions, isRecord } from '../../base/validation.ts'
import type { Instance, ServiceRef } from '../api/types.ts'
import type {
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
import { newLookupCounts, type LookupCounts } from './lookup-counts.ts'
import { Majority, type MajorityParts } from './majority.ts'
import { MissReasons } from './miss-reasons.ts'
import {
  checkName,
  FILTER_FIELDS,
  LOOKUP_FIELDS,
  nameOf,
  PRESENT_FIELDS,
  readQuery,
  type QueryContext,
} from './query.ts'
import { ResolverCounts } from './resolver-counts.ts'
import type { CallSelector } from './selector.ts'
import { SelectorPool } from './selector-pool.ts'
import { serviceList } from './service-list.ts'
import { Waiters } from './waiters.ts'
import type { RegistryNode } from '../api/node.ts'
import { isAgreed } from '../balance/balancer.ts'
import type { CallTracker } from '../balance/call-tracker.ts'
import { readEntry, SERVICE_TOPIC, type ServiceEntry } from '../definition/instance.ts'
import { whyNotJoined } from '../../tracker/knowledge/reasons.ts'
import type { Authorizer } from '../stages/authorizer.ts'
import type { Overrides } from '../stages/line.ts'
import { countClaims, ROSTER_TOPIC } from '../state/claims.ts'
import type { Observer, Step } from '../state/steps.ts'
import { explainInvalid, explainRefused, explainService, withFreeze } from './explain.ts'
import { withHeldKeys, withHolds } from './explain-holds.ts'

export interface LookupsParts extends MajorityParts, Pick<RegistryNode, 'knowledge' | 'views' | 'has'> {
  /** See `Snapshot.epoch`. */
  readonly epoch: string
  readonly calls: CallTracker
  readonly authorizer: Pick<Authorizer, 'isRefused' | 'hasRefused' | 'isUsed'>
  readonly overrides: Pick<Overrides, 'freeze'>
  readonly random: Random
  readonly queries: QueryContext
}

const WAIT_FIELDS = [...PRESENT_FIELDS, 'signal', 'timeoutMs'] as const
const RESOLVER_FIELDS = [...FILTER_FIELDS, 'ttlMs', 'requirement'] as const

/** Answers every kind of lookup. What each method does, and its errors, are documented at the `Registry` method of the same name. */
export class Lookups implements Observer {
  readonly counts: LookupCounts = newLookupCounts()
  readonly majority: Majority
  readonly #parts: LookupsParts
  readonly #pool: SelectorPool
  readonly #waiters: Waiters
  readonly #resolverCounts = new ResolverCounts()
  readonly #missReasons: MissReasons
  readonly #followers = new Set<() => void>()

  constructor(parts: LookupsParts) {
    const { knowledge, index, clock, random, queries, calls } = parts
    this.#parts = parts
    this.majority = new Majority(parts)
    const mayLack = (): boolean => !knowledge.has('caughtUp') || !knowledge.has('lookups')
    this.#pool = new SelectorPool(index, queries, random, calls, this.counts, mayLack)
    this.#waiters = new Waiters(clock)
    this.#missReasons = new MissReasons(parts)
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

  owns(service: ServiceRef, requirement: string | undefined, options: LookupOptions): boolean {
    const { tracker } = this.#parts
    const result = hasOnlyKey(options)
      ? this.#pool.ownerOf(service, requirement, options.key)
      : this.#pool.lookup(service, requirement, byOwner(options))
    if (!result.ok || result.service.node !== tracker.id || tracker.closed) return false
    const { name } = result.service
    return this.#parts.knowledge.has('lookups', name) && this.majority.keepsKeys(name)
  }

  /** The same object for the same lookup, as a rule. */
  selectorOfCalls(service: ServiceRef, requirement?: string, options?: LookupOptions): CallSelector {
    return this.#pool.ofCalls(service, requirement, options)
  }

  /** Calls back whenever a lookup may choose other instances than before. Returns a function that ends this. */
  follow(onChange: () => void): () => void {
    this.#followers.add(onChange)
    return () => void this.#followers.delete(onChange)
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
    const selector = {
      next: () => this.#pool.lookup(service, requirement, filters),
      whyMissed: () => this.whyMissed(service, requirement, filters),
    }
    return (await this.#waiters.wait(nameOf(service), selector, { signal, timeoutMs })) as Instance<S>
  }

  whyMissed(service: ServiceRef, requirement?: string, options?: LookupOptions): string[] {
    const texts = this.#missReasons.of(this.#pool.queryOf(service, requirement, options))
    const notJoined = whyNotJoined(this.#parts)
    return notJoined === undefined ? texts : [`This node has not joined its cluster: ${notJoined}`, ...texts]
  }

  cachedResolver(name: string, options: CachedResolverOptions): CachedResolver {
    checkOptions(options, RESOLVER_FIELDS)
    const { ttlMs, requirement, ...filters } = options
    const { queries, index, epoch, clock } = this.#parts
    const query = readQuery(queries, name, requirement, { ...filters, stale: 'fail-closed' })
    const view = new ServiceView(query, index, epoch)
    return new CachedResolver(view, clock, ttlMs, this.#resolverCounts)
  }

  explain(service: ServiceRef, requirement?: string, options?: LookupOptions): readonly Explanation[] {
    const { queries, tracker, index, calls, authorizer, overrides, nodeInfo, has } = this.#parts
    const query = readQuery(queries, service, requirement, options)
    const down = tracker.hidden(SERVICE_TOPIC, query.name).flatMap(validOf)
    const { visible, hidden } = explainService(query, index, calls, down, (each) => this.#pool.peek(each))
    const entries = tracker.getByKey(SERVICE_TOPIC, query.name)
    const refused = entries.filter((entry) => authorizer.isRefused(entry)).flatMap(validOf)
    const all = [
      ...withFreeze(visible, overrides.freeze),
      ...hidden,
      ...explainRefused(refused.map((entry) => index.instanceOf(entry))),
      ...explainInvalid(entries),
    ]
    const { name, key } = query
    if (key !== undefined)
      return withHolds(all, key, index.claimsOf(name, key), (node) => nodeInfo(node)?.name || node)
    return has(ROSTER_TOPIC, name) ? withHeldKeys(all, countClaims(tracker, name)) : all
  }

  services(name?: string, options: Pick<FilterOptions, 'node'> = {}): readonly Instance[] {
    checkOptions(options, ['node'])
    const { node } = options
    if (name !== undefined) checkName('The name of the service', name)
    if (node !== undefined) checkName('The node', node)
    const { index } = this.#parts
    const instances: Instance[] = []
    for (const record of index.records(name)) {
      for (const [at, entry] of record.entries.entries()) {
        if (node === undefined || node === entry.node || node === index.nodes.nameOf(entry.node))
          instances.push(record.knownHit(at)?.service ?? index.instanceOf(entry))
      }
    }
    return serviceList(instances, index.nodes.suspicions)
  }

  /** Cost: proportional to the number of changes. */
  observe(steps: readonly Step[]): void {
    for (const step of steps) {
      if (step.kind === 'suspicion' || (step.kind === 'services' && step.reason !== undefined))
        this.#parts.calls.reviewNode(step.node)
    }
    this.#pool.forget(steps)
    this.#waiters.wake(steps)
    this.tellFollowers()
  }

  tellFollowers(): void {
    for (const onChange of this.#followers) onChange()
  }

  rejectWaiters(reason: RollcallError): void {
    this.#waiters.rejectAll(reason)
  }
}

/** Most callers of `owns` give nothing else. Checking and copying their options would take a third of its time. */
function hasOnlyKey(options: LookupOptions): boolean {
  if (!isRecord(options)) return false
  for (const field in options)
    if (field !== 'key' && (field !== 'balance' || options['balance'] !== 'owner')) return false
  return true
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
function byOwner(options: LookupOptions): LookupOptions {
  checkOptions(options, LOOKUP_FIELDS)
  const { balance = 'owner' } = options
  if (isAgreed(balance)) return { ...options, balance }
  const rule = "must be 'owner' or left out, because callers agree on a key only with that balance"
  throw argumentError('The option balance', balance, rule)
}

function validOf(entry: Entry<Json>): ServiceEntry[] {
  const service = readEntry(entry)
  return typeof service === 'string' ? [] : [service]
}

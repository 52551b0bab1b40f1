import type { LookupError, LookupHit, LookupMiss } from '../api/lookups.ts'
import type { Instance } from '../api/types.ts'
import type { Edited, SharedHits } from '../balance/balancer.ts'
import type { Outliers } from '../balance/call-tracker.ts'
import { instanceId } from '../definition/instance.ts'
import type { NodeView } from '../state/node-states.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import type { Slot } from '../state/service-record.ts'
import { Choice, type Rules } from './choice.ts'
import { allMatching, narrow, traitsOf, type Group } from './groups.ts'
import type { Query } from './query.ts'
import { findStale, withAnyState } from './stale.ts'

export const NO_OUTLIERS: Outliers = { outliers: 0, isOutlier: () => false }

/**
 * What a query returns now. Selectors, `lookupAll`, watches, `explain` and `why` all read it here, so they agree. It is
 * valid while the edition of its service stays the same, and no stale instance in it expires.
 */
export class Answer {
  readonly query: Query
  readonly #index: ServiceIndex
  readonly #calls: Outliers | undefined
  readonly #rules: Rules
  #edition = -1
  #matching: Choice | undefined
  #stale: Choice | undefined
  #staleUntil = Infinity
  #instances: readonly Instance[] | undefined
  #hitsById: ReadonlyMap<string, LookupHit> | undefined

  /** @param calls - with it, the answer is narrowed down to the instances that get calls. Without, it has all that match. */
  constructor(query: Query, index: ServiceIndex, calls?: Outliers) {
    this.query = query
    this.#index = index
    this.#calls = calls
    this.#rules = {
      traitsOf: ({ entry }) => traitsOf(query, entry, index.nodes, calls ?? NO_OUTLIERS),
      narrow: calls === undefined ? allMatching : (groups) => narrow(query, groups),
      hitOf: (slot) => index.hitOf(slot),
    }
  }

  /** Call it before you read the answer. Returns false if that has stayed the same. */
  refresh(edited?: Edited): boolean {
    const { name } = this.query
    const index = this.#index
    const seen = this.#edition
    this.#edition = index.edition
    if (index.editionOf(name) <= seen && this.leftMs > 0) return false
    const edits = index.editsAfter(name, seen)
    if (edits === undefined || this.#matching?.edit(edits, edited) !== true)
      this.#matching = new Choice(this.#rules, this.#slots)
    this.#findStale(this.#matching.parts.length === 0 && this.query.stale === 'keep-last')
    this.#instances = this.#hitsById = undefined
    return true
  }

  /** See `Choice.parts`. */
  get parts(): readonly SharedHits[] {
    return (this.#stale ?? this.#matching)?.parts ?? []
  }

  /** The instances of all parts. Frozen. */
  get instances(): readonly Instance[] {
    if (this.#instances !== undefined) return this.#instances
    const [first = [], ...others] = this.parts.map(({ items }) => items.map(({ service }) => service))
    return (this.#instances = Object.freeze(others.reduce((all, part) => all.concat(part), first)))
  }

  /** The same as results of a lookup. */
  get hitsById(): ReadonlyMap<string, LookupHit> {
    return (this.#hitsById ??= new Map(
      this.parts.flatMap(({ items }) => items.map((hit) => [hit.service.id, hit] as const)),
    ))
  }

  /** The groups of the instances on nodes that are up. */
  get groups(): readonly Group[] {
    return this.#matching?.groups ?? []
  }

  get isStale(): boolean {
    return this.#stale !== undefined
  }

  /** Time until a stale instance expires, ms. Infinity: none does. */
  get leftMs(): number {
    return this.#stale === undefined ? Infinity : this.#staleUntil - this.#index.nodes.now
  }

  /** The result of a lookup, if there are no parts. It names the furthest condition that an instance has reached. It is never `degraded`. */
  get miss(): LookupMiss {
    const verdicts = new Set(this.groups.map(({ verdict }) => verdict))
    let error: LookupError = verdicts.size === 0 ? 'noservice' : 'noversion'
    verdicts.delete('version')
    if (verdicts.delete('function')) error = 'nofunction'
    if (verdicts.size > 0) error = 'noinstance'
    return MISSES[error][0]
  }

  /** The parts as if these instances did not exist. Never stale ones. Cost: one pass over the service. */
  partsWithout(ids: ReadonlySet<string>): readonly SharedHits[] {
    const others = this.#slots.filter(({ entry }) => !ids.has(instanceId(entry)))
    return new Choice(this.#rules, others).parts
  }

  get #slots(): readonly Slot[] {
    return this.#index.get(this.query.name)?.slots ?? []
  }

  #findStale(isWanted: boolean): void {
    const found = isWanted ? findStale(this.query, this.#index) : undefined
    this.#stale = undefined
    if (found === undefined) return
    // Stale instances are the last resort, so a suspicion makes no difference between them.
    const nodes: NodeView = {
      nameOf: (node) => this.#index.nodes.nameOf(node),
      isOnOtherHost: (node) => this.#index.nodes.isOnOtherHost(node),
      suspicionOf: () => undefined,
    }
    const query = withAnyState(this.query)
    const traits: Rules['traitsOf'] = ({ entry }) => traitsOf(query, entry, nodes, this.#calls ?? NO_OUTLIERS)
    this.#stale = new Choice({ ...this.#rules, traitsOf: traits }, found.slots)
    this.#staleUntil = found.until
  }
}

const missesOf = (error: LookupError): readonly [usual: LookupMiss, degraded: LookupMiss] => [
  Object.freeze({ ok: false, error, degraded: false }),
  Object.freeze({ ok: false, error, degraded: true }),
]

/** They are prepared, so that a lookup allocates nothing. */
const MISSES = {
  noservice: missesOf('noservice'),
  noversion: missesOf('noversion'),
  nofunction: missesOf('nofunction'),
  noinstance: missesOf('noinstance'),
} as const

export const NO_INSTANCE: LookupMiss = MISSES.noinstance[0]

export const asDegraded = ({ error }: LookupMiss): LookupMiss => MISSES[error][1]

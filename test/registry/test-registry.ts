import type { Entry } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'
import { SERVICE_TOPIC } from '../../src/registry/definition/instance.ts'
import { CallTracker } from '../../src/registry/balance/call-tracker.ts'
import { REGISTRY_DEFAULTS } from '../../src/registry/options.ts'
import { Requirements } from '../../src/registry/versions/requirement.ts'
import { newLookupCounts } from '../../src/registry/lookup/lookup-counts.ts'
import { SelectorPool } from '../../src/registry/lookup/selector-pool.ts'
import { ServiceIndex } from '../../src/registry/state/service-index.ts'
import type { ServiceChange } from '../../src/registry/state/service-changes.ts'
import type { Compat } from '../../src/registry/versions/requirement.ts'
import type { Explanation, PrereleasePolicy } from '../../src/registry/api/lookups.ts'
import { VirtualClock } from '../../src/testing/virtual-clock.ts'
import type { Random } from '../../src/base/time/clock.ts'
import type { Diff } from '../../src/tracker/types.ts'
import { explainService } from '../../src/registry/lookup/explain.ts'
import type { Query } from '../../src/registry/lookup/query.ts'
import { validate } from '../../src/registry/stages/validate.ts'
import type { Step } from '../../src/registry/state/steps.ts'

/** Data of a service, as its owner sends it. */
export type Meta = { readonly [field: string]: Json }

export interface Place {
  readonly node?: string
  readonly incarnation?: number
  readonly ref?: number
  readonly topic?: string
}

/** An entry of a service, by default on `n1` with ref 1. */
export const entry = (
  key: string,
  meta: Json,
  { node = 'n1', incarnation = 1, ref = 1, topic = SERVICE_TOPIC }: Place = {},
): Entry<Json> => ({ node, incarnation, ref, version: ref, topic, key, meta })

/** The index and the lookups of a registry, without a tracker: tests apply the diffs. */
export class TestRegistry {
  readonly index: ServiceIndex
  readonly pool: SelectorPool
  readonly clock = new VirtualClock()
  readonly calls: CallTracker
  readonly lookups = newLookupCounts()
  /** Services whose lookups started to return stale instances. */
  readonly servedStale: string[] = []
  /** Gets the steps of each diff. */
  observe: (steps: readonly Step[]) => void = () => undefined
  #nextRandom = 0

  constructor({
    compat = 'semver',
    prerelease,
    random = { next: () => this.#nextRandom },
  }: { compat?: Compat; prerelease?: PrereleasePolicy; random?: Random } = {}) {
    this.index = new ServiceIndex(this.clock, (name) => this.servedStale.push(name))
    const queries = { ...REGISTRY_DEFAULTS, requirements: new Requirements(compat), prerelease }
    this.calls = new CallTracker({
      clock: this.clock,
      rules: { ...REGISTRY_DEFAULTS, safeRollouts: false },
      changed: (service) => this.index.touch(service),
    })
    this.pool = new SelectorPool(this.index, queries, random, this.calls, this.lookups)
  }

  /** The next random number, in [0, 1). Has no effect if `random` was given. */
  set nextRandom(value: number) {
    this.#nextRandom = value
  }

  apply(diff: Partial<Diff>): readonly ServiceChange[] {
    const node = diff.node ?? [...(diff.joins ?? []), ...(diff.leaves ?? [])][0]?.node ?? 'n1'
    const changes = validate({ node, joins: [], leaves: [], updates: [], reason: undefined, ...diff })
    this.index.name(node, `name-of-${node}`)
    const steps = this.index.apply(new Map([[node, changes]]), { by: 'owner', reason: diff.reason })
    this.pool.forget(steps)
    this.observe(steps)
    return changes
  }

  explain(query: Query): Explanation[] {
    const { visible, hidden } = explainService(query, this.index, this.calls, [])
    return [...visible, ...hidden]
  }

  /** Adds instances of a service, each on a node of its own: n1, n2, … */
  add(key: string, metas: readonly Meta[]): Entry<Json>[] {
    const entries = metas.map((meta, at) => entry(key, meta, { node: `n${at + 1}` }))
    for (const each of entries) this.apply({ joins: [each] })
    return entries
  }
}

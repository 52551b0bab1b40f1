import { expect } from 'vitest'
import type { Explanation, Instance, LookupOptions, LookupResult, Registry } from '../../../src/index.ts'

export const NAME = 'Billing'
const KEEP = { stale: 'keep-last', maxStaleMs: 45_000 } as const

/** The first is the plain lookup. Most stale instances show in the narrow ones. */
const QUERIES: readonly (readonly [string | undefined, LookupOptions])[] = [
  [undefined, {}],
  [undefined, { versions: 'all', zone: 'a', minZoneInstances: 2 }],
  [undefined, { minShare: 0.4, balance: 'round-robin' }],
  [undefined, KEEP],
  ['^2', { ...KEEP, node: 'owner' }],
  ['^1', { ...KEEP, node: 'deputy' }],
]

export const sorted = <Item extends { readonly id: string }>(items: Iterable<Item>): Item[] =>
  [...items].sort((a, b) => (a.id < b.id ? -1 : 1))

const returnedIn = (explanations: readonly Explanation[]): string[] =>
  explanations
    .flatMap(({ returned, instance, reason }) => (returned ? `${instance?.id} ${reason}` : []))
    .sort()

/** All results that a lookup gives, in the form of `returnedIn`. */
function resultsOf(next: () => LookupResult, registry: Registry): string[] {
  const results = new Set<LookupResult>(Array.from({ length: 200 }, next))
  expect([...results].filter(({ degraded }) => degraded !== registry.degraded)).toEqual([])
  return [...results]
    .flatMap((hit) => (hit.ok ? `${hit.service.id} ${hit.stale ? 'stale' : 'returned'}` : []))
    .sort()
}

/** Every way to read one service. They last for the whole test, so their caches are tested too. */
export class Readers {
  /** How often a lookup has returned a stale instance. */
  staleResults = 0
  readonly #registry: Registry
  readonly #selectors
  readonly #fromEvents = new Map<string, Instance>()
  readonly #disorder: string[] = []
  readonly #watched = new Map<number, readonly Instance[]>()
  readonly #past: { at: number; degraded: boolean; returned: string[][] }[] = []

  constructor(registry: Registry) {
    this.#registry = registry
    this.#selectors = QUERIES.map((query) => registry.select(NAME, ...query))
    for (const [at, [requirement, { node, stale, maxStaleMs }]] of QUERIES.entries()) {
      const watch = registry.watch(NAME, requirement, { node, stale, maxStaleMs })
      watch.subscribe(({ instances }) => this.#watched.set(at, instances))
    }
    const follow = (event: string, before: Instance | undefined, after: Instance | undefined): void => {
      const { id } = (before ?? after)!
      if (JSON.stringify(this.#fromEvents.get(id)) !== JSON.stringify(before))
        this.#disorder.push(`${event} ${id}`)
      if (after === undefined) this.#fromEvents.delete(id)
      else this.#fromEvents.set(id, after)
    }
    registry.on('service_up', ({ instance }) => follow('up', undefined, instance))
    registry.on('service_changed', ({ instance, previous }) => follow('changed', previous, instance))
    registry.on('service_down', ({ instance }) => follow('down', instance, undefined))
  }

  /** Checks that all agree, and remembers the results for `checkPast`. Returns the ids that the plain lookup gives. */
  check(now: number): string[] {
    const registry = this.#registry
    expect(this.#disorder).toEqual([])
    expect(sorted(this.#fromEvents.values())).toEqual(sorted(registry.services()))
    expect(registry.unavailable().length === 0).toBe(registry.lookupAll(NAME).length > 0)
    const returned = QUERIES.map((query, at) => {
      const explained = returnedIn(registry.explain(NAME, ...query))
      expect(
        resultsOf(() => this.#selectors[at]!.next(), registry),
        `selector ${at}`,
      ).toEqual(explained)
      expect(
        resultsOf(() => registry.lookup(NAME, ...query), registry),
        `lookup ${at}`,
      ).toEqual(explained)
      expect(sorted(this.#watched.get(at)!), `watch ${at}`).toEqual(sorted(this.#allOf(...query)))
      if (explained.some((line) => line.endsWith('stale'))) this.staleResults++
      return explained
    })
    this.#past.push({ at: now, degraded: registry.degraded, returned })
    return returned[0]!.map((line) => line.split(' ')[0]!)
  }

  /** Checks `why` for the last moments of `check`. Returns how many of them the journal still knows. */
  checkPast(count: number): number {
    const moments = this.#past
      .slice(-count)
      .filter(({ at }) => this.#registry.why(NAME, undefined, { at }).known)
    for (const { at, degraded, returned } of moments) {
      const past = QUERIES.map(([text, options]) => this.#registry.why(NAME, text, { ...options, at }))
      expect(
        past.map(({ explanations }) => returnedIn(explanations)),
        `why at ${at}`,
      ).toEqual(returned)
      expect(past[0]!.degraded).toBe(degraded)
    }
    return moments.length
  }

  /** What a watch must show. */
  #allOf(requirement: string | undefined, { node, stale }: LookupOptions): readonly Instance[] {
    const all = this.#registry.lookupAll(NAME, requirement, { node })
    if (all.length > 0 || stale === undefined) return all
    return this.#registry
      .explain(NAME, requirement, { ...KEEP, node, versions: 'all' })
      .flatMap(({ returned, instance }) => (returned ? [instance!] : []))
  }
}

import { describe, expect, test, vi } from 'vitest'
import type { Entry } from '../../../src/core/frame.ts'
import type { Json } from '../../../src/core/json.ts'
import type { LookupOptions } from '../../../src/index.ts'
import { Answer } from '../../../src/registry/lookup/answer.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { effort } from '../../support/effort.ts'
import { startCpuStopwatch } from '../../support/stopwatch.ts'
import { withNode } from '../operations/levers/lever-cluster.ts'
import { entry, TestRegistry } from '../test-registry.ts'

const OPTIONS: readonly LookupOptions[] = [
  {},
  { balance: 'first' },
  { balance: 'hash', key: 'k', zone: 'a', minZoneInstances: 4 },
  { minShare: 0.3 },
  { versions: 'all', state: 'starting' },
  { node: 'n1' },
]

/** A service with about 40 instances, and a function that changes some of them at random. */
function churning(seed: number, weights: readonly number[]): { registry: TestRegistry; change: () => void } {
  const random = new SeededRandom(seed)
  const any = <Item>(items: readonly Item[]): Item => items[Math.floor(random.next() * items.length)]!
  const registry = new TestRegistry()
  const entries = new Map<number, Entry<Json>>()
  const change = (): void => {
    const ref = 1 + Math.floor(random.next() * 60)
    const node = `n${ref % 3}`
    const previous = entries.get(ref)
    const meta = {
      version: any(['1.0.0', '1.0.0', '2.0.0', '2.0.0+b']),
      state: any(['ready', 'ready', 'starting']),
      zone: any(['a', 'b']),
      weight: any(weights),
    }
    const next = entry('s', meta, { node, ref })
    entries.set(ref, next)
    if (previous === undefined) registry.apply({ node, joins: [next] })
    else if (random.next() < 0.5) registry.apply({ node, updates: [{ entry: next, previous }] })
    else {
      entries.delete(ref)
      registry.apply({ node, leaves: [previous] })
    }
  }
  return { registry, change: () => Array.from({ length: any([1, 1, 3, 20]) }, change) }
}

describe('after any changes', () => {
  test('an answer that follows them is the same as a new one', () => {
    for (let seed = 1; seed <= effort(4, 1); seed++) {
      const { registry, change } = churning(seed, [0, 1, 2])
      const { pool, index, calls } = registry
      const selectors = OPTIONS.map((options) => pool.select('s', undefined, options))
      const answers = selectors.map(({ query }) => new Answer(query, index, calls))
      const idsOf = (answer: Answer): unknown => {
        answer.refresh()
        return [answer.instances.map(({ id, weight }) => `${id} ${weight}`), answer.miss]
      }
      for (let step = 0; step < 200; step++) {
        change()
        for (const answer of answers)
          expect(idsOf(answer)).toEqual(idsOf(new Answer(answer.query, index, calls)))
        for (const at of [1, 2])
          expect(selectors[at]!.next()).toBe(pool.select('s', undefined, OPTIONS[at]).next())
      }
    }
  })

  test.each([[[1, 2, 5]], [[1, Math.PI, 1 / 3]], [[1, 1, 1, 1, 1, 1, 1e12, 1e-9]]])(
    'weighted gives each instance its share, with the weights %j',
    (weights) => {
      const { registry, change } = churning(1, weights)
      const selector = registry.pool.select('s', undefined, { versions: 'all' })
      for (let step = 0; step < 200; step++) {
        change()
        const instances = selector.all()
        const total = instances.reduce((sum, { weight }) => sum + weight, 0)
        const results = Array.from({ length: step % 5 === 0 ? 500 : 1 }, () => selector.next())
        for (const { id, weight } of instances) {
          const count = results.filter((result) => result.ok && result.service.id === id).length
          expect(Math.abs(count - (results.length * weight) / total)).toBeLessThan(3)
        }
      }
    },
  )
})

describe('a lookup after each change', () => {
  const SPEC = { name: 's', version: '1.0.0' }

  test.each([
    {},
    { balance: 'hash', key: 'k' },
    { minShare: 0.5, zone: 'a' },
    { state: 'draining' },
  ] as const)('judges only the instance that has changed: %j', (options) => {
    const registry = new TestRegistry()
    const entries = Array.from({ length: 500 }, (_, ref) => entry('s', { version: '1.0.0' }, { ref }))
    const selector = registry.pool.select('s', undefined, options)
    const judged = vi.spyOn(selector.query.requirement, 'matches')
    const diffs = [
      ...entries.map((each) => ({ joins: [each] })),
      ...entries.map((each) => ({ updates: [{ entry: each, previous: each }] })),
      ...entries.map((each) => ({ leaves: [each] })),
    ]
    for (const diff of diffs) {
      registry.apply(diff)
      selector.next()
    }
    // Once when it comes, twice when it changes, and once when it goes. A few instances are all judged again.
    expect(judged.mock.calls.length / entries.length).toBeCloseTo(4, 1)
  })

  test.each(['round-robin', 'weighted'] as const)(
    'takes at most 15 times the CPU time for 10 times the instances: %s',
    async (balance) => {
      const cpuMsOf = async (count: number): Promise<number> => {
        let ms = 0
        await withNode(({ registry }) => {
          const cpuMs = startCpuStopwatch()
          for (let at = 0; at < count; at++) {
            registry.register({ ...SPEC, weight: 1 + (at % 3) })
            registry.lookup('s', undefined, { balance })
          }
          ms = cpuMs()
        })
        return ms
      }
      await cpuMsOf(500)
      // A garbage collection can spoil a single measurement.
      let ratio = Infinity
      for (let tries = 0; tries < 10 && ratio >= 15; tries++)
        ratio = (await cpuMsOf(5_000)) / (await cpuMsOf(500))
      expect(ratio).toBeLessThan(15)
    },
  )
})

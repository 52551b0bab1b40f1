import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { SmoothTurns } from '../../../src/registry/balance/smooth-turns.ts'
import { Weighted } from '../../../src/registry/balance/weighted.ts'
import type { Instance } from '../../../src/registry/api/types.ts'
import type { LookupHit, LookupOptions } from '../../../src/registry/api/lookups.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { entry, TestRegistry } from '../test-registry.ts'

const WEIGHTED: LookupOptions = { balance: 'weighted' }

/** Lookup hits for instances a, b, c, … with these weights. */
const found = (weights: readonly number[], ids = 'abcdefghij'): LookupHit[] =>
  weights.map((weight, at) => ({
    ok: true,
    service: { id: ids[at], weight } as Instance,
    stale: false,
    degraded: false,
  }))

const draw = (balancer: Weighted, hits: readonly LookupHit[], count: number): string =>
  Array.from({ length: count }, () => hits[balancer.pick(hits)]?.service.id).join('')

/** How often an id is in a sequence. */
const count = (turns: string, id: string): number => turns.split(id).length - 1

const counts = (turns: string, ids: string): number[] => ids.split('').map((id) => count(turns, id))

/** Random numbers that are always 0. */
const noRandom = { next: () => 0 }

const sequence = (weights: readonly number[], count: number): string =>
  draw(new Weighted(noRandom), found(weights), count)

describe('turns', () => {
  // The first is the example of nginx. The others were computed by hand.
  test.each<[number[], string]>([
    [[5, 1, 1], 'aabacaa'],
    [[1, 1, 1], 'abcabc'],
    [[2, 1], 'abaaba'],
    [[1, 2, 3], 'cbacbc'],
    [[3], 'aaa'],
    [[4, 3, 2, 1], 'abcabdacba'],
  ])('%j: %s', (weights, expected) => {
    // It starts at the first turn of a, which the first random number draws.
    const start = expected.indexOf('a')
    const cycle = expected.slice(start) + expected.slice(0, start)
    expect(sequence(weights, expected.length * 3)).toBe(cycle.repeat(3))
  })

  test.each([[[5, 95]], [[1, 11, 11, 11, 11, 11, 11, 11, 11, 11]], [[1, 1, 1]], [[30, 1, 69]]])(
    'the first picks of new balancers follow the weights %j',
    (weights) => {
      const [random, hits] = [new SeededRandom(1), found(weights)]
      const starts = Array.from({ length: 10_000 }, () => draw(new Weighted(random), hits, 5))
      const total = weights.reduce((sum, each) => sum + each)
      for (const [at, weight] of weights.entries()) {
        const { id } = hits[at].service
        const expected = (10_000 * weight) / total
        const first = count(starts.map((start) => start[0]).join(''), id)
        expect(Math.abs(first - expected)).toBeLessThan(4 * Math.sqrt(expected))
        expect(Math.abs(count(starts.join(''), id) / 5 - expected)).toBeLessThan(0.2 * expected)
      }
    },
  )

  test.each([
    [[5, 1, 1], 0.1],
    [[1, 2, 3], 0.1],
    [[4, 3, 2, 1], 0.000_001],
    [[4, 3, 2, 1], 1_000_000_000_000],
    [[4, 3, 2, 1], 1e-9],
  ])('%j give the same turns when each weight is multiplied by %d', (weights, factor) => {
    const scaled = weights.map((weight) => Number((weight * factor).toPrecision(12)))
    expect(sequence(scaled, 2_000)).toBe(sequence(weights, 2_000))
  })

  test('no instance is ever two turns ahead of its share, or behind it', async () => {
    const weight = fc.oneof(
      fc.integer({ min: 1, max: 100 }),
      fc.double({ min: 0.01, max: 100, noNaN: true }),
      fc.integer({ min: 1, max: 1_000_000 }).map((millionths) => millionths / 1_000_000),
    )
    await fc.assert(
      fc.property(fc.array(weight, { minLength: 1, maxLength: 8 }), (weights) => {
        const hits = found(weights)
        const balancer = new Weighted(noRandom)
        const total = weights.reduce((sum, each) => sum + each, 0)
        const turns = weights.map(() => 0)
        let largestDifference = 0
        for (let turn = 1; turn <= 500; turn++) {
          const at = balancer.pick(hits)
          turns[at] = (turns[at] ?? 0) + 1
          for (const [place, each] of weights.entries()) {
            largestDifference = Math.max(
              largestDifference,
              Math.abs((turn * each) / total - (turns[place] ?? 0)),
            )
          }
        }
        expect(largestDifference).toBeLessThan(2)
      }),
    )
  })

  test('each balancer starts at a random instance, in proportion to the weights', () => {
    const hits = found([2, 1, 1])
    const random = new SeededRandom(1)
    const first = Array.from({ length: 4_000 }, () => draw(new Weighted(random), hits, 1))
    const share = (id: string): number => first.filter((each) => each === id).length / first.length
    for (const id of 'bc') expect(share(id)).toBeGreaterThan(0.15)
    expect(share('a')).toBeGreaterThan(share('b'))
    // The shares of a full cycle are exact, wherever it starts.
    const balancer = new Weighted(random)
    draw(balancer, hits, 8)
    expect(counts(draw(balancer, hits, 8), 'abc')).toEqual([4, 2, 2])
  })
})

describe('a repeated cycle', () => {
  /** The algorithm in its simplest form. */
  function simpleTurns(weights: readonly number[], gains: number[], turns: number): number[] {
    const total = weights.reduce((sum, each) => sum + each, 0)
    return Array.from({ length: turns }, () => {
      for (const [at, weight] of weights.entries()) gains[at]! += weight
      const best = gains.indexOf(Math.max(...gains))
      gains[best]! -= total
      return best
    })
  }

  test('gives the same turns and ends in the same state as the simple algorithm, from any start', async () => {
    const instances = fc.array(fc.tuple(fc.integer({ min: 1, max: 12 }), fc.integer({ min: -30, max: 30 })), {
      minLength: 1,
      maxLength: 8,
    })
    await fc.assert(
      fc.property(instances, fc.integer({ min: 1, max: 400 }), (both, count) => {
        const weights = both.map(([weight]) => weight)
        const gains = both.map(([, gain]) => gain)
        const turns = new SmoothTurns([...weights], [...gains])
        const places = Array.from({ length: count }, () => turns.next())
        expect(places).toEqual(simpleTurns(weights, gains, count))
        const total = weights.reduce((sum, each) => sum + each, 0)
        expect([...turns.credits()]).toEqual(gains.map((gain) => gain / total))
      }),
    )
  })

  test('a turn among 4,000 instances costs about as much as one among 4', async () => {
    const timeOf = (count: number): number => {
      const [weight, gains] = [1_000_000, new Array<number>(count).fill(0)]
      // The first instance starts so far ahead that the first cycle does not end where it began.
      gains[0] = 3 * count * weight
      const turns = new SmoothTurns(new Array<number>(count).fill(weight), gains)
      for (let turn = 0; turn < 4 * count; turn++) turns.next()
      const times = Array.from({ length: 5 }, () => {
        const start = performance.now()
        for (let turn = 0; turn < 20_000; turn++) turns.next()
        return performance.now() - start
      })
      return Math.min(...times)
    }
    timeOf(4)
    // If each turn read the whole list, 4,000 instances would cost some 1,000 times as much.
    await expect.poll(() => timeOf(4_000) / timeOf(4)).toBeLessThan(50)
  })
})

describe('changes', () => {
  test('a new list with the same instances keeps the order', () => {
    const balancer = new Weighted(noRandom)
    const turns = [1, 2, 3, 4, 5, 6, 7].map(() => draw(balancer, found([5, 1, 1]), 1))
    expect(turns.join('')).toBe('aabacaa')
  })

  test('known instances keep their turns when the list is reordered', () => {
    const balancer = new Weighted(noRandom)
    const [a, b, c] = found([5, 1, 1])
    expect(draw(balancer, [a!, b!, c!], 3)).toBe('aab')
    expect(draw(balancer, [c!, b!, a!], 4)).toBe('acaa')
  })

  test('a new instance gets its share at once, without a burst', () => {
    const balancer = new Weighted(noRandom)
    expect(draw(balancer, found([1, 1]), 3)).toBe('aba')
    const turns = draw(balancer, found([1, 1, 1]), 9)
    for (const id of 'abc') {
      expect(count(turns, id)).toBe(3)
      expect(turns).not.toContain(id + id)
    }
  })

  test('a large change of a weight causes neither a long pause nor a long burst', () => {
    const balancer = new Weighted(noRandom)
    draw(balancer, found([1_000, 1, 1]), 1)
    expect(counts(draw(balancer, found([1, 1, 1]), 6), 'abc')).toEqual([2, 2, 2])
    expect(draw(balancer, found([1, 1_000, 1]), 4)).toBe('bbbb')
    expect(counts(draw(balancer, found([1, 1, 1]), 6), 'abc')).toEqual([2, 2, 2])
  })

  test('past turns of removed instances do not change the share of the others', () => {
    const balancer = new Weighted(noRandom)
    const stay = found([1, 1])
    draw(balancer, stay, 2)
    // Each new instance gets the first turn because of its weight, and is removed after it.
    for (const id of 'cdefghij') expect(draw(balancer, [...stay, ...found([5], id)], 1)).toBe(id)
  })
})

describe('weight 0', () => {
  const registryWith = (...weights: number[]): TestRegistry => {
    const registry = new TestRegistry()
    registry.add(
      's',
      weights.map((weight) => ({ version: '1.0.0', weight })),
    )
    return registry
  }
  const turns = (registry: TestRegistry, count: number, options = WEIGHTED): string =>
    Array.from({ length: count }, () => {
      const answer = registry.pool.lookup('s', undefined, options)
      return answer.ok ? answer.service.node : answer.error
    }).join(' ')

  test('is never returned while another instance has a higher weight', () => {
    expect(turns(registryWith(0, 2, 0, 1), 6)).toBe('n2 n4 n2 n2 n4 n2')
    expect(turns(registryWith(0, 2, 0, 1), 2, { balance: 'hash', key: 'k' })).not.toMatch(/n1|n3/)
  })

  test('gives round-robin when all instances have it', () => {
    expect(turns(registryWith(0, 0, 0), 6)).toBe('n1 n2 n3 n1 n2 n3')
  })

  test('has no effect on a balance that ignores weights', () => {
    expect(turns(registryWith(0, 1), 4, { balance: 'round-robin' })).toBe('n1 n2 n1 n2')
  })

  test('is used only if no other zone has an instance with a higher weight', () => {
    const zoned = new TestRegistry()
    zoned.add('s', [
      { version: '1.0.0', zone: 'eu', weight: 0 },
      { version: '1.0.0', zone: 'us' },
    ])
    expect(turns(zoned, 2, { ...WEIGHTED, zone: 'eu' })).toBe('n2 n2')
  })

  test('can be set and changed back while the instance runs', () => {
    const changing = new TestRegistry()
    const [first] = changing.add('s', [
      { version: '1.0.0', weight: 5 },
      { version: '1.0.0', weight: 1 },
    ])
    expect(turns(changing, 2)).toBe('n1 n1')
    const none = { ...first!, meta: { version: '1.0.0', weight: 0 } }
    changing.apply({ updates: [{ entry: none, previous: first! }] })
    expect(turns(changing, 8)).toBe('n2 n2 n2 n2 n2 n2 n2 n2')
    changing.apply({ updates: [{ entry: first!, previous: none }] })
    expect(turns(changing, 6).match(/n1/g)).toHaveLength(5)
    changing.apply({ joins: [entry('s', { version: '1.0.0', weight: 6 }, { node: 'n3' })] })
    expect(turns(changing, 12).match(/n3/g)).toHaveLength(6)
  })
})

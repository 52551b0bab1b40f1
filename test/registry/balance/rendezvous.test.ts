import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Rendezvous } from '../../../src/registry/balance/rendezvous.ts'
import { hashText } from '../../../src/registry/balance/hash.ts'
import type { Instance } from '../../../src/registry/api/types.ts'
import type { LookupHit } from '../../../src/registry/api/lookups.ts'
import { TestRegistry } from '../test-registry.ts'

const instance = (id: string, weight = 1): LookupHit => ({
  ok: true,
  service: { id, weight } as Instance,
  stale: false,
  degraded: false,
})

/** Instances with realistic ids: long, and different only in a few letters. */
const instances = (count: number, weightOf: (at: number) => number = () => 1): LookupHit[] =>
  Array.from({ length: count }, (_, at) =>
    instance(`12D3KooWKcNUoXJtP6YErXRj3pofTJfmaMGyrsQkKGM1VZuFVa${at}/1839097879016964/1`, weightOf(at)),
  )

const KEYS = Array.from({ length: 20_000 }, (_, at) => `user-${at}`)

/** The id of the instance that each key belongs to. */
function assign(hits: readonly LookupHit[], keys: readonly string[] = KEYS): string[] {
  const balancer = new Rendezvous()
  return keys.map((key) => hits[balancer.pick(hits, key)]?.service.id ?? '')
}

const shareOf = (id: string, assigned: readonly string[]): number =>
  assigned.filter((each) => each === id).length / assigned.length

describe('hashText', () => {
  // Published test vectors of MurmurHash3_x86_32. Each text, encoded in UTF-16LE, has the bytes of one vector.
  test.each([
    ['', 0, 0],
    ['', 1, 0x514e28b7],
    ['', 0xffffffff, 0x81f16f39],
    ['\uffff\uffff', 0, 0x76293b50],
    ['\u4321\u8765', 0, 0xf55b516b],
    ['\u4321\u8765', 0x5082edee, 0x2362f9de],
    ['\u4321', 0, 0xa0f7b07a],
    ['\0\0', 0, 0x2362f9de],
    ['\0', 0, 0x30f4c306],
  ])('%j with the seed %d', (text, seed, expected) => {
    expect(hashText(text, seed)).toBe(expected)
  })

  test.each([
    ['user-1', 0, 2_429_978_192],
    ['user-12', 0, 1_688_210_151],
    ['Ünïcödé \u{1f600}', 7, 1_740_598_906],
  ])('%j with the seed %d has the same hash as in another implementation', (text, seed, expected) => {
    expect(hashText(text, seed)).toBe(expected)
  })
})

describe('a key', () => {
  const ten = instances(10)

  test('has the same instance in every process, whatever the order of the list', () => {
    const assigned = assign(ten)
    expect(assign(ten.toReversed())).toEqual(assigned)
    expect(assign(ten.map(({ service: { id } }) => instance(id)))).toEqual(assigned)
  })

  test('goes to the instance with the lowest id when the scores are equal, as with tiny weights', () => {
    const least = (id: string): LookupHit => instance(id, Number.MIN_VALUE)
    expect(assign([least('b'), least('a'), least('c')], ['k'])).toEqual(['a'])
    expect(assign([least('a'), least('c'), least('b')], ['k'])).toEqual(['a'])
  })

  test('is assigned again when the list changes, even if its length stays the same', () => {
    const balancer = new Rendezvous()
    const others = ten.map(({ service: { id } }) => instance(`${id}0`))
    for (const list of [ten, others, ten]) {
      const picked = KEYS.slice(0, 50).map((key) => list[balancer.pick(list, key)]?.service.id)
      expect(picked).toEqual(assign(list, KEYS.slice(0, 50)))
    }
  })

  test('has the same instance in every release, because processes may run different releases', () => {
    const balancer = new Rendezvous()
    const places = ['a', 'b', 'user-1', 'user-2', 'Ünïcödé'].map((key) => balancer.pick(ten, key))
    expect(places).toEqual([1, 0, 5, 2, 3])
  })

  test('moves only away from a removed instance, or to a new one', async () => {
    const anyIds = fc.uniqueArray(fc.string({ minLength: 1, maxLength: 12 }), { minLength: 2, maxLength: 12 })
    const weights = fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 12, maxLength: 12 })
    const keys = fc.array(fc.string({ minLength: 1 }), { minLength: 20, maxLength: 60 })
    await fc.assert(
      fc.property(anyIds, weights, keys, fc.nat(), (ids, weighs, asked, which) => {
        const all = ids.map((id, at) => instance(id, weighs[at]))
        const leaver = ids[which % ids.length] ?? ''
        const rest = all.filter(({ service }) => service.id !== leaver)
        const before = assign(all, asked)
        const after = assign(rest, asked)
        for (const [at, id] of before.entries()) {
          if (id === leaver) expect(after[at]).not.toBe(leaver)
          else expect(after[at]).toBe(id)
        }
      }),
    )
  })

  test('moves to each of the other instances equally often when its own is removed', () => {
    const assigned = assign(ten)
    const leaver = ten[3]!.service.id
    const rest = ten.filter((hit) => hit.service.id !== leaver)
    const moved = assign(rest).filter((_, at) => assigned[at] === leaver)
    expect(moved.length).toBeGreaterThan(1_500)
    for (const { service } of rest) {
      expect(Math.abs(shareOf(service.id, moved) - 1 / 9)).toBeLessThan(0.035)
    }
  })

  test('moves only to or from the instance whose weight changes', () => {
    const heavy = instances(10, (at) => (at === 0 ? 3 : 1))
    const [before, after] = [assign(ten), assign(heavy)]
    const [{ service: first }] = heavy as [LookupHit]
    for (const [at, id] of after.entries()) if (id !== before[at]) expect(id).toBe(first.id)
    expect(shareOf(first.id, before)).toBeCloseTo(1 / 10, 1)
    expect(Math.abs(shareOf(first.id, after) - 3 / 12)).toBeLessThan(0.012)
  })
})

describe('shares', () => {
  // Four standard deviations of a share p among 20,000 keys: 4 * sqrt(p (1 - p) / 20,000).
  const bound = (share: number): number => 4 * Math.sqrt((share * (1 - share)) / KEYS.length)

  test.each([2, 3, 10, 100])('of %d instances with equal weights are equal', (count) => {
    const hits = instances(count)
    const assigned = assign(hits)
    for (const { service } of hits) {
      expect(Math.abs(shareOf(service.id, assigned) - 1 / count)).toBeLessThan(bound(1 / count))
    }
  })

  test.each([
    [1, 2, 3],
    [0.1, 0.2, 0.7],
    [1, 1_000, 1, 10],
    [0.000_1, 0.000_2],
  ])('follow the weights %d, %d, …', (...weights) => {
    const hits = instances(weights.length, (at) => weights[at] ?? 0)
    const assigned = assign(hits)
    const total = weights.reduce((sum, weight) => sum + weight, 0)
    for (const { service } of hits) {
      const share = service.weight / total
      expect(Math.abs(shareOf(service.id, assigned) - share)).toBeLessThan(bound(share) + 1 / KEYS.length)
    }
  })

  test('are equal when all weights are 0', () => {
    const hits = instances(4, () => 0)
    const assigned = assign(hits)
    expect(assigned).toEqual(assign(instances(4)))
  })
})

describe('lookups by key', () => {
  const registry = new TestRegistry()
  registry.add(
    's',
    Array.from({ length: 8 }, () => ({ version: '1.0.0' })),
  )
  const nodeOf = (key: string): string => {
    const answer = registry.pool.lookup('s', undefined, { balance: 'hash', key })
    return answer.ok ? answer.service.node : answer.error
  }

  test('lookup and selectors always return the same instance', () => {
    const selector = registry.pool.select('s', undefined, { balance: 'hash' })
    const keyed = registry.pool.select('s', undefined, { balance: 'hash', key: 'user-1' })
    const seen = new Set(KEYS.slice(0, 100).map(nodeOf))
    expect(seen.size).toBe(8)
    for (const key of KEYS.slice(0, 20)) {
      expect(selector.next(key)).toMatchObject({ service: { node: nodeOf(key) } })
      expect(keyed.next(key)).toEqual(selector.next(key))
      expect(keyed.next()).toEqual(selector.next('user-1'))
    }
  })

  test('a missing key, or a key for another balance, is refused, even if the service does not exist', () => {
    const refused = (call: () => unknown, word: string): void => {
      expect(call).toThrow(
        expect.objectContaining({
          code: 'ROLLCALL_INVALID_ARGUMENT',
          message: expect.stringContaining(word) as string,
        }),
      )
    }
    for (const name of ['s', 'other']) {
      const selector = registry.pool.select(name, undefined, { balance: 'hash' })
      refused(() => selector.next(), 'undefined')
      refused(() => selector.next(''), '""')
      refused(() => selector.next(7 as unknown as string), '7')
      refused(() => registry.pool.lookup(name, undefined, { balance: 'hash' }), 'undefined')
      refused(() => registry.pool.select(name, undefined, undefined).next('k'), "'hash' and 'owner' only")
    }
    // The key of an earlier lookup is not reused.
    registry.pool.lookup('s', undefined, { balance: 'hash', key: 'k' })
    refused(() => registry.pool.lookup('s', undefined, { balance: 'hash' }), 'undefined')
    refused(() => registry.pool.lookup('s', undefined, { balance: 'hash', key: 7 as unknown as string }), '7')
  })
})

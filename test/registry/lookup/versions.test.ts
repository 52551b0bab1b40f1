import { describe, expect, test } from 'vitest'
import type { LookupOptions } from '../../../src/registry/api/lookups.ts'
import { TestRegistry, type Meta } from '../test-registry.ts'
import { rollout } from './rollout.ts'

function registryWith(...metas: readonly Meta[]): TestRegistry {
  const registry = new TestRegistry()
  registry.add('s', metas)
  return registry
}

/** Number of calls by node. */
function spread({ pool }: TestRegistry, options: LookupOptions, calls: number): Record<string, number> {
  const counts: Record<string, number> = {}
  for (let call = 0; call < calls; call++) {
    const found = pool.lookup('s', '^1.0.0', options)
    if (found.ok) counts[found.service.node] = (counts[found.service.node] ?? 0) + 1
  }
  return counts
}

test('in a rollout of 11, each setting moves the load as documented', async () => {
  const [highest, all, half] = await rollout([{}, { versions: 'all' }, { minShare: 0.5 }])
  const busiest = (steps = highest, version: 'old' | 'new') =>
    steps?.map(({ calls }) => Math.round(Math.max(0, ...calls[version]) / 10) * 10)
  expect(busiest(highest, 'new')).toEqual([1_100, 550, 370, 280, 220, 180, 160, 140, 120, 110, 100])
  expect(busiest(highest, 'old')).toEqual(Array(11).fill(0))
  expect(busiest(all, 'new')).toEqual(Array(11).fill(100))
  expect(busiest(half, 'new')).toEqual([100, 100, 100, 100, 100, 180, 160, 140, 120, 110, 100])
  expect(busiest(half, 'old')).toEqual([100, 100, 100, 100, 100, 0, 0, 0, 0, 0, 0])
})

describe('versions and minShare', () => {
  test('all versions share the calls by weight, within the requirement', () => {
    const registry = registryWith({ version: '1.0.0', weight: 9 }, { version: '1.1.0' }, { version: '2.0.0' })
    expect(spread(registry, {}, 10)).toEqual({ n2: 10 })
    expect(spread(registry, { versions: 'all' }, 100)).toEqual({ n1: 90, n2: 10 })
    expect(spread(registry, { versions: 'all', balance: 'round-robin' }, 10)).toEqual({ n1: 5, n2: 5 })
  })

  test('only ready instances count for the share, and the share itself is enough', () => {
    const registry = registryWith(
      { version: '1.0.0' },
      { version: '1.0.0', state: 'draining' },
      { version: '1.1.0' },
      { version: '1.1.0', state: 'starting' },
    )
    expect(spread(registry, { minShare: 0.5 }, 10)).toEqual({ n3: 10 })
    expect(spread(registry, { minShare: 0.51 }, 10)).toEqual({ n1: 5, n3: 5 })
  })

  test('explain does not call a version older while it gets calls', () => {
    const registry = registryWith({ version: '1.0.0' }, { version: '1.0.0', weight: 0 }, { version: '1.1.0' })
    const reasons = (options: LookupOptions) =>
      registry.explain(registry.pool.select('s', undefined, options).query).map(({ reason }) => reason)
    expect(reasons({ minShare: 0.6 })).toEqual(['returned', 'returned', 'weight'])
    expect(reasons({ minShare: 0.5 })).toEqual(['returned', 'older', 'weight'])
  })

  test.each([
    [{ versions: 'some' }],
    [{ minShare: 1.5 }],
    [{ minShare: '0.5' }],
    [{ versions: 'all', minShare: 0.5 }],
  ])('refuses %j', (options) => {
    expect(() => new TestRegistry().pool.lookup('s', undefined, options as never)).toThrow(
      /^The option (versions|minShare) is /,
    )
  })
})

describe('acquire with instances that were tried', () => {
  test('prefers any other instance, even of a lower version, and else returns a tried one', () => {
    const { pool } = registryWith({ version: '1.0.0' }, { version: '1.1.0' }, { version: '1.1.0' })
    const tried: { id: string; node: string }[] = []
    for (let attempt = 0; attempt < 4; attempt++)
      tried.push(pool.acquire('s', undefined, undefined, tried).service!)
    expect(tried.map(({ node }) => node).slice(0, 3)).toEqual(['n2', 'n3', 'n1'])
    expect(tried[3]?.node).toMatch(/n[23]/)
  })

  test('the pick has the revision of the service and the incarnation of the node', () => {
    const { pool, index } = registryWith({ version: '1.0.0' }, { version: '1.0.0' })
    expect(index.revisionOf('s')).toBe(2)
    expect(pool.acquire('s', undefined, undefined, undefined)).toMatchObject({ revision: 2, incarnation: 1 })
    expect(() => pool.acquire('s', undefined, undefined, 'n1' as never)).toThrow(
      'must be a list of instances',
    )
  })
})

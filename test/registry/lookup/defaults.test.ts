import { describe, expect, onTestFinished, test } from 'vitest'
import { defineService, type LookupResult, type ServiceRef } from '../../../src/index.ts'
import { observer } from '../../cluster/scripted.ts'
import { keptLog } from '../../support/kept-log.ts'

const hitOf = (result: LookupResult<ServiceRef>) => (result.ok ? result.service : undefined)

/** Each item is an instance of Web: a version, and optionally a weight. It is known by its place in the list. */
async function setUp(instances: string[], options = {}) {
  const { registry } = await observer({ logger: keptLog().logger, ...options })
  onTestFinished(() => registry.close())
  const handles = instances.map((text, at) => {
    const [version = '', weight = 1] = text.split(' ')
    return registry.register({ name: 'Web', version, weight: Number(weight), metadata: { at } })
  })
  const count = (choose: () => { metadata: Record<string, unknown> } | undefined) => {
    const loads = instances.map(() => 0)
    for (let done = 0; done < 600; done++) loads[Number(choose()?.metadata['at'])]++
    return loads.map((load) => Math.round(load / 6))
  }
  /** Both return the percentage of each instance. */
  const lookups = (lookup = {}) => count(() => hitOf(registry.lookup('Web', undefined, lookup)))
  const calls = (lookup = {}, broken = -1) =>
    count(() => {
      const pick = registry.acquire('Web', undefined, lookup)
      pick.report(pick.service?.metadata['at'] === broken ? 'error' : 'ok')
      return pick.service
    })
  const texts = (lookup = {}) =>
    registry.explain('Web', undefined, lookup).map(({ text }) => text.replace(/ on \S+/, ''))
  return { registry, handles, lookups, calls, texts }
}

describe('which versions are chosen', () => {
  const ROLLOUT = ['1.0.0', '1.0.0', '1.0.0', '1.0.1']
  const [HIGHEST, ALL] = [
    [0, 0, 0, 100],
    [25, 25, 25, 25],
  ]

  test.each([
    [undefined, {}, HIGHEST, ALL],
    [undefined, { versions: 'highest' }, HIGHEST, ALL],
    [undefined, { minShare: 0 }, HIGHEST, HIGHEST],
    [undefined, { minShare: 0.5 }, ALL, ALL],
    [undefined, { versions: 'all' }, ALL, ALL],
    [true, {}, ALL, ALL],
    [true, { minShare: 0 }, HIGHEST, HIGHEST],
    [false, {}, HIGHEST, HIGHEST],
    [false, { minShare: 0.5 }, ALL, ALL],
  ])(
    'with safeRollouts %s and %j, lookups get %j and calls %j',
    async (safeRollouts, lookup, ...expected) => {
      const { lookups, calls } = await setUp(ROLLOUT, { safeRollouts })
      // Its cached selector must not answer for other options.
      calls()
      expect([lookups(lookup), calls(lookup)]).toEqual(expected)
    },
  )

  test('a selector keeps the two rules apart, and waitFor has that of a lookup', async () => {
    const { registry } = await setUp(ROLLOUT)
    const selector = registry.select('Web')
    const acquired = new Set()
    for (const _ of ROLLOUT) {
      acquired.add(selector.acquire().service?.version)
      expect(selector.next()).toMatchObject({ service: { version: '1.0.1' } })
      expect((await registry.waitFor('Web')).version).toBe('1.0.1')
    }
    expect(acquired.size).toBe(2)
  })

  test.each([{}, { balance: 'hash', key: 'ann', versions: 'highest' }])(
    'calls with %j leave a broken version, and lookups stay with it',
    async (lookup) => {
      const { lookups, calls } = await setUp(['1.0.0', '1.0.1'])
      expect(calls(lookup, 1)).toEqual([99, 1])
      expect(lookups(lookup)).toEqual([0, 100])
    },
  )

  test('a lookup follows a hash key that calls have moved within the highest version', async () => {
    const { lookups, calls } = await setUp(['1.0.0', '1.0.1', '1.0.1'])
    const lookup = { balance: 'hash', key: 'ann', versions: 'highest' }
    const usual = lookups(lookup).indexOf(100)
    calls(lookup, usual)
    expect(lookups(lookup)[3 - usual]).toBe(100)
  })

  test.each([
    [undefined, [100, 0]],
    [false, [0, 100]],
  ])(
    'with safeRollouts %s, a lookup with minShare gets %j beside a broken version',
    async (safeRollouts, loads) => {
      const { lookups, calls } = await setUp(['1.0.0', '1.0.1'], { safeRollouts })
      calls({}, 1)
      expect(lookups({ minShare: 0.5 })).toEqual(loads)
    },
  )
})

describe('weights', () => {
  test.each([undefined, false])('count within a version, with safeRollouts %s', async (safeRollouts) => {
    const { lookups, calls } = await setUp(['1.0.0 3', '1.0.0 1', '1.0.0 0'], { safeRollouts })
    expect([lookups(), calls()]).toEqual(Array(2).fill([75, 25, 0]))
  })

  test.each([
    { instances: ['1.0.0 95', '1.1.0 5'], loads: [95, 5] },
    { instances: ['1.0.0 1', '1.0.0 1', '1.1.0 2'], loads: [0, 0, 100] },
    { instances: ['1.0.0 0.1', '1.0.0 0.2', '1.1.0 0.3'], loads: [0, 0, 100] },
    { instances: ['1.0.0 0', '1.1.0 0'], loads: [0, 100] },
    { instances: ['1.0.0 0', '1.0.0 0', '1.1.0 0'], loads: [33, 33, 33] },
  ])('count for minShare: $instances get $loads', async ({ instances, loads }) => {
    const { lookups, calls } = await setUp(instances)
    expect(calls()).toEqual(loads)
    expect(lookups().at(-1)).toBe(100)
  })

  test.each([undefined, true, false])(
    'of 0 get nothing, also at the highest version, with safeRollouts %s',
    async (safeRollouts) => {
      const { lookups, calls, texts, handles } = await setUp(['1.0.0 95', '1.1.0 0'], { safeRollouts })
      const keyed = ['hash', 'owner'].map((balance) => ({ balance, key: 'ann', versions: 'highest' }))
      for (const lookup of [{}, { minShare: 0 }, ...keyed])
        expect([lookups(lookup), calls(lookup)]).toEqual(Array(2).fill([100, 0]))
      expect(texts()[0]).toBe('Web 1.1.0 matches, but its weight is 0, and others have more')
      handles[0].unregister()
      expect([lookups(), calls()]).toEqual(Array(2).fill([0, 100]))
    },
  )

  test('of 0 get the share of a lever shift, and all calls if the others are at 0 %', async () => {
    const { registry, lookups, calls } = await setUp(['1.0.0', '1.1.0 0'])
    registry.levers.pull({
      kind: 'shift',
      service: 'Web',
      version: '1.1.0',
      percent: 10,
      forMs: 60_000,
      scope: 'node',
      reason: 'canary',
    })
    expect([lookups(), calls()]).toEqual(Array(2).fill([90, 10]))
    expect(registry.explain('Web').map(({ reason }) => reason)).toEqual(['returned', 'returned'])
    registry.levers.pull({
      kind: 'shift',
      service: 'Web',
      version: '1.0.0',
      percent: 0,
      forMs: 60_000,
      scope: 'node',
      reason: 'broken',
    })
    expect([lookups(), calls()]).toEqual(Array(2).fill([0, 100]))
  })

  test('a canary of a large service gets all calls from half of the weight on, and loses them again', async () => {
    const { handles, calls } = await setUp(['1.1.0 0.1', ...Array<string>(19).fill('1.0.0 0.1')])
    const shareWith = (weight: number) => {
      handles[0].update({ weight })
      return calls()[0]
    }
    expect([0.1, 1.8, 1.9, 2 ** 52, 1.9, 0.1].map(shareWith)).toEqual([5, 49, 100, 100, 100, 5])
  })
})

describe('explain', () => {
  test('says which further instances get calls', async () => {
    const { registry, texts } = await setUp(['1.0.0 95', '1.1.0 5'])
    expect(texts()).toEqual([
      'Web 1.1.0 is returned in proportion to its weight',
      'Web 1.0.0 matches, but 1.1.0 is newer. Calls and acquire use it too, while the newer version has too little weight or fails',
    ])
    expect(registry.explain('Web').map(({ returned }) => returned)).toEqual([true, false])
  })

  test('says why calls skip an instance that lookups return', async () => {
    const { handles, calls, texts } = await setUp(['1.0.0', '1.1.0 0'])
    expect(texts({ balance: 'random' })[0]).toMatch(
      /is returned.*\. Calls and acquire skip it: it matches, but its weight is 0/,
    )
    handles[1].update({ weight: 1 })
    expect(texts().join()).not.toContain('Calls')
    calls({}, 1)
    expect(texts()[0]).toMatch(
      /is returned.*\. Calls and acquire skip it: it matches, but calls to it failed/,
    )
  })
})

test('a definition without a requirement means its major version in every kind of lookup', async () => {
  const { registry } = await setUp(['1.0.0', '2.0.0'])
  const [One, Two] = ['1.4.0', '2.0.0'].map((version) => defineService({ name: 'Web', version }))
  const found = async (service: ServiceRef, requirement?: string) =>
    [
      hitOf(registry.lookup(service, requirement)),
      registry.acquire(service, requirement).service,
      hitOf(registry.select(service, requirement).next()),
      registry.lookupAll(service, requirement)[0],
      await registry.waitFor(service, requirement),
      (await registry.watch(service, requirement)[Symbol.asyncIterator]().next()).value?.instances[0],
      registry.explain(service, requirement).find(({ returned }) => returned)?.instance,
      registry.why(service, requirement).explanations.find(({ returned }) => returned)?.instance,
    ].map((instance) => instance?.version)
  expect(await found('Web')).toEqual(Array(8).fill('2.0.0'))
  expect(await found(One)).toEqual(Array(8).fill('1.0.0'))
  expect(await found(Two)).toEqual(Array(8).fill('2.0.0'))
  expect(await found(One, '*')).toEqual(Array(8).fill('2.0.0'))
})

describe('a pre-release', () => {
  const highestFor = async (requirement: string | undefined, lookup = {}, options = {}) => {
    const { registry } = await setUp(['2.1.0', '2.2.0-rc.1'], options)
    return registry.lookupAll('Web', requirement, lookup)[0]?.version
  }

  test.each(['^2.1.0', '2.x', '2', '>=2.1.0 <3.0.0', '^1 || ^2'])(
    'does not match %s, unless it is included',
    async (range) => {
      expect(await highestFor(range)).toBe('2.1.0')
      expect(await highestFor(range, { prerelease: 'include' })).toBe('2.2.0-rc.1')
      expect(await highestFor(range, {}, { prerelease: 'include' })).toBe('2.2.0-rc.1')
    },
  )

  test.each([undefined, '*', ' * ', '', '2.1.0', '~> 2.1', '>= 2.1.0', '>= 2.1.0 and < 3.0.0'])(
    'matches %j, unless it is excluded',
    async (requirement) => {
      expect(await highestFor(requirement)).toBe('2.2.0-rc.1')
      expect(await highestFor(requirement, { prerelease: 'exclude' })).toBe('2.1.0')
    },
  )

  test('matches an npm range that names it, and follows the grammar of compat', async () => {
    expect(await highestFor('^2.2.0-rc.0')).toBe('2.2.0-rc.1')
    expect(await highestFor('2.1.0', {}, { compat: '^2.1' })).toBe('2.1.0')
  })

  test('is explained as one only if nothing else keeps it out', async () => {
    const { registry } = await setUp(['2.2.0-rc.1'])
    expect(registry.explain('Web', '^2.1.0')[0].text).toMatch(
      /leaves out pre-releases without prerelease: 'include'$/,
    )
    expect(registry.explain('Web', '^1.0.0')[0].text).toMatch(/does not match the version "\^1.0.0"$/)
  })
})

import { describe, expect, test } from 'vitest'
import { explainInvalid } from '../../../src/registry/lookup/explain.ts'
import { readQuery } from '../../../src/registry/lookup/query.ts'
import { REGISTRY_DEFAULTS } from '../../../src/registry/options.ts'
import { Requirements } from '../../../src/registry/versions/requirement.ts'
import type { LookupResult, LookupOptions } from '../../../src/registry/api/lookups.ts'
import { entry, TestRegistry } from '../test-registry.ts'
import type { Meta } from '../test-registry.ts'

const v = (version: string, more: Meta = {}): Meta => ({ version, ...more })

const brief = (answer: LookupResult): string =>
  answer.ok ? `${answer.service.version} ${answer.service.node}` : answer.error

/** The nodes that `count` lookups return, in order. */
const turns = (
  registry: TestRegistry,
  count: number,
  requirement?: string,
  options?: LookupOptions,
): string[] =>
  Array.from({ length: count }, () => {
    const answer = registry.pool.lookup('s', requirement, options)
    return answer.ok ? answer.service.node : answer.error
  })

describe('lookup', () => {
  test('returns the highest version that matches, or the reason why there is none', () => {
    const registry = new TestRegistry()
    registry.add('s', [v('1.4.0'), v('2.1.0'), v('2.0.0'), v('3.0.0-rc.1')])
    const look = (requirement?: string): string => brief(registry.pool.lookup('s', requirement, undefined))
    expect(brief(registry.pool.lookup('other', '~> 2.0', undefined))).toBe('noservice')
    expect(look('~> 4.0')).toBe('noversion')
    expect(look('~> 2.0')).toBe('2.1.0 n2')
    expect(look('2.0.5')).toBe('2.1.0 n2')
    expect(look('== 2.0.0')).toBe('2.0.0 n3')
    expect(look('^1')).toBe('1.4.0 n1')
    expect(look()).toBe('3.0.0-rc.1 n4')
    expect(look('*')).toBe('3.0.0-rc.1 n4')
  })

  test('each function and each node has its own turns, however many there are', () => {
    const registry = new TestRegistry()
    const names = Array.from({ length: 100 }, (_, index) => `f${index}/0`)
    const functions = Object.fromEntries(names.map((name) => [name, {}]))
    registry.add('s', [v('1.0.0', { functions }), v('1.0.0', { functions })])
    const round = (): string[] => names.flatMap((name) => turns(registry, 1, undefined, { function: name }))
    const [first, second] = [round(), round()]
    expect(second.every((node, index) => node !== first[index])).toBe(true)
  })

  test('the highest major version is preferred', () => {
    const registry = new TestRegistry()
    registry.add('s', [v('1.9.0'), v('3.0.0'), v('2.5.0')])
    expect(brief(registry.pool.lookup('s', '^1 || ^2', undefined))).toBe('2.5.0 n3')
    expect(brief(registry.pool.lookup('s', '~> 1.0 or ~> 2.0', undefined))).toBe('2.5.0 n3')
  })

  test('the registry decides whether pre-releases match, unless the lookup does', () => {
    const including = new TestRegistry()
    const excluding = new TestRegistry({ prerelease: 'exclude' })
    for (const registry of [including, excluding]) registry.add('s', [v('2.0.0'), v('2.1.0-rc.1')])
    expect(turns(including, 1, '~> 2.0')).toEqual(['n2'])
    expect(turns(including, 1, '~> 2.0', { prerelease: 'exclude' })).toEqual(['n1'])
    expect(turns(excluding, 1, '~> 2.0')).toEqual(['n1'])
    expect(turns(excluding, 1)).toEqual(['n1'])
    expect(turns(excluding, 1, '~> 2.0', { prerelease: 'include' })).toEqual(['n2'])
  })

  test('versions that differ only in build metadata take turns', () => {
    const registry = new TestRegistry()
    registry.add('s', [v('2.0.0+a'), v('1.0.0'), v('2.0.0+b')])
    expect(turns(registry, 4).toSorted()).toEqual(['n1', 'n1', 'n3', 'n3'])
  })

  test('follows joins, updates and leaves at once, and returns the same frozen object between them', () => {
    const registry = new TestRegistry()
    const selector = registry.pool.select('s', '~> 1.0', undefined)
    const see = (): string => {
      const answers = [selector.next(), registry.pool.lookup('s', '~> 1.0', undefined)] as const
      expect(Object.isFrozen(answers[0])).toBe(true)
      expect(answers[0]).toBe(answers[1])
      return brief(answers[0])
    }
    expect(see()).toBe('noservice')
    const first = entry('s', v('1.0.0'))
    registry.apply({ joins: [first] })
    expect(see()).toBe('1.0.0 n1')
    const second = { ...first, meta: v('1.2.0') }
    registry.apply({ updates: [{ entry: second, previous: first }] })
    expect(see()).toBe('1.2.0 n1')
    const third = { ...first, meta: v('2.0.0') }
    registry.apply({ updates: [{ entry: third, previous: second }] })
    expect(see()).toBe('noversion')
    registry.apply({ leaves: [third] })
    expect(see()).toBe('noservice')
    registry.apply({ joins: [entry('s', v('1.9.0'), { node: 'n2' })] })
    expect(see()).toBe('1.9.0 n2')
    registry.index.clear()
    expect(brief(selector.next())).toBe('noservice')
  })

  test('an invalid service does not hide valid ones', () => {
    const registry = new TestRegistry()
    registry.add('s', [v('1.0.0'), v('nonsense'), v('2.0.0', { address: 5 })])
    expect(turns(registry, 2)).toEqual(['n1', 'n1'])
  })

  test('__proto__, constructor and toString are names like any other', () => {
    const registry = new TestRegistry()
    for (const name of ['__proto__', 'constructor', 'toString']) {
      expect(brief(registry.pool.lookup(name, undefined, undefined))).toBe('noservice')
      registry.apply({ joins: [entry(name, v('1.0.0'), { node: name })] })
      expect(brief(registry.pool.lookup(name, '~> 1.0', undefined))).toBe(`1.0.0 ${name}`)
    }
  })
})

describe('options', () => {
  const registry = new TestRegistry()
  registry.add('s', [
    v('2.1.0', { state: 'draining', functions: { 'new/0': {} }, capabilities: { admin: 'ready' } }),
    v('2.0.0', { zone: 'eu', functions: { 'get/1': {} }, capabilities: { read: 'ready', write: 'unready' } }),
    v('2.0.0', { zone: 'us', capabilities: { write: 'ready' } }),
    v('1.0.0', { state: 'hibernating', functions: { 'old/0': {} } }),
  ])
  test.each<[string | undefined, LookupOptions, string]>([
    // Only ready instances are returned, so this is the next lower version.
    [undefined, { balance: 'first' }, '2.0.0 n2'],
    [undefined, { state: 'draining' }, '2.1.0 n1'],
    [undefined, { state: 'any' }, '2.1.0 n1'],
    ['^1', { state: 'any' }, '1.0.0 n4'],
    // An instance in an unknown state is not ready.
    ['^1', {}, 'noinstance'],
    ['== 2.1.0', {}, 'noinstance'],
    [undefined, { state: 'starting' }, 'noinstance'],
    // `node` is the id or the name of a node.
    [undefined, { node: 'n3' }, '2.0.0 n3'],
    [undefined, { node: 'name-of-n3' }, '2.0.0 n3'],
    [undefined, { node: 'nobody' }, 'noinstance'],
    [undefined, { node: 'n1' }, 'noinstance'],
    ['^9', { node: 'nobody' }, 'noversion'],
    // The zone is only preferred, and the version matters more.
    [undefined, { zone: 'us' }, '2.0.0 n3'],
    [undefined, { zone: 'eu' }, '2.0.0 n2'],
    [undefined, { zone: 'mars', balance: 'first' }, '2.0.0 n2'],
    // An instance with a matching version must offer the function.
    [undefined, { function: 'get/1' }, '2.0.0 n2'],
    [undefined, { function: 'none/0' }, 'nofunction'],
    ['^2', { function: 'old/0', state: 'any' }, 'nofunction'],
    [undefined, { function: 'new/0' }, 'noinstance'],
    [undefined, { function: 'toString/0' }, 'nofunction'],
    // An instance must list the capability, and must be ready itself.
    [undefined, { capability: 'write' }, '2.0.0 n3'],
    [undefined, { capability: 'read' }, '2.0.0 n2'],
    [undefined, { capability: 'admin' }, 'noinstance'],
    [undefined, { capability: 'admin', state: 'any' }, '2.1.0 n1'],
    [undefined, { capability: 'toString' }, 'noinstance'],
    ['^1', { capability: 'write', state: 'any' }, 'noinstance'],
  ])('%s with %o: %s', (requirement, options, expected) => {
    expect(brief(registry.pool.lookup('s', requirement, options))).toBe(expected)
    expect(brief(registry.pool.select('s', requirement, options).next())).toBe(expected)
    expect(brief(registry.pool.lookup('s', requirement, { ...options }))).toBe(expected)
  })

  test.each<[object | null, ...string[]]>([
    [{ nodes: 'x' }, 'nodes'],
    [{ state: 'dead' }, 'state', '"dead"'],
    [{ balance: 'fair' }, 'balance', '"fair"', 'round-robin, random, weighted'],
    [{ key: 'k' }, 'key', '"k"', "'hash' and 'owner' only"],
    [{ balance: 'first', key: 'k' }, 'key', "'hash' and 'owner' only"],
    [{ balance: 'hash' }, 'key', 'undefined'],
    [{ balance: 'hash', key: '' }, 'key', '""'],
    [{ balance: 'hash', key: 5 }, 'key', '5'],
    [{ prerelease: true }, 'prerelease', 'true'],
    [{ node: '' }, 'node', '""'],
    [{ zone: 5 }, 'zone', '5'],
    [{ zone: 'eu', minZoneInstances: 0 }, 'minZoneInstances', '0', 'at least 1'],
    [{ zone: 'eu', minZoneInstances: 1.5 }, 'minZoneInstances', '1.5', 'whole'],
    [{ zone: 'eu', minZoneInstances: '2' }, 'minZoneInstances', '"2"'],
    [{ capability: '' }, 'capability', '""'],
    [{ function: 'get' }, 'function', '"get"', 'name/arity'],
    [null, 'null'],
  ])('%o is refused, also the second time', (options, ...words) => {
    for (let i = 0; i < 2; i++) {
      let message = ''
      try {
        registry.pool.lookup('s', undefined, options as LookupOptions)
      } catch (error) {
        expect(error).toMatchObject({ code: 'ROLLCALL_INVALID_ARGUMENT' })
        message = String(error)
      }
      for (const word of words) expect(message).toContain(word)
    }
  })

  test('__proto__ and constructor are capabilities like any other', () => {
    const named = new TestRegistry()
    const capabilities = Object.fromEntries([['__proto__', 'ready']])
    named.add('s', [v('1.0.0', { capabilities }), v('1.0.0')])
    expect(turns(named, 2, undefined, { capability: '__proto__' })).toEqual(['n1', 'n1'])
    expect(turns(named, 1, undefined, { capability: 'constructor' })).toEqual(['noinstance'])
  })

  test('an invalid requirement or name is refused, even if the service does not exist', () => {
    for (const name of ['s', 'other']) {
      expect(() => registry.pool.lookup(name, 'latest', undefined)).toThrow(
        expect.objectContaining({ code: 'ROLLCALL_INVALID_REQUIREMENT' }),
      )
      expect(() => registry.pool.lookup(name, null as unknown as string, undefined)).toThrow(
        expect.objectContaining({ code: 'ROLLCALL_INVALID_REQUIREMENT' }),
      )
    }
    for (const name of ['', 5, undefined, ' s', 'e\u0301']) {
      expect(() => registry.pool.lookup(name as string, undefined, undefined)).toThrow(
        expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT' }),
      )
    }
  })
})

describe('zone', () => {
  const eu = { zone: 'eu' }
  const down = { zone: 'eu', state: 'unready' }
  // There is always one instance in us, and one without a zone.
  // Each case: what it tests, the other instances, the options, and how many instances take turns.
  test.each<[string, Meta[], LookupOptions, number]>([
    ['no instance in the zone', [], { zone: 'eu' }, 2],
    ['one instance in the zone', [eu], { zone: 'eu' }, 1],
    ['two instances in the zone', [eu, eu], { zone: 'eu' }, 2],
    ['one instance is enough', [eu], { zone: 'eu', minZoneInstances: 1 }, 1],
    ['one instance is too few', [eu], { zone: 'eu', minZoneInstances: 2 }, 3],
    ['two instances are enough', [eu, eu], { zone: 'eu', minZoneInstances: 2 }, 2],
    ['two instances are too few', [eu, eu], { zone: 'eu', minZoneInstances: 3 }, 4],
    ['an instance that is not ready does not count', [eu, down], { zone: 'eu', minZoneInstances: 2 }, 3],
    ['minZoneInstances has no effect without a zone', [eu, eu], { minZoneInstances: 2 }, 4],
  ])('%s', (_, more, options, expected) => {
    const registry = new TestRegistry()
    registry.add(
      's',
      [{ zone: 'us' }, {}, ...more].map((meta) => v('1.0.0', meta)),
    )
    expect(new Set(turns(registry, 12, undefined, options)).size).toBe(expected)
  })

  test('lookups with different minZoneInstances do not share an answer', () => {
    const registry = new TestRegistry()
    registry.add('s', [v('1.0.0', { zone: 'us' }), v('1.0.0', eu)])
    const among = (minZoneInstances?: number): number =>
      new Set(turns(registry, 4, undefined, { zone: 'eu', minZoneInstances })).size
    expect([among(1), among(2), among(), among(2)]).toEqual([1, 2, 1, 2])
  })

  test('follows instances that join or leave the zone', () => {
    const registry = new TestRegistry()
    registry.add('s', [v('1.0.0', { zone: 'us' }), v('1.0.0', eu)])
    const options = { zone: 'eu', minZoneInstances: 2 }
    const second = entry('s', v('1.0.0', eu), { node: 'n3' })
    expect(new Set(turns(registry, 6, undefined, options))).toEqual(new Set(['n1', 'n2']))
    registry.apply({ joins: [second] })
    expect(new Set(turns(registry, 6, undefined, options))).toEqual(new Set(['n2', 'n3']))
    registry.apply({ leaves: [second] })
    expect(new Set(turns(registry, 6, undefined, options))).toEqual(new Set(['n1', 'n2']))
  })
})

describe('balancing', () => {
  const three = (): TestRegistry => {
    const registry = new TestRegistry()
    registry.add('s', [v('1.0.0'), v('1.0.0'), v('1.0.0')])
    return registry
  }

  test('round-robin starts at a random instance, and continues after changes', () => {
    const registry = three()
    const options = { balance: 'round-robin' } as const
    expect(turns(registry, 7, undefined, options)).toEqual(['n1', 'n2', 'n3', 'n1', 'n2', 'n3', 'n1'])
    registry.apply({ joins: [entry('s', v('1.0.0'), { node: 'n4' })] })
    expect(turns(registry, 4, undefined, options)).toEqual(['n2', 'n3', 'n4', 'n1'])
    registry.nextRandom = 0.000_005
    expect(brief(registry.pool.select('s', undefined, options).next())).toBe('1.0.0 n2')
  })

  test('equal lookups share their turns; different lookups and selectors have their own', () => {
    const registry = three()
    expect(turns(registry, 2)).toEqual(['n1', 'n2'])
    expect(turns(registry, 1, '~> 1.0')).toEqual(['n1'])
    expect(turns(registry, 1, undefined, {})).toEqual(['n3'])
    expect(turns(registry, 1, undefined, { state: 'any' })).toEqual(['n1'])
    expect(turns(registry, 1, undefined, { state: 'any' })).toEqual(['n2'])
    expect(brief(registry.pool.select('s', undefined, undefined).next())).toBe('1.0.0 n1')
    expect(turns(registry, 1)).toEqual(['n1'])
  })

  test('first returns the instance that has been known longest; random returns any', () => {
    const registry = three()
    expect(turns(registry, 3, undefined, { balance: 'first' })).toEqual(['n1', 'n1', 'n1'])
    const picked = [0, 0.34, 0.999_999].map((chance) => {
      registry.nextRandom = chance
      return turns(registry, 1, undefined, { balance: 'random' })[0]
    })
    expect(picked).toEqual(['n1', 'n2', 'n3'])
  })

  test('lookups still work with more requirements and options than the cache holds', () => {
    const registry = three()
    for (let i = 0; i < 300; i++) {
      expect(turns(registry, 1, `>= 0.0.${i}`, { node: `n${(i % 3) + 1}` })).toEqual([`n${(i % 3) + 1}`])
      expect(turns(registry, 1, '~> 1.0', { zone: `zone-${i}`, balance: 'first' })).toEqual(['n1'])
    }
  })
})

test('lookupAll returns all instances that match, the highest version first', () => {
  const registry = new TestRegistry()
  registry.add('s', [v('1.0.0'), v('2.0.0'), v('1.5.0', { state: 'unready' }), v('2.0.0'), v('3.0.0')])
  const found = registry.pool.lookupAll('s', '< 3.0.0', undefined)
  expect(found.map(({ version, node }) => `${version} ${node}`)).toEqual(['2.0.0 n2', '2.0.0 n4', '1.0.0 n1'])
})

test('explain gives a reason for every instance, and agrees with lookup', () => {
  const registry = new TestRegistry()
  registry.add('s', [
    v('3.0.0', { functions: { 'f/0': {} } }),
    v('2.1.0', { functions: { 'f/0': {} }, zone: 'eu' }),
    v('2.1.0+b', { functions: { 'f/0': {} }, zone: 'us' }),
    v('2.1.0', { functions: { 'f/0': {} }, state: 'draining' }),
    v('2.1.0'),
    v('2.0.0', { functions: { 'f/0': {} }, zone: 'eu' }),
  ])
  const queries = { ...REGISTRY_DEFAULTS, requirements: new Requirements('semver') }
  const explain = (options: LookupOptions): Record<string, string> => {
    const query = readQuery(queries, 's', '~> 2.0', options)
    const explanations = registry.explain(query)
    for (const { returned, reason, instance, text } of explanations) {
      expect(returned).toBe(reason === 'returned')
      expect(text).toContain(`s ${instance?.version ?? ''} on name-of-${instance?.node ?? ''}`)
    }
    const returned = new Set(explanations.filter((each) => each.returned).map(({ node }) => node))
    expect(new Set(turns(registry, 12, '~> 2.0', options))).toEqual(
      returned.size === 0 ? new Set(['noinstance']) : returned,
    )
    return Object.fromEntries(explanations.map(({ node, reason }) => [node, reason]))
  }
  expect(explain({ function: 'f/0', zone: 'eu' })).toEqual({
    n1: 'version',
    n2: 'returned',
    n3: 'zone',
    n4: 'state',
    n5: 'function',
    n6: 'older',
  })
  expect(explain({ function: 'f/0' })).toMatchObject({ n2: 'returned', n3: 'returned', n6: 'older' })
  expect(explain({ node: 'n6' })).toMatchObject({ n2: 'node', n6: 'returned' })
  expect(explain({ state: 'unready' })).toMatchObject({ n2: 'state', n6: 'state' })
  expect(explain({ capability: 'write' })).toMatchObject({ n2: 'capability', n4: 'state', n6: 'capability' })
  const invalid = explainInvalid([entry('s', v('1.0.0')), entry('s', v('x'), { node: 'n2' })])
  expect(invalid).toMatchObject([{ node: 'n2', reason: 'invalid', returned: false, instance: undefined }])
  expect(invalid[0]?.text).toContain('version is "x"')
})

test('explain names the weight only if the balance uses it', () => {
  const registry = new TestRegistry()
  registry.add('s', [v('1.0.0', { zone: 'eu' }), v('1.0.0', { zone: 'us', weight: 0 })])
  const queries = { ...REGISTRY_DEFAULTS, requirements: new Requirements('semver') }
  const reasons = (options: LookupOptions): string[] => {
    const query = readQuery(queries, 's', undefined, options)
    return registry.explain(query).map(({ reason }) => reason)
  }
  expect(reasons({ zone: 'eu', balance: 'round-robin' })).toEqual(['returned', 'zone'])
  expect(reasons({ zone: 'eu', balance: 'weighted' })).toEqual(['returned', 'weight'])
})

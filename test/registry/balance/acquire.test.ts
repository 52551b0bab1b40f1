import { describe, expect, test } from 'vitest'
import { LeastPending } from '../../../src/registry/balance/least-pending.ts'
import { readQuery } from '../../../src/registry/lookup/query.ts'
import { REGISTRY_DEFAULTS } from '../../../src/registry/options.ts'
import { Requirements } from '../../../src/registry/versions/requirement.ts'
import type { Balance, CallOutcome, LookupOptions, ServicePick } from '../../../src/registry/api/lookups.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { entry, TestRegistry } from '../test-registry.ts'

const idOf = (node: number, ref = 1): string => `n${node}/1/${ref}`

/** A registry with this many instances, on the nodes n1, n2, … */
function registryWith(count: number, seed?: number): TestRegistry {
  const registry = new TestRegistry(seed === undefined ? {} : { random: new SeededRandom(seed) })
  registry.add(
    's',
    Array.from({ length: count }, () => ({ version: '1.0.0' })),
  )
  return registry
}

const acquire = (registry: TestRegistry, options: LookupOptions = {}): ServicePick =>
  registry.pool.select('s', undefined, options).acquire(options.key)

const counted = ({ calls }: TestRegistry) => calls.recent.all().filter(({ results }) => results.length > 0)

describe('acquire', () => {
  test('a pick has the present revision of the service, also for a retry after the service was empty', () => {
    const registry = registryWith(1)
    const selector = registry.pool.select('s', undefined, undefined)
    const first = selector.acquire()
    expect(first.revision).toBe(registry.index.revisionOf('s'))
    registry.apply({ leaves: [entry('s', { version: '1.0.0' })] })
    registry.apply({ joins: [entry('s', { version: '1.0.0' }, { node: 'n2' })] })
    const retry = selector.acquire(undefined, [first.service!])
    expect([retry.service?.node, retry.revision]).toEqual(['n2', first.revision + 2])
  })

  test.each<Balance>(['round-robin', 'random', 'weighted', 'least-pending', 'hash', 'first'])(
    'with the balance %s, a call counts as in flight until its block ends',
    (balance) => {
      const one = registryWith(1)
      const options = balance === 'hash' ? { balance, key: 'k' } : { balance }
      {
        using pick = acquire(one, options)
        expect(pick.result).toBe(one.pool.lookup('s', undefined, options))
        expect(pick.service).toMatchObject({ node: 'n1' })
        expect(one.calls.pendingOf(idOf(1))).toBe(1)
        using another = acquire(one, options)
        expect(another.result).toBe(pick.result)
        expect(one.calls.pendingOf(idOf(1))).toBe(2)
      }
      expect(one.calls.pendingOf(idOf(1))).toBe(0)
    },
  )

  test.each<[string, (pick: ServicePick) => void]>([
    ['release', (pick) => pick.release()],
    ['dispose', (pick) => pick[Symbol.dispose]()],
    ['report ok', (pick) => pick.report('ok')],
    ['report error', (pick) => pick.report('error')],
  ])('%s ends the call once, and later calls have no effect', (_, end) => {
    const one = registryWith(1)
    const [first, second] = [acquire(one), acquire(one)]
    end(first)
    expect(one.calls.pendingOf(idOf(1))).toBe(1)
    for (let again = 0; again < 10; again++) {
      first.release()
      first.report('error')
      first[Symbol.dispose]()
    }
    expect(one.calls.pendingOf(idOf(1))).toBe(1)
    expect(one.calls.outliers).toBe(0)
    second.report('ok')
    expect(one.calls.pendingOf(idOf(1))).toBe(0)
  })

  test('returns a miss for an unknown service, with nothing to release', () => {
    const none = new TestRegistry()
    using pick = none.pool.select('s', undefined, undefined).acquire()
    expect(pick.result).toEqual({ ok: false, error: 'noservice', degraded: false })
    expect(pick.service).toBeUndefined()
    pick.report('error')
    expect(none.calls.size).toBe(0)
  })

  test('an invalid outcome is refused, and the call stays in flight', () => {
    const one = registryWith(1)
    const pick = acquire(one)
    expect(() => pick.report('failed' as CallOutcome)).toThrow(
      expect.objectContaining({
        code: 'ROLLCALL_INVALID_ARGUMENT',
        message: 'The outcome is "failed": must be one of ok, error',
      }),
    )
    expect(one.calls.pendingOf(idOf(1))).toBe(1)
  })

  test('calls to a removed instance are forgotten, even if the instance comes back', () => {
    const registry = registryWith(1)
    const old = registry.index.get('s')!.entries[0]!
    const before = Array.from({ length: 7 }, () => acquire(registry))
    registry.apply({ leaves: [old] })
    expect(registry.calls.size).toBe(0)
    before.shift()?.release()
    expect(registry.calls.size).toBe(0)
    // The instance was only hidden, so it comes back with the same id.
    registry.apply({ joins: [old] })
    const after = acquire(registry)
    before.shift()?.release()
    for (const pick of before) pick.report('error')
    expect(registry.calls.pendingOf(idOf(1))).toBe(1)
    expect(registry.calls.outliers).toBe(0)
    after.release()
    expect(registry.calls.pendingOf(idOf(1))).toBe(0)
  })

  test('calls stay in flight when their instance is updated', () => {
    const registry = registryWith(1)
    const old = registry.index.get('s')!.entries[0]!
    const pick = acquire(registry)
    registry.apply({ updates: [{ entry: { ...old, meta: { version: '1.1.0' } }, previous: old }] })
    expect(registry.calls.pendingOf(idOf(1))).toBe(1)
    pick.release()
    expect(registry.calls.pendingOf(idOf(1))).toBe(0)
    acquire(registry).report('error')
    expect(counted(registry)).toMatchObject([{ version: '1.1.0', results: [{ kind: 'error' }] }])
  })

  test('of 3,000 instances whose calls have ended, at most 1,024 keep a record', () => {
    const registry = new TestRegistry()
    registry.apply({
      joins: Array.from({ length: 3_000 }, (_, at) => entry('s', { version: '1.0.0' }, { ref: at + 1 })),
    })
    const selector = registry.pool.select('s', undefined, undefined)
    for (let call = 0; call < 3_000; call++) selector.acquire().report('ok')
    expect(registry.calls.size).toBe(1_024)
  })

  test.each([
    ['services', 1_024, (at: number) => [`other${at}`, '1.0.0']],
    ['versions', 8, (at: number) => ['s', `2.${at}.0`]],
  ])('a version that other %s have pushed out is counted again', (_, count, nameOf) => {
    const registry = registryWith(1)
    acquire(registry).report('ok')
    for (let at = 0; at < count; at++) registry.calls.recent.of(...nameOf(at))
    acquire(registry).report('error')
    expect(counted(registry)).toMatchObject([{ service: 's', results: [{ kind: 'error' }] }])
  })

  test('20,000 instances that were called and removed leave nothing behind', () => {
    const registry = new TestRegistry()
    const selector = registry.pool.select('s', undefined, { balance: 'least-pending' })
    for (let i = 0; i < 200; i++) {
      const joins = Array.from({ length: 100 }, (_, at) =>
        entry('s', { version: '1.0.0' }, { ref: i * 100 + at + 1 }),
      )
      registry.apply({ joins })
      // When the instances are removed, some calls are in flight and some have failed.
      for (let call = 0; call < 10; call++) {
        const pick = selector.acquire()
        if (call % 2 === 0) pick.report('error')
      }
      expect(registry.calls.size).toBeGreaterThan(0)
      registry.apply({ leaves: joins })
    }
    expect(registry.calls.size).toBe(0)
    expect(registry.calls.outliers).toBe(0)
  })
})

describe('least-pending', () => {
  /** The highest number of calls in flight to one of 100 instances, after 2,000 calls that do not end. */
  const worst = (balance: Balance): number => {
    const hundred = registryWith(100, 1)
    const selector = hundred.pool.select('s', undefined, { balance })
    for (let call = 0; call < 2_000; call++) selector.acquire()
    return Math.max(...Array.from({ length: 100 }, (_, at) => hundred.calls.pendingOf(idOf(at + 1))))
  }

  test('keeps the highest load close to the mean, unlike the random balance', () => {
    // The mean is 20. With random choice, the highest load is about 3 standard deviations of 4.5 above the mean.
    // With the better of two random choices, it is only a little more than ln ln 100 / ln 2 = 2.2 above the mean.
    expect(worst('random')).toBeGreaterThan(29)
    expect(worst('least-pending')).toBeLessThanOrEqual(24)
  })

  test('counts the calls of all selectors, whatever their balance', () => {
    const two = registryWith(2, 1)
    const busy = two.pool.select('s', undefined, { balance: 'first' })
    for (let call = 0; call < 3; call++) busy.acquire()
    const selector = two.pool.select('s', undefined, { balance: 'least-pending' })
    const nodes = Array.from({ length: 20 }, () => selector.next())
    for (const answer of nodes) expect(answer).toMatchObject({ service: { node: 'n2' } })
  })

  test('an instance is used again when its calls have ended', () => {
    const two = registryWith(2, 1)
    const selector = two.pool.select('s', undefined, { balance: 'least-pending' })
    const picks = Array.from({ length: 10 }, () => selector.acquire())
    expect([two.calls.pendingOf(idOf(1)), two.calls.pendingOf(idOf(2))]).toEqual([5, 5])
    for (const pick of picks) if (pick.service?.node === 'n1') pick.release()
    for (let call = 0; call < 5; call++) expect(selector.acquire().service?.node).toBe('n1')
  })

  test('compares two different instances, chooses each pair equally often, and breaks ties at random', () => {
    const chance = [0, 0.34, 0.67].flatMap((one) => [0, 0.5].map((two) => [one, two] as const))
    const seen = ['n1', 'n2', 'n3'].map((node) => {
      const three = registryWith(3)
      acquire(three, { node })
      const record = three.index.get('s')!
      const hits = record.slots.map((slot) => three.index.hitOf(slot))
      return chance.map((draws) => {
        const left = [...draws]
        return new LeastPending({ next: () => left.shift() ?? 0 }, three.calls).pick(hits) + 1
      })
    })
    expect(seen).toEqual([
      [2, 3, 2, 2, 3, 3],
      [1, 1, 3, 1, 3, 3],
      [1, 1, 2, 2, 1, 2],
    ])
  })
})

describe('outliers', () => {
  const BACKOFF_MS = 1_000
  const MAX_BACKOFF_MS = 120_000

  /** Calls the instance on a node, even if lookups avoid it, and reports these outcomes. */
  function call(registry: TestRegistry, node: string, ...outcomes: CallOutcome[]): void {
    for (const outcome of outcomes) registry.pool.select('s', undefined, { node }).acquire().report(outcome)
  }
  const fail = (registry: TestRegistry, node: string, times: number): void =>
    call(registry, node, ...Array.from({ length: times }, () => 'error' as const))

  /** The nodes that lookups return. */
  function returned(registry: TestRegistry, options: LookupOptions = {}): string {
    const selector = registry.pool.select('s', undefined, options)
    const nodes = Array.from({ length: 12 }, () => {
      const answer = selector.next()
      return answer.ok ? answer.service.node : answer.error
    })
    return [...new Set(nodes)].sort().join(' ')
  }

  test('lookups and selectors avoid an instance after five errors in a row', () => {
    const three = registryWith(3)
    const held = three.pool.select('s', undefined, { balance: 'first' })
    expect(held.next()).toMatchObject({ service: { node: 'n1' } })
    fail(three, 'n1', 4)
    expect(returned(three)).toBe('n1 n2 n3')
    expect(three.calls.outliers).toBe(0)
    fail(three, 'n1', 1)
    expect(returned(three)).toBe('n2 n3')
    expect(held.next()).toMatchObject({ service: { node: 'n2' } })
    expect(three.pool.lookup('s', undefined, { balance: 'first' })).toMatchObject({ service: { node: 'n2' } })
    expect(three.calls.outliers).toBe(1)
  })

  test('one success resets the errors, before and after the instance is avoided', () => {
    const three = registryWith(3)
    fail(three, 'n1', 4)
    call(three, 'n1', 'ok')
    fail(three, 'n1', 4)
    expect(returned(three)).toBe('n1 n2 n3')
    // This call begins before the fifth error.
    const late = three.pool.select('s', undefined, { node: 'n1' }).acquire()
    fail(three, 'n1', 1)
    expect(returned(three)).toBe('n2 n3')
    late.report('ok')
    expect(returned(three)).toBe('n1 n2 n3')
    expect(three.calls.outliers).toBe(0)
    fail(three, 'n1', 4)
    expect(returned(three)).toBe('n1 n2 n3')
  })

  test('a call that is only released does not reset the errors', () => {
    const three = registryWith(3)
    fail(three, 'n1', 4)
    acquire(three, { node: 'n1' }).release()
    fail(three, 'n1', 1)
    expect(returned(three)).toBe('n2 n3')
  })

  test('errors are counted per instance', () => {
    const three = registryWith(3)
    for (let round = 0; round < 4; round++) for (const node of ['n1', 'n2']) fail(three, node, 1)
    expect(returned(three)).toBe('n1 n2 n3')
  })

  test('after a back-off, one error starts a new one that is twice as long, up to the maximum', async () => {
    const three = registryWith(3)
    const { clock } = three
    const held = three.pool.select('s', undefined, { balance: 'first' })
    fail(three, 'n1', 5)
    for (let ms = BACKOFF_MS; ms < 4 * MAX_BACKOFF_MS; ms *= 2) {
      await clock.advance(Math.min(ms, MAX_BACKOFF_MS) - 0.5)
      expect(returned(three)).toBe('n2 n3')
      expect(held.next()).toMatchObject({ service: { node: 'n2' } })
      await clock.advance(0.5)
      expect(held.next()).toMatchObject({ service: { node: 'n1' } })
      expect(returned(three)).toBe('n1 n2 n3')
      expect(three.calls.outliers).toBe(0)
      fail(three, 'n1', 1)
    }
    // After a success, it takes five errors again, and the back-off is short again.
    await clock.advance(MAX_BACKOFF_MS)
    call(three, 'n1', 'ok')
    fail(three, 'n1', 4)
    expect(returned(three)).toBe('n1 n2 n3')
    fail(three, 'n1', 1)
    await clock.advance(BACKOFF_MS)
    expect(returned(three)).toBe('n1 n2 n3')
  })

  test('errors during the back-off neither extend nor double it', async () => {
    const three = registryWith(3)
    fail(three, 'n1', 5)
    await three.clock.advance(BACKOFF_MS - 1)
    fail(three, 'n1', 10)
    expect(three.calls.outliers).toBe(1)
    await three.clock.advance(1)
    expect(returned(three)).toBe('n1 n2 n3')
    fail(three, 'n1', 1)
    await three.clock.advance(2 * BACKOFF_MS)
    expect(returned(three)).toBe('n1 n2 n3')
  })

  test('no instance is avoided when all are outliers', async () => {
    const two = registryWith(2)
    fail(two, 'n1', 5)
    await two.clock.advance(BACKOFF_MS / 2)
    fail(two, 'n2', 5)
    expect(returned(two)).toBe('n1 n2')
    expect(two.calls.outliers).toBe(2)
    await two.clock.advance(BACKOFF_MS / 2)
    expect(returned(two)).toBe('n1')
    await two.clock.advance(BACKOFF_MS / 2)
    expect(returned(two)).toBe('n1 n2')
  })

  test('lookups prefer instances of the same version to an outlier, but not an older version', () => {
    const registry = new TestRegistry()
    registry.add('s', [{ version: '2.0.0' }, { version: '2.0.0' }, { version: '1.0.0' }])
    fail(registry, 'n1', 5)
    expect(returned(registry)).toBe('n2')
    fail(registry, 'n2', 5)
    expect(returned(registry)).toBe('n1 n2')
  })

  test('do not count towards minZoneInstances, and instances of other zones are preferred to them', () => {
    const registry = new TestRegistry()
    registry.add('s', [
      { version: '1.0.0', zone: 'eu' },
      { version: '1.0.0', zone: 'eu' },
      { version: '1.0.0' },
    ])
    fail(registry, 'n1', 5)
    expect(returned(registry, { zone: 'eu' })).toBe('n2')
    expect(returned(registry, { zone: 'eu', minZoneInstances: 2 })).toBe('n2 n3')
    fail(registry, 'n2', 5)
    expect(returned(registry, { zone: 'eu' })).toBe('n3')
  })

  test('are preferred to an instance of weight 0, if the balance uses weights', () => {
    const registry = new TestRegistry()
    registry.add('s', [{ version: '1.0.0' }, { version: '1.0.0', weight: 0 }])
    fail(registry, 'n1', 5)
    expect(returned(registry, { balance: 'weighted' })).toBe('n1')
    expect(returned(registry, { balance: 'round-robin' })).toBe('n2')
  })

  test('leave neither a count nor a timer when they are removed', async () => {
    const three = registryWith(3)
    const old = three.index.get('s')!.entries[0]!
    fail(three, 'n1', 5)
    three.apply({ leaves: [old] })
    expect(three.calls).toMatchObject({ outliers: 0, size: 0 })
    three.apply({ joins: [old] })
    expect(returned(three)).toBe('n1 n2 n3')
    fail(three, 'n2', 5)
    three.calls.clear()
    expect(three.calls).toMatchObject({ outliers: 0, size: 0 })
    await three.clock.advance(2 * MAX_BACKOFF_MS)
    expect(three.clock.steps).toBe(0)
  })

  test('explain reports outliers and instances of weight 0', () => {
    const registry = new TestRegistry()
    registry.add('s', [
      { version: '1.0.0', zone: 'eu' },
      { version: '1.0.0', zone: 'eu' },
      { version: '1.0.0' },
      { version: '1.0.0', zone: 'eu', weight: 0 },
      { version: '0.9.0', zone: 'eu' },
    ])
    fail(registry, 'n1', 5)
    fail(registry, 'n5', 5)
    const queries = { ...REGISTRY_DEFAULTS, requirements: new Requirements('semver') }
    const explain = (options: LookupOptions): string[] => {
      const query = readQuery(queries, 's', undefined, options)
      const explanations = registry.explain(query)
      const returnedOnes = explanations.filter((each) => each.returned).map(({ node }) => node)
      expect(returned(registry, options)).toBe(returnedOnes.join(' '))
      return explanations.map(({ reason, text }) => `${reason}: ${text}`)
    }
    expect(explain({ zone: 'eu', balance: 'weighted' })).toEqual([
      'outlier: s 1.0.0 on name-of-n1 matches, but calls to it failed, so this process avoids it for a while',
      'returned: s 1.0.0 on name-of-n2 is returned in proportion to its weight',
      'zone: s 1.0.0 on name-of-n3 matches, but it is in no zone, and others are in eu',
      'weight: s 1.0.0 on name-of-n4 matches, but its weight is 0, and others have more',
      'older: s 0.9.0 on name-of-n5 matches, but 1.0.0 is newer',
    ])
    expect(explain({ balance: 'round-robin' }).map((line) => line.split(':')[0])).toEqual([
      'outlier',
      'returned',
      'returned',
      'returned',
      'older',
    ])
  })
})

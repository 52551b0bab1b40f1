import { describe, expect, test } from 'vitest'
import { httpHandler } from '../../../src/http/index.ts'
import type { LookupOptions, LookupResult, Registry } from '../../../src/index.ts'
import { cluster, simulate } from '../../../src/testing/index.ts'
import { senderTo } from '../../http/handler-fixture.ts'
import { finish, NEW, OLD, secondIsBroken, setUp } from '../balance/caller.ts'
import { TestRegistry } from '../test-registry.ts'

const KEYS = Array.from({ length: 200 }, (_, at) => `doc ${at}`)
const ROLLOUT = [OLD, OLD, OLD, NEW, NEW]
const HASH = { balance: 'hash' } as const
const OWNER = { balance: 'owner' } as const
const SHIFT = {
  kind: 'shift',
  service: 'Web',
  version: NEW,
  scope: 'node',
  reason: 'test',
  forMs: 60_000,
} as const

const idOf = (result: LookupResult) => (result.ok ? result.service.id : result.error)
const looked = (registry: Registry, options: LookupOptions) =>
  KEYS.map((key) => idOf(registry.lookup('Web', OLD, { ...options, key })))
const acquired = (registry: Registry, options: LookupOptions) =>
  KEYS.map((key) => {
    using pick = registry.acquire('Web', OLD, { ...options, key })
    return idOf(pick.result)
  })
const returnedOf = (explanations: ReturnType<Registry['explain']>) =>
  explanations.flatMap(({ returned, instance }) => (returned ? [instance?.id] : [])).join()
const explained = (registry: Registry, options: LookupOptions) =>
  KEYS.map((key) => returnedOf(registry.explain('Web', OLD, { ...options, key })))

describe.each([HASH, OWNER])('with $balance', (options) => {
  test.each([undefined, true, false])(
    'all versions share the keys in lookups and calls, with safeRollouts %s',
    async (safeRollouts) => {
      const { registry, registrations } = await setUp(ROLLOUT, { safeRollouts })
      registrations[0].update({ weight: 4 })
      const homes = looked(registry, options)
      expect(new Set(homes).size).toBe(5)
      expect(homes.filter((id) => id === registrations[0].instance.id).length / KEYS.length).toBeCloseTo(
        0.5,
        1,
      )
      expect(acquired(registry, options)).toEqual(homes)
      expect(looked(registry, { ...HASH, versions: 'all' })).toEqual(homes)
      expect(new Set(looked(registry, { ...options, versions: 'highest', balance: 'owner' })).size).toBe(2)
    },
  )

  test('a lever shift holds, and explain and why name the instance of each key', async () => {
    const { registry, registrations } = await setUp([OLD, OLD, NEW])
    expect(explained(registry, options)).toEqual(looked(registry, options))
    registry.levers.pull({ ...SHIFT, percent: 80 })
    const homes = looked(registry, options)
    expect(homes.filter((id) => id === registrations[2].instance.id).length / KEYS.length).toBeCloseTo(0.8, 1)
    expect(explained(registry, options)).toEqual(homes)
    expect(KEYS.map((key) => returnedOf(registry.why('Web', OLD, { ...options, key }).explanations))).toEqual(
      homes,
    )
  })

  test('explain says where the key goes, and counts no lookup', async () => {
    const { registry, registrations } = await setUp([OLD, OLD])
    for (const [at, handle] of registrations.entries()) handle.update({ address: `web:${at + 1}` })
    const { service } = registry.acquire('Web', OLD, { ...options, key: 'ann' })
    const before = registry.diagnostics()
    const all = registry.explain('Web', OLD, { ...options, key: 'ann' })
    expect(all.map(({ reason, text }) => `${reason}: ${text}`).sort()).toEqual([
      `key: Web 1.0.0 on a gets other keys: "ann" goes to 1.0.0 on a at ${service?.address}`,
      'returned: Web 1.0.0 on a is returned for the key "ann"',
    ])
    expect(registry.diagnostics()).toEqual(before)
    expect(registry.explain('Web', OLD, options).map(({ returned }) => returned)).toEqual([true, true])
  })
})

describe('hash', () => {
  test.each([{ minShare: 0 }, { minShare: 0.4 }, { versions: 'highest' }] as const)(
    'follows %j',
    async (given) => {
      const { registry } = await setUp(ROLLOUT)
      looked(registry, HASH)
      expect(new Set(looked(registry, { ...HASH, ...given })).size).toBe(2)
    },
  )

  test('leaves a failing version, in calls, lookups and explain', async () => {
    const { registry, registrations, call } = await setUp([OLD, NEW])
    const failures = KEYS.reduce((sum, key) => sum + call(1, secondIsBroken, key)[1]!, 0)
    expect(failures).toBe(5)
    for (const homesOf of [looked, explained, acquired])
      expect(new Set(homesOf(registry, HASH))).toEqual(new Set([registrations[0].instance.id]))
  })

  test.each([
    [undefined, 0, 0.1],
    ['all', 0.4, 0.6],
  ] as const)(
    'with versions %s, a lower version that answers only 404 keeps %d to %d of the keys',
    async (versions, least, most) => {
      const { registry, registrations, clock } = await setUp([OLD, NEW])
      const { id } = registrations[0].instance
      looked(registry, HASH)
      for (const key of KEYS) {
        const pick = registry.acquire('Web', OLD, { ...HASH, versions, key })
        finish(pick, pick.service?.id === id ? 'rejected' : 'ok')
        await clock.advance(50)
      }
      const share = looked(registry, HASH).filter((home) => home === id).length / KEYS.length
      expect(share).toBeGreaterThanOrEqual(least)
      expect(share).toBeLessThanOrEqual(most)
    },
  )

  test('explain follows a key that has moved alone', async () => {
    const { registry, call } = await setUp([OLD, OLD, OLD])
    const [usual] = looked(registry, HASH)
    const home = call(1, () => 'ok', KEYS[0]).indexOf(1)
    call(10, (at) => (at === home ? 'error' : 'ok'), KEYS[0])
    expect(looked(registry, HASH)[0]).not.toBe(usual)
    expect(explained(registry, HASH)).toEqual(looked(registry, HASH))
  })
})

describe('owner', () => {
  test.each([
    ['all calls', 1],
    ['a third of its calls', 3],
  ])('keeps the keys of an instance that fails %s, also in a retry', async (_, every) => {
    const { registry, registrations, clock } = await setUp(ROLLOUT)
    const homes = looked(registry, OWNER)
    const broken = registrations[0].instance
    let count = 0
    for (let round = 0; round < 10; round++) {
      for (const [at, key] of KEYS.entries()) {
        const pick = registry.acquire('Web', OLD, { ...OWNER, key }, [broken])
        expect(pick.service?.id).toBe(homes[at])
        finish(pick, homes[at] === broken.id && ++count % every === 0 ? 'error' : 'ok')
      }
      await clock.advance(50)
    }
    expect(looked(registry, HASH)).not.toEqual(homes)
    expect([looked(registry, OWNER), explained(registry, OWNER)]).toEqual([homes, homes])
    expect(registry.explain('Web', OLD, OWNER).map(({ text }) => text.replace(/.* on a /, ''))).toEqual(
      Array(5).fill('is returned for the keys that it owns'),
    )
  })

  test('with the highest version only, calls agree with lookups', async () => {
    const { registry } = await setUp(ROLLOUT)
    const options = { ...OWNER, versions: 'highest' } as const
    expect(acquired(registry, options)).toEqual(looked(registry, options))
  })

  test('all nodes agree, also on a suspected node and over HTTP, and one of them owns each key', () =>
    simulate({ seed: 1 }, async (net) => {
      const nodes = await cluster(4, { net, logger: false })
      for (const [at, { registry }] of nodes.entries())
        registry.register({ name: 'Web', version: ROLLOUT[at] })
      await net.run(3_000)
      const [a, b, , d] = nodes
      const homes = looked(a.registry, OWNER)
      for (const { registry, id } of nodes) {
        expect(looked(registry, OWNER)).toEqual(homes)
        expect(KEYS.map((key) => registry.owns('Web', OLD, { key }))).toEqual(
          homes.map((home) => home.startsWith(`${id}/`)),
        )
      }
      d.stall(60_000)
      await net.until('a suspects d', 30_000, () => a.events('node_suspected').length > 0)
      expect(looked(a.registry, HASH)).not.toEqual(homes)
      expect([looked(a.registry, OWNER), explained(a.registry, OWNER)]).toEqual([homes, homes])
      const send = senderTo(httpHandler(b.registry, { allowAnyone: true, clock: b.clock }))
      for (const [at, key] of KEYS.slice(0, 20).entries()) {
        const { json } = await send(`GET /v1/lookup/Web?balance=owner&key=${encodeURIComponent(key)}`)
        expect(idOf(json as LookupResult)).toBe(homes[at])
      }
    }))

  test('a key whose owner has a loopback address on another host is a miss, and does not move', () => {
    const registry = new TestRegistry()
    registry.add(
      'Web',
      ['127.0.0.1:80', 'web:80'].map((address) => ({ version: OLD, address })),
    )
    const selector = registry.pool.select('Web', OLD, OWNER)
    const homes = () => KEYS.map((key) => idOf(selector.next(key)))
    const before = homes()
    registry.index.place('n1', true)
    expect(homes()).toEqual(before.map((id) => (id.startsWith('n1/') ? 'noinstance' : id)))
    const key = KEYS[homes().indexOf('noinstance')]
    expect(
      registry
        .explain({ ...selector.query, key })
        .map(({ reason }) => reason)
        .sort(),
    ).toEqual(['key', 'loopback'])

    const held = KEYS[homes().findIndex((id) => id !== 'noinstance')]
    const instance = before.find((id) => id.startsWith('n1/'))
    Object.assign(registry.index, { claimsOf: () => [{ service: 'Web', node: 'n1', instance, since: 1 }] })
    expect(idOf(selector.next(held))).toBe('noinstance')
    expect(registry.explain({ ...selector.query, key: held }).filter(({ returned }) => returned)).toEqual([])
  })

  test('returns no stale instance, whatever the default of the registry is', async () => {
    const { registry, registrations } = await setUp([OLD], { stale: 'keep-last' })
    registrations[0].update({ state: 'unready' })
    expect([HASH, OWNER].map((options) => registry.lookup('Web', OLD, { ...options, key: 'k' }).ok)).toEqual([
      true,
      false,
    ])
  })

  test.each([
    [{ zone: 'north' }, 'zone is "north": must be left out'],
    [{ minShare: 0 }, 'minShare is 0: must be left out'],
    [{ stale: 'keep-last' }, 'stale is "keep-last": must be left out'],
    [{ key: undefined }, "because the balance is 'owner'"],
    [{ key: '' }, "because the balance is 'owner'"],
  ] as const)('refuses %j', async (given, text) => {
    const { registry } = await setUp([OLD])
    const options = { ...OWNER, key: 'k', ...given } as { key: string }
    looked(registry, OWNER)
    const refusal = expect.objectContaining({
      code: 'ROLLCALL_INVALID_ARGUMENT',
      message: expect.stringContaining(text) as string,
    }) as Error
    expect(() => registry.lookup('Web', OLD, options)).toThrow(refusal)
    expect(() => registry.owns('Web', OLD, options)).toThrow(refusal)
  })

  test('owns follows the filters, refuses another balance, and is false in a drain and after close', async () => {
    const { registry, registrations } = await setUp([OLD])
    const owns = (options: LookupOptions = {}, requirement = OLD) =>
      registry.owns('Web', requirement, { ...options, key: 'k' })
    expect([owns(), owns(OWNER), owns({ metadata: { at: 1 } }), owns({}, '2.0.0')]).toEqual([
      true,
      true,
      false,
      false,
    ])
    expect(() => owns(HASH)).toThrow("must be 'owner' or left out")
    registrations[0].update({ state: 'draining' })
    expect([owns(), owns({ state: 'any' })]).toEqual([false, true])
    const closing = registry.close()
    expect(owns({ state: 'any' })).toBe(false)
    await closing
  })
})

import { describe, expect, test } from 'vitest'
import type { Authorize, Instance } from '../../../src/registry/api/types.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { nextUncaught } from '../../tracker/uncaught.ts'
import { onSeeds } from '../scenario.ts'

type Pair = readonly [SimNode, SimNode]

/** Two nodes. Only `a` uses the option `authorize`. */
async function pair(
  authorize: Authorize,
  scenario: (net: SimulatedNetwork, ...nodes: Pair) => Promise<void>,
): Promise<void> {
  await simulate({ seed: 1 }, async (net) => {
    const [a, b] = (await cluster(2, { net, each: (at) => (at === 0 ? { authorize } : {}) })) as [
      SimNode,
      SimNode,
    ]
    await scenario(net, a, b)
  })
}

/** Enough for a broadcast. */
const TOLD_MS = 2_000

/** The service events of a node, as text. */
const changes = (node: SimNode): string[] =>
  node.events().flatMap(({ name, payload: [event] }) => {
    if (!name.startsWith('service_')) return []
    const { instance, reason, code } = event as {
      instance?: { name: string; version: string }
      reason?: string
      code?: string
    }
    const what = instance === undefined ? code : `${instance.name} ${instance.version}`
    return [[name.slice('service_'.length), what, reason].filter((part) => part !== undefined).join(' ')]
  })

const noMail: Authorize = (_, { name }) => name !== 'Mail'

describe('a refused service', () => {
  test('is hidden from lookups, lists, watches and instance events, but reported once, counted and explained', async () => {
    await pair(noMail, async (net, a, b) => {
      const { registry } = a
      const watched: Instance[] = []
      registry.watch('Mail').subscribe(({ instances }) => watched.push(...instances))
      b.registry.register({ name: 'Mail', version: '1.0.0' })
      b.registry.register({ name: 'Web', version: '1.0.0' })
      await net.run(TOLD_MS)
      expect(registry.lookup('Mail')).toMatchObject({ ok: false, error: 'noservice' })
      expect(registry.lookupAll('Mail', undefined, { state: 'any' })).toEqual([])
      expect(registry.services().map(({ name }) => name)).toEqual(['Web'])
      expect(watched).toEqual([])
      expect(changes(a)).toEqual(['rejected ROLLCALL_SERVICE_UNAUTHORIZED', 'up Web 1.0.0'])
      expect(a.events('service_rejected')[0]?.payload[0]).toEqual({
        node: b.id,
        name: 'Mail',
        code: 'ROLLCALL_SERVICE_UNAUTHORIZED',
        message: 'b published "Mail", which is not authorized: the option authorize refuses it',
      })
      expect(registry.diagnostics().services).toMatchObject({ rejected: 0, unauthorized: 1 })
      expect(registry.explain('Mail')).toMatchObject([
        { instance: { version: '1.0.0' }, node: b.id, returned: false, reason: 'unauthorized' },
      ])
    })
  })

  test('appears when a later write is authorized, and disappears when one is refused', async () => {
    await pair(
      (_, { weight }) => weight !== 7,
      async (net, a, b) => {
        const mail = b.registry.register({ name: 'Mail', version: '1.0.0', weight: 7 })
        await net.run(TOLD_MS)
        for (const weight of [1, 2, 7, 7, 3]) {
          mail.update({ weight, reason: `${net.clock.now()}` })
          await net.run(TOLD_MS)
        }
        mail.unregister()
        await net.run(TOLD_MS)
        const [refused, up] = ['rejected ROLLCALL_SERVICE_UNAUTHORIZED', 'up Mail 1.0.0']
        expect(changes(a)).toEqual([
          ...[refused, up, 'changed Mail 1.0.0'],
          ...[refused, 'down Mail 1.0.0 unauthorized', refused],
          ...[up, 'down Mail 1.0.0 unregistered'],
        ])
      },
    )
  })

  test('is reported only once, although its node falls silent and comes back', async () => {
    const asked: string[] = []
    const authorize: Authorize = (_, { name }) => asked.push(name) > 0 && name !== 'Mail'
    await pair(authorize, async (net, a, b) => {
      b.registry.register({ name: 'Mail', version: '1.0.0' })
      b.registry.register({ name: 'Web', version: '1.0.0' })
      await net.run(TOLD_MS)
      net.partition(a, b)
      await net.until('b is down', 60_000, () => a.registry.services().length === 0)
      net.heal()
      await net.until('b is back', 60_000, () => a.registry.services().length === 1)
      expect(asked).toEqual(['Mail', 'Web'])
      expect(a.events('service_rejected')).toHaveLength(1)
      expect(changes(a).slice(1)).toEqual(['up Web 1.0.0', 'down Web 1.0.0 silent', 'up Web 1.0.0'])
    })
  })
})

test('authorize is called once for each write of other nodes, with their names, and never for own services', async () => {
  const asked: unknown[] = []
  const authorize: Authorize = (node, { name, weight, nodeName }) =>
    asked.push([node.name, node.id, nodeName, name, weight]) > 0
  await pair(authorize, async (net, a, b) => {
    a.registry.register({ name: 'Own', version: '1.0.0' })
    const mail = b.registry.register({ name: 'Mail', version: '1.0.0' })
    await net.run(TOLD_MS)
    mail.update({ weight: 2 })
    await net.run(TOLD_MS)
    for (let n = 0; n < 5; n++) a.registry.lookup('Mail')
    expect(asked).toEqual([
      ['b', b.id, 'b', 'Mail', 1],
      ['b', b.id, 'b', 'Mail', 2],
    ])
  })
})

test('authorize gets the name of a node even if all its services arrive in one snapshot', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const [b] = (await cluster(1, { net, names: ['b'] })) as [SimNode]
    for (let n = 0; n < 300; n++) b.registry.register({ name: `s${n % 7}`, version: '1.0.0' })
    const authorize: Authorize = ({ name }, instance) =>
      name === 'b' && (instance.name !== 's3' || { zone: 'x' })
    const [a] = (await cluster(1, { net, names: ['a'], seeds: 0, authorize })) as [SimNode]
    a.transport.learn(b.id, [b.address])
    await net.until('a sees b', 20_000, () => a.registry.services().length === 300)
    expect(new Set(a.registry.services('s3').map(({ zone }) => zone))).toEqual(new Set(['x']))
    expect(new Set(a.registry.services('s4').map(({ zone }) => zone))).toEqual(new Set([undefined]))
  })
})

test('the zone that authorize returns replaces the zone that the owner set', async () => {
  let zone: string | undefined = 'east'
  await pair(
    () => ({ zone }),
    async (net, a, b) => {
      b.registry.register({ name: 'Mail', version: '1.0.0', zone: 'west' })
      a.registry.register({ name: 'Mail', version: '1.0.0', zone: 'west' })
      await net.run(TOLD_MS)
      const found = (wanted: string) => {
        const result = a.registry.lookup('Mail', undefined, { zone: wanted })
        return result.ok ? result.service.nodeName : result.error
      }
      expect([found('west'), found('west'), found('east'), found('east')]).toEqual(['a', 'a', 'b', 'b'])
      a.forgetEvents()
      a.registry.reauthorize()
      expect(changes(a)).toEqual([])
      zone = undefined
      a.registry.reauthorize()
      const [changed] = a.events('service_changed')
      expect(changed?.payload[0]).toMatchObject({ instance: { zone: undefined }, previous: { zone: 'east' } })
      expect(a.events()).toHaveLength(1)
    },
  )
})

test.each([
  ['throws', () => JSON.parse('{') as boolean, 'JSON'],
  ['returns nothing', () => undefined as unknown as boolean, 'must be true, false or { zone }'],
  ['returns a promise', () => Promise.resolve(true) as unknown as boolean, 'must be true, false or { zone }'],
  ['returns a wrong zone', () => ({ zone: 7 as unknown as string }), 'must be true, false or { zone }'],
])('if authorize %s, the service is refused and the error is uncaught', async (_, authorize, message) => {
  await pair(authorize, async (net, a, b) => {
    b.registry.register({ name: 'Mail', version: '1.0.0' })
    const error = nextUncaught()
    await net.run(TOLD_MS)
    expect(String(await error)).toContain(message)
    expect(a.registry.services()).toEqual([])
    expect(a.registry.diagnostics().services.unauthorized).toBe(1)
  })
})

describe('reauthorize', () => {
  test('brings instances down and up, and a lookup inside a listener agrees with the event', async () => {
    let banned = 'Mail'
    await pair(
      (_, { name }) => name !== banned,
      async (net, a, b) => {
        const { registry } = a
        for (const name of ['Mail', 'Web']) b.registry.register({ name, version: '1.0.0' })
        await net.run(TOLD_MS)
        const found: boolean[] = []
        registry.on('service_up', ({ instance }) => found.push(registry.lookup(instance.name).ok))
        registry.on('service_down', ({ instance }) => found.push(registry.lookup(instance.name).ok))
        const waiting = registry.waitFor('Mail')
        a.forgetEvents()
        banned = 'Web'
        registry.reauthorize()
        expect(changes(a)).toEqual([
          'up Mail 1.0.0',
          'rejected ROLLCALL_SERVICE_UNAUTHORIZED',
          'down Web 1.0.0 unauthorized',
        ])
        expect(found).toEqual([true, false])
        expect(await waiting).toMatchObject({ name: 'Mail' })
        a.forgetEvents()
        registry.reauthorize()
        expect(changes(a)).toEqual([])
      },
    )
  })

  test('does not report the services of a node twice when a listener of node_up calls it', async () => {
    await pair(
      () => true,
      async (net, a, b) => {
        b.registry.register({ name: 'Mail', version: '1.0.0' })
        await net.run(TOLD_MS)
        a.tracker.on('node_up', () => a.registry.reauthorize())
        net.partition(a, b)
        await net.until('b is down', 60_000, () => a.registry.services().length === 0)
        net.heal()
        await net.until('b is back', 60_000, () => a.registry.services().length === 1)
        expect(changes(a)).toEqual(['up Mail 1.0.0', 'down Mail 1.0.0 silent', 'up Mail 1.0.0'])
      },
    )
  })

  test('waits for the other events of the current change when a listener calls it', async () => {
    let isOpen = true
    await pair(
      () => isOpen,
      async (net, a, b) => {
        a.registry.once('service_up', () => {
          isOpen = false
          a.registry.reauthorize()
        })
        for (const name of ['Mail', 'Web']) b.registry.register({ name, version: '1.0.0' })
        await net.run(TOLD_MS)
        const refused = 'rejected ROLLCALL_SERVICE_UNAUTHORIZED'
        expect(changes(a)).toEqual([
          ...['up Mail 1.0.0', 'up Web 1.0.0'],
          ...[refused, 'down Mail 1.0.0 unauthorized', refused, 'down Web 1.0.0 unauthorized'],
        ])
      },
    )
  })

  test('waits for unfreeze while the registry is frozen', async () => {
    let isOpen = true
    await pair(
      () => isOpen,
      async (net, a, b) => {
        b.registry.register({ name: 'Mail', version: '1.0.0' })
        await net.run(TOLD_MS)
        a.registry.freeze()
        isOpen = false
        a.registry.reauthorize()
        expect(a.registry.lookup('Mail').ok).toBe(true)
        a.registry.unfreeze()
        expect(a.registry.lookup('Mail').ok).toBe(false)
        expect(changes(a).at(-1)).toBe('down Mail 1.0.0 unauthorized')
      },
    )
  })

  test('removes stale instances that are no longer authorized', async () => {
    let isOpen = true
    await pair(
      () => isOpen,
      async (net, a, b) => {
        b.registry.register({ name: 'Mail', version: '1.0.0' })
        await net.run(TOLD_MS)
        net.partition(a, b)
        await net.until('b is down', 60_000, () => a.registry.services().length === 0)
        const selector = a.registry.select('Mail', undefined, { stale: 'keep-last' })
        expect(selector.next()).toMatchObject({ ok: true, stale: true })
        a.registry.reauthorize()
        expect(selector.next()).toMatchObject({ ok: true, stale: true })
        isOpen = false
        a.registry.reauthorize()
        expect(selector.next().ok).toBe(false)
      },
    )
  })
})

describe('reload', () => {
  test('adds the option authorize to a registry that was created without it, and can replace it', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, b] = (await cluster(2, { net })) as [SimNode, SimNode]
      const { registry } = a
      registry.register({ name: 'Mail', version: '2.0.0' })
      const mail = b.registry.register({ name: 'Mail', version: '1.0.0' })
      b.registry.register({ name: 'Web', version: '1.0.0' })
      await net.run(TOLD_MS)
      a.forgetEvents()
      registry.reload({ authorize: noMail })
      const refused = 'rejected ROLLCALL_SERVICE_UNAUTHORIZED'
      expect(changes(a)).toEqual([refused, 'down Mail 1.0.0 unauthorized'])
      expect(registry.services().map(({ name, version }) => `${name} ${version}`)).toEqual([
        'Mail 2.0.0',
        'Web 1.0.0',
      ])
      mail.update({ weight: 2 })
      await net.run(TOLD_MS)
      a.forgetEvents()
      registry.reload({ authorize: (_, { name }) => name === 'Mail' })
      expect(changes(a)).toEqual(['up Mail 1.0.0', refused, 'down Web 1.0.0 unauthorized'])
      a.forgetEvents()
      registry.reload({ authorize: () => true })
      registry.reload({})
      expect(changes(a)).toEqual(['up Web 1.0.0'])
    })
  })

  test('changes nothing if the transport cannot change secret and allow', async () => {
    await pair(noMail, async (net, a, b) => {
      b.registry.register({ name: 'Mail', version: '1.0.0' })
      await net.run(TOLD_MS)
      for (const access of [{ allow: [b.id] }, { secret: 'a secret of some length' }]) {
        expect(() => a.registry.reload({ ...access, authorize: () => true })).toThrow(
          expect.objectContaining({ code: 'ROLLCALL_INVALID_OPTION' }) as Error,
        )
      }
      expect(a.registry.lookup('Mail').ok).toBe(false)
    })
  })
})

test('with random writes, rules, freezes and splits, up and down events alternate, and the result obeys the rule', async () => {
  await onSeeds(60, {}, async (net) => {
    let banned = 0
    const authorize: Authorize = (_, { weight }) => weight !== banned && (weight !== 3 || { zone: 'three' })
    const hasRules = net.random.next() < 0.5
    const [a, b] = (await cluster(2, { net, each: (at) => (at === 0 && hasRules ? { authorize } : {}) })) as [
      SimNode,
      SimNode,
    ]
    const shown = new Map<string, number>()
    a.registry.on('service_up', ({ instance: { id, weight } }) => {
      expect(shown.has(id)).toBe(false)
      shown.set(id, weight)
    })
    a.registry.on('service_changed', ({ instance: { id, weight }, previous }) => {
      expect(shown.get(id)).toBe(previous.weight)
      shown.set(id, weight)
    })
    a.registry.on('service_down', ({ instance: { id, weight } }) => {
      expect(shown.get(id)).toBe(weight)
      shown.delete(id)
    })
    const pick = (below: number): number => Math.floor(net.random.next() * below)
    const steps = [
      () => void b.registry.register({ name: `s${pick(3)}`, version: '1.0.0', weight: pick(5) }),
      () =>
        b.registry
          .registrations()
          .at(pick(5))
          ?.update({ weight: pick(5) }),
      () => b.registry.registrations().at(pick(5))?.unregister(),
      () => {
        banned = pick(5)
        a.registry.reauthorize()
      },
      () => a.registry.reload({ authorize: (...asked) => authorize(...asked) }),
      () => a.registry.freeze(),
      () => a.registry.unfreeze(),
      () => net.partition(a, b),
      () => net.heal(),
    ]
    for (let step = 0; step < 60; step++) {
      steps[pick(steps.length)]?.()
      await net.run(pick(2) * pick(20_000))
    }
    net.heal()
    a.registry.unfreeze()
    a.registry.reload({ authorize })
    const wanted = () =>
      b.registry
        .services()
        .filter(({ weight }) => weight !== banned)
        .map(({ id, weight }) => `${id} ${weight}`)
    const seen = () => a.registry.services().map(({ id, weight }) => `${id} ${weight}`)
    await net.until('a shows what it must', 120_000, () => seen().sort().join() === wanted().sort().join())
    expect([...shown].map(([id, weight]) => `${id} ${weight}`).sort()).toEqual(seen().sort())
    for (const { weight, zone } of a.registry.services())
      expect(zone).toBe(weight === 3 ? 'three' : undefined)
  })
})

test('`previous` of service_changed shows what readers saw, and not what the owner wrote', async () => {
  await pair(
    () => ({ zone: 'east' }),
    async (net, a, b) => {
      const handle = b.registry.register({ name: 's', version: '1.0.0', zone: 'west' })
      await net.run(TOLD_MS)
      handle.update({ zone: 'east', weight: 2 })
      await net.run(TOLD_MS)
      const [changed] = a.events('service_changed')
      expect(changed?.payload[0]).toMatchObject({ previous: { zone: 'east' }, instance: { zone: 'east' } })
    },
  )
})

import { describe, expect, test } from 'vitest'
import type { LeverSpec } from '../../../../src/registry/api/levers.ts'
import type { Snapshot } from '../../../../src/registry/api/watches.ts'
import type { SimNode } from '../../../../src/testing/index.ts'
import { Monitor } from '../../../../src/tracker/monitors/monitor.ts'
import {
  endings,
  leverIds,
  MINUTE_MS,
  pull,
  readyVersions,
  TOLD_MS,
  withCluster,
  withNode,
} from './lever-cluster.ts'
import type { ShortSpec } from './lever-cluster.ts'

const billing = (version: string) => ({ name: 'Billing', version })
const BAD_VERSION = { kind: 'out-of-service', service: 'Billing', version: '2.0.0' } as const
const BY_HAND = {
  kind: 'add-instance',
  service: 'Billing',
  version: '3.0.0',
  address: '10.0.0.9:80',
} as const
const KEEP_LAST = { stale: 'keep-last' } as const

const states = ({ registry }: SimNode): string[] => registry.services('Billing').map(({ state }) => state)

describe.each(['released', 'expired'] as const)('a lever acts on other nodes until it is %s', (reason) => {
  test.each<[ShortSpec, string[]]>([
    [{ kind: 'freeze' }, ['1.0.0']],
    [BAD_VERSION, ['1.0.0']],
    [BY_HAND, ['3.0.0', '2.0.0', '1.0.0']],
  ])('%j, for every kind of reader', async (spec, during) => {
    await withCluster(async ({ net, admin, owner, caller }) => {
      const { registry } = caller
      const selector = registry.select('Billing')
      let snapshot: Snapshot | undefined
      registry.watch('Billing').subscribe((next) => (snapshot = next))
      const expectVersions = (versions: readonly string[]): void => {
        const explained = registry.explain('Billing', undefined, { versions: 'all' })
        expect(readyVersions(caller)).toEqual(versions)
        expect(snapshot?.instances.map(({ version }) => version)).toEqual(versions)
        expect(explained.flatMap(({ returned, instance }) => (returned ? [instance?.version] : []))).toEqual(
          versions,
        )
        for (const result of [selector.next(), registry.lookup('Billing')])
          expect(result).toMatchObject({ service: { version: versions[0] } })
      }
      owner.registry.register(billing('1.0.0'))
      await net.run(TOLD_MS)
      expectVersions(['1.0.0'])
      const id = pull(admin, spec)
      await net.run(TOLD_MS)
      owner.registry.register(billing('2.0.0'))
      await net.run(TOLD_MS)
      expectVersions(during)
      if (reason === 'released') admin.registry.levers.release(id)
      await net.run(reason === 'released' ? TOLD_MS : MINUTE_MS)
      expectVersions(['2.0.0', '1.0.0'])
      expect(endings(caller)).toEqual([reason])
      expect(registry.services()).toEqual(owner.registry.services())
      expect(registry.services().filter((instance) => 'levers' in instance)).toEqual([])
    })
  })
})

describe('out-of-service', () => {
  test('hits the instances that match all fields', async () => {
    await withCluster(async ({ net, admin, owner, caller }) => {
      const { instance } = owner.registry.register(billing('1.0.0'))
      owner.registry.register(billing('2.0.0+build.5'))
      caller.registry.register(billing('3.0.0'))
      owner.registry.register({ name: 'Mail', version: '2.0.0' })
      await net.run(TOLD_MS)
      const hit = (target: object): string[] => {
        const id = pull(admin, { kind: 'out-of-service', ...target })
        const unready = admin.registry.services().filter(({ state }) => state === 'unready')
        admin.registry.levers.release(id)
        return unready.map(({ name, version }) => `${name} ${version[0]}`)
      }
      expect(hit({ instance: instance.id })).toEqual(['Billing 1'])
      expect(hit({ service: 'Billing', version: '2.0.0' })).toEqual(['Billing 2'])
      expect(hit({ node: 'owner' })).toEqual(['Billing 2', 'Billing 1', 'Mail 2'])
      expect(hit({ node: owner.id, service: 'Mail' })).toEqual(['Mail 2'])
      expect(hit({ service: 'Billing' })).toEqual(['Billing 3', 'Billing 2', 'Billing 1'])
    })
  })

  test('is explained, outlasts a change by the owner, and shows a drain', async () => {
    await withNode((node) => {
      const { registry } = node
      const handle = registry.register(billing('2.0.0'))
      const id = pull(node, BAD_VERSION)
      handle.update({ weight: 5 })
      expect(registry.explain('Billing')).toMatchObject([
        {
          reason: 'out-of-service',
          instance: { weight: 5, state: 'unready', reason: 'out-of-service' },
          text: `Billing 2.0.0 on admin is out of service. The lever ${id} overrides its state (incident 7)`,
        },
      ])
      void handle.drain()
      expect(states(node)).toEqual(['draining'])
    })
  })

  test('keep-last does not return the instance, not even from a silent node', async () => {
    await withCluster(async ({ net, admin, owner, caller }) => {
      const lookup = (): boolean => caller.registry.lookup('Billing', undefined, KEEP_LAST).ok
      owner.registry.register(billing('2.0.0'))
      await net.run(TOLD_MS)
      const first = pull(admin, BAD_VERSION)
      await net.run(TOLD_MS)
      expect(lookup()).toBe(false)
      admin.registry.levers.release(first)
      net.isolate(owner)
      await net.until('the owner is down', MINUTE_MS, () => states(caller).length === 0)
      expect(lookup()).toBe(true)
      const second = pull(admin, BAD_VERSION)
      await net.run(TOLD_MS)
      expect(lookup()).toBe(false)
      admin.registry.levers.release(second)
      await net.run(TOLD_MS)
      expect(lookup()).toBe(true)
    })
  })

  test('works together with authorize, which sees what the owner wrote', async () => {
    await withCluster(async ({ net, admin, owner, caller }) => {
      owner.registry.register(billing('2.0.0'))
      const ids = [pull(admin, BAD_VERSION), pull(admin, BY_HAND)]
      await net.run(TOLD_MS)
      caller.registry.reload({ authorize: (_, { state }) => state === 'ready' && { zone: 'edge' } })
      expect(caller.registry.services()).toMatchObject([
        { version: '3.0.0' },
        { zone: 'edge', state: 'unready' },
      ])
      for (const id of ids) admin.registry.levers.release(id)
      await net.run(TOLD_MS)
      expect(caller.registry.services()).toMatchObject([{ zone: 'edge', state: 'ready' }])
    })
  })

  test('acts on a snapshot that is large enough to be prepared in parts', async () => {
    await withCluster(async ({ net, admin, owner, caller }) => {
      pull(admin, { kind: 'out-of-service', node: 'owner', forMs: 10 * MINUTE_MS })
      await net.run(TOLD_MS)
      await owner.restart()
      for (let at = 0; at < 1_200; at++) owner.registry.register({ name: `S${at}`, version: '1.0.0' })
      await net.until('all have arrived', MINUTE_MS, () => caller.registry.services().length === 1_200, 500)
      expect(new Set(caller.registry.services().map(({ state }) => state))).toEqual(new Set(['unready']))
    })
  })

  test('a peer cannot mark its own instance', async () => {
    await withCluster(async ({ net, owner, caller }) => {
      using monitor = new Monitor()
      const levers = [{ id: '0000000a', kind: 'shift', reason: '', shift: { of: 'version', percent: 100 } }]
      owner.tracker.track(monitor, '$service', 'Billing', { version: '1.0.0', levers })
      await net.run(TOLD_MS)
      expect(caller.registry.lookupAll('Billing').map((instance) => instance.levers)).toEqual([undefined])
    })
  })
})

test('an added instance has one id on all nodes, wakes waitFor, and outlives a cut-off administrator', async () => {
  await withCluster(async ({ net, admin, caller }) => {
    const waiting = caller.registry.waitFor('Billing')
    const id = pull(admin, { ...BY_HAND, zone: 'a', forMs: 2 * MINUTE_MS })
    const instance = await net.settle(waiting)
    expect(instance).toMatchObject({ node: `lever:${id}`, address: '10.0.0.9:80', zone: 'a', state: 'ready' })
    expect(admin.registry.services()).toEqual([instance])
    net.isolate(admin)
    await net.run(MINUTE_MS)
    expect(caller.registry.explain('Billing')[0]?.text).toContain(`The lever ${id} has added it`)
    await net.run(MINUTE_MS + TOLD_MS)
    expect(caller.registry.lookup('Billing')).toMatchObject({ error: 'noservice' })
    expect([caller.events('service_up').length, caller.events('service_down').length]).toEqual([1, 1])
  })
})

describe('freeze', () => {
  test('other levers begin and end during it', async () => {
    await withCluster(async ({ net, admin, owner, caller }) => {
      owner.registry.register(billing('2.0.0'))
      await net.run(TOLD_MS)
      const id = pull(admin, { kind: 'freeze' })
      await net.run(TOLD_MS)
      owner.crash()
      pull(admin, { ...BAD_VERSION, forMs: 10_000 })
      await net.run(TOLD_MS)
      expect(states(caller)).toEqual(['unready'])
      await net.run(10_000)
      expect(states(caller)).toEqual(['ready'])
      expect(caller.registry.explain('Billing')[0]?.text).toContain(
        `The lever ${id} has frozen this state (incident 7)`,
      )
      await net.run(MINUTE_MS)
      expect(states(caller)).toEqual([])
    })
  })

  test('it lasts while a lever or the program wants it', async () => {
    await withNode((node) => {
      const { registry } = node
      const ids = [pull(node, { kind: 'freeze' }), pull(node, { kind: 'freeze' })]
      registry.unfreeze()
      registry.freeze()
      for (const id of ids) registry.levers.release(id)
      expect(registry.frozen).toBe(true)
      pull(node, { kind: 'freeze' })
      registry.unfreeze()
      expect([registry.frozen, node.events('degraded').length, node.events('restored')]).toEqual([
        true,
        1,
        [],
      ])
    })
  })
})

describe('ignore-probe', () => {
  const probe = (check: () => boolean) => ({ check, periodMs: 1_000, rise: 1, fall: 2 })

  test('the probe runs and does not count, until the lever ends', async () => {
    await withCluster(async ({ net, admin, owner, caller }) => {
      let isPassing = true
      let runs = 0
      const health = { readiness: probe(() => ++runs > 0 && isPassing), maxRecoveryDelayMs: 0 }
      owner.registry.register(billing('1.0.0'), { health })
      owner.registry.register(
        { name: 'Mail', version: '1.0.0' },
        { health: { readiness: probe(() => isPassing) } },
      )
      await net.run(TOLD_MS)
      isPassing = false
      pull(admin, { kind: 'ignore-probe', service: 'Billing', probe: 'liveness' })
      await net.run(3 * TOLD_MS)
      expect(states(caller)).toEqual(['unready'])
      const id = pull(admin, { kind: 'ignore-probe', service: 'Billing', probe: 'readiness' })
      runs = 0
      await net.run(5 * TOLD_MS)
      expect(caller.registry.services().map(({ state }) => state)).toEqual(['ready', 'unready'])
      expect(runs).toBeGreaterThan(5)
      expect(caller.registry.explain('Billing')[0]?.text).toContain(`The lever ${id} ignores failing probes`)
      await net.run(MINUTE_MS)
      expect(caller.registry.services('Billing')).toMatchObject([
        { state: 'unready', reason: 'probe-failed' },
      ])
    })
  })

  test('without a name it covers all probes, also of a later registration; a failing liveness probe counts at its end', async () => {
    await withNode(async (node) => {
      const failing = probe(() => false)
      const id = pull(node, { kind: 'ignore-probe', service: 'Billing', scope: 'node' })
      const health = {
        startup: failing,
        liveness: failing,
        readiness: failing,
        capabilities: { write: failing },
      }
      node.registry.register(billing('1.0.0'), { health })
      expect(states(node)).toEqual(['starting'])
      await node.net.run(10_000)
      expect(node.registry.lookup('Billing', undefined, { capability: 'write' }).ok).toBe(true)
      const probes: string[] = []
      node.registry.on('service_unhealthy', ({ run }) => probes.push(run.probe))
      node.registry.levers.release(id)
      expect([states(node), probes]).toEqual([[], ['liveness']])
    })
  })
})

describe('pull', () => {
  const TERMS = { reason: 'why', forMs: 1_000 }

  test.each<[unknown, string]>([
    [undefined, 'must be an object'],
    [{ ...TERMS, kind: 'constructor' }, 'must be one of freeze, ignore-probe'],
    [{ kind: 'freeze', forMs: 1 }, 'reason is undefined'],
    [{ kind: 'freeze', reason: 'why' }, 'forMs is undefined'],
    [{ ...TERMS, kind: 'freeze', forMs: Infinity }, 'from 1 to 86400000'],
    [{ ...TERMS, kind: 'freeze', scope: 'all' }, 'must be cluster or node'],
    [{ ...TERMS, kind: 'out-of-service' }, 'needs service, instance or node'],
    [{ ...TERMS, kind: 'out-of-service', instance: 'billing-1' }, 'must be the id of an instance'],
    [{ ...TERMS, ...BAD_VERSION, service: undefined, node: 'a' }, 'version needs service'],
    [{ ...TERMS, ...BAD_VERSION, verison: '1.0.0' }, 'has no field "verison"'],
    [{ ...TERMS, ...BY_HAND, address: 'nowhere' }, 'address is "nowhere"'],
    [{ ...TERMS, kind: 'ignore-probe', service: 'A', probe: 'ready' }, 'must be startup, liveness'],
    [{ ...TERMS, kind: 'shift', service: 'A', percent: 5 }, 'either version or zone'],
    [{ ...TERMS, kind: 'shift', zone: 'a', percent: 101 }, 'from 0 to 100'],
    [{ ...TERMS, kind: 'limit-removal', service: 'A', maxShare: 25, windowMs: 1_000 }, 'from 0 to 1'],
  ])('refuses %j', async (spec, message) => {
    await withNode((node) => {
      const error = { code: 'ROLLCALL_INVALID_ARGUMENT', message: expect.stringContaining(message) as string }
      expect(() => node.registry.levers.pull(spec as LeverSpec)).toThrow(
        expect.objectContaining(error) as Error,
      )
      expect(leverIds(node)).toEqual([])
    })
  })

  test('has a limit, and ends with the registry', async () => {
    await withNode(async (node) => {
      const { registry } = node
      const ids = Array.from({ length: 64 }, () => pull(node, BAD_VERSION))
      expect(leverIds(node)).toEqual(ids)
      expect(() => pull(node, BAD_VERSION)).toThrow('64 levers')
      expect(() => registry.levers.release('nothing')).toThrow('No lever with the id "nothing"')
      await node.net.settle(registry.close())
      expect(registry.levers.list()).toEqual([])
      expect(() => registry.levers.pull({ ...TERMS, kind: 'freeze' })).toThrow('closed')
    })
  })

  test.each(['a write', 'the end of a freeze'])(
    'inside a listener of %s, it acts after the event',
    async (cause) => {
      await withNode((node) => {
        const { registry } = node
        const seen: string[] = []
        registry.on('service_up', () => pull(node, BAD_VERSION))
        registry.on('service_up', () => seen.push(`up ${states(node).join()}`))
        registry.on('service_changed', () => seen.push(`changed ${states(node).join()}`))
        if (cause !== 'a write') registry.freeze()
        registry.register(billing('2.0.0'))
        registry.unfreeze()
        expect(seen).toEqual(['up ready', 'changed unready'])
      })
    },
  )
})

test('during a freeze, explain lists a stale instance that lookups return after the purge of its node', async () => {
  await withCluster(async ({ net, owner, caller }) => {
    const { registry } = caller
    const options = { stale: 'keep-last', maxStaleMs: 5 * MINUTE_MS } as const
    owner.registry.register({ name: 'Billing', version: '1.0.0' })
    await net.run(TOLD_MS)
    net.isolate(owner)
    await net.run(MINUTE_MS)
    const explained = () => registry.explain('Billing', undefined, options).map(({ reason }) => reason)
    expect(explained()).toEqual(['stale'])
    registry.freeze()
    await net.run(30 * MINUTE_MS)
    expect(caller.events('node_purged')).toHaveLength(1)
    expect(registry.lookup('Billing', undefined, options)).toMatchObject({ ok: true, stale: true })
    expect(explained()).toEqual(['stale'])
  })
})

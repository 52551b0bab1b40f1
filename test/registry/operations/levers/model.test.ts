import { expect, test } from 'vitest'
import type { RegistrationHandle } from '../../../../src/registry/registration/handle.ts'
import type { Authorize, Instance } from '../../../../src/registry/api/types.ts'
import type { SimNode } from '../../../../src/testing/index.ts'
import { onSeeds } from '../../../cluster/scenario.ts'
import { leverCluster, leverIds, MINUTE_MS, pull, type ShortSpec } from './lever-cluster.ts'

const SPECS: readonly ShortSpec[] = [
  { kind: 'freeze' },
  { kind: 'out-of-service', service: 'Billing', version: '2.0.0' },
  { kind: 'out-of-service', node: 'owner' },
  { kind: 'add-instance', service: 'Billing', version: '2.0.0', address: 'host:1', zone: 'a' },
  { kind: 'shift', service: 'Billing', version: '1.0.0', percent: 30 },
  { kind: 'shift', zone: 'a', percent: 0 },
  { kind: 'limit-removal', service: 'Billing', maxShare: 0.3, windowMs: 5_000 },
  { kind: 'ignore-probe', service: 'Billing' },
]

const byId = (instances: Iterable<Instance>): Instance[] =>
  [...instances].sort((a, b) => (a.id < b.id ? -1 : 1))

/** Builds the instances from the events alone. Returns a check that they equal what lookups see. */
function follow({ registry }: SimNode): () => void {
  const known = new Map<string, Instance>()
  const faults: string[] = []
  const expectKnown = (id: string, instance: Instance | undefined): void => {
    if (JSON.stringify(known.get(id)) !== JSON.stringify(instance)) faults.push(id)
  }
  registry.on('service_up', ({ instance }) => {
    expectKnown(instance.id, undefined)
    known.set(instance.id, instance)
  })
  registry.on('service_changed', ({ instance, previous }) => {
    expectKnown(instance.id, previous)
    known.set(instance.id, instance)
  })
  registry.on('service_down', ({ instance }) => {
    expectKnown(instance.id, instance)
    known.delete(instance.id)
  })
  const selector = registry.select('Billing')
  return () => {
    expect(faults).toEqual([])
    expect(byId(known.values())).toEqual(byId(registry.services()))
    const inForce = registry.levers.list().map(({ id }) => id)
    for (const { levers = [] } of known.values()) for (const { id } of levers) expect(inForce).toContain(id)
    const returned = registry.explain('Billing').flatMap((each) => (each.returned ? [each.instance?.id] : []))
    const result = selector.next()
    expect(result.ok).toBe(registry.lookupAll('Billing').length > 0)
    if (result.ok) expect(returned).toContain(result.service.id)
  }
}

test('under random levers, writes and splits, events and lookups agree; in the end no trace is left', async () => {
  await onSeeds(10, {}, async (net) => {
    const { admin, deputy, owner, caller, all } = await leverCluster(net, {
      authorize: () => ({ zone: 'a' }),
    })
    const checks = all.map(follow)
    const random = net.random.fork('scenario')
    const any = <Item>(items: readonly Item[]): Item => items[Math.floor(random.next() * items.length)]!
    const handles: RegistrationHandle[] = []
    const active = () => handles.filter((handle) => handle.active)
    const register = () =>
      handles.push(
        any([owner, deputy]).registry.register({ name: 'Billing', version: any(['1.0.0', '2.0.0']) }),
      )
    const steps = [
      register,
      register,
      () => active().length > 0 && any(active()).unregister(),
      () => active().length > 0 && any(active()).update({ state: 'unready' }),
      () => active().length > 0 && any(active()).update({ state: any(['ready', 'unready'] as const) }),
      () => pull(any([admin, deputy]), { ...any(SPECS), forMs: any([3_000, 20_000, MINUTE_MS]) }),
      () => pull(caller, { ...any(SPECS), scope: 'node', forMs: 10_000 }),
      () => leverIds(admin).length > 0 && admin.registry.levers.release(any(leverIds(admin))),
      () =>
        caller.registry.reload({ authorize: any<Authorize>([() => true, ({ name }) => name !== 'owner']) }),
      () => (random.next() < 0.5 ? net.isolate(any(all)) : net.heal()),
    ]
    for (let step = 0; step < 100; step++) {
      any(steps)()
      await net.run(any([0, 100, 2_000, 12_000]))
      for (const check of checks) check()
    }
    net.heal()
    await net.run(3 * MINUTE_MS)
    for (const check of checks) check()
    const written = byId(active().map(({ instance }) => instance))
    for (const { registry } of all) {
      registry.reload({ authorize: () => true })
      expect([registry.levers.list(), registry.frozen]).toEqual([[], false])
      expect(byId(registry.services())).toEqual(written)
    }
  })
})

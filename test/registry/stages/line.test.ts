import { describe, expect, test } from 'vitest'
import type { Instance, Registry } from '../../../src/index.ts'
import { MINUTE_MS, pull, withCluster, withNode } from '../operations/levers/lever-cluster.ts'

const KEEP = { stale: 'keep-last', maxStaleMs: 10 * MINUTE_MS } as const
const billing = (version: string) => ({ name: 'Billing', version })

/** Collects the events from now on. */
function eventsOf(registry: Registry): string[] {
  const events: string[] = []
  for (const type of ['up', 'changed', 'down'] as const)
    registry.on(`service_${type}`, ({ instance }: { instance: Instance }) =>
      events.push(`${type} ${instance.version}`),
    )
  for (const type of ['degraded', 'restored', 'lever_pulled', 'lever_ended'] as const)
    registry.on(type, () => events.push(type))
  return events
}

describe('what a listener causes comes after the events in progress', () => {
  test('unfreeze', () =>
    withNode((node) => {
      const { registry } = node
      registry.register(billing('2.0.0'))
      const old = registry.register(billing('1.0.0'))
      registry.freeze()
      old.unregister()
      const events = eventsOf(registry)
      registry.once('service_changed', () => registry.unfreeze())
      pull(node, { kind: 'out-of-service', service: 'Billing' })
      expect(events).toEqual(['changed 2.0.0', 'changed 1.0.0', 'lever_pulled', 'restored', 'down 1.0.0'])
    }))

  test('freeze, although it holds back further changes at once', () =>
    withNode((node) => {
      const { registry } = node
      for (const version of ['2.0.0', '1.0.0']) registry.register(billing(version))
      const events = eventsOf(registry)
      registry.once('service_changed', () => {
        registry.register(billing('3.0.0'))
        registry.freeze()
        events.push(`frozen ${registry.frozen}`)
      })
      pull(node, { kind: 'out-of-service', service: 'Billing' })
      expect(events).toEqual(['changed 2.0.0', 'frozen true', 'changed 1.0.0', 'lever_pulled', 'degraded'])
    }))

  test('a lever, in the middle of the instances of one diff', () =>
    withNode((node) => {
      const { registry } = node
      registry.freeze()
      for (const version of ['2.0.0', '1.0.0']) registry.register(billing(version))
      const events = eventsOf(registry)
      registry.once('service_up', () => pull(node, { kind: 'out-of-service', service: 'Billing' }))
      registry.unfreeze()
      expect(events).toEqual([
        'restored',
        'up 2.0.0',
        'up 1.0.0',
        'changed 2.0.0',
        'changed 1.0.0',
        'lever_pulled',
      ])
    }))

  test('unfreeze and freeze: readers get the present state, and keep that', () =>
    withNode((node) => {
      const { registry } = node
      registry.freeze()
      registry.register(billing('1.0.0'))
      const events = eventsOf(registry)
      registry.once('lever_pulled', () => {
        registry.unfreeze()
        registry.freeze()
      })
      pull(node, { kind: 'ignore-probe', service: 'Billing' })
      registry.register(billing('2.0.0'))
      expect(events).toEqual(['lever_pulled', 'restored', 'up 1.0.0', 'degraded'])
    }))
})

describe('stale answers', () => {
  test('come back when a lever ends while their node is silent', () =>
    withCluster(async ({ net, owner, deputy, caller }) => {
      const { registry } = caller
      owner.registry.register(billing('1.0.0'))
      deputy.registry.register({ ...billing('1.0.0'), state: 'starting' })
      await net.run(5_000)
      let watched = 0
      registry.watch('Billing', undefined, KEEP).subscribe(({ instances }) => (watched = instances.length))
      const seenAfter = async (ms: number) => {
        await net.run(ms)
        return [registry.lookup('Billing', undefined, KEEP).ok, watched]
      }
      net.isolate(owner)
      expect(await seenAfter(40_000)).toEqual([true, 1])
      pull(caller, { kind: 'out-of-service', node: 'owner', scope: 'node', forMs: 10_000 })
      expect(await seenAfter(1_000)).toEqual([false, 0])
      expect(await seenAfter(10_000)).toEqual([true, 1])
    }))

  test('follow degraded, also when the service has no other instance', () =>
    withCluster(async ({ net, owner, caller: { registry } }) => {
      owner.registry.register(billing('1.0.0'))
      await net.run(5_000)
      net.isolate(owner)
      await net.run(40_000)
      const selector = registry.select('Billing', undefined, KEEP)
      expect(selector.next()).toMatchObject({ stale: true, degraded: false })
      registry.freeze()
      expect(selector.next()).toMatchObject({ stale: true, degraded: true })
      registry.unfreeze()
      expect(selector.next()).toMatchObject({ stale: true, degraded: false })
    }))

  test('are explained by why, also when the journal has dropped the step that made them stale', () =>
    withCluster(
      async ({ net, owner, caller }) => {
        const { registry } = caller
        owner.registry.register(billing('1.0.0'))
        await net.run(5_000)
        net.isolate(owner)
        await net.run(40_000)
        for (let turn = 0; turn < 100; turn++)
          registry.register({ name: 'Other', version: '1.0.0' }).unregister()
        expect(registry.history('Billing')).toEqual([])
        const at = caller.clock.wallNow()
        await net.run(1)
        net.heal()
        await net.run(MINUTE_MS)
        const { known, explanations } = registry.why('Billing', undefined, { ...KEEP, at })
        expect([known, explanations.map(({ reason }) => reason)]).toEqual([true, ['stale']])
      },
      { maxJournalBytes: 30_000 },
    ))
})

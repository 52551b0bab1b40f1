import { describe, expect, test, vi } from 'vitest'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import type { Instance } from '../../../src/registry/api/types.ts'
import { Requirement } from '../../../src/registry/versions/requirement.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { codeOf } from '../../wire/codes.ts'

const SPEC = { name: 's', version: '1.0.0' }

/** Runs a scenario with the owner of a service and another node. */
const two = (
  scenario: (net: SimulatedNetwork, owner: SimNode, other: SimNode) => Promise<void> | void,
): Promise<void> =>
  simulate({ seed: 1 }, async (net) => {
    const [owner, other] = (await cluster(2, { net, flush: 'eager' })) as [SimNode, SimNode]
    await scenario(net, owner, other)
  })

/** The service as a node sees it. */
const seen = ({ registry }: SimNode): Instance | undefined =>
  registry.lookupAll('s', undefined, { state: 'any' })[0]

describe('a state', () => {
  test('set by hand can get another reason', async () => {
    await two(async (net, owner, other) => {
      const handle = owner.registry.register(SPEC)
      handle.setState('unready', { reason: 'backup' })
      await net.run(1_000)
      expect(seen(other)).toMatchObject({ state: 'unready', reason: 'backup' })
      handle.setState('unready', { reason: 'disk full' })
      await net.run(1_000)
      expect(seen(other)).toMatchObject({ state: 'unready', reason: 'disk full' })
    })
  })

  test('keeps its reason when the lease is renewed, until the state changes', async () => {
    await two(async (net, owner) => {
      const handle = owner.registry.register(SPEC, { lease: 60_000 })
      handle.renew({ state: 'unready', reason: 'no paper' })
      handle.renew()
      expect(handle.instance).toMatchObject({ state: 'unready', reason: 'no paper' })
      handle.renew({ state: 'ready' })
      expect(handle.instance).toMatchObject({ state: 'ready', reason: undefined })
      await net.run(1_000)
    })
  })

  test('reaches other nodes even if the description has the greatest length', async () => {
    await two(async (net, owner, other) => {
      const register = (length: number) =>
        owner.registry.register({ ...SPEC, metadata: { text: 'x'.repeat(length) } })
      // The rest of the description has less than 100 bytes.
      let length = 16 * 1024 - 100
      while (codeOf(() => register(length + 1).unregister()) === 'nothing') length++
      const handle = register(length)
      await net.run(1_000)
      void handle.drain({ settleMs: 5_000 })
      await net.run(1_000)
      expect(seen(other)?.state).toBe('draining')
    })
  })
})

test('an ended registration cannot change a later one of the same monitor', async () => {
  await two((_net, { registry }) => {
    const monitor = new Monitor()
    const old = registry.register(SPEC, { monitor })
    old.unregister()
    registry.register({ ...SPEC, version: '2.0.0' }, { monitor })
    expect(codeOf(() => old.update({ weight: 0 }))).toBe('ROLLCALL_NOT_TRACKED')
    expect(registry.services()).toMatchObject([{ version: '2.0.0', weight: 1 }])
    monitor.close()
  })
})

test('a listener that drains a draining registration starts no second drain', async () => {
  await two(async (net, { registry }) => {
    const handle = registry.register(SPEC)
    let calls = 0
    const until = (): number => ++calls
    const drains: Promise<void>[] = []
    registry.once('service_changed', () => drains.push(handle.drain({ until })))
    drains.push(handle.drain({ until }))
    await net.settle(Promise.all(drains))
    expect(drains[0]).toBe(drains[1])
    expect(calls).toBe(1)
  })
})

test('a drain while the registry closes changes nothing', async () => {
  await two(async (net, owner) => {
    const handle = owner.registry.register(SPEC)
    const closed = owner.registry.close()
    const drained = handle.drain()
    await net.settle(Promise.all([closed, drained]))
  })
})

describe('shutdown', () => {
  test('never rejects, even if `until` throws while a registration is already draining', async () => {
    await two(async (net, owner) => {
      void owner.registry.register(SPEC).drain({ graceMs: 30_000 })
      const until = () => Promise.reject(new Error('the queue is gone'))
      await net.settle(owner.registry.shutdown({ until }))
      expect(owner.registry.closed).toBe(true)
    })
  })

  test('closes the registry after graceMs, whatever the drains that began before do', async () => {
    await two(async (net, owner) => {
      const failing = owner.registry.register(SPEC).drain({
        settleMs: 0,
        until: async () => {
          await new Promise<void>((resolve) => void owner.clock.setTimer(resolve, 1_000))
          throw new Error('the queue is gone')
        },
      })
      const failed = expect(failing).rejects.toThrow('the queue is gone')
      void owner.registry.register(SPEC).drain({ graceMs: 600_000 })
      await net.settle(owner.registry.shutdown({ graceMs: 5_000 }), 7_000)
      expect(owner.registry.closed).toBe(true)
      await failed
    })
  })

  test('of a closed registry does not listen for signals', async () => {
    await two(async (net, owner) => {
      await net.settle(owner.registry.close())
      const before = process.listenerCount('SIGHUP')
      await net.settle(owner.registry.shutdown({ signals: ['SIGHUP'] }))
      expect(process.listenerCount('SIGHUP')).toBe(before)
    })
  })
})

test('a registration whose entry the tracker has removed ends at its next change', async () => {
  await two(async (net, { registry }) => {
    const monitor = new Monitor()
    const handle = registry.register(SPEC, { monitor })
    registry.tracker.untrack(monitor)
    await net.settle(handle.drain())
    expect(handle.active).toBe(false)
    monitor.close()
  })
})

test('a capability of the health probes needs a valid name', async () => {
  await two((_net, { registry }) => {
    const health = { capabilities: { 'write ': () => Promise.resolve() } }
    expect(codeOf(() => registry.register(SPEC, { health }))).toBe('ROLLCALL_INVALID_ARGUMENT')
    expect(registry.registrations()).toEqual([])
  })
})

test('an update does not add default call options to what is sent', async () => {
  await two((_net, { registry }) => {
    registry.register(SPEC).update({ weight: 2 })
    const [entry] = registry.tracker.getByKey('$service', 's')
    expect(Object.keys(entry!.meta as object).sort()).toEqual(['registeredAt', 'version', 'weight'])
  })
})

test('a process that offers nothing shuts down at once', async () => {
  await two(async (net, { registry }) => {
    const before = net.clock.now()
    await net.settle(registry.shutdown())
    expect(net.clock.now() - before).toBeLessThan(1_000)
  })
})

test('no event follows when the listener of another one closes the registry', async () => {
  await two(async (net, owner, { registry }) => {
    const names: string[] = []
    registry.on('service_up', ({ instance }) => {
      names.push(instance.name)
      void registry.close()
    })
    for (const name of ['a', 'b', 'c']) owner.registry.register({ ...SPEC, name })
    await net.run(5_000)
    expect(names).toHaveLength(1)
  })
})

test('many calls of waitFor share one search after each change', async () => {
  await two(async (net, { registry }) => {
    const matches = vi.spyOn(Requirement.prototype, 'matches')
    const waiting = Array.from({ length: 100 }, () => registry.waitFor('s', '~> 1.0'))
    const handles = Array.from({ length: 50 }, () => registry.register({ ...SPEC, state: 'starting' }))
    handles[0]!.update({ state: 'ready' })
    await net.settle(Promise.all(waiting))
    // One search after each of 51 changes looks at up to 50 instances.
    expect(matches.mock.calls.length).toBeLessThan(10_000)
    matches.mockRestore()
  })
})

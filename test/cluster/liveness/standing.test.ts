import { EventEmitter } from 'node:events'
import { describe, expect, test } from 'vitest'
import { cluster, simulate } from '../../../src/testing/index.ts'
import type { SimNode, SimulatedNetwork } from '../../../src/testing/index.ts'
import type { RegistrationHandle } from '../../../src/registry/registration/handle.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { codeOf } from '../../wire/codes.ts'
import { instanceOf, onSeeds, PERIOD_MS, service } from '../scenario.ts'
import type { Two } from '../scenario.ts'

/** Enough time for a message to arrive. */
const DELIVERY_MS = 100
/** After this time, a change that waited for the next broadcast has arrived. It may also arrive sooner. */
const TOLD_MS = PERIOD_MS + DELIVERY_MS

/** Runs a scenario with a node that registers services, and a node that observes them. */
async function two(
  scenario: (net: SimulatedNetwork, owner: SimNode, observer: SimNode) => Promise<void> | void,
) {
  await simulate({ seed: 1 }, async (net) => {
    const [owner, observer] = await cluster(2, { net })
    await scenario(net, owner!, observer!)
  })
}

const stateOf = (node: SimNode, name = 's'): readonly (string | undefined)[] => {
  const [instance] = node.registry.lookupAll(name, undefined, { state: 'any' })
  return instance === undefined ? ['gone'] : [instance.state, instance.reason]
}

const downs = (node: SimNode) => node.events('service_down').map(({ payload: [{ reason }] }) => reason)

describe('a lease', () => {
  test('lasts as long as it is renewed, and then ends with the reason expired', async () => {
    await two(async (net, owner, observer) => {
      const handle = owner.registry.register(service('s'), { lease: 900 })
      for (let round = 0; round < 10; round++) {
        await net.run(899)
        handle.renew()
      }
      expect(stateOf(observer)).toEqual(['ready', undefined])
      await net.run(899)
      expect(handle.active).toBe(true)
      await net.run(1)
      expect(handle.active).toBe(false)
      expect(codeOf(() => handle.renew())).toBe('ROLLCALL_MONITOR_CLOSED')
      await net.run(TOLD_MS)
      expect([downs(owner), downs(observer)]).toEqual([['expired'], ['expired']])
    })
  })

  test('can change the state and its reason when it is renewed, in one write, or in none if both are the same', async () => {
    await two(async (net, owner, observer) => {
      const handle = owner.registry.register(service('s'), { lease: 10_000 })
      await net.run(TOLD_MS)
      const { version } = owner.tracker.diagnostics().self
      handle.renew({ state: 'unready', reason: 'disk full' })
      handle.renew({ state: 'unready', reason: 'disk full' })
      expect(owner.tracker.diagnostics().self.version).toBe(version + 1)
      await net.run(TOLD_MS)
      expect(stateOf(observer)).toEqual(['unready', 'disk full'])
      handle.renew({ state: 'unready', reason: 'disk slow' })
      expect(handle.instance.reason).toBe('disk slow')
      expect(observer.registry.lookup('s')).toEqual({ ok: false, error: 'noinstance', degraded: false })
      handle.renew({ state: 'ready' })
      await net.run(TOLD_MS)
      expect(stateOf(observer)).toEqual(['ready', undefined])
      // A reason belongs to one state. So a new state without a reason removes the old reason.
      handle.update({ state: 'unready', reason: 'disk full' })
      handle.update({ weight: 2 })
      expect(handle.instance.reason).toBe('disk full')
      handle.update({ state: 'ready' })
      expect(handle.instance.reason).toBeUndefined()
    })
  })

  test('is refused with a monitor or a duration of 0, and renew is refused without a lease', async () => {
    await two((_net, { registry }) => {
      const register = (options: object) => () => registry.register(service('s'), options)
      expect(codeOf(register({ lease: 1, monitor: new Monitor() }))).toBe('ROLLCALL_INVALID_ARGUMENT')
      expect(codeOf(register({ lease: 0 }))).toBe('ROLLCALL_INVALID_ARGUMENT')
      expect(codeOf(register({ leases: 1 }))).toBe('ROLLCALL_INVALID_ARGUMENT')
      expect(registry.services()).toEqual([])
      const handle = registry.register(service('s'))
      expect(codeOf(() => handle.renew())).toBe('ROLLCALL_INVALID_ARGUMENT')
      expect(codeOf(() => handle.renew({ status: 'ready' } as object))).toBe('ROLLCALL_INVALID_ARGUMENT')
    })
  })
})

describe('maintenance', () => {
  test('a state set by hand overrides the probes and survives updates until it is cleared', async () => {
    await two(async (net, owner, observer) => {
      let well = true
      const handle = owner.registry.register(service('s'), {
        health: {
          readiness: { check: () => well, periodMs: 100, fall: 1, jitter: 0 },
          maxRecoveryDelayMs: 0,
        },
      })
      await net.run(TOLD_MS)
      expect(stateOf(observer)).toEqual(['ready', undefined])
      handle.setState('unready', { reason: 'maintenance' })
      handle.update({ metadata: { edition: 2 } })
      await net.run(TOLD_MS)
      expect(stateOf(observer)).toEqual(['unready', 'maintenance'])
      handle.setState('ready')
      well = false
      await net.run(TOLD_MS)
      expect(stateOf(observer)).toEqual(['ready', 'manual'])
      handle.clearState()
      await net.run(TOLD_MS)
      expect(stateOf(observer)).toEqual(['unready', 'probe-failed'])
      well = true
      await net.run(TOLD_MS + 100)
      expect(stateOf(observer)).toEqual(['ready', undefined])
    })
  })

  test('setState refuses invalid states and options, and any state after the registration has ended', async () => {
    await two((_net, { registry }) => {
      const handle = registry.register(service('s'))
      for (const call of [
        () => handle.setState('draining' as 'ready'),
        () => handle.setState('unready', { reason: '' }),
        () => handle.setState('unready', { reason: 'x'.repeat(65) }),
        () => handle.setState('unready', { why: 'x' } as object),
      ]) {
        expect(codeOf(call)).toBe('ROLLCALL_INVALID_ARGUMENT')
      }
      expect(handle.instance.state).toBe('ready')
      handle.unregister()
      expect(codeOf(() => handle.setState('unready'))).toBe('ROLLCALL_MONITOR_CLOSED')
      handle.clearState()
    })
  })
})

describe('a drain', () => {
  test.each([{ graceMs: 2_000 }, { until: () => undefined }])(
    'of 200 registrations at once takes one beat to begin, and one to end: %o',
    async (options) => {
      await two(async (net, owner, observer) => {
        const handles = Array.from({ length: 200 }, (_, at) => owner.registry.register(service(`s${at}`)))
        await net.run(TOLD_MS)
        // Heartbeats repeat the version.
        const versions = new Set<number>()
        const { tracker } = owner
        const publish = owner.transport.publish.bind(owner.transport)
        owner.transport.publish = (message) => {
          versions.add(tracker.diagnostics().self.version)
          return publish(message)
        }
        await net.settle(Promise.all(handles.map((handle) => handle.drain(options))))
        await net.run(DELIVERY_MS)
        expect(downs(observer)).toEqual(handles.map(() => 'drained'))
        expect(versions.size).toBe(2)
      })
    },
  )

  test('is announced at once, waits for calls in flight, and then removes the instance', async () => {
    await two(async (net, owner, observer) => {
      const handle = owner.registry.register(service('s'))
      await net.run(TOLD_MS)
      let finish: () => void = () => undefined
      let ended = 'not yet'
      const draining = handle.drain({
        graceMs: 60_000,
        until: () => new Promise<void>((done) => (finish = done)),
      })
      void draining.then(() => (ended = stateOf(owner).join()))
      expect(handle.drain()).toBe(draining)
      await net.run(DELIVERY_MS)
      expect(stateOf(observer)).toEqual(['draining', 'draining'])
      expect(observer.registry.lookup('s')).toEqual({ ok: false, error: 'noinstance', degraded: false })
      await net.run(20_000)
      expect([stateOf(observer), ended]).toEqual([['draining', 'draining'], 'not yet'])
      finish()
      await net.run(DELIVERY_MS)
      expect([stateOf(observer), ended]).toEqual([['gone'], 'gone'])
      expect(downs(observer)).toEqual(['drained'])
      expect(handle.instance.state).toBe('draining')
    })
  })

  test('ends with the reason drained, even if the monitor closes together with the last call', async () => {
    await two(async (net, { registry }, observer) => {
      const server = new EventEmitter()
      const monitor = Monitor.of(server)
      const [first, second] = ['a', 'b', 'c'].map((name) => registry.register(service(name), { monitor }))
      await net.run(TOLD_MS)
      // This is like `until: () => new Promise((resolve) => server.close(resolve))`: the monitor closes before `until`
      // resolves.
      const until = () => new Promise((resolve) => server.once('close', resolve))
      const drains = [first!.drain({ until }), second!.drain({ until })]
      await net.run(1_500)
      server.emit('close')
      await net.settle(Promise.all(drains))
      await net.run(TOLD_MS)
      const reasons = observer
        .events('service_down')
        .map(({ payload: [{ instance, reason }] }) => `${instance.name} ${reason}`)
      expect(reasons.sort()).toEqual(['a drained', 'b drained', 'c unregistered'])
    })
  })

  test('ends after graceMs, when the registration ends in another way, and when until() fails', async () => {
    await two(async (net, owner, observer) => {
      const { registry } = owner
      const monitor = new Monitor()
      const register = (options = {}) => registry.register(service('s'), options)
      const outcomes: string[] = []
      const drain = (handle: RegistrationHandle, options: object) => {
        const done = handle.drain(options)
        void done.then(
          () => outcomes.push('drained'),
          (error: unknown) => outcomes.push(String(error)),
        )
      }
      drain(register(), { graceMs: 2_000 })
      await net.run(1_999)
      expect(outcomes).toEqual([])
      await net.run(1)
      expect(outcomes).toEqual(['drained'])

      const shared = register({ monitor })
      drain(shared, { graceMs: 600_000 })
      monitor.close()
      await net.run(0)
      expect(outcomes).toEqual(['drained', 'drained'])

      drain(register(), {
        until: () => {
          throw new Error('broken')
        },
      })
      await net.run(TOLD_MS)
      expect(outcomes.slice(2)).toEqual(['Error: broken'])
      expect([registry.services(), observer.registry.services()]).toEqual([[], []])
      expect(codeOf(() => void register().drain({ graceMs: -1 }))).toBe('ROLLCALL_INVALID_ARGUMENT')
    })
  })
})

describe('health', () => {
  test('other nodes see a service starting, ready, unready and ready again, as its probes decide', async () => {
    await two(async (net, owner, observer) => {
      const well = { startup: false, readiness: false, write: false }
      const probe = (what: keyof typeof well) => ({
        check: () => well[what],
        periodMs: 100,
        fall: 2,
        jitter: 0,
      })
      const handle = owner.registry.register(service('s'), {
        health: {
          startup: { ...probe('startup'), fall: 1_000 },
          readiness: probe('readiness'),
          capabilities: { write: probe('write') },
          maxRecoveryDelayMs: 0,
        },
      })
      const states: unknown[] = []
      const next = async (change: Partial<typeof well>) => {
        Object.assign(well, change)
        await net.run(TOLD_MS + 200)
        states.push([...stateOf(observer), handle.instance.capabilities['write']])
      }
      await next({})
      await next({ startup: true })
      await next({ readiness: true })
      await next({ write: true })
      await next({ readiness: false })
      await next({ readiness: true, write: false })
      expect(states).toEqual([
        ['starting', 'starting', 'unready'],
        ['starting', 'starting', 'unready'],
        ['ready', undefined, 'unready'],
        ['ready', undefined, 'ready'],
        ['unready', 'probe-failed', 'ready'],
        ['ready', undefined, 'unready'],
      ])
      expect(downs(observer)).toEqual([])
      const probed = owner.events('service_probed').map(({ payload: [{ run }] }) => run.probe)
      expect(new Set(probed)).toEqual(new Set(['startup', 'readiness', 'capabilities.write']))
      handle.unregister()
      const before = owner.events('service_probed').length
      await net.run(1_000)
      expect(owner.events('service_probed')).toHaveLength(before)
    })
  })

  test('a failed liveness probe removes all instances of the monitor, and an event tells the process why', async () => {
    await two(async (net, owner, observer) => {
      const monitor = new Monitor()
      let lives = true
      const check = () => {
        if (!lives) throw new Error('out of handles')
      }
      const handle = owner.registry.register(service('s'), {
        monitor,
        health: { liveness: { check, periodMs: 100, fall: 3, jitter: 0 } },
      })
      owner.registry.register(service('beside'), { monitor })
      await net.run(TOLD_MS)
      expect(stateOf(observer)).toEqual(['ready', undefined])
      lives = false
      await net.run(TOLD_MS + 300)
      expect([stateOf(observer), stateOf(observer, 'beside')]).toEqual([['gone'], ['gone']])
      expect(downs(observer)).toEqual(['unhealthy', 'unhealthy'])
      expect(monitor.closed).toBe(true)
      expect(handle.active).toBe(false)
      const [{ payload } = { payload: [] }] = owner.events('service_unhealthy')
      expect(payload).toMatchObject([
        { instance: { name: 's' }, run: { probe: 'liveness', error: new Error('out of handles') } },
      ])
    })
  })
})

describe('a shutdown', () => {
  test('announces the drain of all services in one message, calls until() once, and then closes', async () => {
    await two(async (net, owner, observer) => {
      for (let index = 0; index < 50; index++) owner.registry.register(service(`s${index}`))
      await net.run(TOLD_MS)
      let published = 0
      const publish = owner.transport.publish.bind(owner.transport)
      owner.transport.publish = (message) => {
        published++
        return publish(message)
      }
      let asked = 0
      let isOver = false
      void owner.registry
        .shutdown({
          until: () => {
            asked++
          },
        })
        .then(() => (isOver = true))
      await net.run(0)
      expect(published).toBe(1)
      await net.run(DELIVERY_MS)
      const draining = observer.registry.services().filter(({ state }) => state === 'draining')
      expect(draining).toHaveLength(50)
      await net.run(PERIOD_MS)
      expect([asked, isOver, owner.registry.closed]).toEqual([1, true, true])
      expect(observer.registry.services()).toEqual([])
      expect(new Set(downs(observer))).toEqual(new Set(['drained']))
      expect(observer.events('service_down').map((event) => instanceOf(event).name)).toHaveLength(50)
    })
  })

  test('of more services than a sync sends as a delta gives each the reason drained', async () => {
    await two(async (net, owner, observer) => {
      for (let index = 0; index < 300; index++) owner.registry.register(service(`s${index}`))
      await net.run(TOLD_MS)
      await net.settle(owner.registry.shutdown())
      await net.run(DELIVERY_MS)
      expect(downs(observer)).toEqual(Array.from({ length: 300 }, () => 'drained'))
    })
  })

  test('ends its services with the reason drained, even if the goodbye arrives first', async () => {
    await onSeeds(50, { delayMs: [1, 50] }, async (net) => {
      const [owner, observer] = (await cluster(2, { net })) as Two
      owner.registry.register(service('s'))
      await net.run(TOLD_MS)
      await net.settle(owner.registry.shutdown())
      await net.run(DELIVERY_MS)
      expect(downs(observer)).toEqual(['drained'])
    })
  })

  test('closes even if until() fails, and refuses invalid options', async () => {
    await two(async (net, { registry }) => {
      registry.register(service('s'))
      for (const options of [{ signals: [] }, { signals: 'SIGTERM' }, { signals: ['TERM'] }, { grace: 1 }]) {
        expect(codeOf(() => void registry.shutdown(options as object))).toBe('ROLLCALL_INVALID_ARGUMENT')
      }
      let isOver = false
      const until = () => Promise.reject(new Error('broken'))
      void registry.shutdown({ until }).then(() => (isOver = true))
      await net.run(2_000)
      expect([isOver, registry.closed]).toEqual([true, true])
    })
  })
})

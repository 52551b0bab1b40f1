import { expect, test, vi, type Mock } from 'vitest'
import type { Instance } from '../../../src/index.ts'
import { UPS_PER_TURN } from '../../../src/registry/state/pending-ups.ts'
import type { SimNode } from '../../../src/testing/index.ts'
import { pull, TOLD_MS, withCluster, type LeverCluster } from '../levers/lever-cluster.ts'

const COUNT = 2.5 * UPS_PER_TURN
/** The tests stretch a turn of the event loop to this time, so that things can happen between two steps. */
const TURN_MS = 10_000

interface Flood extends LeverCluster {
  /** The events that `caller` has emitted about the instances of `owner`. */
  readonly events: string[]
  /** Called inside the listener of each of them. */
  readonly listener: Mock<() => void>
}

function registerAll({ registry }: SimNode): void {
  for (let at = 0; at < COUNT; at++) registry.register({ name: `s${at}`, version: '1.0.0' })
}

/** Runs a scenario when all instances of `owner` have appeared on `caller`, and one step of their events is emitted. */
const withFlood = (scenario: (flood: Flood) => Promise<void> | void): Promise<void> =>
  withCluster(async (nodes) => {
    const { net, owner, caller } = nodes
    const { registry, clock } = caller
    const events: string[] = []
    const listener = vi.fn<() => void>()
    const disagreements: Instance[] = []
    for (const kind of ['service_up', 'service_changed', 'service_down'] as const) {
      registry.on(kind, ({ instance }: { readonly instance: Instance }) => {
        if (instance.node !== owner.id) return
        events.push(`${kind} ${instance.name}`)
        if (kind === 'service_up' && !registry.lookup(instance.name).ok) disagreements.push(instance)
        listener()
      })
    }
    const setTimer = clock.setTimer.bind(clock)
    registry.once('service_up', () =>
      vi.spyOn(clock, 'setTimer').mockImplementation((run, ms) => setTimer(run, ms === 0 ? TURN_MS : ms)),
    )
    registerAll(owner)
    await net.until('the first events', 2 * TOLD_MS, () => events.length > 0)
    expect([events.length, registry.services().length]).toEqual([UPS_PER_TURN, COUNT])
    await scenario({ ...nodes, events, listener })
    expect(disagreements).toEqual([])
  })

const ALL_UPS = Array.from({ length: COUNT }, (_, at) => `service_up s${at}`)

test('many instances appear at once, and their events follow in steps, in order', () =>
  withFlood(async ({ net, events }) => {
    await net.run(TURN_MS)
    expect(events).toHaveLength(2 * UPS_PER_TURN)
    await net.run(TURN_MS)
    expect(events).toEqual(ALL_UPS)
  }))

test('a change of their node comes after all of them', () =>
  withFlood(async ({ net, owner, events }) => {
    owner.registry.registrations().at(-1)!.unregister()
    await net.run(TOLD_MS)
    expect(events).toEqual([...ALL_UPS, `service_down s${COUNT - 1}`])
  }))

test('a change of another node does not hurry them', () =>
  withFlood(({ caller, events }) => {
    caller.registry.register({ name: 'other', version: '1.0.0' })
    expect(events).toHaveLength(UPS_PER_TURN)
  }))

test('a lever comes after all of them', () =>
  withFlood(async ({ net, admin, events }) => {
    pull(admin, { kind: 'out-of-service', service: `s${COUNT - 1}`, version: '1.0.0' })
    await net.run(TOLD_MS)
    expect(events).toEqual([...ALL_UPS, `service_changed s${COUNT - 1}`])
  }))

test('a new rule of authorize comes after all of them', () =>
  withFlood(({ caller, events }) => {
    caller.registry.reload({ authorize: (_, { name }) => name !== `s${COUNT - 1}` })
    expect(events).toEqual([...ALL_UPS, `service_down s${COUNT - 1}`])
  }))

test('none of them comes during a freeze', () =>
  withFlood(({ caller, events }) => {
    caller.registry.freeze()
    expect(events).toEqual(ALL_UPS)
  }))

test('a new listener hears none of them', () =>
  withFlood(async ({ net, caller, events }) => {
    const listener = vi.fn()
    caller.registry.on('service_up', listener)
    await net.run(2 * TURN_MS)
    expect(listener).not.toHaveBeenCalled()
    expect(events).toEqual(ALL_UPS)
  }))

test('none of them comes after close', () =>
  withFlood(async ({ net, caller, events, listener }) => {
    listener.mockImplementation(() => void caller.registry.close())
    await net.run(2 * TURN_MS)
    expect(events).toHaveLength(UPS_PER_TURN + 1)
  }))

test('the events that a freeze has held back do not wait, because further held changes follow at once', () =>
  withCluster(async ({ net, owner, caller: { registry } }) => {
    const listener = vi.fn()
    registry.on('service_up', listener).freeze()
    registerAll(owner)
    await net.run(TOLD_MS)
    registry.unfreeze()
    expect(listener).toHaveBeenCalledTimes(COUNT)
  }))

test('under a lever limit-removal they do not wait, because it may change instances after each diff', () =>
  withCluster(async ({ net, admin, owner, caller: { registry, tracker } }) => {
    pull(admin, { kind: 'limit-removal', service: 's0', maxShare: 0.25, windowMs: 10_000 })
    await net.run(TOLD_MS)
    const listener = vi.fn()
    const heardAfterDiff: number[] = []
    registry.on('service_up', listener)
    tracker.on('diff', ({ joins }) => joins.length > 0 && heardAfterDiff.push(listener.mock.calls.length))
    registerAll(owner)
    await net.run(TOLD_MS)
    expect(heardAfterDiff).toEqual([COUNT])
  }))

import { expect, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { createClient, serve } from '../../src/service/index.ts'
import { cluster, simAddress, SimNode, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'

const Billing = { name: 'Billing', version: '2.1.0' }
const paid = (_, response) => response.end('paid')
const USERS = 3_000

const start = (net: SimulatedNetwork, name: string, seeds: string[]) =>
  SimNode.start({ net, name, join: seeds.map(simAddress), options: { logger: keptLog().logger } })

const stateAt = ({ registry }: SimNode) =>
  registry.services().map(({ state, reason }) => (reason === undefined ? state : `${state} (${reason})`))

/** As other nodes would see it. */
const publishedBy = ({ tracker }: SimNode) => tracker.list('$service').map(({ meta }) => meta)
const HELD = { state: 'starting', reason: 'joining' }

/** A new node, to which its seed sends the entries of many users over a slow link. */
async function joinSlowly(net: SimulatedNetwork, bytesPerSecond: number) {
  const [seed, holder] = await cluster(2, { net })
  const monitor = new Monitor()
  for (let user = 0; user < USERS; user++)
    holder.tracker.track(monitor, 'users', `user ${user}`, { token: net.random.next() })
  await net.until('the seed has the users', 60_000, () => seed.tracker.list('users').length === USERS)
  net.setFaults([seed, holder], simAddress('new'), { bytesPerSecond })
  return { seed, node: await start(net, 'new', [seed.name]) }
}

test('the first call of a new instance finds all entries of the cluster', () =>
  simulate({ seed: 1 }, async (net) => {
    const { seed, node } = await joinSlowly(net, 20_000)
    const serving = serve(node.registry, Billing, (_, response) =>
      response.end(String(node.tracker.list('users').length)),
    )
    await net.until('the seed knows the instance', 30_000, () => stateAt(seed).length > 0)
    expect(stateAt(seed)).toEqual(['starting (joining)'])
    await net.until('it is ready', 30_000, () => seed.registry.lookup('Billing').ok)
    const answer = createClient(seed.registry, Billing)('/').then((response) => response.text())
    expect(await net.settle(answer)).toBe(String(USERS))
    expect((await net.settle(serving)).ready).toBe(true)
  }))

test('it waits for them for 30 s at most', () =>
  simulate({ seed: 1 }, async (net) => {
    const { node } = await joinSlowly(net, 2_000)
    serve(node.registry, Billing, paid).catch(() => undefined)
    await net.until('it has met a node', 30_000, () => node.events('node_up').length > 0)
    await net.run(29_900)
    expect(publishedBy(node)).toMatchObject([HELD])
    await net.run(200)
    expect(publishedBy(node)[0]).not.toHaveProperty('state')
    expect(node.tracker.list('users').length).toBeLessThan(USERS)
  }))

test('its probes run meanwhile, and the first node of a cluster stays ready when it meets another', () =>
  simulate({ seed: 1 }, async (net) => {
    const first = await start(net, 'a', ['a', 'b'])
    const check = vi.fn(() => true)
    const serving = serve(first.registry, Billing, paid, { health: { readiness: check } })
    await net.run(9_000)
    expect([publishedBy(first), check.mock.calls.length]).toMatchObject([[HELD], 1])
    await net.settle(serving, 2_000)
    const changed = vi.fn()
    first.registry.on('service_changed', changed)
    const second = await start(net, 'b', ['a', 'b'])
    await net.settle(second.registry.waitFor('Billing'))
    expect(changed).not.toHaveBeenCalled()
  }))

test('its own process can call it meanwhile, and hears of no change at the end', () =>
  simulate({ seed: 1 }, async (net) => {
    const first = await start(net, 'a', ['a', 'b'])
    const serving = serve(first.registry, Billing, paid)
    const answer = createClient(first.registry, Billing)('/').then((response) => response.text())
    expect(await net.settle(answer, 500)).toBe('paid')
    expect([publishedBy(first), stateAt(first)]).toMatchObject([[HELD], ['ready']])
    const changed = vi.fn()
    first.registry.on('service_changed', changed)
    const registration = await net.settle(serving)
    expect(changed).not.toHaveBeenCalled()
    registration.update({ state: 'starting', reason: 'joining' })
    expect(stateAt(first)).toEqual(['starting (joining)'])
  }))

test('its own process sees a change of its state meanwhile', () =>
  simulate({ seed: 1 }, async (net) => {
    const first = await start(net, 'a', ['a', 'b'])
    const check = vi.fn(() => true)
    serve(first.registry, Billing, paid, { health: { readiness: { check, periodMs: 100 } } }).catch(() => 0)
    await net.run(1_000)
    check.mockReturnValue(false)
    await net.run(2_000)
    expect(first.registry.services()).toMatchObject([{ state: 'unready' }])
  }))

test('a state other than ready is shown as it is, and register does not wait', () =>
  simulate({ seed: 1 }, async (net) => {
    const node = await start(net, 'a', ['nobody'])
    serve(node.registry, { ...Billing, state: 'unready' }, paid).catch(() => undefined)
    node.registry.register({ name: 'Orders', version: '1.0.0' })
    await net.run(100)
    expect(stateAt(node).sort()).toEqual(['ready', 'unready'])
  }))

test('an instance on a node that has had the entries is ready at once, also while that node is isolated', () =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(4, { net })
    await net.settle(node.registry.whenReady())
    net.isolate(node)
    await net.until('it is isolated', 60_000, () => node.registry.internals.unreadyReason === 'isolated')
    const states: string[] = []
    node.registry.on('service_up', ({ instance }) => states.push(instance.state))
    serve(node.registry, Billing, paid).catch(() => undefined)
    await net.run(10)
    expect(states).toEqual(['ready'])
  }))

test('each serve of one name has its own aloneMs', () =>
  simulate({ seed: 1 }, async (net) => {
    const node = await start(net, 'a', ['gone'])
    const first = serve(node.registry, Billing, paid, { aloneMs: 1_000 })
    const second = vi.fn()
    serve(node.registry, { ...Billing, version: '3.0.0' }, paid).then(second, () => undefined)
    expect((await net.settle(first, 1_100)).ready).toBe(true)
    await net.run(20_000)
    expect(second).not.toHaveBeenCalled()
  }))

test('during a slow first sync, status reports who is online after 5 s, and who is offline only at its end', () =>
  simulate({ seed: 1 }, async (net) => {
    const { node } = await joinSlowly(net, 10_000)
    const reports: unknown[] = []
    const presence = createPresence(node.registry, { graceMs: 0 })
    presence.on('status', ({ topic, online }) => topic === 'room' && reports.push(online))
    const tab = new Monitor()
    presence.set(tab, 'room', 'ada')
    await net.run(5_500)
    expect(reports).toEqual([true])
    tab.close()
    await net.run(1_000)
    expect([reports, node.tracker.list('users').length]).toEqual([[true], 0])
    await net.until('the leave is reported', 30_000, () => reports.includes(false))
  }))

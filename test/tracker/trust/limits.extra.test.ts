import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { createPresence } from '../../../src/presence/index.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { Refusals } from '../../../src/tracker/trust/refusals.ts'

/** Tracks so many users with one monitor. */
function fill({ tracker }: SimNode, count: number): Monitor {
  const monitor = new Monitor()
  onTestFinished(() => monitor.close())
  for (let user = 0; user < count; user++) tracker.track(monitor, 'room', `user-${user}`, { status: 'here' })
  return monitor
}

async function pair(net: SimulatedNetwork, first: object, second: object): Promise<[SimNode, SimNode]> {
  const each = (index: number) => (index === 0 ? first : second)
  return (await cluster(2, { net, names: ['peer', 'chat'], each })) as [SimNode, SimNode]
}

test('the default limits hold 200,000 entries, which all reconnect at once', () =>
  simulate({ seed: 1, record: ['rejected', 'node_suspected'] }, async (net) => {
    const [peer, chat] = await pair(net, {}, {})
    fill(chat, 200_000).close()
    fill(chat, 200_000)
    await net.until('the peer has all', 10_000, () => peer.tracker.count('room') === 200_000)
    expect(peer.events()).toEqual([])
  }))

describe('a node that is full', () => {
  const limits = { administrators: ['peer-1'], maxEntriesPerNode: 20, maxWritesPerSecond: 2 }
  const lever = { kind: 'out-of-service', service: 'Billing', reason: 'a test', forMs: 60_000 } as const

  test('of presences and of services follows levers, and its peers accept all its entries', () =>
    simulate({ seed: 1, record: ['rejected', 'lever_rejected'] }, async (net) => {
      const [peer, chat] = await pair(net, limits, limits)
      const register = () => chat.registry.register({ name: 'Billing', version: '1.0.0' })
      fill(chat, 20)
      register()
      await net.run(10_000)
      for (let count = 1; count < 20; count++) register()
      await net.run(30_000)
      expect(() => fill(chat, 1)).toThrow('maxEntriesPerNode')
      expect(register).toThrow('maxEntriesPerNode')
      expect([peer.tracker.count('room'), peer.registry.lookupAll('Billing').length]).toEqual([20, 20])
      peer.registry.levers.pull(lever)
      await net.until('the lever acts', 20_000, () => !chat.registry.lookup('Billing').ok)
      expect([...peer.events(), ...chat.events()]).toEqual([])
    }))
})

describe.each([
  ['a few entries too many', { maxEntriesPerNode: 1_000 }, 1_050, 'maxEntriesPerNode'],
  ['more entries than a frame may have', { maxEntriesPerNode: 1_000, maxLogWrites: 100 }, 12_000, 'writes'],
])('an owner with %s', (_, limits, count, named) => {
  test('is suspected, told of and fetched rarely, until its entries fit again', () =>
    simulate({ seed: 1, record: ['node_suspected', 'node_recovered'] }, async (net) => {
      const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
      const [peer, chat] = await pair(net, { ...limits, logger }, {})
      const service = chat.registry.register({ name: 'Chat', version: '1.0.0' })
      await net.run(3_000)
      const users = fill(chat, count)
      await net.until('it is suspected', 3_000, () => peer.tracker.suspicionOf(chat.id) === 'flooding')
      expect(logger.warn).toHaveBeenCalledWith(expect.stringMatching(`chat .*${named}`))

      const refusals = () => peer.tracker.rejected.ROLLCALL_FRAME_LIMIT ?? 0
      await net.run(15_000)
      const before = refusals()
      for (let weight = 1; weight <= 60; weight++) {
        service.update({ weight })
        await net.run(1_000)
      }
      expect(refusals() - before).toBe(2)
      const { findings } = await net.settle(chat.registry.examine())
      expect(findings[0]).toMatchObject({ code: 'node-refused', nodes: [chat.id, peer.id] })

      users.close()
      await net.until('it has recovered', 35_000, () => peer.tracker.suspicionOf(chat.id) === undefined)
      expect(peer.registry.lookup('Chat')).toMatchObject({ service: { weight: 60 } })
      expect(peer.events().map(({ name }) => name)).toEqual(['node_suspected', 'node_recovered'])
    }))
})

test('C1: an owner whose entries take too much memory is not suspected, and its services go on', () =>
  simulate({ seed: 1, record: ['node_suspected', 'rejected'] }, async (net) => {
    const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
    const [peer, chat] = await pair(net, { maxReplicaBytes: 1_000_000, logger }, {})
    fill(chat, 12_000)
    chat.registry.register({ name: 'Chat', version: '1.0.0' })
    await net.until('the service arrives', 3_000, () => peer.registry.lookup('Chat').ok)
    expect(logger.warn).toHaveBeenCalledWith(expect.stringMatching('chat .*maxReplicaBytes'))
    expect(peer.tracker.diagnostics().nodes).toMatchObject([{ leftOut: 12_000 }])
    expect(peer.events().map(({ name }) => name)).toEqual(['rejected'])
  }))

test('C2: entries of the library have room under the lowest limits, and take none', () =>
  simulate({ seed: 1, record: ['rejected', 'lever_rejected'] }, async (net) => {
    const limits = { administrators: ['peer-1'], maxEntriesPerNode: 1, maxReplicaBytes: 4 * 340 }
    const nodes = await pair(net, limits, limits)
    for (const node of nodes) {
      createPresence(node.tracker).on('online', vi.fn()).on('offline', vi.fn())
      fill(node, 1)
    }
    for (const service of ['A', 'B', 'C'])
      nodes[0].registry.levers.pull({ kind: 'out-of-service', service, reason: 'a test', forMs: 60_000 })
    await net.run(20_000)
    const topics = ['room', 'rollcall/presence/online', 'rollcall/presence/offline', '$lever']
    for (const { tracker } of nodes) expect(topics.map((topic) => tracker.count(topic))).toEqual([2, 2, 2, 3])
    expect(nodes.flatMap((node) => node.events())).toEqual([])
  }))

test('an owner at the limit of memory can replace its entries', () =>
  simulate({ seed: 1, record: ['rejected'] }, async (net) => {
    const [peer, chat] = await pair(net, { maxReplicaBytes: 4 * 40_000 }, {})
    const users = fill(chat, 100)
    await net.run(3_000)
    for (let user = 0; user < 100; user++)
      chat.tracker.update(users, 'room', `user-${user}`, { status: 'away' })
    await net.run(3_000)
    expect(peer.tracker.getByKey('room', 'user-99')).toMatchObject([{ meta: { status: 'away' } }])
    expect(peer.events()).toEqual([])
  }))

test('a frame without a signature pauses only its sender', () => {
  const clock = new VirtualClock()
  const refusals = new Refusals(clock)
  const isPaused = (peer: string): boolean => refusals.pausedUntil('owner', peer) > clock.now()
  refusals.add('owner', 0, 'relay')
  expect([isPaused('relay'), isPaused('other'), refusals.isConfirmed('owner')]).toEqual([true, false, false])
  refusals.add('owner', 0, undefined)
  expect([isPaused('other'), refusals.isConfirmed('owner')]).toEqual([true, true])
})

test('an owner that is no neighbour is suspected too, and does not hold up other owners', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const each = (index: number) => (index === 0 ? { maxEntriesPerNode: 1_000, maxLogWrites: 100 } : {})
    const [peer, relay, chat] = (await cluster(3, { net, each })) as [SimNode, SimNode, SimNode]
    net.limitLinks([
      [peer, relay],
      [relay, chat],
    ])
    await net.run(60_000)
    fill(chat, 12_000)
    await net.until('it is suspected', 15_000, () => peer.tracker.suspicionOf(chat.id) === 'flooding')
    fill(relay, 900)
    await net.run(60_000)
    expect(peer.tracker.count('room')).toBe(900)
    expect([peer.tracker.suspicionOf(chat.id), peer.tracker.suspicionOf(relay.id)]).toEqual([
      'flooding',
      undefined,
    ])
    expect(peer.tracker.rejected.ROLLCALL_FRAME_LIMIT).toBeLessThan(7)
  }))

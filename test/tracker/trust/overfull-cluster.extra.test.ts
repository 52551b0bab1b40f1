import { expect, test } from 'vitest'
import { cluster, simulate, SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { EXCEEDED, fill, OPTIONS } from './filling.ts'

const CHAT = { name: 'Chat', version: '1.0.0' }
/** Entries of `fill` in five quarters of the limit. */
const ROOM = 1_000

const run = (options: object, work: (net: SimulatedNetwork) => Promise<void>) =>
  simulate({ seed: 1, record: ['node_down', 'node_suspected', 'rejected'], ...options }, work)

const usersOf = (viewer: SimNode, owner: SimNode) =>
  viewer.tracker.entriesOf(owner.id).filter(({ topic }) => topic === 'room')

const allFind = (net: SimulatedNetwork, nodes: SimNode[], count: number, withinMs = 15_000) =>
  net.until(
    `all find ${count} instances`,
    withinMs,
    () => nodes.every(({ registry }) => registry.lookupAll('Chat').length === count),
    100,
  )

/** Services, levers and removals of all nodes reach all. Once the users fit again, all have all of them. */
async function expectMembers(net: SimulatedNetwork, nodes: SimNode[], tabs: ReturnType<typeof fill>[]) {
  const services = nodes.map(({ registry }) => registry.register(CHAT))
  await allFind(net, nodes, nodes.length, 30_000)
  for (const node of nodes) {
    expect(node.tracker.count('room') - usersOf(node, node).length).toBeLessThanOrEqual(ROOM)
    expect(() => node.tracker.track(tabs[0][0], 'room', 'late', 1)).toThrow(EXCEEDED)
  }
  for (const service of services.slice(2)) service.update({ state: 'unready' })
  await allFind(net, nodes, 2)
  nodes[0].registry.levers.pull({ kind: 'out-of-service', service: 'Chat', reason: 'a test', forMs: 600_000 })
  await allFind(net, nodes, 0, 30_000)

  const holds = (rule: (seen: number, own: number) => boolean) => () =>
    nodes.every((owner) =>
      nodes.every((node) => rule(usersOf(node, owner).length, usersOf(owner, owner).length)),
    )
  for (const ofNode of tabs) ofNode.pop()!.close()
  await net.until(
    'nobody shows a user who left',
    15_000,
    holds((seen, own) => seen <= own),
    500,
  )
  for (const ofNode of tabs) for (const tab of ofNode.slice(20)) tab.close()
  await net.until(
    'all have all users',
    120_000,
    holds((seen, own) => seen === own),
    500,
  )
  expect(fill(nodes[0], 5)).toHaveLength(5)
}

test.each([
  [8, {}],
  [16, { degree: 2 }],
  [12, { degree: 3, loss: 0.05 }],
])(
  '%i owners that fill their shares at the same moment stay members, also for a new node: %j',
  (size, network) =>
    run(network, async (net) => {
      const nodes = await cluster(size, { net, ...OPTIONS, maxFrameBytes: 32_768, formWithinMs: 60_000 })
      const tabs = nodes.map((node) => fill(node))
      await net.run(20_000)
      const join = nodes[0].tracker.addresses
      nodes.push(await SimNode.start({ net, name: 'late', join, options: OPTIONS }))
      await expectMembers(net, nodes, tabs)
      expect(
        nodes.flatMap((node) => [...node.events('node_down'), ...node.events('node_suspected')]),
      ).toEqual([])
    }),
)

test('the sides of a split that have each filled the replica become one cluster again', () =>
  run({ degree: 3 }, async (net) => {
    const nodes = await cluster(12, { net, ...OPTIONS })
    net.partition(nodes.slice(0, 6), nodes.slice(6))
    await net.run(40_000)
    const tabs = nodes.map((node) => fill(node, 130))
    await net.run(5_000)
    net.heal()
    await expectMembers(net, nodes, tabs)
  }))

test('a node that exceeded its share alone is a member, and the doctor names it until its entries fit', () =>
  run({}, async (net) => {
    // Periodic syncs would bring the entries too, only later.
    const options = { ...OPTIONS, syncPeriodMs: 3_600_000 }
    const [owner] = await cluster(1, { net, ...options })
    const tabs = fill(owner, 400)
    owner.registry.register(CHAT)
    const peer = await SimNode.start({ net, name: 'late', join: owner.tracker.addresses, options })
    await allFind(net, [peer], 1, 2_000)
    const findings = async () => (await net.settle(owner.registry.examine())).findings
    expect(await findings()).toMatchObject([{ code: 'node-refused', nodes: [owner.id, peer.id] }])
    expect(fill(peer)).toHaveLength(200)
    await net.run(5_000)
    const before = net.traffic.sync.bytes
    await net.run(250_000)
    expect(net.traffic.sync.bytes - before).toBeLessThan(10_000)
    expect(peer.events().map(({ name }) => name)).toEqual(['rejected'])
    while (tabs.length > 150) {
      for (const tab of tabs.splice(-50)) tab.close()
      await net.run(2_000)
    }
    await net.until('it has all', 3_000, () => usersOf(peer, owner).length === 150)
    expect(await findings()).toEqual([])
  }))

test('a small node that cannot reach an owner gets its services through a node with room', () =>
  run({}, async (net) => {
    const [owner, relay] = await cluster(2, { net })
    fill(owner, 400)
    const service = owner.registry.register(CHAT)
    await allFind(net, [relay], 1)
    const small = await SimNode.start({ net, name: 'late', join: relay.tracker.addresses, options: OPTIONS })
    net.limitLinks([
      [owner, relay],
      [relay, small],
    ])
    await allFind(net, [small], 1)
    // This frame is too long for gossip.
    for (const [at, tab] of fill(owner, 100).entries())
      owner.tracker.track(tab, 'files', 'user', String(at).repeat(8_000))
    service.update({ state: 'unready' })
    await allFind(net, [small], 0)
  }))

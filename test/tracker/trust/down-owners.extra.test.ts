import { expect, test } from 'vitest'
import { cluster, simulate, SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { Observer, PERIODS, RemoteNode } from '../observer.ts'
import { fill, OPTIONS } from './filling.ts'

/** An eighth of the replica. */
const USERS = 100
const DOWN_MS = 35_000

const run = (work: (net: SimulatedNetwork) => Promise<void>) =>
  simulate({ seed: 1, record: ['rejected', 'node_purged'] }, work)

const droppedBy = ({ tracker }: SimNode) =>
  tracker
    .diagnostics()
    .nodes.flatMap(({ name, leftOut }) => (leftOut === undefined ? [] : name))
    .sort()

test.each([
  ['killed', (node: SimNode) => node.crash()],
  ['cut off', (node: SimNode) => node.net.isolate(node)],
])('the users of servers that are %s do not keep out new users', (_, end) =>
  run(async (net) => {
    const nodes = await cluster(4, { net, ...OPTIONS })
    for (const node of nodes) fill(node, USERS)
    for (let round = 0; round < 12; round++) {
      const join = nodes[0].tracker.addresses
      const server = await SimNode.start({ net, name: `chat-${round}`, join, options: OPTIONS })
      await net.run(5_000)
      expect(fill(server, USERS)).toHaveLength(USERS)
      await net.run(5_000)
      for (const node of nodes) expect(node.tracker.count('room')).toBe(5 * USERS)
      end(server)
      await net.run(DOWN_MS)
      for (const node of nodes) expect(fill(node, 1).map((tab) => tab.close())).toHaveLength(1)
    }
    expect(nodes.flatMap((node) => node.events('rejected'))).toEqual([])
  }),
)

test('only as many lose their users as must, the dead before the silent, and none is purged', () =>
  run(async (net) => {
    const names = ['a', 'b', 'c', 'd', 'silent', 'small', 'large', 'services']
    const [a, b, c, d, silent, small, large, services] = await cluster(8, { net, names, ...OPTIONS })
    fill(silent, 180)
    fill(small, 60)
    fill(large, 120)
    for (let at = 0; at < 60; at++) services.registry.register({ name: `s${at}`, version: '1.0.0' })
    await net.run(5_000)
    net.isolate(silent)
    for (const node of [small, large]) node.crash()
    await net.run(DOWN_MS)
    const steps: string[][] = []
    for (const [node, users] of [
      [a, 190],
      [b, 200],
      [c, 200],
      [d, 100],
      [d, 100],
    ] as const) {
      expect(fill(node, users)).toHaveLength(users)
      await net.run(5_000)
      steps.push(droppedBy(a))
    }
    expect(steps).toEqual([[], [], ['large'], ['large'], ['large', 'silent']])
    expect(a.events()).toEqual([])
    const { findings } = await net.settle(a.registry.examine())
    const refused = findings.filter(({ code }) => code === 'node-refused')
    expect(new Set(refused.map(({ severity }) => severity))).toEqual(new Set(['info']))
  }))

test('users of a killed server that were left out here keep no room either', () =>
  run(async (net) => {
    const each = (at: number) => (at === 0 ? {} : { maxReplicaBytes: 2 ** 29 })
    const [node, ...others] = await cluster(10, { net, ...OPTIONS, each })
    // The first five fill the replica, so nothing of the others is held.
    for (const other of others) {
      fill(other, 195)
      await net.run(3_000)
    }
    expect(node.tracker.count('room')).toBe(5 * 195)
    for (const other of others.slice(2)) other.crash()
    await net.run(5_000)
    expect(fill(node, 80)).toHaveLength(80)
  }))

test('a server whose users were dropped returns with all of them', () =>
  run(async (net) => {
    const [away, ...others] = await cluster(6, { net, ...OPTIONS })
    fill(away, 190)
    await net.run(5_000)
    net.isolate(away)
    await net.run(DOWN_MS)
    const tabs = others.flatMap((node) => fill(node, 160))
    await net.run(5_000)
    expect(others.map(droppedBy)).toEqual(others.map(() => [away.name]))
    for (const tab of tabs) tab.close()
    net.heal()
    await net.until('all are back', 60_000, () =>
      others.every(({ tracker }) => tracker.count('room') === 190),
    )
  }))

test('an owner that fell silent before it came up keeps no room', async () => {
  const [{ reconciler, known, clock }, owner] = [new Observer('a'), new RemoteNode('b')]
  owner.join('user', 'x'.repeat(230))
  reconciler.compareHeads('b', [owner.head(0)])
  reconciler.receiveFrame('b', owner.sent(0))
  expect(known.holdings.peers.size.application).toBe(500)
  await clock.advance(2 * PERIODS.downPeriodMs)
  known.holdings.tick()
  expect(known.holdings.peers.size.application).toBe(0)
})

test('the services of a worker in a crash loop keep out neither its next life nor users', () =>
  run(async (net) => {
    const [a, , worker] = await cluster(3, { net, ...OPTIONS })
    const metadata = { text: 'x'.repeat(2_500) }
    for (let life = 0; life < 24; life++) {
      for (let at = 0; at < 10; at++) worker.registry.register({ name: `s${at}`, version: '1.0.0', metadata })
      expect(fill(worker, 50)).toHaveLength(50)
      await net.run(8_000)
      expect([a.registry.services().length, a.tracker.count('room')]).toEqual([10, 50])
      await worker.restart({ sameIdentity: false })
      await net.run(3_000)
    }
  }))

test('a server returns from a hang with all users, if they would have stayed without the hang', () =>
  run(async (net) => {
    const [reader, away, ...others] = await cluster(7, { net, ...OPTIONS })
    fill(away, 195)
    await net.run(5_000)
    away.stall(90_000)
    await net.run(DOWN_MS + 5_000)
    for (const node of others) expect(fill(node, 158)).toHaveLength(158)
    await net.until('all are back', 120_000, () => reader.tracker.count('room') === 195 + 5 * 158)
  }))

test('the doctor names an owner that stays down because it has too many entries', () =>
  run(async (net) => {
    const [a, , large] = await cluster(3, { net, each: (at) => ({ maxEntriesPerNode: at === 2 ? 500 : 50 }) })
    net.isolate(large)
    await net.run(DOWN_MS)
    fill(large, 100)
    net.heal()
    await net.run(60_000)
    const { findings } = await net.settle(a.registry.examine())
    expect(findings).toContainEqual(expect.objectContaining({ code: 'node-refused', severity: 'critical' }))
  }))

import { expect, test, vi } from 'vitest'
import { cluster, simulate, SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { fill, OPTIONS } from './filling.ts'

/** An eighth of the replica. */
const USERS = 100
const DOWN_MS = 35_000

const run = (work: (net: SimulatedNetwork) => Promise<void>) =>
  simulate({ seed: 1, record: ['rejected', 'node_purged'] }, work)

const purgedBy = (node: SimNode) => node.events('node_purged').map(({ payload: [event] }) => event.node.name)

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

test('only as many are purged as must be, the dead before the silent, and none that has mostly services', () =>
  run(async (net) => {
    const names = ['a', 'b', 'c', 'd', 'silent', 'small', 'large', 'services']
    const [a, b, c, d, silent, small, large, services] = await cluster(8, { net, names, ...OPTIONS })
    fill(silent, 180)
    fill(small, 60)
    fill(large, 120)
    for (let at = 0; at < 60; at++) services.registry.register({ name: `s${at}`, version: '1.0.0' })
    await net.run(5_000)
    net.isolate(silent)
    for (const node of [small, large, services]) node.crash()
    await net.run(DOWN_MS)
    const steps: string[][] = []
    for (const [node, users] of [
      [a, 190],
      [b, 130],
      [c, 120],
      [c, 60],
      [d, 190],
    ] as const) {
      expect(fill(node, users)).toHaveLength(users)
      await net.run(5_000)
      steps.push(purgedBy(a))
    }
    expect(steps).toEqual([
      [],
      ['large'],
      ['large', 'small'],
      ['large', 'small', 'silent'],
      ['large', 'small', 'silent'],
    ])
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

test('a server that was purged early returns with all its users', () =>
  run(async (net) => {
    const [away, ...others] = await cluster(5, { net, ...OPTIONS })
    fill(away, 190)
    await net.run(5_000)
    net.isolate(away)
    await net.run(DOWN_MS)
    const tabs = others.flatMap((node) => fill(node, 140))
    await net.run(5_000)
    expect(others.map(purgedBy)).toEqual(others.map(() => [away.name]))
    for (const tab of tabs) tab.close()
    net.heal()
    await net.until('all are back', 60_000, () =>
      others.every(({ tracker }) => tracker.count('room') === 190),
    )
  }))

// A firewall that rejects makes a split look like many deaths.
test.each([
  ['still dialled if half of the cluster is lost', 4, false],
  ['no longer dialled if few nodes are lost', 1, true],
])('a dead server that was purged early is %s', (_, deaths, isForgotten) =>
  run(async (net) => {
    const nodes = await cluster(8, { net, ...OPTIONS })
    const [large, observer] = [nodes[0], nodes[7]]
    fill(large, 190)
    await net.run(5_000)
    const forget = vi.spyOn(observer.transport, 'forget')
    for (const node of nodes.slice(0, deaths)) node.crash()
    await net.run(5_000)
    for (const node of nodes.slice(4)) fill(node, 140)
    await net.run(DOWN_MS)
    expect(purgedBy(observer)).toEqual([large.name])
    expect(forget.mock.calls.some(([node]) => node === large.id)).toBe(isForgotten)
  }),
)

test('a node that is cut off itself purges nobody early', () =>
  run(async (net) => {
    const [alone, ...others] = await cluster(5, { net, ...OPTIONS })
    for (const node of others) fill(node, 150)
    await net.run(5_000)
    net.isolate(alone)
    await net.run(DOWN_MS)
    fill(alone, 150)
    await net.run(5_000)
    expect([alone.registry.degraded, purgedBy(alone)]).toEqual([true, []])
  }))

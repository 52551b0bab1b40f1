import { describe, expect, test } from 'vitest'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import { cluster, from, haveMet, simAddress, SimNode } from '../../../src/testing/index.ts'
import type { SimulatedNetwork } from '../../../src/testing/index.ts'
import { decodeGossip, encodeHint } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { onSeeds, PERIOD_MS, ROUGH, service, told } from '../scenario.ts'
import type { Three } from '../scenario.ts'
import { beatOf, heartbeatOf, observer } from '../scripted.ts'

const DOWN_MS = 30_000
const MAX_GAP_MS = 2_000
const SPARSE = { degree: 3 } as const
const SHORT_PURGE = { downPeriodMs: 6_000, permdownPeriodMs: 20_000 } as const

/** Rejects the dials in both directions, and resets the connections. */
function block(net: SimulatedNetwork, ones: readonly SimNode[], others: readonly SimNode[]): void {
  net.reject(ones, others)
  net.reject(others, ones)
  for (const one of ones) for (const other of others) one.transport.sever(other.id)
}

/** How long the node was down on the viewer each time, ms. Infinity if it still is. */
function gaps(viewer: SimNode, node: SimNode): number[] {
  const ups = viewer.events('node_up').filter(from(node))
  return viewer
    .events('node_down')
    .filter(from(node))
    .map(({ atMs }) => (ups.find((up) => up.atMs >= atMs)?.atMs ?? Infinity) - atMs)
}

function expectAtMostOneShortGap(nodes: readonly SimNode[]): void {
  for (const viewer of nodes) {
    for (const node of nodes) {
      const [first = 0, ...further] = gaps(viewer, node)
      expect(first, `${node.name} on ${viewer.name}`).toBeLessThan(MAX_GAP_MS)
      expect(further, `${node.name} on ${viewer.name}`).toEqual([])
    }
  }
}

const infoOf = (viewer: SimNode, node: SimNode) => viewer.tracker.nodes().find(({ id }) => id === node.id)

const areNeighbours = (one: SimNode, other: SimNode): boolean => one.transport.neighbours().includes(other.id)

describe('a new rule that rejects', () => {
  test('one pair costs one short gap, however often their connection is reset', async () => {
    await onSeeds(30, {}, async (net) => {
      const nodes = (await cluster(3, { net })) as Three
      const [a, , c] = nodes
      await net.run(20_000 + 531 * net.seed)
      for (let round = 0; round < 3; round++) {
        block(net, [a], [c])
        await net.run(2 * DOWN_MS)
        expect(infoOf(a, c)).toMatchObject({ status: 'up', suspicion: undefined })
        net.heal()
        await net.until('they are connected', 5_000, () => areNeighbours(a, c))
      }
      expect(gaps(a, c)).toHaveLength(1)
      expectAtMostOneShortGap(nodes)
    })
  })

  test('one pair costs one gap if the hints that answer a challenge are lost', async () => {
    await onSeeds(10, {}, async (net) => {
      const nodes = (await cluster(3, { net })) as Three
      const [a, , c] = nodes
      const publish = c.transport.publish.bind(c.transport)
      c.transport.publish = async (message) => {
        const gossip = decodeGossip(message, WIRE_LIMITS)
        if (gossip.kind !== 'hint' || gossip.node !== c.id) await publish(message)
      }
      await net.run(30_000)
      block(net, [a], [c])
      await net.run(2 * DOWN_MS)
      expect(gaps(a, c)).toHaveLength(1)
      expect(gaps(a, c)[0]).toBeLessThan(DOWN_MS / 2)
    })
  })

  test('one pair causes no flapping on a bad network', async () => {
    await onSeeds(20, ROUGH, async (net) => {
      const nodes = await cluster(5, { net })
      const [a, c] = [nodes[0]!, nodes[4]!]
      await net.run(20_000)
      block(net, [a], [c])
      await net.run(4 * DOWN_MS)
      expect(gaps(a, c).length).toBeLessThan(2)
      expect(haveMet(nodes)).toBe(true)
    })
  })

  test('all but one peer of a node in a large cluster costs each one short gap at most', async () => {
    await onSeeds(5, SPARSE, async (net) => {
      const nodes = await cluster(20, { net, formWithinMs: 60_000 })
      await net.run(90_000)
      const walled = nodes.at(-1)!
      const door = nodes.findLast((node) => areNeighbours(walled, node))
      const others = nodes.filter((node) => node !== walled && node !== door)
      block(net, [walled], others)
      await net.run(2 * DOWN_MS)
      expect(others.flatMap((node) => gaps(node, walled))).not.toEqual([])
      expectAtMostOneShortGap(nodes)
    })
  })

  test('leaves a death to silence on that path, but only for that incarnation', async () => {
    await onSeeds(10, {}, async (net) => {
      const [a, b, c] = (await cluster(3, { net })) as Three
      block(net, [a], [c])
      await net.run(10_000)
      net.heal()
      await net.run(10_000)
      c.crash()
      await net.run(100)
      expect([infoOf(a, c)?.status, infoOf(b, c)?.status]).toEqual(['up', 'down'])
      await net.until('a suspects it', 4_000, () => infoOf(a, c)?.suspicion !== undefined)
      await net.run(DOWN_MS + PERIOD_MS)
      expect(infoOf(a, c)).toMatchObject({ status: 'down', reason: 'silent' })
      await c.restart()
      await net.run(5_000)
      c.crash()
      await net.run(100)
      expect(infoOf(a, c)).toMatchObject({ status: 'down', reason: 'refused' })
    })
  })
})

test('late beats of a killed node do not end the proof of its death', async () => {
  await onSeeds(15, { reorder: 0.5, repeat: 0.5 }, async (net) => {
    const [a, b, c] = (await cluster(3, { net, flush: 'eager' })) as Three
    const registration = c.registry.register(service('s'))
    for (let n = 0; n < 20; n++) {
      registration.update({ metadata: { n } })
      await net.run(50)
    }
    c.crash()
    for (const node of [a, b]) node.forgetEvents()
    await net.run(DOWN_MS)
    for (const node of [a, b]) {
      expect(told(node)).not.toContain('node_up')
      expect(infoOf(node, c)).toMatchObject({ status: 'down', reason: 'refused' })
    }
  })
})

test('only the answer of the node itself to a challenge of this observer ends the proof of its death', async () => {
  const { transport, clock, registry, told: said } = await observer()
  const hear = (author: string, challenge: number): void =>
    void transport.events.gossip(author, 'c', encodeHint({ node: 'b', incarnation: 1_000, challenge }))
  transport.events.gossip('b', 'b', beatOf('b'))
  transport.events.disconnected('b')
  transport.events.dead('b', 'refused')
  await clock.advance(100)
  const [own] = transport.challenges as [number]
  hear('c', 2)
  hear('b', 2)
  hear('d', own)
  expect(said.at(-1)).toBe('node_down b refused')
  expect(registry.diagnostics().nodes).toMatchObject([{ behind: false }])
  // An answer by a hint does not tell its head, so a sync must follow.
  hear('b', own)
  expect(registry.diagnostics().nodes).toMatchObject([{ behind: true }])
  transport.events.gossip('b', 'c', heartbeatOf('b', { beat: 2, answers: [own] }))
  expect(said.slice(-2)).toEqual(['node_up b', 'service_up s'])
})

test('a dead node is suspected soon if all its neighbours died with it', async () => {
  const { transport, clock, registry } = await observer()
  transport.checkAlive = () => Promise.resolve('refused')
  transport.events.gossip('b', 'c', beatOf('b'))
  await clock.advance(2_000)
  transport.events.dead('b', 'refused')
  await clock.advance(3_000)
  expect(registry.nodes().at(-1)).toMatchObject({ status: 'up', suspicion: 'unreachable' })
})

describe('a node that rejects all inbound connections', () => {
  test.each([
    [5, 2_000],
    [5, 14_000],
    [16, 2_000],
    [16, 5_000],
    [16, 14_000],
  ])('is down on none of %i nodes for a pause of %i ms', async (size, pauseMs) => {
    await onSeeds(10, SPARSE, async (net) => {
      const others = await cluster(size, { net, formWithinMs: 60_000 })
      net.reject(others, simAddress('walled'))
      const walled = await SimNode.start({ net, name: 'walled', join: [others[0]!.address], options: {} })
      await net.run(3_000 + 4_001 * (net.seed - 1))
      walled.stall(pauseMs)
      await net.run(pauseMs + 2 * DOWN_MS)
      for (const node of others) expect(told(node, walled.id)).toEqual(['node_up'])
    })
  })
})

describe('after a block that lasts longer than the purge, without a seed', () => {
  test.each([
    ['one node', 1],
    ['half of the nodes', 2],
  ])('%s and the others find each other again', async (_, count) => {
    await onSeeds(5, {}, async (net) => {
      const [seed, ...nodes] = await cluster(5, { net, seeds: 1, ...SHORT_PURGE })
      await net.run(3_000)
      await net.settle(seed!.close())
      block(net, nodes.slice(0, count), nodes.slice(count))
      await net.run(2 * SHORT_PURGE.permdownPeriodMs)
      expect(nodes[0]!.tracker.nodes()).toHaveLength(count)
      net.heal()
      await net.until('all are up', 5_000, () => haveMet(nodes))
    })
  })

  test('nobody goes on dialling a single dead node', async () => {
    await onSeeds(1, {}, async (net) => {
      const [a, b, c] = (await cluster(3, { net, ...SHORT_PURGE })) as Three
      c.crash()
      await net.run(2 * SHORT_PURGE.permdownPeriodMs)
      for (const node of [a, b]) expect(node.transport.dials()).toEqual([])
    })
  })
})

test.each([3, 16])(
  'among %i nodes, a dead process whose port still accepts is suspected soon, and down after downPeriodMs',
  async (size) => {
    await onSeeds(5, { ...SPARSE, dialTimeoutMs: 1_000 }, async (net) => {
      const others = await cluster(size, { net, formWithinMs: 60_000 })
      await net.run(90_000)
      const dead = others.pop()!
      dead.crash()
      // Like a sidecar, a stalled process accepts connections, and answers nothing.
      const sidecar = await SimNode.start({ net, name: dead.name, join: [], options: {} })
      sidecar.stall(10 * DOWN_MS)
      await net.run(6_000)
      for (const node of others)
        expect(infoOf(node, dead)).toMatchObject({ status: 'up', suspicion: 'unreachable' })
      await net.run(DOWN_MS + PERIOD_MS - 6_000)
      for (const node of others)
        expect(infoOf(node, dead)).toMatchObject({ status: 'down', reason: 'silent' })
    })
  },
)

test('a stranger at the address of a dead node stays in its own cluster', async () => {
  await onSeeds(3, {}, async (net) => {
    const [a, b] = await cluster(2, { net, seeds: 1 })
    const [x] = await cluster(1, { net, names: ['x'] })
    b!.crash()
    const transport = net.transport({ id: 'y', address: b!.address, join: [x!.address] })
    const y = await createRegistry({ transport, clock: net.clock, random: net.random })
    await net.run(DOWN_MS)
    expect(y.nodes().map(({ id }) => id)).toEqual(['y', x!.id])
    expect(infoOf(a!, x!)).toBeUndefined()
  })
})

test('a kill is seen at once if a firewall has refused dials only at the start of the node', async () => {
  await onSeeds(5, {}, async (net) => {
    net.reject(['a', 'b'].map(simAddress), simAddress('c'))
    const [a, , c] = (await cluster(3, { net })) as Three
    await net.run(5_000)
    net.heal()
    await net.run(2 * DOWN_MS)
    c.crash()
    await net.run(1_000)
    expect(infoOf(a, c)).toMatchObject({ status: 'down', reason: 'refused' })
  })
})

test('a node that is often blocked also learns that a firewall is gone', async () => {
  await onSeeds(5, { realistic: true }, async (net) => {
    net.reject(['a', 'b'].map(simAddress), simAddress('c'))
    const [a, b, c] = (await cluster(3, { net })) as Three
    await net.run(5_000)
    for (let ms = 0; ms < 5 * DOWN_MS; ms += 2_500) {
      if (ms === DOWN_MS) net.heal()
      ;(ms % 5_000 === 0 ? a : b).stall(1_500)
      await net.run(2_500)
    }
    c.crash()
    await net.run(1_000)
    for (const each of [a, b]) expect(infoOf(each, c)).toMatchObject({ status: 'down', reason: 'refused' })
  })
})

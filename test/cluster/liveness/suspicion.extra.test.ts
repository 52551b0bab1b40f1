import { describe, expect, test } from 'vitest'
import { cluster, expectSame, simAddress, simulate } from '../../../src/testing/index.ts'
import type { SimNode, SimulatedNetwork } from '../../../src/testing/index.ts'
import { encodeHint } from '../../../src/wire/gossip.ts'
import { decodeProbeMessage } from '../../../src/wire/probe-message.ts'
import { effort } from '../../support/effort.ts'
import { metadataAt, onSeeds, ROUGH, service, told } from '../scenario.ts'
import type { Five, Four, Three } from '../scenario.ts'
import { beatOf, heartbeatOf, observer } from '../scripted.ts'

const SUSPICION_EVENTS = ['node_suspected', 'node_recovered', 'node_flapping']

/** The names of all suspicion events that a node reported about another one, in order. */
const suspicions = (node: SimNode, about: SimNode): string[] =>
  node
    .events()
    .filter((event) => event.about !== undefined && about.ids.includes(event.about))
    .map(({ name }) => name)
    .filter((name) => SUSPICION_EVENTS.includes(name))

/** Looks up a service often enough to see all instances that lookups choose from. Returns their node names. */
function returned(node: SimNode, name: string): string[] {
  const found = new Set<string>()
  for (let n = 0; n < 20; n++) {
    const answer = node.registry.lookup(name)
    if (answer.ok) found.add(answer.service.nodeName)
  }
  return [...found].sort()
}

const infoOf = (node: SimNode, about: SimNode) => node.registry.nodes().find(({ id }) => id === about.id)

describe('a provider that hangs, with its connections open', () => {
  test('is avoided within 4 s but stays up, and is used again within 2 s after it continues', async () => {
    await onSeeds(20, {}, async (net) => {
      const nodes = (await cluster(4, { net })) as Four
      const [a, b, c, d] = nodes
      for (const provider of [c, d]) provider.registry.register(service('s'))
      await net.run(60_000)
      expect(returned(a, 's')).toEqual(['c', 'd'])
      const ups = nodes.map((node) => told(node).length)
      d.stall(8_000)
      const begin = net.clock.now()
      for (const node of [a, b, c]) {
        await net.until('it is not preferred', 4_000, () => returned(node, 's').join() === 'c', 10)
      }
      expect(net.clock.now() - begin).toBeLessThan(4_000)
      expect(infoOf(a, d)).toMatchObject({ status: 'up', suspicion: 'unanswered' })
      expect(a.registry.lookupAll('s')).toHaveLength(2)
      expect(
        a.registry
          .explain('s')
          .map(({ reason }) => reason)
          .sort(),
      ).toEqual(['returned', 'suspected'])
      await net.run(begin + 8_000 - net.clock.now())
      await net.until('it is preferred again', 2_000, () => returned(a, 's').join() === 'c,d', 10)
      await net.run(60_000)
      for (const node of [a, b, c]) expect(suspicions(node, d)).toEqual(['node_suspected', 'node_recovered'])
      // The hung node notices its own pause, so it suspects nobody. No node went down.
      expect(suspicions(d, a)).toEqual([])
      expect(nodes.map((node) => told(node).length)).toEqual(ups)
    })
  })

  test('is suspected as soon as usual by a node that loses the connection to it at that moment', async () => {
    await onSeeds(20, { dialTimeoutMs: 1_000 }, async (net) => {
      const [a, b, c, d] = (await cluster(4, { net })) as Four
      await net.run(30_000 + 137 * net.seed)
      d.stall(20_000)
      a.transport.sever(d.id)
      for (const node of [a, b, c]) {
        await net.until('it is suspected', 4_000, () => infoOf(node, d)?.suspicion !== undefined, 10)
      }
      expect(infoOf(a, d)).toMatchObject({ status: 'up', suspicion: 'unreachable' })
    })
  })

  test('is suspected as soon as usual, even if it answered a hint just before', async () => {
    await onSeeds(20, { dialTimeoutMs: 1_000 }, async (net) => {
      const [a, b, c, d] = (await cluster(4, { net })) as Four
      await net.run(30_000)
      const { incarnation } = d.tracker.nodes()[0]!
      await b.transport.publish(encodeHint({ node: d.id, incarnation, lost: true }))
      await net.run(50 * net.seed)
      d.stall(20_000)
      a.transport.sever(d.id)
      for (const node of [a, b, c]) {
        await net.until('it is suspected', 4_000, () => infoOf(node, d)?.suspicion !== undefined, 10)
      }
    })
  })

  test('is suspected as soon as usual, even if other nodes searched for it and found it just before', async () => {
    await onSeeds(20, { dialTimeoutMs: 1_000 }, async (net) => {
      const [a, b, c, d] = (await cluster(4, { net })) as Four
      await net.run(30_000)
      // Long enough that the other nodes search for it at the longest intervals.
      net.isolate(d)
      await net.run(25_000)
      net.heal()
      const trustAndLink = () =>
        [a, b, c].every((node) => infoOf(node, d)?.suspicion === undefined && isNeighbourOf(node, d))
      await net.until('it is back', 5_000, trustAndLink, 10)
      await net.run(50 * net.seed)
      d.stall(20_000)
      a.transport.sever(d.id)
      for (const node of [a, b, c]) {
        await net.until('it is suspected', 4_000, () => infoOf(node, d)?.suspicion !== undefined, 10)
      }
    })
  })

  test('is not suspected again because of old unanswered probes after it continues', async () => {
    const options = { broadcastPeriodMs: 100, downPeriodMs: 800, probePeriodMs: 200, probeTimeoutMs: 200 }
    await onSeeds(60, {}, async (net) => {
      const [a, b, c, d] = (await cluster(4, { net, ...options })) as Four
      // With lost packets, gossip through another node can arrive before an answer that had to be sent again.
      net.setFaults([a, b, c], d, { loss: 0.4, delayMs: [1, 30] })
      await net.run(5_000 + 17 * net.seed)
      for (const node of [a, b, c]) node.forgetEvents()
      // Long enough for the node to go down, but too short for the others to close the connections.
      const stallMs = 1_000 + 5 * net.seed
      const endsAt = net.clock.now() + stallMs
      d.stall(stallMs)
      await net.run(1_600)
      for (const node of [a, b, c]) {
        // Only events after the hang count. Before that, a late message may bring the node up, and it is correctly
        // suspected again.
        const names = node
          .events()
          .filter(({ atMs }) => atMs >= endsAt)
          .map(({ name }) => name)
        const isBack = names.includes('node_up')
        if (isBack) expect(names.slice(names.indexOf('node_up'))).not.toContain('node_suspected')
      }
    })
  })

  test('is returned when there is no other instance', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, , c] = (await cluster(3, { net })) as Three
      c.registry.register(service('s'))
      await net.run(5_000)
      c.stall(20_000)
      await net.run(5_000)
      expect(infoOf(a, c)?.suspicion).toBe('unanswered')
      expect(returned(a, 's')).toEqual(['c'])
      expect(a.registry.explain('s')).toMatchObject([{ reason: 'returned' }])
    })
  })

  test('is avoided even if the other instance has an older version and is in another zone', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = (await cluster(3, { net })) as Three
      b.registry.register({ name: 's', version: '2.0.0', zone: 'far' })
      c.registry.register({ name: 's', version: '2.1.0', zone: 'near' })
      await net.run(5_000)
      const find = () => a.registry.lookup('s', '2.0.0', { zone: 'near' })
      expect(find()).toMatchObject({ service: { version: '2.1.0' } })
      c.stall(20_000)
      await net.run(5_000)
      expect(find()).toMatchObject({ service: { version: '2.0.0' } })
      // A lookup for exactly this version still returns the suspected instance.
      expect(a.registry.lookup('s', '== 2.1.0').ok).toBe(true)
      expect(a.registry.lookup('s', '3.0.0')).toEqual({ ok: false, error: 'noversion', degraded: false })
    })
  })

  test('goes down after some time, which ends the suspicion', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, , c] = (await cluster(3, { net })) as Three
      c.registry.register(service('s'))
      await net.run(5_000)
      a.forgetEvents()
      c.stall(60_000)
      await net.run(50_000)
      expect(told(a, c.id)).toEqual(['service_down', 'node_down'])
      expect(infoOf(a, c)).toMatchObject({ status: 'down', suspicion: undefined })
      await net.run(40_000)
      expect(suspicions(a, c)).toEqual(['node_suspected'])
      expect(returned(a, 's')).toEqual(['c'])
      expect(infoOf(a, c)).toMatchObject({ status: 'up', suspicion: undefined })
    })
  })
})

describe('a node that does not answer', () => {
  test('one node, but answers others, is not suspected', async () => {
    await onSeeds(10, {}, async (net) => {
      const nodes = (await cluster(4, { net })) as Four
      const [a, , , d] = nodes
      d.registry.register(service('s'))
      await net.run(5_000)
      net.partition(a, d)
      await net.run(120_000)
      for (const node of nodes) {
        expect(node.events('node_suspected')).toEqual([])
        expect(told(node)).not.toContain('node_down')
      }
    })
  })

  test('one node and its neighbours, but is heard through others, is not suspected', async () => {
    await onSeeds(10, {}, async (net) => {
      const nodes = (await cluster(4, { net })) as Four
      const [a, b, c, d] = nodes
      await net.run(5_000)
      // After the last of these cuts, a reaches d only through b and c. Of these two, only c is connected to d.
      net.cutLink(a, c)
      net.cutLink(b, d)
      await net.run(1_000)
      net.cutLink(a, d)
      await net.run(120_000)
      expect(a.events('node_suspected')).toEqual([])
      expect(told(a)).not.toContain('node_down')
    })
  })

  test('any other node is suspected by all', async () => {
    await onSeeds(10, {}, async (net) => {
      const nodes = (await cluster(5, { net })) as Five
      const [a, b, c, d, e] = nodes
      await net.run(5_000)
      net.isolate(e)
      await net.run(5_000)
      for (const node of [a, b, c, d])
        expect(infoOf(node, e)).toMatchObject({ status: 'up', suspicion: 'unanswered' })
      net.heal()
      await net.until('all is well', 10_000, () =>
        nodes.every((node) => node.registry.nodes().every(({ suspicion }) => suspicion === undefined)),
      )
      expectSame(...nodes)
    })
  })
})

describe('a node that has a problem itself', () => {
  test('waits longer before it suspects others', async () => {
    await onSeeds(10, {}, async (net) => {
      const nodes = (await cluster(5, { net })) as Five
      const [a, ...others] = nodes
      await net.run(5_000)
      // a is cut off from all others. So the fault is probably its own.
      net.isolate(a)
      await net.run(5_000)
      expect(a.events('node_suspected')).toEqual([])
      for (const node of others) expect(suspicions(node, a)).toEqual(['node_suspected'])
    })
  })

  test('suspects nobody, even if it hangs for some seconds again and again', async () => {
    await onSeeds(10, {}, async (net) => {
      const nodes = (await cluster(4, { net })) as Four
      const [a] = nodes
      await net.run(5_000)
      for (let n = 0; n < 20; n++) {
        a.stall(2_500)
        await net.run(2_600)
      }
      expect(a.events('node_suspected')).toEqual([])
    })
  })
})

test('if a fifth of all packets is lost, few nodes are suspected, and none for long', async () => {
  let suspected = 0
  await onSeeds(10, ROUGH, async (net) => {
    const nodes = (await cluster(5, { net })) as Five
    await net.run(120_000)
    for (const node of nodes) suspected += node.events('node_suspected').length
    net.setFaults(nodes, nodes, { loss: 0 })
    await net.run(2_000)
    for (const node of nodes) {
      expect(node.registry.nodes().filter(({ suspicion }) => suspicion !== undefined)).toEqual([])
      expect(told(node)).not.toContain('node_down')
    }
  })
  // In ten runs there are 200 ordered pairs of nodes. Each run takes two minutes.
  expect(suspected).toBeLessThan(20)
})

/** A cluster in which nodes keep connections with a few others only. */
async function sparse(net: SimulatedNetwork, count: number): Promise<SimNode[]> {
  const names = Array.from({ length: count }, (_, index) => `n${index + 1}`)
  const nodes = await cluster(count, { net, names, formWithinMs: 30_000 })
  const isFull = nodes.every(({ transport }) => transport.neighbours().length === count - 1)
  expect(isFull).toBe(false)
  return nodes
}

const isNeighbourOf = (node: SimNode, other: SimNode): boolean =>
  node.transport.neighbours().includes(other.id)

describe('hints', () => {
  test('nodes without a connection to a dead node learn of its death within a second', async () => {
    await onSeeds(10, { degree: 3 }, async (net) => {
      const nodes = await sparse(net, 16)
      const dying = nodes.at(-1)!
      dying.registry.register(service('s'))
      await net.run(30_000)
      const rest = nodes.slice(0, -1)
      expect(rest.filter((node) => !isNeighbourOf(node, dying)).length).toBeGreaterThan(5)
      expect(rest.every((node) => node.registry.lookup('s').ok)).toBe(true)
      dying.crash()
      await net.until('it is known everywhere', 1_000, () =>
        rest.every((node) => !node.registry.lookup('s').ok),
      )
      for (const node of rest) {
        expect(node.events('node_down').map(({ payload: [{ node, reason }] }) => [node.id, reason])).toEqual([
          [dying.id, 'refused'],
        ])
      }
    })
  })

  test('nodes without a connection to a hung node suspect it within seconds, and trust it again soon after the hang', async () => {
    await onSeeds(10, { degree: 3 }, async (net) => {
      const nodes = await sparse(net, 12)
      const hung = nodes.at(-1)!
      await net.run(30_000)
      const rest = nodes.slice(0, -1)
      hung.stall(20_000)
      await net.until('all suspect it', 12_000, () =>
        rest.every((node) => infoOf(node, hung)?.suspicion !== undefined),
      )
      await net.run(20_000)
      await net.until('nobody does', 15_000, () =>
        rest.every((node) => infoOf(node, hung)?.suspicion === undefined),
      )
      for (const node of rest) expect(told(node)).not.toContain('node_down')
    })
  })

  test('if a hung node dies and no second hint is sent, the nodes that still search for it notice its death', async () => {
    await onSeeds(10, { degree: 3 }, async (net) => {
      const nodes = await sparse(net, 12)
      const hung = nodes.at(-1)!
      await net.run(30_000)
      const rest = nodes.slice(0, -1)
      hung.stall(60_000)
      await net.until('all suspect it', 12_000, () =>
        rest.every((node) => infoOf(node, hung)?.suspicion !== undefined),
      )
      hung.crash()
      await net.until('all know of its death', 10_000, () =>
        rest.every((node) => infoOf(node, hung)?.status === 'down'),
      )
      for (const node of rest) expect(infoOf(node, hung)?.reason).toBe('refused')
    })
  })

  test('false hints change nothing: each node checks the victim once without a connection, and the victim sends a beat', async () => {
    await simulate({ seed: 1, degree: 3 }, async (net) => {
      const nodes = await sparse(net, 12)
      const victim = nodes.at(-1)!
      const liar = nodes[5]!
      await net.run(30_000)
      const before = nodes.map((node) => told(node).length)
      const { incarnation } = victim.tracker.nodes()[0]!
      const strangers = nodes.filter(
        (node) => node !== victim && node !== liar && !isNeighbourOf(node, victim),
      )
      const looks = new Map<SimNode, number>()
      for (const node of strangers) {
        const examine = node.transport.checkAlive.bind(node.transport)
        node.transport.checkAlive = (peer, isCheap) => {
          looks.set(node, (looks.get(node) ?? 0) + 1)
          return examine(peer, isCheap)
        }
      }
      let beats = 0
      const publish = victim.transport.publish.bind(victim.transport)
      victim.transport.publish = (message) => {
        beats++
        return publish(message)
      }
      for (let n = 0; n < 100; n++) {
        await liar.transport.publish(encodeHint({ node: victim.id, incarnation, lost: true }))
        await net.run(10)
      }
      // Each node without a connection to the victim checks it once, however many hints arrive.
      expect([...looks.values()]).toEqual(strangers.map(() => 1))
      expect(strangers.filter((node) => isNeighbourOf(node, victim))).toEqual([])
      // Hints arrive for one second, and the victim answers one per second. It also sends its usual heartbeats.
      expect(beats).toBeGreaterThan(0)
      expect(beats).toBeLessThan(5)
      await net.run(5_000)
      expect(nodes.map((node) => told(node).length)).toEqual(before)
      for (const node of nodes) {
        expect(node.events('node_suspected')).toEqual([])
        expect(told(node)).not.toContain('node_down')
      }
    })
  })

  test.each([
    ['a late answer hides a death that follows it for no longer than usual', false, 1_000],
    ['a false hint hides a death that follows it for at most the time between two dials', true, 5_500],
  ] as const)('%s', async (_, lost, withinMs) => {
    await onSeeds(10, { degree: 3 }, async (net) => {
      const nodes = await sparse(net, 16)
      const dying = nodes.at(-1)!
      await net.run(30_000)
      const { incarnation } = dying.tracker.nodes()[0]!
      await nodes[5]!.transport.publish(encodeHint({ node: dying.id, incarnation, lost }))
      await net.run(1_000)
      dying.crash()
      const rest = nodes.slice(0, -1)
      await net.until('it is known everywhere', withinMs, () =>
        rest.every((node) => infoOf(node, dying)?.status === 'down'),
      )
    })
  })

  test.each([
    ['all nodes are connected', { count: 12, faults: {}, most: 4 }],
    // The neighbours of the dead node send up to four. Most nodes learn of the death by these, and some confirm it.
    ['each node has some neighbours', { count: 24, faults: { degree: 4, delayMs: [10, 50] }, most: 7 }],
  ] as const)('are few when %s: after one, most send none', async (_, { count, faults, most }) => {
    let given = 0
    let crashes = 0
    await onSeeds(10, faults, async (net) => {
      const nodes = await cluster(count, { net, formWithinMs: 60_000 })
      await net.run(30_000)
      for (const { transport } of nodes) {
        const publish = transport.publish.bind(transport)
        transport.publish = (message) => {
          // The first byte of a hint: the tag of field 2 of a gossip message.
          if (message[0] === 0x12) given++
          return publish(message)
        }
      }
      nodes[3]!.crash()
      crashes++
      await net.run(5_000)
      expect(nodes.every((node) => !node.alive || told(node).includes('node_down'))).toBe(true)
    })
    expect(given / crashes).toBeGreaterThanOrEqual(1)
    // One crash may need more hints than the average.
    expect(given / crashes).toBeLessThan(effort(most, count / 2))
  })

  test('stop soon where all nodes answer late, for example on a machine that is too busy', async () => {
    await onSeeds(3, { degree: 4 }, async (net) => {
      const nodes = await sparse(net, 16)
      await net.run(30_000)
      // A round trip takes 0.4 to 1 s, and a ping through a neighbour twice as long. `probeTimeoutMs` is 1 s.
      net.setFaults(nodes, nodes, { delayMs: [200, 500] })
      await net.run(30_000)
      let hints = 0
      for (const { transport } of nodes) {
        const publish = transport.publish.bind(transport)
        transport.publish = (message) => {
          if (message[0] === 0x12) hints++
          return publish(message)
        }
      }
      let pingRequests = 0
      net.tap(({ kind, payload }) => {
        if (kind === 'probe' && payload !== undefined && decodeProbeMessage(payload).kind === 'pingRequest')
          pingRequests++
      })
      await net.run(30_000)
      expect(hints).toBeLessThan(nodes.length)
      expect(pingRequests).toBeLessThan(3 * nodes.length)
      for (const node of nodes) expect(infoOf(node, nodes[0]!)?.suspicion).toBeUndefined()
    })
  })
})

test('a node that answers a hint just after it became suspected is no longer suspected', async () => {
  const { transport, clock, registry } = await observer()
  const suspicion = (): string | undefined => registry.nodes().find(({ id }) => id === 'b')?.suspicion
  const hint = (): boolean =>
    transport.events.gossip('c', 'c', encodeHint({ node: 'b', incarnation: 1_000, lost: true }))
  transport.events.gossip('b', 'c', beatOf('b'))
  await clock.advance(5_000)
  hint()
  for (let ms = 0; suspicion() === undefined && ms < 10_000; ms += 50) await clock.advance(50)
  hint()
  await clock.advance(100)
  transport.events.gossip('b', 'c', heartbeatOf('b', { beat: 2 }))
  expect(suspicion()).toBe('unreachable')
  await clock.advance(3_000)
  expect(suspicion()).toBeUndefined()
})

test('a hint about a dead node is checked at once, however many other hints there are', async () => {
  const { transport, clock, told: reported } = await observer()
  const others = Array.from({ length: 20 }, (_, n) => `n${n}`)
  for (const id of ['v', ...others]) transport.events.gossip(id, id, beatOf(id))
  await clock.advance(5_000)
  transport.checkAlive = (peer) => (peer === 'v' ? Promise.resolve('refused') : new Promise(() => undefined))
  for (const nodes of [others, ['v']]) {
    for (const node of nodes)
      transport.events.gossip('c', 'c', encodeHint({ node, incarnation: 1_000, lost: true }))
    await clock.advance(1_000)
  }
  expect(reported).toContain('node_down v refused')
})

test('a dial that began before a restart says nothing about the new process', async () => {
  const { transport, clock, told: reported } = await observer()
  transport.events.gossip('b', 'b', beatOf('b'))
  await clock.advance(5_000)
  let finish: (result: 'refused') => void = () => undefined
  transport.checkAlive = () => new Promise((resolve) => (finish = resolve))
  transport.events.gossip('c', 'c', encodeHint({ node: 'b', incarnation: 1_000, lost: true }))
  await clock.advance(1_000)
  transport.events.gossip('b', 'b', beatOf('b', { incarnation: 2_000 }))
  finish('refused')
  await clock.advance(100)
  expect(reported).not.toContain('node_down b refused')
})

test('a node answers a hint with a beat, unless it has just answered one', async () => {
  const { transport, clock, registry } = await observer()
  const { incarnation } = registry.diagnostics().self
  const hint = (): boolean => transport.events.gossip('c', 'c', encodeHint({ node: 'a', incarnation }))
  const { published } = transport
  await clock.advance(20_000)
  const before = published.length
  for (let ms = 0; published.length === before && ms < 60_000; ms += 50) await clock.advance(50)
  // Few nodes forward that heartbeat, so the sender of the hint may not get it.
  hint()
  hint()
  expect(published).toHaveLength(before + 2)
  await clock.advance(1_000)
  hint()
  expect(published).toHaveLength(before + 3)
})

test('all nodes suspect a hung node as soon as usual, even if nobody had to probe it before', async () => {
  await onSeeds(20, {}, async (net) => {
    const nodes = (await cluster(5, { net, flush: 'eager' })) as Five
    const own = nodes.map((node) => node.registry.register(service(node.name, { n: 0 })))
    for (let n = 1; n <= 10; n++) {
      for (const each of own) each.update({ metadata: { n } })
      await net.run(500)
    }
    const [victim, ...others] = nodes
    victim.stall(20_000)
    await net.run(4_200)
    for (const other of others) expect(infoOf(other, victim)?.suspicion).toBeDefined()
  })
})

test('nodes that start together on a slow network send no hints', async () => {
  await onSeeds(3, { degree: 8, delayMs: [200, 500] }, async (net) => {
    let hints = 0
    net.tap(({ kind, payload }) => {
      if (kind === 'gossip' && payload?.[0] === 0x12) hints++
    })
    const nodes = await cluster(24, { net, formWithinMs: 60_000 })
    await net.run(20_000)
    expect(hints).toBe(0)
    for (const node of nodes) expect(node.events('node_suspected')).toEqual([])
  })
})

test('nodes that could never reach each other send no hints about each other, and suspect nobody', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']
    const links = names.slice(1).map((name, index) => [simAddress(names[index]!), simAddress(name)] as const)
    net.limitLinks(links)
    const nodes = await cluster(6, { net, names, seeds: 6, formWithinMs: 60_000 })
    let hints = 0
    net.tap(({ kind, payload }) => {
      if (kind === 'gossip' && payload?.[0] === 0x12) hints++
    })
    await net.run(120_000)
    expect(hints).toBe(0)
    for (const node of nodes) expect(node.events('node_suspected')).toEqual([])
  })
})

describe('a flapping node', () => {
  test('is reported once and avoided until it stays up, but is returned if there is no other instance', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = (await cluster(3, { net })) as Three
      b.registry.register(service('s', { from: 'b' }))
      const crash = async (): Promise<void> => {
        c.crash()
        await net.run(1_000)
        await c.restart()
        c.registry.register(service('s', { from: 'c' }))
        await net.run(4_000)
      }
      for (let n = 1; n <= 5; n++) await crash()
      expect(returned(a, 's')).toEqual(['b', 'c'])
      await crash()
      expect(a.tracker.suspicionCounts).toMatchObject({ flapping: 1 })
      expect(returned(a, 's')).toEqual(['b'])
      expect(metadataAt(a, 's')).toHaveLength(2)
      expect(infoOf(a, c)).toMatchObject({ status: 'up', suspicion: 'flapping' })
      expect(
        a.registry
          .explain('s')
          .map(({ reason }) => reason)
          .sort(),
      ).toEqual(['flapping', 'returned'])
      await crash()
      expect(suspicions(a, c)).toEqual(['node_flapping'])
      const end = net.clock.now()
      await net.until('it is trusted', 200_000, () => returned(a, 's').length === 2)
      expect(net.clock.now() - end).toBeGreaterThan(60_000)
      expect(net.clock.now() - end).toBeLessThan(120_000)
      expect(suspicions(a, c)).toEqual(['node_flapping', 'node_recovered'])
      // A flapping node stays up. So lookups return it when it is the only one.
      for (let n = 1; n <= 6; n++) await crash()
      b.crash()
      await net.run(1_000)
      expect(infoOf(a, c)?.suspicion).toBe('flapping')
      expect(returned(a, 's')).toEqual(['c'])
    })
  })
})

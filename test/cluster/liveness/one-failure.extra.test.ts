import { describe, expect, test, vi } from 'vitest'
import { cluster, haveMet, SimNode } from '../../../src/testing/index.ts'
import { MemoryTransport } from '../../../src/testing/memory/transport.ts'
import { encodeBeatRequest, encodeHint } from '../../../src/wire/gossip.ts'
import { effort } from '../../support/effort.ts'
import { beatsBy, behind, callsIn, DOWN_MS, hintsIn, named, neighboursOf } from '../large.ts'
import { REALISTIC, settled, shows, tapGossip } from '../large.ts'
import { onSeeds, PERIOD_MS, service } from '../scenario.ts'

const NODES = 32

test('100 nodes with little CPU stay calm when one is killed, and then ten', async () => {
  await onSeeds(1, REALISTIC, async (net) => {
    const nodes = await settled(net, 100, { seeds: 5 })
    for (const { clock } of nodes) clock.limitCpu(0.06)
    const published = tapGossip(nodes)
    const killed: string[] = []
    const kill = async (victims: readonly SimNode[]) => {
      for (const victim of victims) victim.crash()
      killed.push(...victims.map(({ name }) => name))
      const haveSeen = () => nodes.every((node) => !node.alive || !victims.some((each) => shows(node, each)))
      await net.until('all have seen the kills', 8_000, haveSeen, 500)
    }
    await kill([nodes[98]!])
    await net.run(20_000)
    expect(published.length).toBeLessThan(40)
    await kill(nodes.filter((_, at) => at % 10 === 5))
    await net.run(2 * DOWN_MS)
    expect(named('node_down', nodes)).toEqual(killed.sort())
    expect(nodes.flatMap((node) => node.events('node_suspected')).length).toBeLessThan(10)
  })
})

describe('one failure in a large cluster', () => {
  test.each<[string, (node: SimNode) => void, number]>([
    ['a kill', (node) => node.crash(), 500],
    ['a lost host', (node) => node.net.isolate(node), DOWN_MS + PERIOD_MS],
    ['a hang', (node) => node.stall(10 * DOWN_MS), DOWN_MS + PERIOD_MS],
  ])('%s is reported only by the neighbours, and nobody requests beats', async (_, fail, withinMs) => {
    await onSeeds(effort(3, 1), REALISTIC, async (net) => {
      const nodes = await settled(net, NODES)
      const failed = nodes.pop()!
      const neighbours = neighboursOf(failed, nodes)
      const published = tapGossip(nodes)
      fail(failed)
      await net.until('it is down', withinMs, () => !nodes.some((node) => shows(node, failed)), 100)
      await net.run(DOWN_MS)
      expect(hintsIn(published).filter(({ by }) => !neighbours.includes(by))).toHaveLength(0)
      expect(hintsIn(published).length).toBeLessThan(10)
      expect(callsIn(published)).toEqual([])
      expect(named('node_down', nodes)).toEqual([failed.name])
    })
  })

  test.each([3_000, 10_000, 20_000])(
    'a pause of %i ms costs few messages, and takes nobody down',
    async (ms) => {
      await onSeeds(effort(3, 1), REALISTIC, async (net) => {
        const nodes = await settled(net, NODES)
        const paused = nodes.at(-1)!
        const published = tapGossip(nodes)
        paused.stall(ms)
        await net.run(ms + 3_000)
        expect(nodes.flatMap(({ tracker }) => tracker.nodes().filter(({ suspicion }) => suspicion))).toEqual(
          [],
        )
        await net.run(2 * DOWN_MS)
        expect(hintsIn(published).length + beatsBy(paused, published).length).toBeLessThan(25)
        expect(callsIn(published)).toEqual([])
        expect(named('node_down', nodes)).toEqual([])
      })
    },
  )

  test('a node that was down proves its return to all without a challenge by each', async () => {
    await onSeeds(effort(3, 1), REALISTIC, async (net) => {
      const nodes = await settled(net, 2 * NODES)
      nodes.at(-1)!.stall(1.5 * DOWN_MS)
      await net.run(1.5 * DOWN_MS - 1)
      const published = tapGossip(nodes)
      await net.until('it is back', 3_000, () => haveMet(nodes), 100)
      expect(hintsIn(published).length).toBeLessThan(5)
    })
  })

  test('a node that was paused meanwhile learns of it by its age, and asks nobody else', async () => {
    await onSeeds(effort(3, 1), REALISTIC, async (net) => {
      const nodes = await settled(net, 2 * NODES)
      const paused = nodes.at(-1)!
      const failed = nodes.findLast((node) => node !== paused && !neighboursOf(paused, nodes).includes(node))!
      paused.stall(DOWN_MS)
      await net.run(0.5 * DOWN_MS)
      net.isolate(failed)
      await net.run(0.5 * DOWN_MS)
      const published = tapGossip(nodes.filter((node) => node !== failed))
      await net.until('it is down', DOWN_MS + PERIOD_MS, () => !shows(paused, failed), 500)
      expect(callsIn(published)).toEqual([])
      expect(named('node_down', [paused])).toEqual([failed.name])
    })
  })

  test('a newcomer does not show a node that the others suspect', async () => {
    await onSeeds(1, REALISTIC, async (net) => {
      const nodes = await settled(net, NODES)
      const failed = nodes.pop()!
      failed.stall(10 * DOWN_MS)
      await net.run(0.9 * DOWN_MS)
      const newcomer = await SimNode.start({ net, name: 'new', join: [nodes[0]!.address], options: {} })
      await net.run(3_000)
      expect(nodes.every((node) => shows(newcomer, node))).toBe(true)
      expect(shows(newcomer, failed)).toBe(false)
    })
  })
})

describe('a node that is hidden behind a failed one', () => {
  test.each<[string, (node: SimNode) => unknown]>([
    ['is killed', (node) => node.crash()],
    ['hangs', (node) => node.stall(10 * DOWN_MS)],
    ['restarts at once', (node) => node.restart()],
  ])('goes down in time when it dies, and its only neighbour %s', async (_, fail) => {
    await onSeeds(effort(2, 1), REALISTIC, async (net) => {
      const nodes = await cluster(NODES, { net, seeds: 1 })
      const gateway = nodes.at(-1)!
      const [hidden] = (await behind(gateway, nodes, ['hidden'])) as [SimNode]
      await net.run(150_000)
      const observers = nodes.slice(0, -1)
      expect(observers.every((node) => shows(node, hidden))).toBe(true)
      // Its host is lost too, so that no refused dial shows its death.
      net.isolate(hidden)
      hidden.crash()
      await fail(gateway)
      const isDown = () => !observers.some((node) => shows(node, hidden))
      await net.until('it is down', DOWN_MS + 2 * PERIOD_MS, isDown, 500)
      await net.run(DOWN_MS)
      expect(named('node_down', observers)).toEqual([gateway.name, hidden.name].sort())
    })
  })
})

test('a lost host is avoided, and goes down in time, although all its neighbours leave a moment later', async () => {
  await onSeeds(effort(2, 1), REALISTIC, async (net) => {
    const nodes = await settled(net, NODES)
    const lost = nodes.pop()!
    const leaving = neighboursOf(lost, nodes)
    net.isolate(lost)
    await net.settle(Promise.all(leaving.map((node) => node.close())))
    const staying = nodes.filter(({ alive }) => alive)
    await net.run(DOWN_MS / 2)
    expect(staying.filter((node) => !named('node_suspected', [node]).includes(lost.name))).toEqual([])
    await net.until(
      'it is down',
      DOWN_MS / 2 + PERIOD_MS,
      () => !staying.some((node) => shows(node, lost)),
      500,
    )
  })
})

test('a short pause causes no suspicion although a neighbour leaves meanwhile', async () => {
  await onSeeds(effort(3, 1), REALISTIC, async (net) => {
    const nodes = await settled(net, NODES)
    const paused = nodes.at(-1)!
    const leaving = neighboursOf(paused, nodes.slice(1))[0]!
    paused.stall(2_900)
    await net.settle(leaving.close())
    await net.run(2 * DOWN_MS)
    expect(named('node_suspected', nodes)).toEqual([])
    expect(named('node_down', nodes)).toEqual([leaving.name])
  })
})

test('a blocked observer avoids a hung node, although it reads its last beat and the reports together', async () => {
  await onSeeds(effort(2, 1), { ...REALISTIC, cpuShare: 1 }, async (net) => {
    const nodes = await settled(net, 20)
    const hung = nodes.pop()!
    const observer = nodes.findLast((node) => !neighboursOf(hung, nodes).includes(node))!
    observer.stall(7_000)
    hung.registry.register(service('S'))
    await net.run(1_600)
    hung.stall(10 * DOWN_MS)
    await net.run(20_000)
    expect(named('node_suspected', [observer])).toEqual([hung.name])
  })
})

test('a report that reaches one node long after it was answered takes nobody down', async () => {
  using start = vi.spyOn(MemoryTransport.prototype, 'start')
  await onSeeds(effort(2, 1), REALISTIC, async (net) => {
    const nodes = await settled(net, NODES)
    const accused = nodes.pop()!
    const [reporter] = neighboursOf(accused, nodes) as [SimNode]
    const observer = nodes.findLast((node) => !neighboursOf(accused, nodes).includes(node))!
    const published = tapGossip([accused])
    await net.until('it has just sent a heartbeat', 10 * DOWN_MS, () => published.length > 0, 500)
    await net.run(2_000)
    const { incarnation } = accused.tracker.nodes()[0]!
    const hint = { node: accused.id, incarnation, silentMs: 12_000 }
    const via = observer.transport.neighbours()[0]!
    const [events] = start.mock.calls[start.mock.contexts.indexOf(observer.transport)]!
    events.gossip(reporter.id, via, encodeHint(hint))
    await net.run(2 * DOWN_MS)
    expect(named('node_down', nodes)).toEqual([])
  })
})

test.each([1, 3])(
  'a firewall that resets %i connections of a node hides it only for a moment',
  async (links) => {
    await onSeeds(1, REALISTIC, async (net) => {
      const nodes = await settled(net, NODES)
      for (const node of nodes.slice(-6)) {
        const cut = neighboursOf(node, nodes.slice(1)).slice(-links)
        net.reject(node, cut)
        net.reject(cut, node)
        for (const { id } of cut) node.transport.sever(id)
        await net.run(400)
        expect(cut.filter((other) => shows(node, other) && shows(other, node))).toHaveLength(links)
        await net.run(DOWN_MS)
      }
    })
  },
)

describe('all nodes answer', () => {
  test('a beat request with one beat', async () => {
    await onSeeds(1, REALISTIC, async (net) => {
      const [caller, ...nodes] = (await settled(net, NODES)) as [SimNode, ...SimNode[]]
      const published = tapGossip(nodes)
      await net.run(120_000)
      const idle = published.splice(0).length
      await caller.transport.publish(encodeBeatRequest())
      // The caller has not heard its own call, so it writes instead of an answer.
      await net.run(10_000)
      caller.registry.register(service('S'))
      await net.run(110_000)
      expect(published.length).toBeGreaterThanOrEqual(idle + 0.5 * nodes.length)
      expect(published.length).toBeLessThanOrEqual(idle + 1.1 * nodes.length)
      expect(named('node_down', nodes)).toEqual([])
    })
  })

  test('late, and nobody asks all for a beat', async () => {
    await onSeeds(1, REALISTIC, async (net) => {
      const nodes = await settled(net, 24)
      const published = tapGossip(nodes)
      net.setFaults(nodes, nodes, { delayMs: [600, 900] })
      await net.run(2 * DOWN_MS)
      expect(Math.min(...nodes.map(({ registry }) => registry.diagnostics().awareness))).toBeGreaterThan(2)
      expect(callsIn(published)).toEqual([])
    })
  })
})

test('each of 100 nodes that start together sends at most three beats, and their heartbeats are spread out', async () => {
  await onSeeds(1, REALISTIC, async (net) => {
    const nodes = await cluster(100, { net, seeds: 1, formWithinMs: 0 })
    const published = tapGossip(nodes)
    await net.until('all have met', 10_000, () => haveMet(nodes), 500)
    for (const { registry, name } of nodes) registry.register(service(name))
    await net.run(60_000)
    // The seed also sends a beat for the nodes that release it.
    expect(Math.max(...nodes.slice(1).map((node) => beatsBy(node, published).length))).toBeLessThanOrEqual(3)
    expect(nodes.every(({ registry }) => registry.services().length === 100)).toBe(true)
    published.length = 0
    await net.run(240_000)
    const inTenSeconds = ({ atMs }: { atMs: number }) =>
      published.filter((each) => each.atMs >= atMs && each.atMs < atMs + 10_000).length
    expect(Math.max(...published.map(inTenSeconds))).toBeLessThan(30)
  })
})

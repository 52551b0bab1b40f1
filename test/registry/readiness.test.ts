import { describe, expect, test } from 'vitest'
import { createTracker } from '../../src/node/create.ts'
import { createRegistry } from '../../src/registry/create-registry.ts'
import { Monitor } from '../../src/tracker/monitors/monitor.ts'
import { cluster, simAddress, simulate, SimNode, type SimulatedNetwork } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'

/** The results of `whenReady` so far. */
function resultsOf({ registry }: SimNode): boolean[] {
  const results: boolean[] = []
  void registry.whenReady().then((result) => results.push(result))
  return results
}

test.each([[[]], [[simAddress('a')]]])('a node that joins %j is ready without others', async (join) => {
  await simulate({ seed: 1 }, async (net) => {
    const a = await SimNode.start({ net, name: 'a', join, options: {} })
    expect(await a.registry.whenReady()).toBe(true)
  })
})

test('a node that cannot join announces its service, but is ready only when it has met another node', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const a = await SimNode.start({ net, name: 'a', join: [simAddress('b')], options: {} })
    const [first, second] = [resultsOf(a), resultsOf(a)]
    await net.settle(a.registry.register({ name: 'Billing', version: '1.0.0' }).announced(), 5_100)
    await net.run(600_000)
    expect([first, second]).toEqual([[], []])
    await SimNode.start({ net, name: 'b', join: [], options: {} })
    await net.until('a sees b', 60_000, () => a.registry.nodes().length > 1)
    await net.run(100)
    expect([first, second]).toEqual([[true], [true]])
  })
})

test('a node is not ready between the answer of its seed and the first data', async () => {
  await simulate({ seed: 1, delayMs: [500, 500] }, async (net) => {
    await SimNode.start({ net, name: 'b', join: [], options: {} })
    const a = await SimNode.start({ net, name: 'a', join: [simAddress('b')], options: {} })
    await net.settle(a.registry.whenReady())
    expect(a.registry.nodes()).toHaveLength(2)
  })
})

test('a tracker without a registry is ready when its list is complete, and not after it has closed', () =>
  simulate({ seed: 1, delayMs: [100, 100] }, async (net) => {
    const monitor = new Monitor()
    for (const { tracker, name } of await cluster(3, { net })) tracker.track(monitor, 'jobs', name, {})
    await net.run(5_000)
    const start = (id: string, seed: string) => {
      const transport = net.transport({ id, address: simAddress(id), join: [simAddress(seed)] })
      return createTracker({ transport, clock: net.clock, random: net.random })
    }
    const [tracker, lonely] = [await start('new', 'a'), await start('lonely', 'nobody')]
    const count = tracker.whenReady().then((isReady) => [isReady, tracker.count('jobs')])
    const result = lonely.whenReady()
    expect([tracker.count('jobs'), await net.settle(count)]).toEqual([0, [true, 3]])
    await net.settle(Promise.all([tracker.close(), lonely.close()]))
    expect([await result, await tracker.whenReady()]).toEqual([false, false])
    monitor.close()
  }))

test('an isolated node waits for the end of each isolation', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const [a] = (await cluster(3, { net })) as [SimNode]
    for (let round = 0; round < 2; round++) {
      net.isolate(a)
      await net.until('a is isolated', 60_000, () => a.tracker.isolated)
      const results = resultsOf(a)
      await net.run(10_000)
      expect(results).toEqual([])
      net.heal()
      await net.run(60_000)
      expect(results).toEqual([true])
    }
  })
})

test('the result is false if the registry closes first, and afterwards', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const a = await SimNode.start({ net, name: 'a', join: [simAddress('b')], options: {} })
    const { registry } = a
    const results = resultsOf(a)
    await net.run(1_030)
    await net.settle(registry.close())
    expect(results).toEqual([false])
    expect(await registry.whenReady()).toBe(false)
  })
})

test('a first node stays ready while a newcomer is connected but has sent nothing', async () => {
  await simulate({ seed: 1, delayMs: [500, 500] }, async (net) => {
    const a = await SimNode.start({ net, name: 'a', join: [], options: {} })
    await SimNode.start({ net, name: 'b', join: [simAddress('a')], options: {} })
    await net.until('b has connected', 10_000, () => a.transport.neighbours().length > 0)
    expect(a.registry.nodes()).toHaveLength(1)
    const results = resultsOf(a)
    await net.run(1)
    expect(results).toEqual([true])
  })
})

test('a node becomes ready although the program has removed the listeners of node_up', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const a = await SimNode.start({ net, name: 'a', join: [simAddress('b')], options: {} })
    a.tracker.removeAllListeners('node_up')
    const results = resultsOf(a)
    await SimNode.start({ net, name: 'b', join: [], options: {} })
    await net.run(10_000)
    expect(results).toEqual([true])
  })
})

test('a node is ready after it has met another one, which has left before anybody asked', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const b = await SimNode.start({ net, name: 'b', join: [], options: {} })
    const a = await SimNode.start({ net, name: 'a', join: [simAddress('b')], options: {} })
    await net.run(5_000)
    await net.settle(b.close())
    await net.run(60_000)
    expect(a.registry.nodes()).toHaveLength(1)
    expect(await net.settle(a.registry.whenReady())).toBe(true)
  })
})

describe('a newcomer with a slow link', () => {
  async function join(net: SimulatedNetwork, bytesPerSecond: number) {
    const nodes = await cluster(6, { net })
    for (const { registry, name } of nodes.slice(1))
      for (let count = 0; count < 4; count++)
        registry.register({ name, version: '1.0.0', metadata: { text: `${name}${count}`.repeat(5_000) } })
    await net.run(5_000)
    const { logger, warnings } = keptLog()
    const node = await SimNode.start({ net, name: 'new', join: [simAddress('a')], options: { logger } })
    net.setFaults(nodes, node, { bytesPerSecond })
    await net.until('it has met a node', 60_000, () => node.registry.nodes().length > 1)
    return {
      nodes,
      registry: node.registry,
      warned: () => warnings.filter((line) => line.includes('stops waiting')),
    }
  }

  test('is ready when its lookups show all services', () =>
    simulate({ seed: 1 }, async (net) => {
      const { registry, warned } = await join(net, 20_000)
      const error = registry.waitFor('f', undefined, { timeoutMs: 1 }).catch(String)
      expect(await net.settle(error)).toContain('has not joined its cluster: the entries of 5 of 6 nodes')
      const count = registry.whenReady().then(() => registry.services().length)
      expect([await net.settle(count, 20_000), warned()]).toEqual([20, []])
    }))

  test('does not wait for a node that leaves meanwhile', () =>
    simulate({ seed: 1 }, async (net) => {
      const { nodes, registry, warned } = await join(net, 20_000)
      const result = registry.whenReady()
      await net.settle(nodes.at(-1)!.close())
      expect([await net.settle(result, 20_000), warned()]).toEqual([true, []])
    }))

  test('warns of missing entries although nobody has asked, as on a real network', () =>
    simulate({ seed: 1 }, async (net) => {
      const { registry, warned } = await join(net, 2_000)
      await net.run(31_000)
      expect([registry.internals.unreadyReason, warned().length]).toEqual([undefined, 1])
    }))

  test('waits for 30 s at most, and then warns once', () =>
    simulate({ seed: 1 }, async (net) => {
      const { registry, warned } = await join(net, 2_000)
      await net.run(29_000)
      expect(registry.internals.unreadyReason).toBe('joining')
      expect(await net.settle(registry.whenReady(), 1_200)).toBe(true)
      expect([registry.internals.unreadyReason, warned().length]).toEqual([undefined, 1])
    }))
})

test('the time-out of waitFor names the seed that failed, until the node has joined', () =>
  simulate({ seed: 1 }, async (net) => {
    const { registry } = await SimNode.start({ net, name: 'a', join: [simAddress('b')], options: {} })
    const error = () =>
      net.settle(registry.waitFor('Billing', undefined, { timeoutMs: 20_000 }).catch(String))
    expect(await error()).toContain('(noservice). This node has not joined its cluster: /memory/b: ')
    await SimNode.start({ net, name: 'b', join: [simAddress('a')], options: {} })
    expect(await error()).toMatch(/\(noservice\)\.$/)
  }))

describe('if the transport asks for more than one node that accepts it', () => {
  /** Starts the node `a`. Each call of `untilAccepted` adds the function that ends it to `votes`. */
  async function start(net: SimulatedNetwork, seed: string) {
    const votes: (() => void)[] = []
    const { clock, random } = net
    const transport = Object.assign(
      net.transport({ id: 'a', address: simAddress('a'), join: [simAddress(seed)] }),
      {
        untilAccepted: () => new Promise<void>((resolve) => votes.push(resolve)),
      },
    )
    const registry = await createRegistry({ transport, clock, random })
    net.onEnd(() => void registry.close())
    return { registry, votes }
  }

  test('the vote begins when the node has met another one, and is held once', () =>
    simulate({ seed: 1 }, async (net) => {
      const { registry, votes } = await start(net, 'b')
      await net.run(10_000)
      expect(votes).toEqual([])
      await SimNode.start({ net, name: 'b', join: [], options: {} })
      await net.run(10_000)
      expect([votes.length, registry.internals.unreadyReason]).toEqual([1, 'joining'])
      const result = registry.whenReady()
      votes[0]!()
      expect(await result).toBe(true)
      await net.run(60_000)
      expect([votes.length, registry.internals.unreadyReason]).toEqual([1, undefined])
    }))

  test('a node that was ready alone stays ready, although nobody had asked it', () =>
    simulate({ seed: 1 }, async (net) => {
      const { registry, votes } = await start(net, 'a')
      await net.run(1_000)
      await SimNode.start({ net, name: 'b', join: [simAddress('a')], options: {} })
      await net.until('they have met', 10_000, () => registry.nodes().length > 1)
      expect([registry.internals.unreadyReason, votes]).toEqual([undefined, []])
    }))
})

import { expect, test } from 'vitest'
import { Monitor } from '../../../src/index.ts'
import { cluster, differences, simulate, type SimNode } from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { onSeeds, type Three } from '../scenario.ts'

const sum = (nodes: readonly SimNode[], of: (node: SimNode) => number) =>
  nodes.reduce((total, node) => total + of(node), 0)

const syncsOf = ({ registry }: SimNode) => {
  const { incoming: _, ...own } = registry.diagnostics().syncs
  return Object.values(own).reduce((total, { begun }) => total + begun, 0)
}

test('50 nodes with a sixth of a core each form a cluster through one seed with little work, and nobody goes down', async () => {
  await onSeeds(effort(2, 1), { realistic: true, cpuShare: 1 / 6, record: ['node_down'] }, async (net) => {
    const nodes = await cluster(50, { net, seeds: 1, formWithinMs: 180_000 })
    const mean = (of: (node: SimNode) => number) => sum(nodes, of) / nodes.length
    // Each connection has two ends, and one sync.
    expect(mean(({ transport }) => transport.neighbours().length) / 2).toBeLessThan(1.3)
    expect(mean(syncsOf)).toBeLessThan(2)
    expect(mean(({ registry }) => registry.diagnostics().traffic.gossip.received.messages)).toBeLessThan(90)
    await net.run(90_000)
    for (const { transport } of nodes) expect(transport.neighbours().length).toBeGreaterThanOrEqual(4)
    expect(nodes.flatMap((node) => node.events('node_down'))).toEqual([])
  })
})

test('each of many nodes that start together needs one connection and one sync', async () => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const nodes = await cluster(40, { net, seeds: 1 })
    expect(sum(nodes, ({ transport }) => transport.neighbours().length) / 2).toBeLessThan(50)
    expect(sum(nodes, syncsOf)).toBeLessThan(50)
    await net.run(60_000)
    for (const { transport } of nodes) expect(transport.neighbours().length).toBeGreaterThanOrEqual(4)
  })
})

test('on links that cannot carry the writes, nobody goes down, and the lists agree soon after the last write', async () => {
  await onSeeds(3, { realistic: true, bytesPerSecond: 5_000 }, async (net) => {
    const nodes = await cluster(4, { net, profile: 'lan' })
    const monitor = new Monitor()
    for (const { tracker, name } of nodes) tracker.track(monitor, 'room', name, {})
    for (let n = 0; n < 600; n++) {
      for (const { tracker, name } of nodes)
        tracker.update(monitor, 'room', name, { text: `${n} `.repeat(300) })
      await net.run(100)
    }
    await net.until('the lists agree', 20_000, () => differences(...nodes).length === 0, 500)
    expect(nodes.flatMap((node) => node.events('node_down'))).toEqual([])
  })
})

test('work takes time only at a node with a share of a CPU', async () => {
  const formingMs = async (options: { cpuShare?: number }) => {
    let ms = NaN
    await simulate({ seed: 1, realistic: true, ...options }, async (net) => {
      await cluster(2, { net })
      ms = net.clock.now()
    })
    return ms
  }
  expect(await formingMs({})).toBeLessThan(100)
  // One handshake costs 45 ms of CPU.
  expect(await formingMs({ cpuShare: 0.05 })).toBeGreaterThan(900)
})

test.each(['cpuShare', 'bytesPerSecond'])('%s must be above 0', async (option) => {
  const start = async () =>
    simulate({ seed: 1, [option]: 0 }, async (net) => {
      await cluster(1, { net })
    })
  await expect(start()).rejects.toThrow(new RegExp(`${option}.*must be a number above 0`))
})

test('nodes that have just started together find each other soon when their only seed dies', async () => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const [seed, ...others] = await cluster(20, { net, seeds: 1, profile: 'lan' })
    await net.run(2_000)
    seed!.crash()
    for (const { registry } of others) registry.register({ name: 'Late', version: '1.0.0' })
    const haveAll = () => others.every(({ registry }) => registry.services('Late').length === others.length)
    await net.until('all see all', 2_500, haveAll, 50)
  })
})

test('nodes with a short down period do not wait long for a calm cluster, in which they would depend on their seed', async () => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const nodes = await cluster(24, { net, seeds: 1, profile: 'local' })
    await net.run(7_000)
    expect(nodes.filter(({ transport }) => transport.neighbours().length < 2).length).toBeLessThan(3)
  })
})

test('one node that restarts again and again is no load for the others', async () => {
  await onSeeds(1, {}, async (net) => {
    const [observer, , looping] = (await cluster(3, { net })) as Three
    for (let n = 0; n < 60; n++) {
      await looping.restart()
      await net.run(300)
    }
    expect(observer.registry.diagnostics().awareness).toBe(0)
  })
})

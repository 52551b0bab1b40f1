import { expect, test } from 'vitest'
import { cluster, type SimNode } from '../../../src/testing/index.ts'
import { onSeeds, service } from '../scenario.ts'

test.each([2, 6])(
  '%i workers that thaw together are behind until they know what a running node knows',
  async (count) => {
    await onSeeds(10, { realistic: true }, async (net) => {
      const [seed, ...workers] = (await cluster(count + 1, { net, profile: 'lan' })) as [
        SimNode,
        ...SimNode[],
      ]
      await net.run(10_000)
      for (const worker of workers) worker.stall(15_000)
      await net.run(14_000)
      seed.registry.register(service('New'))
      net.partition(seed, workers)
      await net.run(1_001)
      net.clock.setTimer(() => net.heal(), 1_000)
      const isCaughtUp = ({ registry }: typeof seed) => {
        if (!registry.degraded) expect(registry.lookup('New').ok).toBe(true)
        return !registry.degraded
      }
      await net.until('all have caught up', 4_900, () => workers.filter(isCaughtUp).length === count)
    })
  },
)

test('a node asks the next neighbour without back-off when one is behind too', async () => {
  await onSeeds(10, { realistic: true }, async (net) => {
    const nodes = await cluster(8, { net, profile: 'lan' })
    await net.run(10_000)
    for (const node of nodes) node.stall(2_500)
    await net.run(2_501)
    expect(nodes.filter(({ registry }) => registry.degraded)).toHaveLength(8)
    // Each node has seven others to ask, 250 ms apart.
    await net.until('all have caught up', 8 * 250, () => nodes.every(({ registry }) => !registry.degraded))
  })
})

test('if all nodes were paused, each catches up as soon as it has synced with all others', async () => {
  await onSeeds(10, { realistic: true }, async (net) => {
    const nodes = await cluster(3, { net })
    await net.run(10_000)
    for (const node of nodes) node.stall(15_000)
    await net.run(15_001)
    expect(nodes.map(({ registry }) => registry.degraded)).toEqual([true, true, true])
    await net.until('all have caught up', 1_000, () => nodes.every(({ registry }) => !registry.degraded))
  })
})

test('workers that reach only each other stop waiting after five seconds', async () => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const [seed, ...workers] = await cluster(3, { net })
    await net.run(10_000)
    for (const worker of workers) worker.stall(3_000)
    net.isolate(seed)
    await net.run(3_000 + 4_900)
    expect(workers.map(({ registry }) => registry.degraded)).toEqual([true, true])
    await net.run(200)
    expect(workers.map(({ registry }) => registry.degraded)).toEqual([false, false])
  })
})

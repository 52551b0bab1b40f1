import { expect, test, vi } from 'vitest'
import {
  cluster,
  differences,
  MemoryNetwork,
  type SimNode,
  type SimulatedNetwork,
} from '../../../src/testing/index.ts'
import { onSeeds } from '../scenario.ts'

const MINUTE = 60_000
const OPTIONS = { permdownPeriodMs: 2 * MINUTE, seeds: 1 }

function switchOff(net: SimulatedNetwork, nodes: SimNode[]) {
  for (const node of nodes) {
    net.isolate(node)
    node.crash()
  }
}

test('purged nodes share one dial in each maxBackoffMs, and are not reported', async () => {
  await onSeeds(2, { realistic: true }, async (net) => {
    const nodes = await cluster(7, { net, ...OPTIONS })
    await net.run(MINUTE)
    const [seed] = nodes as [SimNode]
    switchOff(net, nodes.slice(2))
    await net.run(3 * MINUTE)
    const dialled: string[] = []
    const dial = Reflect.get(MemoryNetwork.prototype, 'dial')
    const spy = vi.spyOn(MemoryNetwork.prototype, 'dial').mockImplementation(function (
      this: MemoryNetwork,
      attempt,
    ) {
      if (attempt.from.id === seed.id) dialled.push(attempt.address)
      return dial.call(this, attempt)
    })
    net.onEnd(() => spy.mockRestore())
    const problems = seed.events('problem').length
    await net.run(10 * MINUTE)
    expect(dialled.length).toBeLessThanOrEqual(20)
    expect(dialled.length).toBeGreaterThanOrEqual(18)
    expect(new Set(dialled.slice(0, 5)).size).toBe(5)
    expect([seed.registry.diagnostics().dials, seed.events('problem').length]).toEqual([[], problems])
  })
})

test('a long split heals without a seed, although other purged nodes are gone for good', async () => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const nodes = await cluster(7, { net, ...OPTIONS })
    await net.run(MINUTE)
    const living = nodes.splice(3)
    for (const node of nodes) node.crash()
    await net.run(3 * MINUTE)
    for (const _ of [1, 2]) {
      net.partition(living.slice(0, 2), living.slice(2))
      await net.run(10 * MINUTE)
      expect(living.map(({ registry }) => registry.nodes().length)).toEqual([2, 2, 2, 2])
      net.heal()
      await net.until('one cluster', 3 * MINUTE, () => differences(...living).length === 0, 1_000)
      await net.run(MINUTE)
      expect(living.map(({ transport }) => transport.neighbours().length)).toEqual([3, 3, 3, 3])
    }
  })
})

import { expect, test } from 'vitest'
import { cluster, haveMet, simAddress, SimNode } from '../../../src/testing/index.ts'
import { onSeeds, service, type Four, type Three } from '../scenario.ts'

const REAL = { realistic: true }

test('a process that is killed after its neighbours have hung up is down at their next dial', async () => {
  await onSeeds(5, REAL, async (net) => {
    const [a, b, hung] = (await cluster(3, { net, downPeriodMs: 120_000 })) as Three
    hung.stall(200_000)
    await net.run(15_000)
    expect(a.transport.neighbours()).toEqual([b.id])
    hung.crash()
    await net.run(15_000)
    for (const node of [a, b])
      expect(node.events('node_down').map(({ payload }) => payload[0].reason)).toEqual(['refused'])
  })
})

test('a spoke that restarts more often than maxNodes is seen each time, also through the hub', async () => {
  await onSeeds(3, REAL, async (net) => {
    net.limitLinks(['b', 'c', 'd'].map((name) => [simAddress('a'), simAddress(name)]))
    const nodes = (await cluster(4, { net, seeds: 1, maxNodes: 8, profile: 'lan' })) as Four
    for (let life = 0; life < 12; life++) {
      await nodes[3].restart({ sameIdentity: false })
      await net.run(5_000)
      expect(haveMet(nodes)).toBe(true)
    }
  })
})

test('dials of lost hosts do not delay the connection to a new node', async () => {
  await onSeeds(3, { ...REAL, dialTimeoutMs: 60_000, redialMaxMs: 500 }, async (net) => {
    const [seed, a, ...lost] = (await cluster(8, { net, seeds: 1 })) as [SimNode, SimNode, ...SimNode[]]
    await net.run(5_000)
    net.isolate(lost)
    await net.run(400_000)
    net.reject(simAddress('new'), a)
    const fresh = await SimNode.start({ net, name: 'new', join: [seed.address], options: {} })
    await net.until('it is dialled', 3_000, () => a.transport.neighbours().includes(fresh.id))
  })
})

test.each([8, 20])('a write of a spoke reaches all of %i nodes at once', async (size) => {
  await onSeeds(3, REAL, async (net) => {
    const names = Array.from({ length: size }, (_, n) => `n${n}`)
    net.limitLinks(names.slice(1).map((name) => [simAddress('n0'), simAddress(name)]))
    const nodes = await cluster(size, { net, names, seeds: 1, flush: 'eager' })
    await net.run(30_000)
    nodes.at(-1)!.registry.register(service('Mail'))
    await net.run(20)
    expect(nodes.filter(({ registry }) => registry.lookup('Mail').ok)).toHaveLength(size)
  })
})

test('a dial that waits for a hung process ends at its kill, so its successor is found at once', async () => {
  await onSeeds(3, { dialTimeoutMs: 20_000 }, async (net) => {
    const seed = await SimNode.start({ net, name: 'seed', join: [], options: {} })
    seed.stall(60_000)
    const newcomer = await SimNode.start({ net, name: 'new', join: [seed.address], options: {} })
    await net.run(1_000)
    await seed.restart()
    await net.until('they have met', 2_000, () => haveMet([seed, newcomer]))
  })
})

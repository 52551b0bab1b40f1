import { expect, test } from 'vitest'
import type { RegistrationHandle } from '../../../src/index.ts'
import { cluster, simAddress, SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { onSeeds, service, type Three } from '../scenario.ts'

/** How long `announced` took, and how many of the nodes found the service at that moment. */
async function announce(net: SimulatedNetwork, handle: RegistrationHandle, nodes: readonly SimNode[] = []) {
  const startedAt = net.clock.now()
  let result: { ms: number; found: number } | undefined
  void handle.announced().then(() => {
    const found = nodes.filter(({ registry }) => registry.lookup('s').ok).length
    result = { ms: net.clock.now() - startedAt, found }
  })
  await net.until('it resolves', 6_000, () => result !== undefined)
  return result!
}

const start = (net: SimulatedNetwork, ...seeds: string[]) =>
  SimNode.start({ net, name: 'new', join: seeds.map(simAddress), options: {} })

test.each([3, 20])('all of %s nodes have the instance of a node that has just started', (count) =>
  onSeeds(4, { delayMs: [1, 50] }, async (net) => {
    const nodes = await cluster(count, { net })
    const { registry } = await start(net, 'nobody', 'a')
    const { ms, found } = await announce(net, registry.register(service('s')), nodes)
    expect(found).toBe(count)
    expect(ms).toBeLessThan(4_000)
  }),
)

test('a member does not wait for its next broadcast', () =>
  onSeeds(10, {}, async (net) => {
    const nodes = (await cluster(3, { net })) as Three
    await net.run(5_000)
    const { ms, found } = await announce(net, nodes[0].registry.register(service('s')), nodes)
    expect(found).toBe(3)
    expect(ms).toBeLessThan(200)
  }))

test('it waits until the probes have passed', () =>
  onSeeds(10, {}, async (net) => {
    const nodes = (await cluster(3, { net })) as Three
    const health = { readiness: { check: () => true, initialDelayMs: 700, rise: 1 } }
    expect((await announce(net, nodes[0].registry.register(service('s'), { health }), nodes)).found).toBe(3)
  }))

test.each([[[]], [['new']], [['new', 'nobody']]])(
  'a node that is alone with the seeds %j is done soon',
  (seeds) =>
    onSeeds(1, {}, async (net) => {
      const { registry } = await start(net, ...seeds)
      expect((await announce(net, registry.register(service('s')))).ms).toBeLessThan(200)
    }),
)

test('it ends after five seconds, or with the registry', () =>
  onSeeds(1, {}, async (net) => {
    const node = await start(net)
    const handle = node.registry.register(service('s'), { health: { readiness: () => false } })
    expect((await announce(net, handle)).ms).toBe(5_000)
    net.clock.setTimer(() => void node.registry.close(), 100)
    expect((await announce(net, handle)).ms).toBe(100)
  }))

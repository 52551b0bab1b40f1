import { expect, onTestFinished, test } from 'vitest'
import { createRegistry, type Registry } from '../../../../src/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { freePort } from '../../../support/free-port.ts'

const NODES = 27
const WITHIN = { timeout: 200_000, interval: 500 }

const neighboursOf = (registry: Registry) =>
  registry.diagnostics().nodes.filter(({ neighbour }) => neighbour).length

test('a crowded seed is released on real connections, and the cluster works on without it', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const registries: Registry[] = []
  const downs: string[] = []
  onTestFinished(async () => {
    await Promise.all(registries.map((registry) => registry.close()))
  })
  for (let n = 0; n < NODES; n++) {
    const registry = await createRegistry({
      cluster: CLUSTER,
      name: `n${n}`,
      ...(n === 0 ? { listen: address } : { join: address }),
    })
    registry.tracker.on('node_down', ({ node }) => downs.push(node.name))
    registries.push(registry)
  }
  const [seed, ...others] = registries as [Registry, ...Registry[]]
  await expect.poll(() => registries.every((each) => each.nodes().length === NODES), WITHIN).toBe(true)
  await expect.poll(() => neighboursOf(seed), WITHIN).toBe(16)

  seed.register({ name: 'Seeded', version: '1.0.0' })
  await expect.poll(() => others.every((each) => each.services('Seeded').length === 1), WITHIN).toBe(true)
  expect(neighboursOf(seed)).toBeLessThan(20)
  // The nodes that have kept the seed may still be dialling their other neighbours.
  await expect.poll(() => Math.min(...others.map(neighboursOf)), WITHIN).toBeGreaterThanOrEqual(4)
  expect(downs).toEqual([])
})

import { expect, test } from 'vitest'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { freePort } from '../../../support/free-port.ts'
import { until } from '../harness.ts'
import { startRegistry } from './started-registries.ts'

test('a node is not ready while its seed, which answers, belongs to another cluster', async () => {
  const seed = await startRegistry({ cluster: `${CLUSTER}-other` })
  const warnings: string[] = []
  const node = await startRegistry({ join: seed.addresses }, warnings)
  const result = node.whenReady()
  await until('the node names the cause', () => warnings.some((line) => line.includes('option cluster')))
  await node.close()
  expect(await result).toBe(false)
})

test('a node is ready if the name of its seeds leads only to itself', async () => {
  const port = await freePort()
  const node = await startRegistry({ listen: `127.0.0.1:${port}`, join: () => [`127.0.0.1:${port}`] })
  expect(await node.whenReady()).toBe(true)
})

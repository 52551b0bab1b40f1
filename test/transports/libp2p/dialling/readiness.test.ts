import { describe, expect, test } from 'vitest'
import { fileWith } from '../../../settings/files.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { freePort } from '../../../support/free-port.ts'
import { until } from '../harness.ts'
import { startRegistry, untilOneCluster } from './started-registries.ts'

const SECRET = 'the secret of this year'
const missingFile = () => `${fileWith('')}.state`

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

describe('a node without join that has saved a peer', () => {
  async function restarted(secret: string, warnings: string[] = []) {
    const stateFile = missingFile()
    const first = await startRegistry({ secret: SECRET, stateFile })
    await untilOneCluster([first, await startRegistry({ secret: SECRET, join: first.addresses })])
    await first.close()
    return startRegistry({ secret, stateFile }, warnings)
  }

  test('is ready when it has met that peer', async () => {
    const node = await restarted(SECRET)
    expect(await node.whenReady()).toBe(true)
    expect(node.nodes()).toHaveLength(2)
  })

  test('is not ready with a wrong secret', async () => {
    const warnings: string[] = []
    const node = await restarted('the secret of last year', warnings)
    const result = node.whenReady()
    await until('the node names the cause', () =>
      warnings.some((line) => /option secret.*the state file lists it/.test(line)),
    )
    await node.close()
    expect(await result).toBe(false)
  })
})

test('a node whose state file does not exist yet is ready alone', async () => {
  const node = await startRegistry({ stateFile: missingFile() })
  expect(await node.whenReady()).toBe(true)
})

import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { describe, expect, onTestFinished, test } from 'vitest'
import { fileWith } from '../../../node/settings/files.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { freePort } from '../../../support/free-port.ts'
import { until } from '../harness.ts'
import { portOf, startRegistry, untilOneCluster } from './started-registries.ts'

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

test('a node whose first answer comes from another newcomer waits for its slower seed', async () => {
  const [owner, newcomer] = [await startRegistry({}), await startRegistry({})]
  owner.register({ name: 'Billing', version: '1.0.0' })
  const slow = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void slow.close())
  await once(slow, 'listening')
  const dialled = once(slow, 'connection')
  const node = await startRegistry({
    join: [...newcomer.addresses, `127.0.0.1:${(slow.address() as AddressInfo).port}`],
  })
  const isFound = node.whenReady().then(() => node.lookup('Billing').ok)
  await node.register({ name: 'Mail', version: '1.0.0' }).announced()
  expect([node.nodes().length, node.internals.unreadyReason]).toEqual([2, 'joining'])
  const [socket] = (await dialled) as [Socket]
  pipeline(socket, connect(portOf(owner), '127.0.0.1'), socket, () => undefined)
  expect(await isFound).toBe(true)
})

describe('a node without join that has saved a peer', () => {
  async function restarted(secret: string, warnings: string[] = []) {
    const { first, stateFile } = await pair()
    await first.close()
    return startRegistry({ secret, stateFile }, warnings)
  }

  async function pair() {
    const stateFile = missingFile()
    const first = await startRegistry({ secret: SECRET, stateFile })
    const peer = await startRegistry({ secret: SECRET, join: first.addresses })
    await untilOneCluster([first, peer])
    return { first, peer, stateFile }
  }

  test.each(['before', 'after'])('is ready alone if that peer has stopped %s it', async (order) => {
    const { first, peer, stateFile } = await pair()
    for (const node of order === 'before' ? [peer, first] : [first, peer]) await node.close()
    const node = await startRegistry({ secret: SECRET, stateFile })
    await expect.poll(() => node.internals.unreadyReason).toBeUndefined()
    expect(node.diagnostics().dials).toMatchObject([{ where: peer.tracker.id }])
  })

  test('is not ready with a wrong cluster name until that peer has gone', async () => {
    const { first, peer, stateFile } = await pair()
    const listen = `127.0.0.1:${portOf(peer)}`
    await Promise.all([first.close(), peer.close()])
    const stranger = await startRegistry({ secret: SECRET, listen, cluster: `${CLUSTER}-other` })
    const warnings: string[] = []
    const node = await startRegistry({ secret: SECRET, stateFile }, warnings)
    await until('the node names the cause', () => warnings.some((line) => line.includes('option cluster')))
    expect(node.internals.unreadyReason).toBe('joining')
    await stranger.close()
    await expect.poll(() => node.internals.unreadyReason).toBeUndefined()
  })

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
    await expect(node.waitFor('Billing', undefined, { timeoutMs: 200 })).rejects.toThrow(
      /has not joined.*secret/,
    )
    await node.close()
    expect(await result).toBe(false)
  })
})

test('a node whose state file does not exist yet is ready alone', async () => {
  const node = await startRegistry({ stateFile: missingFile() })
  expect(await node.whenReady()).toBe(true)
})

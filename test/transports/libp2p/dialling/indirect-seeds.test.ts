import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { Registry } from '../../../../src/index.ts'
import { createDefault, createBorrowed, until } from '../harness.ts'
import { portOf, startRegistry, untilOneCluster } from './started-registries.ts'

/** Passes each connection on to the node that `pick` returns. */
async function balancer(
  pick: () => Registry,
): Promise<{ readonly address: string; readonly sockets: Socket[] }> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    const onward = connect(portOf(pick()), '127.0.0.1')
    sockets.push(socket)
    for (const [from, to] of [
      [socket, onward],
      [onward, socket],
    ] as const) {
      from.on('error', () => undefined).on('close', () => to.destroy())
      from.pipe(to)
    }
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, sockets }
}

test.each([
  ['default', createDefault],
  ['borrowed', createBorrowed],
])('with the %s node, groups that joined one load balancer merge', async (_, create) => {
  const [a, b] = [await startRegistry({}), await startRegistry({})]
  let target = a
  const { address, sockets } = await balancer(() => target)
  const { transport } = await create({ join: address, maxBackoffMs: 100 })
  const warnings: string[] = []
  const node = await startRegistry({ transport }, warnings)
  await untilOneCluster([a, node])
  await until('it has asked again', () => sockets.length >= 3)
  target = b
  await untilOneCluster([a, b, node])
  expect(warnings.filter((line) => line.includes(address))).toEqual([])
})

test.each([[{}], [{ secret: 'correct horse battery staple' }]])(
  'to ask who answers costs few bytes, and a known node sees no connection (%j)',
  async (options) => {
    const seed = await createDefault(options)
    const a = await startRegistry({ transport: seed.transport })
    const { address, sockets } = await balancer(() => a)
    const node = await startRegistry({ ...options, join: address, maxBackoffMs: 100 })
    await untilOneCluster([a, node])
    const [before, opened] = [sockets.length, [] as unknown[]]
    seed.node.addEventListener('connection:open', () => opened.push('a connection'))
    await until('it has asked twice', () => sockets[before + 1]?.closed === true)
    for (const { bytesRead, bytesWritten } of sockets.slice(before, before + 2))
      expect(bytesRead + bytesWritten).toBeLessThan(500)
    expect(opened).toEqual([])
  },
)

test('a seed that is another process with the same identity file is reported', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-twin-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const identityFile = join(folder, 'identity')
  const address = `127.0.0.1:${portOf(await startRegistry({ identityFile }))}`
  const warnings: string[] = []
  const twin = await startRegistry({ identityFile, join: address }, warnings)
  await until('it is reported', () => warnings.length > 0 && twin.diagnostics().dials.length > 0)
  expect(warnings[0]).toContain(`another process answers at ${address} with the id of this node`)
  expect(twin.diagnostics()).toMatchObject({ alone: true, problems: { ROLLCALL_IDENTITY_CONFLICT: 1 } })
})

test('a function in join works with joinTimeoutMs', async () => {
  const a = await startRegistry({})
  const node = await startRegistry({ join: () => `127.0.0.1:${portOf(a)}`, joinTimeoutMs: 30_000 })
  expect(node.nodes()).toHaveLength(2)
  await expect(
    startRegistry({ join: () => Promise.reject(new Error('no access')), joinTimeoutMs: 500 }),
  ).rejects.toThrow('join() (the function failed: no access)')
})

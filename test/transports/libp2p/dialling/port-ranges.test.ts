import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../../../support/free-port.ts'
import { createDefault, Recorder, until } from '../harness.ts'
import { portOf, startRegistry, untilOneCluster } from './started-registries.ts'

async function occupy(port: number): Promise<void> {
  const server = createServer().listen(port, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
}

test('nodes that start together take the first ports of a range, and the unused ones are no failure', async () => {
  const { first, range } = await freePorts(8)
  const options = { listen: `127.0.0.1:${range}`, join: `127.0.0.1:${range}` }
  const warnings: string[] = []
  const nodes = await Promise.all([0, 1, 2].map(() => startRegistry(options, warnings)))
  expect(nodes.map(portOf).sort()).toEqual([first, first + 1, first + 2])
  await untilOneCluster(nodes)
  await until('no dial is listed', () => nodes.every((node) => node.diagnostics().dials.length === 0))
  const { findings } = await nodes[0]!.examine()
  expect(findings.filter(({ code }) => code !== 'node-blocked')).toEqual([])
  expect(warnings).toEqual([])

  const [ended, ...others] = nodes.toSorted((a, b) => portOf(a) - portOf(b))
  await ended!.close()
  const successor = await startRegistry(options)
  expect(portOf(successor)).toBe(first)
  await untilOneCluster([successor, ...others])
})

test('a node passes many ports in use without a warning, and says so when all are in use', async () => {
  const { first, range } = await freePorts(16)
  for (let port = first; port < first + 15; port++) await occupy(port)
  const emitWarning = vi.spyOn(process, 'emitWarning')
  onTestFinished(() => emitWarning.mockRestore())
  const options = { listen: `127.0.0.1:${range}` }
  expect(portOf(await startRegistry(options))).toBe(first + 15)
  await expect(startRegistry(options)).rejects.toMatchObject({
    code: 'ROLLCALL_START_FAILED',
    message: expect.stringContaining(`all ports ${range} on 127.0.0.1 are in use`) as string,
  })
  expect(emitWarning).not.toHaveBeenCalled()
})

test('of a range in advertise, a node tells the port that it took', async () => {
  const { first, range } = await freePorts(3)
  await occupy(first)
  const { transport, node } = await createDefault({
    listen: `127.0.0.1:${range}`,
    advertise: `localhost:${range}`,
  })
  onTestFinished(() => transport.stop())
  await transport.start(new Recorder())
  const address = `/dns/localhost/tcp/${first + 1}`
  expect(transport.addresses()).toEqual([address])
  expect(node.getMultiaddrs().map(String)).toEqual([`${address}/p2p/${transport.id}`])
})

test.each([
  ['127.0.0.1:7400-7407', 'a:7400', 'must have the ports 7400-7407, like the option listen'],
  ['127.0.0.1:7400-7407', 'a:7401-7408', 'must have the ports 7400-7407, like the option listen'],
  ['127.0.0.1:7400', 'a:7400-7407', 'must have one port, like the option listen'],
])('listen %s does not fit advertise %s', async (listen, advertise, rule) => {
  await expect(startRegistry({ listen, advertise })).rejects.toMatchObject({
    code: 'ROLLCALL_INVALID_OPTION',
    message: `option advertise is "${advertise}": ${rule}`,
  })
})

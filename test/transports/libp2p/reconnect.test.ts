import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../../src/node/create.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { freePort } from '../../support/free-port.ts'
import { until } from './harness.ts'

/** Forwards connections to a port. After `restart` the open ones are silent for good, and new ones work. */
async function startNat(port: number) {
  const sockets: Socket[] = []
  const server = createServer((inside) => {
    const outside = connect(port, '127.0.0.1')
    for (const socket of [inside, outside]) sockets.push(socket.on('error', () => undefined))
    inside.pipe(outside).pipe(inside)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    restart: () => sockets.forEach((socket) => socket.unpipe()),
  }
}

test('two nodes stay up when their connection goes silent and a new one works', async () => {
  const port = await freePort()
  const nat = await startNat(port)
  // Six probes take longer than the down period, so no node hangs up by itself in time.
  const options = { cluster: CLUSTER, profile: 'lan', probePeriodMs: 1_000, probeTimeoutMs: 1_900 } as const
  const seed = await createRegistry({ ...options, listen: `127.0.0.1:${port}`, advertise: nat.address })
  onTestFinished(() => seed.close())
  const worker = await createRegistry({
    ...options,
    join: nat.address,
    advertise: `127.0.0.1:${await freePort()}`,
  })
  onTestFinished(() => worker.close())
  const nodes = [seed, worker]
  const downs: string[] = []
  for (const { tracker } of nodes) tracker.on('node_down', ({ reason }) => downs.push(reason))
  await until('both have answered a probe', () =>
    nodes.every((node) => typeof node.diagnostics().nodes[0]?.probes?.roundTripMs === 'number'),
  )
  await until(
    'neither counts as slow',
    () => nodes.every((node) => node.diagnostics().awareness === 0),
    60_000,
  )

  nat.restart()
  seed.register({ name: 'Seed', version: '1.0.0' })
  worker.register({ name: 'Worker', version: '1.0.0' })
  await until('both have the new services', () => nodes.every((node) => node.services().length === 2), 30_000)
  expect(downs).toEqual([])
})

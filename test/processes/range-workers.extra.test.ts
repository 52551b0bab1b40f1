import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../support/bundled.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { freePorts } from '../support/free-port.ts'
import { until } from './fleet.ts'

test('workers of node:cluster share a range of ports, and find each other', async () => {
  const path = fileURLToPath(await bundled(new URL('range-workers.ts', import.meta.url)))
  const { first, range } = await freePorts(3)
  const program = fork(path, [CLUSTER, `127.0.0.1:${range}`])
  onTestFinished(() => void program.kill('SIGKILL'))
  const addresses = new Set<unknown>()
  program.on('message', (address) => addresses.add(address))
  await until(() => addresses.size === 3, { what: 'each worker sees the others' })
  expect(addresses).toEqual(new Set([0, 1, 2].map((offset) => `/ip4/127.0.0.1/tcp/${first + offset}`)))
})

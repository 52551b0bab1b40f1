import { once } from 'node:events'
import * as http from 'node:http'
import * as http2 from 'node:http2'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { serveProxy } from '../../../src/calls/proxy/index.ts'
import { createRegistry } from '../../../src/index.ts'
import { createClient } from '../../../src/service/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

const REPORTS = { name: 'Reports', version: '1.0.0', timeoutMs: 20_000 }
/** Longer than the default `graceMs`. */
const WORK_MS = 7_300
/** More than the buffers of two sockets hold. */
const LARGE = Buffer.alloc(30_000_000)

test.concurrent.each([
  ['HTTP/1.1', http.createServer, false],
  ['HTTP/2', http2.createServer, true],
])(
  'a default stop lets a server of the program send a late, large response over %s',
  { timeout: 30_000 },
  async (_, createServer, useH2c) => {
    await using registry = await createRegistry({ cluster: CLUSTER, flush: 'eager' })
    const server = (createServer as typeof http.createServer)((_request, response) => {
      void registry.shutdown()
      void sleep(WORK_MS).then(() => response.end(LARGE))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    registry.register(REPORTS, { server })
    const response = await createClient(registry, REPORTS, { pool: { useH2c } })('/', { method: 'POST' })
    // Longer than the time that other work gets after a late response.
    await sleep(1_300)
    expect((await response.bytes()).length).toBe(LARGE.length)
  },
)

test.concurrent('a default stop waits for a request through a proxy', { timeout: 30_000 }, async () => {
  await using registry = await createRegistry({ cluster: CLUSTER, flush: 'eager' })
  await using backend = await createRegistry({ cluster: CLUSTER, flush: 'eager', join: registry.addresses })
  await using server = http.createServer((_request, response) => {
    void registry.shutdown()
    void sleep(WORK_MS).then(() => response.end('done'))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  backend.register(REPORTS, { server })
  await registry.waitFor('Reports')
  const { url } = await serveProxy(registry, { host: '127.0.0.1', port: 0, routes: [{ service: 'Reports' }] })
  expect(await (await fetch(url, { method: 'POST' })).text()).toBe('done')
})

import { once } from 'node:events'
import { connect, createServer } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { ServerCloser } from '../../../src/base/stop/server-closer.ts'
import { timeoutOfRequest } from '../../../src/registry/registration/drain-options.ts'

test('a stop reads the path of a request of HTTP/2 before a router changes it', async () => {
  const server = createServer((request) => (request.url = '/changed'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const closer = new ServerCloser(server, { timeoutMs: (path) => (path === '/export' ? 600_000 : 0) })
  const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  onTestFinished(() => {
    client.destroy()
    server.close()
  })
  client.request({ ':path': '/export' })
  await once(server, 'request')
  expect(closer.awaitedMs()).toBeGreaterThan(0)
})

test('of two services on one server, the one that may wait longer counts', () => {
  const shop = { instance: { timeoutMs: 5_000, functions: { 'cart/0': { timeoutMs: 1_000 } } } }
  const reports = { instance: { timeoutMs: 20_000, functions: {} } }
  expect(timeoutOfRequest([shop] as never, '/cart?id=1')).toBe(1_000)
  expect(timeoutOfRequest([shop, reports] as never, '/cart')).toBe(20_000)
})

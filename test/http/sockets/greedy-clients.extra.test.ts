import { once } from 'node:events'
import { createServer, request as sendRequest } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { connect, type AddressInfo, type Socket } from 'node:net'
import { json } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { limitConnections } from '../../../src/http/connection-limits.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { isAddressMissing } from '../../support/loopback.ts'
import { GET, RawConnection } from './raw-connection.ts'
import { useServer } from './server-fixture.ts'

const fixture = useServer()
const testWithTwoClients = test.skipIf(
  await isAddressMissing('127.0.0.2', 'skipping the tests with two clients'),
)

/** Opens connections from 127.0.0.1, sends the text on each, and reads nothing. */
async function flood(port: number, count: number, text: string): Promise<readonly RawConnection[]> {
  const connections = Array.from({ length: count }, () => new RawConnection(port))
  onTestFinished(() => connections.forEach(({ socket }) => socket.destroy()))
  for (const connection of connections) {
    connection.socket.pause()
    connection.write(text)
  }
  await Promise.all(connections.map(({ socket }) => once(socket, 'connect')))
  return connections
}

/** Sends a GET on a new connection. */
async function get(port: number, path: string, localAddress: string): Promise<IncomingMessage> {
  const request = sendRequest({ port, path, localAddress, agent: false }).end()
  onTestFinished(() => void request.destroy())
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  return response
}

const statusFor = async (localAddress: string, path: string): Promise<number | undefined> => {
  const response = await get(fixture.server?.port ?? 0, path, localAddress)
  response.resume()
  return response.statusCode
}

testWithTwoClients(
  'a client with 1,000 connections does not prevent another client from connecting',
  async () => {
    const { port } = await fixture.serve({ maxConnections: 1_000 })
    await flood(port, 1_000, '')
    expect(await statusFor('127.0.0.2', '/v1/nodes')).toBe(200)
    await expect(statusFor('127.0.0.1', '/v1/nodes')).rejects.toThrow()
  },
)

test('a closed connection frees the place of its address', async () => {
  const server = createServer((_request, response) => response.end())
  limitConnections(server, {
    maxConnections: 9,
    maxConnectionsPerAddress: 1,
    idleMs: 60_000,
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const { port } = server.address() as AddressInfo
  for (let count = 0; count < 2; count++) {
    const response = get(port, '/', '127.0.0.1')
    const [socket] = (await once(server, 'connection')) as [Socket]
    const [{ statusCode }] = await Promise.all([response, once(socket, 'close')])
    expect(statusCode).toBe(200)
  }
})

testWithTwoClients(
  'a client that requests 1,000 event streams does not prevent another client from opening one',
  async () => {
    const { port } = await fixture.serve({ maxConnections: 4_000 })
    await flood(port, 1_000, 'GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n')
    await expect.poll(() => statusFor('127.0.0.1', '/v1/watch/Mail')).toBe(503)
    expect(await statusFor('127.0.0.2', '/v1/events')).toBe(200)
    expect(await json(await get(port, '/v1/events', '127.0.0.1'))).toMatchObject({
      code: 'ROLLCALL_HTTP_BUSY',
      detail:
        'This address has 500 event streams open, which is the limit (see the option maxStreamsPerAddress)',
    })
  },
)

testWithTwoClients(
  'a client that does not read long responses does not prevent another client from receiving them',
  async () => {
    const { port } = await fixture.serve()
    const monitor = new Monitor()
    onTestFinished(() => monitor.close())
    for (let n = 0; n < 400; n++) {
      const metadata = { text: 'x'.repeat(15_000) }
      fixture.registry.register({ name: `Big ${n}`, version: '1.0.0', metadata }, { monitor })
    }
    await flood(port, 30, GET)
    await expect.poll(() => statusFor('127.0.0.1', '/v1/services')).toBe(503)
    expect(await statusFor('127.0.0.2', '/v1/services')).toBe(200)
  },
)

test('a connection ends when its client sends requests and reads no responses', async () => {
  const server = createServer((_request, response) => response.end('x'.repeat(15_000)))
  const limits = { maxConnections: 10, maxConnectionsPerAddress: 10, idleMs: 200 }
  limitConnections(server, limits)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  // Node reads 64 KiB at a time, which is a whole number of these requests. So after each read, no request is
  // incomplete, and Node's own timeout for requests does not apply.
  const request = 'GET /123456 HTTP/1.1\r\nHost: \r\n\r\n'
  expect(65_536 % request.length).toBe(0)
  await flood((server.address() as AddressInfo).port, 1, request.repeat(20_000))
  const count = (): Promise<number> =>
    new Promise((resolve, reject) =>
      server.getConnections((error, open) => (error === null ? resolve(open) : reject(error))),
    )
  await expect.poll(count).toBe(1)
  await expect.poll(count).toBe(0)
})

test('a connection is not idle if a request arrived on it while the process was blocked', async () => {
  const server = createServer((_request, response) => response.end())
  limitConnections(server, { maxConnections: 10, maxConnectionsPerAddress: 10, idleMs: 500 })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  onTestFinished(() => void socket.destroy())
  await Promise.all([once(server, 'connection'), once(socket, 'connect')])
  // From here, the event loop goes to its timers before it reads the sockets.
  await setImmediate()
  socket.write(GET)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600)
  expect(String(await once(socket, 'data'))).toContain('200 OK')
})

test('responses that wait on a closed connection no longer count', async () => {
  const { port } = await fixture.serve({ heartbeatMs: 100 })
  const monitor = new Monitor()
  onTestFinished(() => monitor.close())
  for (let n = 0; n < 400; n++) {
    const metadata = { text: 'x'.repeat(15_000) }
    fixture.registry.register({ name: `Big ${n}`, version: '1.0.0', metadata }, { monitor })
  }
  // The stream never ends, so the other responses wait behind it.
  const [waiting] = await flood(port, 1, GET.replace('services', 'events') + GET.repeat(10))
  await expect.poll(() => statusFor('127.0.0.1', '/v1/services')).toBe(503)
  waiting!.socket.destroy()
  await expect.poll(() => statusFor('127.0.0.1', '/v1/services')).toBe(200)
})

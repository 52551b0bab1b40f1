import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { tcpProbe, type TcpTarget } from '../../../../src/registry/health/probes/tcp.ts'
import { freePort } from '../../../support/free-port.ts'

const NEVER = new AbortController().signal

/** The client sockets that the current test has made. */
const sockets: Socket[] = []
const addSocket = (message: unknown): void => void sockets.push((message as { socket: Socket }).socket)

beforeEach(() => {
  sockets.length = 0
  subscribe('net.client.socket', addSocket)
})
afterEach(() => void unsubscribe('net.client.socket', addSocket))

/** Waits until all client sockets of the current test are closed. There must be at least one. */
async function expectClosedSockets(): Promise<void> {
  expect(sockets).not.toHaveLength(0)
  await expect.poll(() => sockets.filter(({ closed }) => !closed)).toEqual([])
}

/** A server that counts opened and closed connections. It closes after the test. */
async function listen(host: string): Promise<{ port: number; opened: () => number; closed: () => number }> {
  let opened = 0
  let closed = 0
  const server = createServer((socket) => {
    opened++
    socket.on('error', () => undefined)
    socket.resume().on('close', () => closed++)
  }).listen(0, host)
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return { port: (server.address() as AddressInfo).port, opened: () => opened, closed: () => closed }
}

test.each<[string, (port: number) => string | TcpTarget]>([
  ['host:port', (port) => `127.0.0.1:${port}`],
  ['name:port', (port) => `localhost:${port}`],
  ['an object', (port) => ({ host: '127.0.0.1', port })],
])('an accepted connection passes and closes at once: %s', async (_, target) => {
  const { port, opened, closed } = await listen('127.0.0.1')
  await tcpProbe(target(port))(NEVER)
  await expect.poll(() => [opened(), closed()]).toEqual([1, 1])
  await expectClosedSockets()
})

test('a refused connection fails and leaves no socket', async () => {
  await expect(tcpProbe(`127.0.0.1:${await freePort()}`)(NEVER)).rejects.toMatchObject({
    code: 'ECONNREFUSED',
  })
  await expectClosedSockets()
})

test('a check that is aborted before or while it connects fails and leaves no socket', async () => {
  const { port, opened, closed } = await listen('127.0.0.1')
  const check = tcpProbe(`127.0.0.1:${port}`)
  const controller = new AbortController()
  const run = check(controller.signal)
  controller.abort()
  await expect(run).rejects.toMatchObject({ name: 'AbortError' })
  await expect(check(AbortSignal.abort())).rejects.toMatchObject({ name: 'AbortError' })
  await expectClosedSockets()
  await expect.poll(() => closed() - opened()).toBe(0)
})

test.each([
  ['host', 'The target is "host": must be host:port, for example localhost:3000'],
  ['::1:80', 'The target is "::1:80": must be host:port, for example localhost:3000'],
  ['http://host:80', 'The target is "http://host:80": must be host:port, for example localhost:3000'],
  ['host:0', 'The port is 0: must be a whole number from 1 to 65535'],
  ['host:65536', 'The port is 65536: must be a whole number from 1 to 65535'],
  [5, 'The target is 5: must be an object'],
  [null, 'The target is null: must be an object'],
  [{ host: 'h', port: '80' }, 'The port is "80": must be a whole number from 1 to 65535'],
  [{ host: '', port: 80 }, 'The host is "": must be a host name or an IP address'],
  [{ host: 'h', port: 80, path: '/' }, 'The target has an unknown field "path"'],
])('rejects %j: %s', (target, message) => {
  expect(() => tcpProbe(target as string)).toThrow(
    expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT', message }),
  )
})

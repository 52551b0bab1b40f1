import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { serveHttp, type HttpServerOptions } from '../../../src/http/index.ts'
import { BareResponse, createBareSocketServer } from '../../../src/http/streams/bare-sockets.ts'
import { EventStream } from '../../../src/http/streams/event-stream.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { waitFor } from '../../wait-for.ts'
import { SseClient } from '../sse-client.ts'
import { BODY, GET, PUT, RawConnection } from './raw-connection.ts'
import { useServer } from './server-fixture.ts'

const fixture = useServer()

/** The lowest limit at which streams have bare sockets. */
const MANY = { maxStreams: 1_001 }
const S = { name: 's', version: '1.0.0' }

const head = (start: string, ...fields: readonly string[]): string =>
  [start, 'Host: localhost', ...fields, '', ''].join('\r\n')
const watchWith = (...fields: readonly string[]): string => head('GET /v1/watch/s HTTP/1.1', ...fields)
const WATCH = watchWith()

const readers = (): number => fixture.registry.diagnostics().watches.readers

function send(port: number, request: string): RawConnection {
  const connection = new RawConnection(port)
  onTestFinished(() => void connection.socket.destroy())
  connection.write(request)
  return connection
}

/** All that a client receives, if the server sends a heartbeat and closes after the text has matched. */
async function transcript(options: HttpServerOptions, request: string, last: RegExp): Promise<string> {
  const clock = new VirtualClock()
  const server = await serveHttp(fixture.registry, { port: 0, clock, heartbeatMs: 100, ...options })
  const connection = send(server.port, request)
  await connection.receive(last)
  await clock.advance(100)
  await server.close()
  await connection.waitForClose()
  return connection.text.replaceAll(/^(Date|id): .*/gm, (line) => '.'.repeat(line.length))
}

/** Sends a request to a server that does not answer it. */
async function receive(text: string) {
  const server = createBareSocketServer({}).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const connection = send((server.address() as AddressInfo).port, text)
  const [request, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
  return { connection, request, response }
}

test.each([
  ['/v1/watch/s', true],
  ['/v1/events', true],
  ['/v1/events?status=true', true],
  ['/v1/eventsX', false],
  ['/v1/services', false],
])('%s gets a bare socket: %s', async (path, isBare) => {
  const { response } = await receive(head(`GET ${path} HTTP/1.1`))
  expect(response instanceof BareResponse).toBe(isBare)
})

const SNAPSHOT = /event: snapshot[^]*\}\n\n/
const PROBLEM = /"code":.*\}$/

test.each<[string, string, RegExp]>([
  ['a watch', WATCH, SNAPSHOT],
  ['HTTP/1.0', head('GET /v1/watch/s HTTP/1.0'), SNAPSHOT],
  ['an offer of HTTP/2', watchWith('Connection: Upgrade', 'Upgrade: h2c'), SNAPSHOT],
  [
    'an offer of HTTP/2 on another path',
    head('GET /v1/services HTTP/1.1', 'Connection: Upgrade', 'Upgrade: h2c'),
    /\}$/,
  ],
  ['a watch behind another request', GET + WATCH, SNAPSHOT],
  ['a request behind a watch', WATCH + GET, SNAPSHOT],
  ['a watch with a body', watchWith('Content-Length: 100000') + 'x'.repeat(100_000), SNAPSHOT],
  ['another method', head('DELETE /v1/watch/s HTTP/1.1'), PROBLEM],
  ['HEAD', head('HEAD /v1/watch/s HTTP/1.1'), /\r\n\r\n/],
  ['a watch without Host', 'GET /v1/watch/s HTTP/1.1\r\n\r\n', /^HTTP\/1.1 400/],
  ['an unknown Expect', watchWith('Expect: more'), /^HTTP\/1.1 417/],
  ['an invalid watch', head('GET /v1/watch/s?version=x%20y HTTP/1.1', 'Connection: close'), PROBLEM],
])('%s gets the same bytes as from node:http', async (_, request, last) => {
  fixture.registry.register(S)
  expect(await transcript(MANY, request, last)).toBe(await transcript({}, request, last))
})

describe('a stream on a bare socket', () => {
  test('sends events, and ends as a complete response', async () => {
    const server = await fixture.serve(MANY)
    const reader = SseClient.open(server.port, '/v1/events?status=true')
    await waitFor(() => expect(reader.names).toEqual(['status', 'begin']))
    fixture.registry.register({ ...S, metadata: { text: 'é' } })
    await server.close()
    await waitFor(() => expect(reader.isClosed).toBe(true))
    expect(reader.data(-1)).toMatchObject({ instance: { metadata: { text: 'é' } } })
    expect(reader.response!.complete).toBe(true)
  })

  test('is refused without a token, and then its connection ends', async () => {
    const connection = send((await fixture.serve({ ...MANY, readToken: 'r' })).port, WATCH)
    await connection.waitForClose()
    expect(connection.text).toMatch(/^HTTP\/1.1 401[^]*Connection: close[^]*\}$/)
  })

  test.each<[string, (connection: RawConnection) => unknown]>([
    ['closes its side', ({ socket }) => socket.end()],
    ['resets the connection', ({ socket }) => socket.resetAndDestroy()],
    ['keeps sending', (connection) => connection.write('x'.repeat(100_000))],
  ])('ends when the client %s', async (_, act) => {
    const connection = send((await fixture.serve({ ...MANY, clock: new VirtualClock() })).port, WATCH)
    await connection.receive(SNAPSHOT)
    expect(readers()).toBe(1)
    act(connection)
    await waitFor(() => expect(readers()).toBe(0))
  })

  test('ends at once if its client has gone while the request waited', async () => {
    const { connection, request, response } = await receive(WATCH)
    connection.socket.destroy()
    await once(request.socket, 'close')
    const stream = new EventStream(request, response)
    await new Promise((resolve) => stream.onClose(resolve))
    expect(stream.isOpen).toBe(false)
  })

  test('is closed with the server, although the client keeps its side open', async () => {
    const server = await fixture.serve({ ...MANY, clock: new VirtualClock() })
    const connection = send(server.port, WATCH)
    connection.socket.allowHalfOpen = true
    await connection.receive(SNAPSHOT)
    await Promise.all([server.close(), once(connection.socket, 'end')])
    expect(connection.text).toMatch(/\r\n0\r\n\r\n$/)
  })
})

describe('a client that does not read from a bare socket', () => {
  /** The snapshot is larger than the buffers of the operating system. */
  async function openStalled() {
    for (let count = 0; count < 1_000; count++) {
      fixture.registry.register({ ...S, metadata: { text: 'x'.repeat(15_000) } })
    }
    const clock = new VirtualClock()
    const server = await fixture.serve({ ...MANY, clock })
    const [slow, fast] = [
      SseClient.open(server.port, '/v1/watch/s'),
      SseClient.open(server.port, '/v1/watch/s'),
    ]
    onTestFinished(() => slow.disconnect())
    await slow.pauseAtHead()
    await waitFor(() => expect(fast.events).toHaveLength(1))
    return { clock, server, slow }
  }

  test('gets all when it reads again', async () => {
    const { slow } = await openStalled()
    slow.resume()
    await waitFor(() => expect(slow.events).toHaveLength(1))
    expect(slow.data(0)).toHaveProperty('instances.length', 1_000)
  })

  test('is disconnected after two heartbeats', async () => {
    const { clock } = await openStalled()
    await clock.advance(15_000)
    expect(readers()).toBe(2)
    await clock.advance(15_000)
    await waitFor(() => expect(readers()).toBe(1))
  })

  test('delays the close of the server by one second', async () => {
    const { clock, server } = await openStalled()
    const closed = server.close()
    await clock.advance(1_000)
    await expect(closed).resolves.toBeUndefined()
  })
})

test('a server for many streams ends a connection that asks for a tunnel', async () => {
  const connection = send((await fixture.serve(MANY)).port, head('CONNECT localhost:80 HTTP/1.1'))
  await connection.waitForClose()
  expect(connection.text).toBe('')
})

test('a request behind a watch is never answered, even if its body comes later', async () => {
  const connection = send(
    (await fixture.serve(MANY)).port,
    `${WATCH}${PUT}\r\nContent-Length: ${BODY.length}\r\n\r\n`,
  )
  await waitFor(() => expect(connection.isClosed || SNAPSHOT.test(connection.text)).toBe(true))
  connection.socket.end(BODY + GET)
  await connection.waitForClose()
  expect(connection.text).not.toContain('application/json')
  expect(fixture.registry.services()).toEqual([])
})

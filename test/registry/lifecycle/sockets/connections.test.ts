import { once } from 'node:events'
import * as http from 'node:http'
import * as http2 from 'node:http2'
import * as https from 'node:https'
import * as net from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import * as tls from 'node:tls'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { serveHttp } from '../../../../src/http/index.ts'
import { createRegistry } from '../../../../src/index.ts'
import { createPresence, guardSocket } from '../../../../src/presence/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import { makeCertificate } from '../../../support/certificate.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { keptLog } from '../../../support/kept-log.ts'

const BILLING = { name: 'Billing', version: '1.0.0' }
/** Longer than any test may take, so a shutdown that waits for all of it fails. */
const QUICK = { settleMs: 0, graceMs: 3_600_000 }
const host = '127.0.0.1'
const ignore = () => undefined

async function start(join: readonly string[] = []) {
  const { logger, warnings } = keptLog()
  const registry = await createRegistry({ cluster: CLUSTER, flush: 'eager', logger, join })
  onTestFinished(() => registry.close())
  return { registry, warnings }
}

async function listen(server: net.Server) {
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as net.AddressInfo).port
}

async function offer(server: net.Server) {
  const port = await listen(server)
  const started = await start()
  started.registry.register(BILLING, { server })
  return { ...started, port }
}

const plain = (port: number) => net.connect(port, host)
const secure = (port: number) => tls.connect({ port, host, rejectUnauthorized: false })

test.each([
  ['HTTP', () => http.createServer(), plain, 'connection'],
  [
    'HTTPS before the handshake',
    async () => https.createServer(await makeCertificate()),
    plain,
    'connection',
  ],
  [
    'HTTPS after the handshake',
    async () => https.createServer(await makeCertificate()),
    secure,
    'secureConnection',
  ],
  ['HTTP/2', () => http2.createServer(), plain, 'connection'],
  [
    'HTTP/2 before the handshake',
    async () => http2.createSecureServer(await makeCertificate()),
    plain,
    'connection',
  ],
])('an unused connection of %s does not hold up the stop', async (_, create, connect, event) => {
  const server = await create()
  const { registry, port, warnings } = await offer(server)
  const socket = connect(port).on('error', ignore).resume()
  await once(server, event)
  await Promise.all([registry.shutdown(QUICK), new Promise((resolve) => socket.on('close', resolve))])
  expect(warnings).toEqual([])
})

describe('a client of HTTP/2 that does not close its side', () => {
  const frame = (hex: string) => Buffer.from(hex, 'hex')
  const [SETTINGS, WINDOW_UPDATE] = [frame('000000040000000000'), frame('00000408000000000000000001')]

  async function idleSession(isSecure: boolean) {
    const server = isSecure ? http2.createSecureServer(await makeCertificate()) : http2.createServer()
    const offered = await offer(server)
    const options = { host, port: offered.port, allowHalfOpen: true }
    const socket = isSecure
      ? tls.connect({ ...options, rejectUnauthorized: false, ALPNProtocols: ['h2'] })
      : net.connect(options)
    onTestFinished(() => void socket.destroy())
    socket.on('error', ignore).resume().write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
    socket.write(SETTINGS)
    const [session] = (await once(server, 'session')) as [http2.Http2Session]
    await once(session, 'remoteSettings')
    return { ...offered, server, socket }
  }

  test.each([false, true])('does not hold up the stop. TLS: %s', async (isSecure) => {
    const { registry, warnings } = await idleSession(isSecure)
    await registry.shutdown(QUICK)
    expect(warnings).toEqual([])
  })

  test('keeps its connection while it shows that it still reads', async () => {
    const { registry, socket } = await idleSession(false)
    const stopped = registry.shutdown(QUICK)
    await once(socket, 'end')
    // Together longer than a silent client gets.
    for (let count = 0; count < 20; count++) await sleep(100, socket.write(WINDOW_UPDATE))
    expect(registry.closed).toBe(false)
    await stopped
  })

  test.each([
    [[250_000], false],
    [[250_000, 10], true],
  ])('after responses of %j bytes, is cut off: %s', async (sizes, isCut) => {
    const { registry, server, socket } = await idleSession(false)
    // Windows of 16 MB, for each stream and for the connection.
    socket.write(frame('000006040000000000' + '000401000000' + '000004080000000000' + '01000000'))
    for (const [index, size] of sizes.entries()) {
      socket.write(frame(`00000601050000000${2 * index + 1}828684410161`))
      const [stream] = (await once(server, 'stream')) as [http2.ServerHttp2Stream]
      await once(stream.end(Buffer.alloc(size)).resume(), 'close')
    }
    const stopped = registry.shutdown(QUICK)
    // Longer than a silent client gets.
    await (isCut ? stopped : sleep(1_500))
    expect(registry.closed).toBe(isCut)
    socket.end()
    await stopped
  })
})

test('a TLS server that gets its listener for request after the registration is drained too', async () => {
  const server = http2.createSecureServer({ ...(await makeCertificate()), allowHTTP1: true })
  const { registry, port } = await offer(server)
  server.on('request', (_, response) => response.end())
  void registry.shutdown({ ...QUICK, settleMs: 60_000 })
  const request = https.get({ host, port, rejectUnauthorized: false })
  const [response] = (await once(request, 'response')) as [http.IncomingMessage]
  expect(response.resume().headers.connection).toBe('close')
})

test('a drain closes a connection although the handler has asked to keep it', async () => {
  const server = http.createServer()
  const { registry, port } = await offer(server)
  const answered = fetch(`http://${host}:${port}`)
  const [, response] = (await once(server, 'request')) as [unknown, http.ServerResponse]
  response.setHeader('Connection', 'keep-alive')
  void registry.shutdown({ ...QUICK, settleMs: 60_000 })
  response.end()
  expect((await answered).headers.get('connection')).toBe('close')
})

test('a client of HTTP/2 that pauses in a response gets all of it', async () => {
  const { registry, port, warnings } = await offer(
    http2.createServer((_, response) => response.end('a'.repeat(1_000_000))),
  )
  const stream = http2.connect(`http://${host}:${port}`).request()
  await once(stream, 'response')
  const stopped = registry.shutdown(QUICK)
  // Longer than the server waits for a silent client after the end of its session.
  await sleep(1_500)
  expect(await text(stream)).toHaveLength(1_000_000)
  await stopped
  expect(warnings).toEqual([])
})

test.each([false, true])(
  'a TLS server that handles stream itself gets no listener for request. allowHTTP1: %s',
  async (allowHTTP1) => {
    const server = http2.createSecureServer({ ...(await makeCertificate()), allowHTTP1 })
    server.on('stream', (stream: http2.ServerHttp2Stream) => {
      stream.respond({}, { waitForTrailers: true })
      stream.on('wantTrailers', () => stream.sendTrailers({ 'x-result': 'ok' })).end('paid')
    })
    const { registry, port } = await offer(server)
    const stream = http2.connect(`https://${host}:${port}`, { rejectUnauthorized: false }).request()
    const [trailers, body] = await Promise.all([once(stream, 'trailers'), text(stream)])
    expect([server.listenerCount('request'), trailers[0], body]).toMatchObject([
      0,
      { 'x-result': 'ok' },
      'paid',
    ])
    await registry.shutdown(QUICK)
  },
)

test.each([
  [
    'pairs',
    [
      ['x-id', '7'],
      ['set-cookie', 'a'],
      ['set-cookie', 'b'],
    ],
  ],
  ['a flat list', ['x-id', '7', 'set-cookie', 'a', 'set-cookie', 'b']],
  ['an object with two spellings of a name', { 'x-id': '7', 'set-cookie': 'a', 'Set-Cookie': 'b' }],
])('a handler may give writeHead %s in a drain too', async (_, given) => {
  const { registry, port } = await offer(
    http.createServer((_, response) => response.writeHead(200, given as string[]).end()),
  )
  const ask = async () => {
    const { headers } = await fetch(`http://${host}:${port}`)
    return [headers.get('x-id'), headers.getSetCookie(), headers.get('connection')]
  }
  expect(await ask()).toEqual(['7', ['a', 'b'], 'keep-alive'])
  void registry.shutdown({ ...QUICK, settleMs: 60_000 })
  expect(await ask()).toEqual(['7', ['a', 'b'], 'close'])
})

test('a new connection has half a second for its first request', async () => {
  const server = http.createServer()
  const { registry, port } = await offer(server)
  const openedAt = performance.now()
  const closedAt = once(plain(port).resume(), 'close').then(() => performance.now())
  await once(server, 'connection')
  await registry.shutdown(QUICK)
  expect((await closedAt) - openedAt).toBeGreaterThanOrEqual(500)
})

test('an unused connection does not hold up the stop of a proxy', async () => {
  const { registry, warnings } = await start()
  const { url } = await serveProxy(registry, { host, port: 0, routes: [{ service: 'Billing', path: '/' }] })
  const socket = plain(Number(new URL(url).port)).resume()
  await text((await fetch(url)).body!)
  await Promise.all([registry.shutdown(QUICK), once(socket, 'close')])
  expect(warnings).toEqual([])
})

test('a request is answered that comes just after the stop, or that takes long to arrive', async () => {
  const server = http.createServer((_, response) => response.end('paid'))
  const { registry, port } = await offer(server)
  const accepted = async () =>
    (await Promise.all([Promise.resolve(plain(port)), once(server, 'connection')]))[0]
  const [slow, unused, fresh] = [await accepted(), await accepted(), await accepted()]
  slow.write('GET / HTTP/1.1\r\n')
  const stopped = registry.shutdown(QUICK)
  await once(registry.stopping, 'abort')
  fresh.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n')
  await once(unused.resume(), 'close')
  slow.write('Host: a\r\n\r\n')
  expect(await Promise.all([text(fresh), text(slow)])).toEqual(Array(2).fill(expect.stringMatching(/paid$/)))
  await stopped
})

test('a pipelined request that has arrived in part is answered, also beside a new connection', async () => {
  const server = http.createServer((_, response) => response.end('paid'))
  const { registry, port } = await offer(server)
  const caller = plain(port).on('error', ignore)
  caller.write('GET / HTTP/1.1\r\nHost: a\r\n\r\nGET / HTTP/1.1\r\n')
  await once(caller, 'data')
  const answer = text(caller)
  const unused = plain(port).resume()
  await once(server, 'connection')
  const stopped = registry.shutdown(QUICK)
  await once(unused, 'close')
  caller.write('Host: a\r\n\r\n')
  expect(await answer).toMatch(/paid$/)
  await stopped
})

test.each([
  ['http', () => http.createServer()],
  ['https', async () => https.createServer(await makeCertificate())],
])('the log counts what graceMs cuts over %s, and says what to do', async (scheme, create) => {
  const server = (await create()).on(
    'request',
    ({ url }, response: http.ServerResponse) => url === '/stream' && response.write('a'),
  )
  new WebSocketServer({ server }).on('connection', ignore)
  const { registry, port, warnings } = await offer(server)
  const options = { rejectUnauthorized: false, agent: false }
  const page = new WebSocket(`${scheme}://${host}:${port}`, options).on('error', ignore)
  await once(page, 'open')
  for (const path of ['/', '/', '/stream']) {
    ;(scheme === 'http' ? http : https).get({ host, port, path, ...options }).on('error', ignore)
    await once(server, 'request')
  }
  plain(port).on('error', ignore)
  await once(server, 'connection')
  await Promise.all([registry.shutdown({ settleMs: 0, graceMs: 50 }), once(page, 'close')])
  expect(warnings).toEqual([
    expect.stringMatching(
      /cuts 2 open requests, 1 streaming response, 1 WebSocket or other upgraded connection\. Raise graceMs.*End streams.*guardSocket/,
    ),
  ])
})

test('the log counts the streams of HTTP/2, and the connections of other protocols', async () => {
  const [server, other] = [http2.createServer(), net.createServer()]
  const { registry, port, warnings } = await offer(server)
  const otherPort = await listen(other)
  registry.register(BILLING, { server: other })
  http2.connect(`http://${host}:${port}`).on('error', ignore).request().on('error', ignore)
  plain(otherPort).on('error', ignore)
  await Promise.all([once(server, 'stream'), once(other, 'connection')])
  await registry.shutdown({ settleMs: 0, graceMs: 800 })
  expect(warnings).toEqual([expect.stringContaining('cuts 1 open request, 1 TCP connection. ')])
})

test('a server that is registered during a shutdown closes with the others, and eleven cause no warning', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning')
  onTestFinished(() => emitWarning.mockRestore())
  const { registry } = await start()
  const servers = Array.from({ length: 13 }, () => http.createServer())
  await Promise.all(servers.map(listen))
  const [settling, working] = servers
  for (const server of servers.slice(2)) registry.register(BILLING, { server })
  for (const _ of servers) registry.stopping.addEventListener('abort', () => undefined)
  const stopped = registry.shutdown({
    ...QUICK,
    until: () => registry.register(BILLING, { server: working }),
  })
  registry.register(BILLING, { server: settling })
  await stopped
  expect([servers.filter(({ listening }) => listening), emitWarning.mock.calls]).toEqual([[], []])
})

test('after calls the instances that the node last knew, and a miss fails at once', async () => {
  const provider = await offer(http.createServer((_, response) => response.end('paid')))
  const { registry } = await start(provider.registry.addresses)
  await registry.waitFor('Billing')
  const fetch = createFetch(registry)
  const call = (name: string) =>
    fetch(`service://${name}/`).then(
      (response) => response.text(),
      (error: unknown) => (error as { code: string }).code,
    )
  const after = vi.fn(async () => [await call('Billing'), await call('Stock')])
  await registry.shutdown({ after })
  expect(after).toHaveResolvedWith(['paid', 'ROLLCALL_CLOSED'])
  expect(await call('Billing')).toBe('ROLLCALL_CLOSED')
})

test('/readyz of the HTTP API fails from the start of a shutdown', async () => {
  const { registry } = await start()
  const { url } = await serveHttp(registry, { host, port: 0 })
  const statuses = () =>
    Promise.all(['readyz', 'healthz'].map(async (path) => (await fetch(`${url}/${path}`)).status))
  expect(await statuses()).toEqual([200, 200])
  const until = vi.fn(statuses)
  await registry.shutdown({ ...QUICK, until })
  expect(until).toHaveResolvedWith([503, 200])
})

async function chat() {
  const [server, sockets] = [http.createServer(), new WebSocketServer({ host, port: 0 })]
  onTestFinished(() => sockets.close())
  await once(sockets, 'listening')
  const { registry, port } = await offer(server)
  const presence = createPresence(registry)
  for (const each of [sockets, new WebSocketServer({ server })]) {
    each.on('connection', (socket) => {
      const send = guardSocket(socket, { heartbeat: true, until: registry.stopping })
      presence.set(socket, 'room', 'ada')
      presence.subscribe('room', send, { until: socket })
    })
  }
  const open = (at = port) => new WebSocket(`ws://${host}:${at}`)
  return { registry, open, otherPort: (sockets.address() as net.AddressInfo).port }
}

test('guardSocket closes a page at the stop, and one that connects during after', async () => {
  const { registry, open, otherPort } = await chat()
  const codeOf = async (page: WebSocket) => ((await once(page, 'close')) as [number])[0]
  const page = open()
  await once(page, 'message')
  const after = vi.fn(() => codeOf(open(otherPort)))
  expect((await Promise.all([codeOf(page), registry.shutdown({ ...QUICK, after })]))[0]).toBe(1001)
  expect(after).toHaveResolvedWith(1001)
})

test('guardSocket cuts off a page that does not confirm the close', async () => {
  const { registry, open } = await chat()
  const page = open()
  onTestFinished(() => page.terminate())
  await once(page, 'message')
  page.pause()
  void registry.shutdown(QUICK)
  await expect.poll(() => registry.closed, { timeout: 12_000 }).toBe(true)
})

test.each([
  [{ close: ignore }, {}, /until must be an AbortSignal/],
  [{}, AbortSignal.abort(), /must have the method close/],
])('guardSocket refuses the socket %j with until %o', (more, until, message) => {
  const socket = { send: ignore, ping: ignore, terminate: ignore, on: ignore, ...more }
  expect(() => guardSocket(socket as never, { until: until as never })).toThrow(message)
})

test('close() ends the connections of a server that has stopped accepting', async () => {
  const server = http.createServer()
  const { registry, port } = await offer(server)
  const failed = once(http.get({ host, port }), 'error')
  await once(server, 'request')
  void registry.shutdown(QUICK)
  await once(registry.stopping, 'abort')
  await registry.close()
  expect(await failed).toMatchObject([{ code: 'ECONNRESET' }])
})

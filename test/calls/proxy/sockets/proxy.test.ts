import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { Registry as Register } from 'prom-client'
import { Socket } from 'node:net'
import { describe, expect, test, vi } from 'vitest'
import { collectProxyMetrics } from '../../../../src/metrics/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import {
  addServer,
  echoes,
  hangs,
  REFUSING,
  registerWeb,
  resets,
  says,
  type Answer,
} from '../../http/servers.ts'
import { proxyTo, statusOf } from './proxy-fixture.ts'

const UPGRADE =
  'GET /ws HTTP/1.1\nHost: front\nConnection: Upgrade\nUpgrade: websocket\nSec-WebSocket-Key: k\n\n'

describe('routes', () => {
  test('a route can remove its path, keep the host, and take the key from a header', async () => {
    const routes = [
      { service: 'Web', host: 'front', path: '/api', stripPath: true, preserveHost: true },
      { service: 'Web', balance: 'hash', keyHeader: 'X-User' } as const,
    ]
    const { send, servers } = await proxyTo([echoes, echoes], { routes })
    expect(await send('GET /api?a=1', 'Host: FRONT.:80')).toContain('GET /?a=1')
    expect(await send('GET http://front/api/x', 'Host: other')).toContain('GET /x')
    const [first] = servers.flatMap(({ requests }) => requests.splice(0))
    expect(first?.headers).toMatchObject({
      host: expect.stringMatching(/^front/i) as string,
      'x-forwarded-prefix': '/api',
    })
    for (let user = 0; user < 40; user++) await send('GET /', `Host: x\nX-User: ${user % 20}`)
    const users = servers.map(
      ({ requests }) => new Set(requests.map(({ headers }) => headers['x-user'])).size,
    )
    expect([users[0]! + users[1]!, users.includes(0)]).toEqual([20, false])
  })

  test('each route reaches the versions that its requirement allows', async () => {
    const routes = [
      { service: 'Web', path: '/v1', requirement: '~> 1.0' },
      { service: 'Web', requirement: '~> 2.0' },
    ]
    const { registry, send } = await proxyTo([says('one')], { routes })
    await addServer(registry, says('two'), { version: '2.0.0' })
    await addServer(registry, says('three'), { version: '3.0.0' })
    expect(await send('GET /v1')).toContain('one')
    expect(await send('GET /')).toContain('two')
  })

  test('new routes do not touch a running request, and invalid ones change nothing', async () => {
    const held: ServerResponse[] = []
    const { registry, proxy, send } = await proxyTo([(_, response) => held.push(response)])
    await addServer(registry, says('new'), { name: 'Next' })
    const running = send('GET /')
    await expect.poll(() => held.length).toBe(1)
    proxy.setRoutes([{ service: 'Next' }])
    expect(() => proxy.setRoutes([{ service: 'Web' }, { service: '' }])).toThrow('routes[1]')
    expect(await send('GET /')).toContain('new')
    held[0]?.end('old')
    expect(await running).toContain('old')
  })

  test.each([
    [{ port: 70_000 }, 'The option port'],
    [{ trustedProxies: ['10.0.0.0/33'] }, 'trustedProxies[0]'],
    [{ routes: undefined }, 'must be a list of routes'],
    [{ host: '192.0.2.1' }, 'cannot listen'],
  ])('serveProxy refuses %j', async (options, message) => {
    const { registry } = await proxyTo([])
    await expect(serveProxy(registry, { routes: [], ...options } as never)).rejects.toThrow(message)
  })
})

describe('headers', () => {
  const FORGED = [
    'Host: front:81',
    'X-Forwarded-For: 1.1.1.1',
    'X_Forwarded_For: 2.2.2.2',
    'X-Forwarded-Proto: https',
    'X-Forwarded-Port: 1',
    'X-Real-IP: 1.1.1.1',
    'Forwarded: for=1.1.1.1',
  ].join('\n')

  test('what a stranger says about forwarding is replaced', async () => {
    const { send, servers } = await proxyTo([echoes], { trustedProxies: ['10.0.0.0/8'] })
    await send('GET /', `${FORGED}\nConnection: x-forwarded-for`)
    expect(servers[0]!.requests[0]?.headers).toEqual({
      host: servers[0]!.handle.instance.address,
      connection: 'keep-alive',
      via: '1.1 rollcall',
      forwarded: 'for=127.0.0.1;host="front:81";proto=http',
      'x-forwarded-for': '127.0.0.1',
      'x-forwarded-host': 'front:81',
      'x-forwarded-proto': 'http',
    })
  })

  test('what a trusted proxy says is kept and extended', async () => {
    const { send, servers } = await proxyTo([echoes], { trustedProxies: ['127.0.0.1'] })
    await send('GET /', FORGED)
    expect(servers[0]!.requests[0]?.headers).toMatchObject({
      forwarded: 'for=1.1.1.1, for=127.0.0.1;host="front:81";proto=http',
      'x-forwarded-for': '1.1.1.1, 127.0.0.1',
      'x-forwarded-proto': 'https',
      'x-forwarded-port': '1',
    })
  })

  test.each(['日本.pdf', 'é.pdf'])('the bytes of the file name %s pass unchanged', async (name) => {
    const header = `content-disposition: attachment; filename="${name}"`
    const { send } = await proxyTo([
      ({ socket }) => socket.end(`HTTP/1.1 200 OK\r\ncontent-length: 4\r\n${header}\r\n\r\nfine`),
    ])
    expect(Buffer.from(await send('GET /'), 'latin1').toString()).toContain(header)
  })

  test('hop-by-hop headers pass in neither direction', async () => {
    const headers = {
      connection: 'x-secret',
      'x-secret': '1',
      'proxy-authenticate': 'Basic',
      'set-cookie': ['a=1', 'b=2'],
    }
    const { send, servers } = await proxyTo([says('fine', 200, headers)])
    const response = await send(
      'GET /',
      'Host: x\nConnection: X-Hop\nX-Hop: 1\nTE: trailers\nProxy-Authorization: a\nKeep-Alive: 1\nX-Own: 1',
    )
    expect(
      Object.keys(servers[0]!.requests[0]!.headers).filter((name) => !name.includes('forwarded')),
    ).toEqual(['host', 'connection', 'via', 'x-own'])
    expect(response).toContain('set-cookie: a=1\r\nset-cookie: b=2')
    expect(response).not.toMatch(/secret|authenticate/)
  })
})

describe('failures', () => {
  test('a request without a body is repeated, and one with a body only if it was not sent', async () => {
    expect(await (await proxyTo([says('no', 503), echoes])).send('GET /x')).toContain('GET /x')
    const put = async ({ proxy }: Awaited<ReturnType<typeof proxyTo>>) =>
      fetch(proxy.url, { method: 'PUT', body: 'b' })
    expect((await put(await proxyTo([resets, echoes]))).status).toBe(502)
    const fixture = await proxyTo([echoes])
    registerWeb(fixture.registry, { address: REFUSING, version: '2.0.0' })
    expect(await (await put(fixture)).text()).toBe('PUT / b')
    expect(fixture.outliers()).toBe(1)
  })

  test.each([
    ['/elsewhere', 404, 'ROLLCALL_PROXY_NO_ROUTE', undefined],
    ['/reset', 502, 'ROLLCALL_CALL_FAILED', ['reset', 'reset']],
    ['/nobody', 503, 'ROLLCALL_CALL_NOSERVICE', []],
    ['/hung', 504, 'ROLLCALL_CALL_TIMEOUT', ['timeout']],
  ])('%s gets %i as a problem that names no address', async (path, status, code, attempts) => {
    const routes = [
      { path: '/reset', service: 'Web' },
      { path: '/nobody', service: 'Nobody' },
      { path: '/hung', service: 'Hung', timeoutMs: 20 },
    ]
    const { registry, proxy } = await proxyTo([resets], { routes })
    await addServer(registry, hangs, { name: 'Hung' })
    const response = await fetch(proxy.url + path)
    const text = await response.text()
    expect([response.status, response.headers.get('content-type')]).toEqual([
      status,
      'application/problem+json',
    ])
    expect(JSON.parse(text)).toMatchObject({ status, code, ...(attempts && { attempts }) })
    expect(text).not.toContain('127.0.0.1')
  })

  test('a response that breaks off also breaks off for the client', async () => {
    const { open, servers } = await proxyTo([(_, response) => response.write('half')])
    const client = await open('GET / HTTP/1.1\nHost: x\n\n')
    await client.has('half')
    servers[0]!.requests[0]?.socket.destroy()
    expect(await client.all()).not.toMatch(/0\r\n\r\n$/)
  })

  test('each route has its metrics', async () => {
    const { proxy, send } = await proxyTo([echoes], {
      routes: [
        { service: 'Web', path: '/a', name: 'first' },
        { service: 'Nobody', path: '/b' },
      ],
    })
    const register = new Register()
    const collection = collectProxyMetrics(proxy, { register })
    for (const path of ['/a', '/a/1', '/b', '/c']) await send(`GET ${path}`)
    expect(
      (await register.metrics()).split('\n').filter((line) => /^\w+(?:total|count)\{/.test(line)),
    ).toEqual([
      'rollcall_proxy_requests_total{route="first",status="200"} 2',
      'rollcall_proxy_requests_total{route="/b",status="503"} 1',
      'rollcall_proxy_requests_total{route="",status="404"} 1',
      'rollcall_proxy_request_duration_seconds_count{route="first"} 2',
      'rollcall_proxy_request_duration_seconds_count{route="/b"} 1',
      'rollcall_proxy_request_duration_seconds_count{route=""} 1',
    ])
    collection.stop()
    expect([register.getMetricsAsArray(), proxy.listenerCount('request')]).toEqual([[], 1])
  })
})

describe('streams', () => {
  test('events and bodies pass as they come, in both directions at once', async () => {
    const answer: Answer = (request, response) => {
      response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
      request.pipe(response)
    }
    const client = await (
      await proxyTo([answer])
    ).open('POST / HTTP/1.1\nHost: x\nExpect: 100-continue\nTransfer-Encoding: chunked\n\n3\none\n')
    await client.has('one')
    client.socket.write('3\r\ntwo\r\n0\r\n\r\n')
    await client.has('two\r\n0\r\n\r\n')
    const silent = await proxyTo([
      (_, response) => response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders(),
    ])
    await (await silent.open('GET / HTTP/1.1\nHost: x\n\n')).has('200 OK')
  })

  test.each(['download', 'upload'])('a slow reader of a %s stops its sender', async (direction) => {
    const [chunk, total] = [Buffer.alloc(1_000_000), 100]
    let sent = 0
    const flood = async (to: NodeJS.WritableStream): Promise<void> => {
      for (; sent < total; sent++) if (!to.write(chunk)) await once(to, 'drain')
    }
    const isUpload = direction === 'upload'
    const { open, servers } = await proxyTo([(_, response) => (isUpload ? undefined : flood(response))])
    const { socket } = await open(
      isUpload
        ? `POST / HTTP/1.1\nHost: x\nContent-Length: ${total * chunk.length}\n\n`
        : 'GET / HTTP/1.1\nHost: x\n\n',
    )
    socket.pause().removeAllListeners('data')
    if (isUpload) void flood(socket)
    let before = 0
    await expect
      .poll(() => before === (before = sent) && sent > 0 && servers[0]!.requests.length > 0, {
        interval: 200,
      })
      .toBe(true)
    expect(sent).toBeLessThan(total / 2)
    ;(isUpload ? servers[0]!.requests[0]! : socket).resume()
    await expect.poll(() => sent).toBe(total)
  })

  test('an early answer reaches a client that is still sending', async () => {
    const client = await (
      await proxyTo([says('too much', 413)])
    ).open('POST / HTTP/1.1\nHost: x\nContent-Length: 100\n\nfirst')
    expect(await client.all()).toMatch(/^HTTP\/1.1 413 [^]*connection: close[^]*too much/)
  })

  test('a WebSocket is a tunnel, also after a failover, and ends with either side', async () => {
    const { registry, open, servers } = await proxyTo([hangs])
    registerWeb(registry, { address: REFUSING, version: '2.0.0' })
    const { server, sockets } = servers[0]!
    server.on('upgrade', ({ headers }, socket, head) => {
      socket.write(
        `HTTP/1.1 101 x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${headers['sec-websocket-key']}\r\n\r\nhello `,
      )
      socket.unshift(head)
      socket.on('error', () => undefined).pipe(socket)
    })
    const first = await open(`${UPGRADE}early`)
    await first.has('sec-websocket-accept: k\r\n\r\nhello early')
    first.socket.resetAndDestroy()
    await expect.poll(() => sockets.size).toBe(0)
    const second = await open(UPGRADE)
    await second.has('hello')
    for (const socket of sockets) socket.end('bye')
    expect(await second.all()).toMatch(/bye$/)
  })

  test('a silent WebSocket ends after idleTimeoutMs', async () => {
    using timed = vi.spyOn(Socket.prototype, 'setTimeout')
    const idleTimeoutMs = 654_321
    const { open, servers } = await proxyTo([hangs], { idleTimeoutMs })
    servers[0]!.server.on('upgrade', (_, socket) =>
      socket.write('HTTP/1.1 101 x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'),
    )
    const client = await open(UPGRADE)
    await client.has('101')
    // The time is shortened only now, so that it cannot end during the handshake.
    for (const socket of new Set(timed.mock.contexts as Socket[]))
      if (socket.timeout === idleTimeoutMs) socket.setTimeout(1)
    expect(statusOf(await client.all())).toBe(101)
  })

  test('a refused WebSocket gets the response, and any other upgrade is ignored', async () => {
    const { open, registry } = await proxyTo([echoes])
    expect(await (await open(UPGRADE)).all()).toMatch(/^HTTP\/1.1 200 [^]*GET \/ws$/)
    const h2c = await open(
      'POST /h HTTP/1.1\nHost: x\nConnection: Upgrade, HTTP2-Settings\nUpgrade: h2c\nContent-Length: 4\n\nbody',
    )
    await h2c.has('POST /h body')
    h2c.socket.write('GET /next HTTP/1.1\r\nHost: x\r\n\r\n')
    await h2c.has('GET /next')
    // Some clients make this offer with each request.
    using warn = vi.spyOn(process, 'emitWarning')
    for (let count = 0; count < 15; count++) {
      h2c.socket.write(`GET /${count}/ HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n`)
      await h2c.has(`GET /${count}/`)
    }
    expect(warn).not.toHaveBeenCalled()
    registry.registrations()[0]?.unregister()
    expect(statusOf(await (await open(UPGRADE)).all())).toBe(503)
  })
})

describe('close', () => {
  test('lets running requests end, and closes idle connections', async () => {
    const held: ServerResponse[] = []
    const { proxy, open } = await proxyTo([
      (request, response) => (request.url === '/' ? response.end('quick') : held.push(response)),
    ])
    const [idle, begun, waiting] = [
      await open('GET / HTTP/1.1\nHost: x\n\n'),
      await open('GET /a HTTP/1.1\nHost: x\n\n'),
      await open('GET /b HTTP/1.1\nHost: x\n\n'),
    ]
    await idle.has('quick')
    await expect.poll(() => held.length).toBe(2)
    held.find(({ req }) => req.url === '/a')?.write('first')
    await begun.has('first')
    const closed = proxy.close({ graceMs: 600_000 })
    await idle.all()
    await expect(fetch(proxy.url)).rejects.toThrow()
    for (const response of held) response.end('done')
    expect(await begun.all()).toContain('done')
    expect(await waiting.all()).toMatch(/Connection: close[^]*done/)
    await closed
  })

  test('ends what is left after graceMs, and also happens when the registry closes', async () => {
    const { proxy, open, servers } = await proxyTo([hangs])
    const client = await open('GET / HTTP/1.1\nHost: x\n\n')
    await expect.poll(() => servers[0]!.requests.length).toBe(1)
    await proxy.close({ graceMs: 20 })
    expect(await client.all()).toBe('')
    const other = await proxyTo([])
    await other.registry.close()
    await expect(fetch(other.proxy.url)).rejects.toThrow()
  })
})

import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { TLSSocket } from 'node:tls'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { ProxyRoute } from '../../../../src/calls/proxy/index.ts'
import { makeCertificate } from '../../../support/certificate.ts'
import { echoes, redirects, registerWeb, says } from '../../http/servers.ts'
import { proxyTo, statusOf } from './proxy-fixture.ts'

const headerOf = (response: string, name: string): string | undefined =>
  new RegExp(`^${name}: (.*)$`, 'im').exec(response)?.[1]

describe('Location', () => {
  const STRIPS = { stripPath: true }

  test.each<[Partial<ProxyRoute>, string, string, string]>([
    [{}, '', 'http://SELF/shop/new?a=1#b', '/shop/new?a=1#b'],
    [{}, '', 'https://SELF/shop/new', '/shop/new'],
    [{}, '', 'http://SELF//other.test/', '/.//other.test/'],
    [{}, '', 'new', 'new'],
    [{}, '/api', '/api/shop/new', '/shop/new'],
    [STRIPS, '', 'http://SELF/new', '/shop/new'],
    [STRIPS, '', 'http://SELF', '/shop/'],
    [STRIPS, '', '/new', '/shop/new'],
    [STRIPS, '', 'new', '/shop/new'],
    [STRIPS, '', '/shopping', '/shop/shopping'],
    [STRIPS, '', '/shop/new', '/shop/new'],
    [STRIPS, '', '/\u00c3\u00a9', '/shop/%C3%A9'],
    [STRIPS, '/api', 'http://SELF/api/new', '/shop/new'],
    [STRIPS, '/api', 'http://SELF/api?a#b', '/shop?a#b'],
    [STRIPS, '/api', '/api', '/shop'],
    [STRIPS, '/api', '/api/', '/shop/'],
    [STRIPS, '/api', '/login', '/login'],
    [STRIPS, '', 'http://other.test/new', 'http://other.test/new'],
    [STRIPS, '', 'http://127.0.0.1:1/new', 'http://127.0.0.1:1/new'],
    [STRIPS, '', 'http://front/new', 'http://front/new'],
    [STRIPS, '', 'app://callback', 'app://callback'],
    [STRIPS, '', 'http://[', 'http://['],
    [{ ...STRIPS, preserveHost: true }, '', 'https://SELF/new', 'https://front/shop/new'],
    [{ ...STRIPS, preserveHost: true }, '', 'http://SELF/shop/new', 'http://front/shop/new'],
    [{ ...STRIPS, rewriteLocation: false }, '', '/new', '/new'],
  ])('with %j and the base path "%s", %s becomes %s', async (route, basePath, to, location) => {
    const { send, servers } = await proxyTo([redirects], {
      routes: [{ service: 'Web', path: '/shop/*', ...route }],
    })
    const { handle } = servers[0]!
    handle.update({ address: `http://${handle.instance.address}${basePath}` })
    expect(headerOf(await send(`GET /shop?to=${encodeURIComponent(to)}`), 'location')).toBe(location)
  })

  test('Content-Location and Refresh follow the same rules', async () => {
    const answer = says('', 201, { 'content-location': '/items/7', refresh: '5; URL=/next' })
    const { send } = await proxyTo([answer], { routes: [{ service: 'Web', path: '/shop', ...STRIPS }] })
    const response = await send('POST /shop/items')
    expect(headerOf(response, 'content-location')).toBe('/shop/items/7')
    expect(headerOf(response, 'refresh')).toBe('5; URL=/shop/next')
  })
})

test.each([
  ['/north', '/app/run', '/app/run'],
  ['/north?x', '/app/run', '/app/run?x'],
  ['/north/?x', '/app/run', '/app/run/?x'],
  ['/north', '', '/'],
  ['/north?x', '', '/?x'],
])('with /north stripped, %s and the base path "%s" give %s', async (path, basePath, url) => {
  const { send, servers } = await proxyTo([echoes], {
    routes: [{ service: 'Web', path: '/north', stripPath: true }],
  })
  const { handle, requests } = servers[0]!
  handle.update({ address: `http://${handle.instance.address}${basePath}` })
  await send(`GET ${path}`)
  expect(requests[0]?.url).toBe(url)
})

test('Via has the version of the request, after the earlier hops', async () => {
  const { open, servers } = await proxyTo([echoes])
  await (await open('GET / HTTP/1.0\nVia: 1.1 a\nVia: 2 b\n\n')).all()
  expect(servers[0]!.requests[0]?.headers.via).toBe('1.1 a, 2 b, 1.0 rollcall')
})

test.each([undefined, '*', '*.example.com'])('a route for the host %s can keep Host', async (host) => {
  const { send, servers } = await proxyTo([echoes], {
    routes: [{ service: 'Web', host, preserveHost: true }],
  })
  await send('GET /', 'Host: a.example.com:81')
  expect(servers[0]!.requests[0]?.headers.host).toBe('a.example.com:81')
})

describe('the name in a certificate', () => {
  /** Returns a function that sends a request to each path, and returns the SNI and the host that the instance got. */
  async function setUp(names: string, routes: Omit<ProxyRoute, 'service'>[]) {
    const tls = await makeCertificate(names)
    const server = createServer(tls, ({ socket, headers }, response) =>
      response
        .setHeader('x-seen', `${String(socket instanceof TLSSocket && socket.servername)} ${headers.host}`)
        .end(),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    const { registry, send } = await proxyTo([], {
      pool: { connect: { ca: tls.cert } },
      routes: routes.map((route) => ({ service: 'Web', preserveHost: true, ...route })),
    })
    registerWeb(registry, { address: `https://127.0.0.1:${(server.address() as AddressInfo).port}` })
    return async (path: string, host: string) => {
      const response = await send(`GET ${path}`, `Host: ${host}`)
      return headerOf(response, 'x-seen') ?? statusOf(response)
    }
  }

  test('is the servername of the route, or its exact host, and never the choice of a client', async () => {
    const get = await setUp('DNS:web.test', [
      { path: '/named', servername: 'web.test' },
      { path: '/wrong', servername: 'other.test' },
      { path: '/exact', host: 'web.test' },
      { path: '/any' },
    ])
    expect(await get('/named', 'front')).toBe('web.test front')
    expect(await get('/exact', 'web.test')).toBe('web.test web.test')
    expect([await get('/wrong', 'web.test'), await get('/any', 'web.test')]).toEqual([502, 502])
  })

  test('is the address of the instance on a route for any host', async () => {
    const get = await setUp('IP:127.0.0.1', [{}])
    expect([await get('/', 'a.test'), await get('/', 'b.test')]).toEqual(['false a.test', 'false b.test'])
  })
})

test.each([
  [['127.0.0.1'], 4],
  [[], 1],
])(
  'with the trusted proxies %j, hash spreads forwarded clients over %i instances',
  async (trustedProxies, count) => {
    const routes = [{ service: 'Web', balance: 'hash' } as const]
    const { proxy } = await proxyTo(
      ['a', 'b', 'c', 'd'].map((name) => says(name)),
      { routes, trustedProxies },
    )
    const get = async (client: string) =>
      (await fetch(proxy.url, { headers: { 'x-forwarded-for': client } })).text()
    const answers = []
    for (let client = 0; client < 80; client++) answers.push(await get(`192.0.2.${client}`))
    expect(new Set(answers).size).toBe(count)
    for (let client = 0; client < 8; client++)
      expect(await get(`forged, 192.0.2.${client}`)).toBe(answers[client])
  },
)

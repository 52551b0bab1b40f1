import { once } from 'node:events'
import {
  constants,
  createSecureServer,
  createServer,
  type Http2ServerRequest,
  type Http2Session,
  type Http2ServerResponse,
  type ServerHttp2Stream,
} from 'node:http2'
import {
  connect,
  createServer as createTcpServer,
  type AddressInfo,
  type Server,
  type Socket,
} from 'node:net'
import { addAbortSignal } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { request } from 'undici'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createFetch, dispatcher } from '../../../../src/calls/http/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import { makeCertificate } from '../../../support/certificate.ts'
import { localRegistry, registerWeb } from '../servers.ts'

const H2C = { pool: { useH2c: true } }
/** More than a client reads before it pauses, and less than the window of a stream. */
const BODY = Buffer.alloc(200_000, 'a')

async function listen(server: Server) {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return { port: (server.address() as AddressInfo).port, sockets }
}

async function setUp(onStream: (stream: ServerHttp2Stream, path?: string) => unknown) {
  const registry = await localRegistry()
  const server = createServer().on('stream', (stream, headers) =>
    onStream(
      stream.on('error', () => undefined),
      headers[':path'],
    ),
  )
  const { port, sockets } = await listen(server)
  const handle = registerWeb(registry, { address: `127.0.0.1:${port}` })
  return { registry, server, port, sockets, handle, call: createFetch(registry, H2C) }
}

const ok = (stream: ServerHttp2Stream) => {
  stream.respond()
  stream.end('ok')
}

describe('the protocol', () => {
  const version = (incoming: Http2ServerRequest, response: Http2ServerResponse) =>
    response.end(incoming.httpVersion)

  async function overTls(allowHTTP1: boolean, pool: object) {
    const { key, cert } = await makeCertificate()
    const registry = await localRegistry()
    const { port } = await listen(createSecureServer({ key, cert, allowHTTP1 }, version))
    registerWeb(registry, { address: `https://127.0.0.1:${port}` })
    const call = createFetch(registry, { pool: { ...pool, connect: { ca: cert } } })
    return await (await call('service://Web')).text()
  }

  test.each([
    [{}, '1.1'],
    [{ allowH2: undefined, useH2c: false }, '1.1'],
    [{ allowH2: true }, '2.0'],
  ])('over TLS, %o gives %s', async (pool, expected) => {
    expect(await overTls(true, pool)).toBe(expected)
  })

  test('the error names the option for a server that speaks only HTTP/2', async () => {
    await expect(overTls(false, {})).rejects.toThrow('set pool: { allowH2: true }')
  })

  test.each([{ useH2c: true }, { h2Options: { useH2c: true } }])(
    'without TLS, %o gives 2.0',
    async (pool) => {
      const { registry } = await setUp(ok)
      expect(await (await createFetch(registry, { pool })('service://Web')).text()).toBe('ok')
    },
  )
})

describe('a response whose reader has paused', () => {
  function withTrailers(stream: ServerHttp2Stream, path?: string) {
    const isZipped = path === '/gzip'
    stream.respond(isZipped ? { 'content-encoding': 'gzip' } : {}, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'server-timing': 'db' }))
    stream.end(isZipped ? gzipSync(BODY, { level: 0 }) : BODY)
  }

  test.each(['/', '/gzip'])('is whole at %s although it has trailers', async (path) => {
    const { registry, call } = await setUp(withTrailers)
    const response = await call(`service://Web${path}`)
    await expect.poll(() => registry.diagnostics().calls['Web']?.ok).toBe(1)
    expect((await response.bytes()).length).toBe(BODY.length)
  })

  test('is whole through a dispatcher and a proxy, and keeps its trailers', async () => {
    const { registry } = await setUp(withTrailers)
    const { body, trailers } = await request('http://web.rollcall', { dispatcher: dispatcher(registry, H2C) })
    await expect.poll(() => trailers['server-timing']).toBe('db')
    const routes = [{ service: 'Web' }]
    await using proxy = await serveProxy(registry, { ...H2C, host: '127.0.0.1', port: 0, routes })
    const bodies = [await body.bytes(), await (await fetch(proxy.url)).bytes()]
    expect(bodies.map(({ length }) => length)).toEqual([BODY.length, BODY.length])
  })

  test('is whole after the server has closed the connection', async () => {
    const { call, sockets } = await setUp((stream) => {
      stream.respond()
      stream.end(BODY)
      stream.session.close()
    })
    const response = await call('service://Web')
    await expect.poll(() => sockets[0].closed).toBe(true)
    expect((await response.bytes()).length).toBe(BODY.length)
  })
})

test.each<[string, (stream: ServerHttp2Stream) => void]>([
  ['destroy', (stream) => stream.destroy()],
  // After `close(NGHTTP2_CANCEL)`, Node may send a normal end instead, as it does on Windows.
  ['CANCEL', (stream) => addAbortSignal(AbortSignal.abort(), stream)],
  ['an error', (stream) => stream.destroy(new Error('broken'))],
])('a body that the server ends with %s fails', async (_, cut) => {
  let open!: ServerHttp2Stream
  const { registry, call } = await setUp((stream) => {
    ;(open = stream).respond()
    stream.write('half')
  })
  const reader = (await call('service://Web')).body!.getReader()
  await reader.read()
  cut(open)
  await expect(reader.read()).rejects.toThrow('terminated')
  expect(registry.diagnostics().calls['Web']).toMatchObject({ ok: 0, error: 1 })
})

test('a body of known length is whole, however the server ends its stream', async () => {
  let open!: ServerHttp2Stream
  const { call } = await setUp((stream) => {
    ;(open = stream).respond({ 'content-length': 4 })
    stream.write('full')
  })
  const reader = (await call('service://Web')).body!.getReader()
  await reader.read()
  open.destroy()
  expect((await reader.read()).done).toBe(true)
})

test('calls leave a connection that a large download has filled', async () => {
  const { call, sockets } = await setUp((stream, path) => {
    stream.respond()
    stream.end(path === '/large' ? Buffer.alloc(12_000_000) : 'ok')
  })
  const download = await call('service://Web/large')
  for (const method of ['GET', 'POST', 'POST'])
    expect(await (await call('service://Web', { method })).text()).toBe('ok')
  expect((await download.bytes()).length).toBe(12_000_000)
  expect(sockets).toHaveLength(3)
})

describe('a call that is given up', () => {
  test.each([
    ['a time-out', () => ({ timeoutMs: 20 })],
    ['an abort', () => ({ signal: AbortSignal.timeout(20) })],
  ])('by %s replaces a connection that has gone silent', async (_, limit) => {
    const { registry, call, port, handle } = await setUp(ok)
    handle.unregister()
    const forget: (() => void)[] = []
    const nat = createTcpServer((near) => {
      const far = connect(port, '127.0.0.1').on('error', () => undefined)
      near.pipe(far).pipe(near)
      forget.push(() => far.unpipe(near))
    })
    registerWeb(registry, { address: `127.0.0.1:${(await listen(nat)).port}` })
    await (await call('service://Web')).text()
    forget[0]()
    await expect(call('service://Web', limit())).rejects.toThrow(/time/)
    const ask = async () => await (await call('service://Web', { timeoutMs: 500 })).text()
    await expect.poll(ask, { timeout: 10_000 }).toBe('ok')
  })

  test('keeps a connection that answers a ping, and sends one at a time', async () => {
    const { call, sockets, server } = await setUp((stream, path) => path === '/slow' || ok(stream))
    const session = once(server, 'session')
    const ask = async () => await (await call('service://Web')).text()
    await ask()
    const onPing = vi.fn()
    ;((await session)[0] as Http2Session).on('ping', onPing)
    for (const pings of [1, 2]) {
      const aborter = new AbortController()
      const slow = [1, 2, 3].map(() => call('service://Web/slow', { signal: aborter.signal }))
      await ask()
      aborter.abort()
      await Promise.allSettled(slow)
      await ask()
      await ask()
      expect([sockets.length, onPing.mock.calls.length]).toEqual([1, pings])
    }
    // Longer than a ping may take.
    await sleep(1_300)
    expect([await ask(), sockets.length]).toEqual(['ok', 1])
  })
})

test('a stream that the server resets for its own error leaves the connection in use', async () => {
  const { call, sockets } = await setUp((stream, path) =>
    path === '/bad' ? stream.close(constants.NGHTTP2_INTERNAL_ERROR) : ok(stream),
  )
  await expect(call('service://Web/bad', { method: 'POST' })).rejects.toThrow('Web')
  expect([await (await call('service://Web')).text(), sockets.length]).toEqual(['ok', 1])
})

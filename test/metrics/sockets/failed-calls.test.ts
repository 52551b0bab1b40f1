import { request as httpRequest } from 'node:http'
import { Readable } from 'node:stream'
import { SpanStatusCode } from '@opentelemetry/api'
import { TracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace'
import { request } from 'undici'
import { describe, expect, test } from 'vitest'
import { CallError, createFetch, dispatcher } from '../../../src/calls/http/index.ts'
import { serveProxy } from '../../../src/calls/proxy/index.ts'
import type { Registry } from '../../../src/index.ts'
import { traceCalls } from '../../../src/metrics/opentelemetry/index.ts'
import { createClient } from '../../../src/service/index.ts'
import { addServer, localRegistry, REFUSING, type Answer } from '../../calls/http/servers.ts'

const WEB = { name: 'Web', version: '1.0.0' }

const ANSWERS: Record<string, Answer> = {
  '/cut': (_, response) =>
    response.writeHead(200, { 'content-length': 9 }).write('a', () => response.destroy()),
  '/away': (_, response) => response.writeHead(302, { location: `http://${REFUSING}/` }).end(),
  '/ftp': (_, response) => response.writeHead(302, { location: `ftp://${REFUSING}/` }).end(),
  '/loop': (_, response) => response.writeHead(302, { location: '/loop' }).end(),
  '/moved': (_, response) => response.writeHead(302, { location: '/' }).end(),
  '/407': (_, response) => response.writeHead(407).end(),
  '/gzip': (_, response) => response.writeHead(200, { 'content-encoding': 'gzip' }).end('this is no gzip'),
  '/codings': (_, response) =>
    response.writeHead(200, { 'content-encoding': Array(9).fill('gzip').join() }).end('a'),
  '/encoded': (_, response) => response.writeHead(200, { 'transfer-encoding': 'gzip, chunked' }).end('a'),
  '/stream': (_, response) => response.write('a'),
  '/hang': () => undefined,
  '/': (incoming, response) => incoming.resume().on('end', () => response.end()),
}

async function setUp() {
  const registry = await localRegistry()
  const { requests } = await addServer(registry, (incoming, response) =>
    ANSWERS[incoming.url!](incoming, response),
  )
  const ended: ReadableSpan[] = []
  let open = 0
  const processor = { onStart: () => open++, onEnd: (span: ReadableSpan) => (open--, ended.push(span)) }
  traceCalls(registry, { tracer: new TracerProvider({ spanProcessors: [processor] }).getTracer('test') })
  /** The `error.type` of each span with the status `ERROR`, once all have ended. */
  const errors = async () => {
    await expect.poll(() => open).toBe(0)
    return ended
      .filter(({ status }) => status.code === SpanStatusCode.ERROR)
      .map(({ attributes }) => attributes['error.type'])
  }
  return { registry, requests, errors }
}

async function* broken() {
  yield Buffer.from('a')
  await Promise.reject(Object.assign(new Error('the file cannot be read'), { code: 'EIO' }))
}
const post = (body: AsyncIterable<Buffer> | Buffer[], headers = {}) =>
  ({ method: 'POST', body: ReadableStream.from(body), duplex: 'half', headers }) as const

type Client = (path: string, init?: object) => Promise<Response>

describe.each<[string, (registry: Registry) => Client]>([
  ['createClient', (registry) => createClient(registry, WEB)],
  ['createFetch', (registry) => (path, init) => createFetch(registry)(`service://Web${path}`, init)],
  [
    'createFetch with a rare option',
    (registry) => (path, init) =>
      createFetch(registry)(`service://Web${path}`, { ...init, cache: 'no-store' }),
  ],
])('%s', (_, create) => {
  test.each<[string, string, (() => object)?]>([
    ['a cut response', '/cut'],
    ['an upload whose source fails', '/', () => post(broken())],
    ['a wrong Content-Length', '/', () => post([Buffer.from('abc')], { 'content-length': '9' })],
    ['a header that undici refuses', '/', () => ({ headers: { expect: 'x' } })],
    ['an invalid header', '/', () => ({ headers: { 'a b': 'x' } })],
    ['an invalid option', '/', () => ({ deadlineMs: -1 })],
    ['a redirect to another host', '/away'],
    ['a redirect to another scheme', '/ftp'],
    ['endless redirects', '/loop'],
    ['an unwanted redirect', '/moved', () => ({ redirect: 'error' })],
    ['the status 407', '/407'],
    ['a body that cannot be decoded', '/gzip'],
    ['too many codings', '/codings'],
    ['a deadline in the body', '/stream', () => ({ deadlineMs: 200 })],
    ['the time-out of a signal', '/hang', () => ({ signal: AbortSignal.timeout(50) })],
    [
      'a signal that has timed out',
      '/',
      () => ({ signal: AbortSignal.abort(new DOMException('', 'TimeoutError')) }),
    ],
  ])('has one span with an error for %s', async (_what, path, init) => {
    const { registry, errors } = await setUp()
    await expect(create(registry)(path, init?.()).then((response) => response.text())).rejects.toThrow()
    expect(await errors()).toEqual([expect.any(String)])
  })

  test('has one for a closed registry', async () => {
    const { registry, errors } = await setUp()
    const client = create(registry)
    await registry.close()
    await expect(client('/')).rejects.toThrow()
    expect(await errors()).toEqual(['ROLLCALL_CLOSED'])
  })

  test('has none for a redirect, a cancelled body, or an abort with any reason', async () => {
    const { registry, requests, errors } = await setUp()
    const client = create(registry)
    await (await client('/moved')).text()
    await (await client('/stream')).body?.cancel(new Error('enough'))
    for (const reason of [
      new Error('user left'),
      new CallError('ROLLCALL_CALL_FAILED', 'Other', 'failed', []),
    ]) {
      const aborter = new AbortController()
      const call = client('/hang', { signal: aborter.signal })
      const { length } = requests
      await expect.poll(() => requests.length).toBe(length + 1)
      aborter.abort(reason)
      await expect(call).rejects.toBe(reason)
      await expect(client('/', { signal: aborter.signal })).rejects.toBe(reason)
    }
    expect(await errors()).toEqual([])
  })
})

test.each<[string, () => object]>([
  ['EIO', () => ({ method: 'POST', body: Readable.from(broken()) })],
  ['UND_ERR_NOT_SUPPORTED', () => ({ headers: { expect: 'x' } })],
  [
    'UND_ERR_REQ_CONTENT_LENGTH_MISMATCH',
    () => ({ method: 'POST', body: Readable.from(['abc']), headers: { 'content-length': '9' } }),
  ],
])('the span of a dispatcher has the error %s', async (type, options) => {
  const { registry, errors } = await setUp()
  await expect(
    request('http://web.rollcall', { ...options(), dispatcher: dispatcher(registry) }),
  ).rejects.toThrow()
  expect(await errors()).toEqual([type])
})

describe('the span of a proxy', () => {
  const OPTIONS = { host: '127.0.0.1', port: 0, routes: [{ service: 'Web' }] }

  test.each<[string, string, (() => object)?]>([
    ['ROLLCALL_CALL_FAILED', '/cut'],
    ['ROLLCALL_CALL_FAILED', '/encoded'],
    ['ROLLCALL_CALL_TIMEOUT', '/stream'],
    ['ROLLCALL_PROXY_REQUEST', '/', () => post([Buffer.alloc(200)])],
  ])('has the error %s at %s', async (type, path, init) => {
    const { registry, errors } = await setUp()
    await using proxy = await serveProxy(registry, { ...OPTIONS, maxBodyBytes: 100, idleTimeoutMs: 1_000 })
    await fetch(proxy.url + path, init?.())
      .then((response) => response.text())
      .catch(() => undefined)
    expect(await errors()).toEqual([type])
  })

  test('has no error if its client leaves during an upload', async () => {
    const { registry, requests, errors } = await setUp()
    await using proxy = await serveProxy(registry, OPTIONS)
    const upload = httpRequest(proxy.url, { method: 'POST' }).on('error', () => undefined)
    upload.write('a')
    await expect.poll(() => requests).toHaveLength(1)
    upload.destroy()
    expect(await errors()).toEqual([])
  })
})

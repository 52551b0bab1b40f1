// Sends the same requests with the `fetch` of this Node and with a client. The caller and the server must see the same.
import { createHash } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import * as zlib from 'node:zlib'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { addServer, localRegistry, type Answer } from '../servers.ts'

type Send = (path: string, init?: RequestInit, asRequest?: boolean) => Promise<Response>

const LONG = Buffer.alloc(300_000, 'abc')
const digestOf = (bytes: Uint8Array | string) =>
  bytes.length < 500
    ? Buffer.from(bytes).toString('latin1')
    : createHash('sha256').update(bytes).digest('hex')

/** Runs a story both ways, and returns what it has returned. */
async function compare(answer: Answer, story: (send: Send, requests: IncomingMessage[]) => Promise<unknown>) {
  const registry = await localRegistry({ outlierErrors: Infinity })
  const seen: unknown[] = []
  const results = []
  const { handle, requests } = await addServer(registry, async (request, response) => {
    const { method, url, headersDistinct, rawHeaders } = request
    const body = (await buffer(request)).toString('latin1')
    // The boundary of a form is random.
    const [, boundary = '\0\0\0'] = /boundary=(.*)/.exec(request.headers['content-type'] ?? '') ?? []
    // `fetch` sends this header to loopback, but not to a name like that of a service.
    if (results.length === 0) delete headersDistinct['sec-fetch-mode']
    const headers = JSON.stringify(Object.entries(headersDistinct).sort()).replaceAll(boundary, '')
    const names = rawHeaders.filter((text, at) => at % 2 === 0 && /^x-/i.test(text)).sort()
    seen.push({ method, url, headers, names, body: digestOf(body.replaceAll(boundary, '')) })
    response.sendDate = false
    return answer(request, response)
  })
  for (const [origin, client] of [
    [`http://${handle.instance.address}`, fetch],
    ['http://web.rollcall', createFetch(registry, { domain: 'rollcall' })],
  ] as const) {
    const send: Send = async (path, init, asRequest) =>
      await (asRequest ? client(new Request(origin + path, init)) : client(origin + path, init))
    const caller = JSON.stringify((await story(send, requests).catch(failureOf)) ?? null).replaceAll(
      origin,
      'ORIGIN',
    )
    requests.length = 0
    results.push({ caller: JSON.parse(caller) as unknown, server: seen.splice(0) })
  }
  expect(results[1]).toEqual(results[0])
  return results[1].caller
}

const failureOf = (error: unknown) => ({ failed: error instanceof Error ? error.name : error })

async function viewOf(response: Response) {
  const { status, statusText, ok, url, redirected, type, headers } = response
  const body =
    response.body &&
    (await response.arrayBuffer().then((bytes) => digestOf(new Uint8Array(bytes)), failureOf))
  const isReal = response instanceof Response && response.constructor === Response
  return { status, statusText, ok, url, redirected, type, headers: [...headers], body, isReal }
}

const fine: Answer = (_, response) => response.end('fine')
const streamOf = (...chunks: string[]) =>
  Readable.toWeb(Readable.from(chunks.map((text) => Buffer.from(text))))

function formOf(file: Uint8Array) {
  const form = new FormData()
  form.append('na"me\n', 'ü\nb')
  form.append('file', new Blob([file], { type: 'image/png' }), 'a "b".png')
  form.append('bare', new Blob([]))
  return form
}

const BODIES: Record<string, () => unknown> = {
  text: () => 'ü\ud800',
  'empty text': () => '',
  'long text': () => 'ü'.repeat(100_000),
  'part of a buffer': () => new Uint16Array(new Uint8Array([1, 2, 3, 4, 5, 6]).buffer, 2, 1),
  ArrayBuffer: () => new Uint8Array([1, 255]).buffer,
  'long buffer': () => LONG,
  parameters: () => new URLSearchParams({ a: 'b c', ü: '&' }),
  blob: () => new Blob(['a', 'b'], { type: 'text/csv' }),
  'long file without a type': () => new File([LONG], 'a'),
  form: () => formOf(new Uint8Array([0, 255])),
  'form without a file': () => {
    const form = new FormData()
    form.append('ü', 'a\nb')
    return form
  },
  'long form': () => formOf(LONG),
  stream: () => streamOf('a', 'b'),
  'stream of Node': () => Readable.from([LONG]),
  'iterable of other chunks': () =>
    Readable.from([new Uint8Array([1, 2]).buffer, [3], new Uint16Array([4]), 'ü']),
  object: () => ({ a: 1 }),
  none: () => null,
}

describe('requests', () => {
  test.each(
    Object.keys(BODIES).flatMap((kind) => [false, true].map((asRequest) => [kind, asRequest] as const)),
  )('a body: %s, in a Request: %s', async (kind, asRequest) => {
    const statuses = await compare(fine, async (send) => {
      const all = []
      for (const method of ['POST', 'put'])
        all.push(
          (await send('/', { method, body: BODIES[kind]() as never, duplex: 'half' }, asRequest)).status,
        )
      return all
    })
    expect(statuses).toEqual([200, 200])
  })

  test.each<object>([
    { method: 'HEAD' },
    { method: 'DELETE', body: 'a' },
    { method: 'PATCH' },
    { method: 'options' },
    { method: 'PROPFIND', body: formOf(LONG) },
    { headers: { 'X-Mixed-Case': ' a ', 'x-b': 'ü', Accept: 'a/b', 'User-Agent': 'me', Host: 'other' } },
    {
      headers: [
        ['X-Twice', 'a'],
        ['x-twice', 'b'],
        ['cookie', 'a=1'],
        ['cookie', 'b=2'],
      ],
    },
    { headers: new Headers({ 'x-a': 'b' }) },
    { headers: { range: 'bytes=0-1' } },
    { headers: { 'accept-encoding': 'br', 'If-None-Match': 'a' } },
    { headers: { 'if-range': 'a', 'cache-control': 'max-age=1' } },
    { method: 'POST', body: 'hi', headers: { 'Content-Length': '2', 'Content-Type': 'a/b' } },
    { method: 'POST', headers: { 'content-length': '0' } },
    { cache: 'no-store' },
    { cache: 'no-cache' },
    { mode: 'no-cors' },
    { referrer: 'http://site.test/page', referrerPolicy: 'unsafe-url' },
    { integrity: `sha256-${createHash('sha256').update('fine').digest('base64')}` },
    { credentials: 'include', keepalive: true, signal: null },
  ])('%j is answered', async (init) => {
    expect(await compare(fine, (send) => send('/', init).then(viewOf))).toMatchObject({ status: 200 })
  })

  test.each<object>([
    { body: 'a' },
    { method: 'TRACE' },
    { method: 'a b' },
    { method: 'POST', body: streamOf('a') },
    { headers: { 'a b': 'c' } },
    { headers: { a: 'line\nbreak' } },
    { headers: { 'transfer-encoding': 'chunked' } },
    { redirect: 'maybe' },
    { integrity: `sha256-${createHash('sha256').digest('base64')}` },
    { signal: 1 },
  ])('%j is refused', async (init) => {
    expect(await compare(fine, (send) => send('/', init).then(viewOf))).toEqual({ failed: 'TypeError' })
  })

  test('a stream that is locked or was read is refused', async () => {
    const failures = await compare(fine, async (send) => {
      const [locked, read] = [streamOf('a'), streamOf('a')]
      locked.getReader()
      await read.cancel()
      return Promise.all(
        [locked, read].map((body) => send('/', { method: 'POST', body, duplex: 'half' }).catch(failureOf)),
      )
    })
    expect(failures).toEqual(Array(2).fill({ failed: 'TypeError' }))
  })

  test.each(['/a/../b c/ü?d=e f#g', '//a', '/%zz', '?a'])('the path %s', async (path) => {
    expect(await compare(fine, (send) => send(path).then(viewOf))).toMatchObject({ status: 200 })
  })

  test('the caller may change its options and its buffer after the call', async () => {
    const status = await compare(fine, async (send) => {
      const init = { method: 'POST', body: Buffer.from('before'), headers: { 'x-a': 'before' } }
      const answer = send('/', init)
      init.body.fill(0)
      init.headers['x-a'] = 'after'
      return (await answer).status
    })
    expect(status).toBe(200)
  })
})

const encoded =
  (coding: string, bytes: Uint8Array): Answer =>
  (_, response) =>
    response.setHeader('content-encoding', coding).end(bytes)

describe('responses', () => {
  test.each<[string, Answer]>([
    [
      'repeated headers',
      (_, response) =>
        response.writeHead(201, ['set-cookie', 'a=1', 'set-cookie', 'b=2', 'x', 'a', 'X', 'b']).end(),
    ],
    ['a reason of its own', (_, response) => response.writeHead(404, 'Not Here').end('no')],
    ['a status above 599', (_, response) => response.writeHead(999).end('no')],
    [
      'early hints',
      (request, response) =>
        response.writeEarlyHints({ link: '</a>; rel=preload' }, () => fine(request, response)),
    ],
    ['a long body', (_, response) => response.end(LONG)],
    ...[204, 205, 304, 421].map((status): [string, Answer] => [
      `status ${status}`,
      (_, response) => response.writeHead(status).end(),
    ]),
    ['a redirect without a location', (_, response) => response.writeHead(302).end('where?')],
    ['gzip', encoded('gzip', zlib.gzipSync(LONG))],
    ['x-gzip without its end', encoded('X-Gzip', zlib.gzipSync('text').subarray(0, -8))],
    ['gzip without bytes', encoded('gzip', Buffer.alloc(0))],
    ['deflate', encoded('deflate', zlib.deflateSync('text'))],
    ['raw deflate', encoded('deflate', zlib.deflateRawSync('text'))],
    ['br', encoded('br', zlib.brotliCompressSync('text'))],
    ['two codings', encoded('deflate, gzip', zlib.gzipSync(zlib.deflateSync(LONG)))],
    ['an unknown coding', encoded('gzip, other', Buffer.from('text'))],
  ])('%s', async (_, answer) => {
    expect(await compare(answer, (send) => send('/').then(viewOf))).toMatchObject({ isReal: true })
  })

  test.each<[string, Answer]>([
    [
      'breaks off',
      (_, response) =>
        response.writeHead(200, { 'content-length': 9 }).write('half', () => response.destroy()),
    ],
    ['is not what its coding says', encoded('gzip', Buffer.from('plain text'))],
  ])('a body that %s', async (_, answer) => {
    const read = (send: Send) => send('/').then((response) => response.text())
    expect(await compare(answer, read)).toEqual({ failed: 'TypeError' })
  })

  test('status 407 is an error', async () => {
    const answer: Answer = (_, response) => response.writeHead(407).end()
    expect(await compare(answer, (send) => send('/').then(viewOf))).toEqual({ failed: 'TypeError' })
  })

  test('a clone has the same fields, and its own body', async () => {
    const answer: Answer = ({ url }, response) =>
      url === '/' ? response.writeHead(302, { location: '/b' }).end() : response.end(LONG)
    const views = await compare(answer, async (send) => {
      const response = await send('/')
      const views = await Promise.all([response.clone().clone(), response].map(viewOf))
      return [...views, response.bodyUsed, await response.text().catch(failureOf)]
    })
    const view = { url: 'ORIGIN/b', redirected: true, body: digestOf(LONG) }
    expect(views).toMatchObject([view, view, true, { failed: 'TypeError' }])
  })

  test('a reader may bring its own buffer', async () => {
    const parts = await compare(fine, async (send) => {
      const reader = (await send('/')).body!.getReader({ mode: 'byob' })
      const all = []
      for (const _ of [1, 2, 3]) all.push((await reader.read(new Uint8Array(3))).value?.length)
      return all
    })
    expect(parts).toEqual([3, 1, 0])
  })
})

describe('redirects', () => {
  const redirects: Answer = (request, response) => {
    const [, status, to = '/end'] = /^\/(\d+)(?:\/(.+))?/.exec(request.url ?? '') ?? []
    return status === undefined
      ? fine(request, response)
      : response.writeHead(+status, { location: decodeURIComponent(to) }).end('moved')
  }

  test.each(
    [301, 302, 303, 307, 308].flatMap((status) =>
      ['POST', 'PUT', 'HEAD'].map((method) => [status, method] as const),
    ),
  )('status %i after %s', async (status, method) => {
    const init = {
      method,
      body: method === 'HEAD' ? null : 'a',
      headers: { authorization: 'a', 'Content-Language': 'de' },
    }
    expect(await compare(redirects, (send) => send(`/${status}#a`, init).then(viewOf))).toMatchObject({
      url: 'ORIGIN/end',
      redirected: true,
    })
  })

  test.each([
    [303, { status: 200 }],
    [307, { failed: 'TypeError' }],
  ])('status %i after a stream', async (status, expected) => {
    const story = (send: Send) =>
      send(`/${status}`, { method: 'POST', body: streamOf('a'), duplex: 'half' }).then(viewOf)
    expect(await compare(redirects, story)).toMatchObject(expected)
  })

  test.each([
    ['/302', 'manual', { status: 302, body: 'moved' }],
    ['/302', 'error', { failed: 'TypeError' }],
    ['/302/%2F%C3%83%C2%BC', 'follow', { url: 'ORIGIN/%C3%BC' }],
    ['/302/%23', 'follow', { failed: 'TypeError' }],
    ['/302/data:,a', 'follow', { failed: 'TypeError' }],
    ['/302/http:%2F%2Fa:b@127.0.0.1:1', 'follow', { failed: 'TypeError' }],
  ] as const)('%s with %s', async (path, redirect, expected) => {
    expect(await compare(redirects, (send) => send(path, { redirect }).then(viewOf))).toMatchObject(expected)
  })

  test('another host gets no credentials', async () => {
    const other = await addServer(await localRegistry(), ({ headers }, response) => {
      response.sendDate = false
      response.end(JSON.stringify(Object.entries(headers).sort()))
    })
    const path = `/307/${encodeURIComponent(`http://${other.handle.instance.address}/b`)}`
    const headers = {
      Authorization: 'secret',
      cookie: 'secret',
      'proxy-authorization': 'secret',
      'x-a': 'kept',
    }
    const { body } = (await compare(redirects, (send) =>
      send(path, { method: 'PUT', body: 'a', headers }).then(viewOf),
    )) as { body: string }
    expect(body).toContain('kept')
    expect(body).not.toContain('secret')
  })
})

describe('aborts', () => {
  const closeOf = ({ socket }: IncomingMessage) => expect.poll(() => socket.destroyed).toBe(true)
  const begins: Answer = (_, response) => response.write('a')

  test('before the call', async () => {
    const story = (send: Send) => send('/', { signal: AbortSignal.abort('enough') })
    expect(await compare(fine, story)).toEqual({ failed: 'enough' })
  })

  test('before the response', async () => {
    let controller: AbortController
    const result = await compare(
      () => controller.abort(),
      async (send, requests) => {
        const failure = await send('/', { signal: (controller = new AbortController()).signal }).catch(
          failureOf,
        )
        await closeOf(requests[0])
        return failure
      },
    )
    expect(result).toEqual({ failed: 'AbortError' })
  })

  test.each([
    ['has begun', begins],
    ['has arrived', fine],
  ])('when the body %s', async (_, answer) => {
    const result = await compare(answer, async (send) => {
      const controller = new AbortController()
      const response = await send('/', { signal: controller.signal })
      controller.abort()
      return response.text()
    })
    expect(result).toEqual({ failed: 'AbortError' })
  })

  test('a reader that does not read hears of it too', async () => {
    const result = await compare(begins, async (send) => {
      const controller = new AbortController()
      const reader = (await send('/', { signal: controller.signal })).body!.getReader()
      controller.abort()
      return reader.closed
    })
    expect(result).toEqual({ failed: 'AbortError' })
  })

  test('a cancelled body closes its connection', async () => {
    const result = await compare(begins, async (send, requests) => {
      await (await send('/')).body!.cancel()
      await closeOf(requests[0])
      return 'closed'
    })
    expect(result).toBe('closed')
  })
})

test('a reader that waits holds the server back', async () => {
  const [part, parts] = [Buffer.alloc(1_000_000), 100]
  let sending: ServerResponse
  const result = await compare(
    (_, response) => Readable.from(Array(parts).fill(part)).pipe((sending = response)),
    async (send) => {
      const response = await send('/')
      let [written, turns] = [-1, 0]
      // Until nothing has moved for many turns of the event loop.
      while (turns++ < 500) {
        await setImmediate()
        if (written !== (written = sending.socket?.bytesWritten ?? Infinity)) turns = 0
      }
      let bytes = 0
      for await (const chunk of response.body as AsyncIterable<Uint8Array>) bytes += chunk.length
      return { isHeldBack: written < (parts / 2) * part.length, bytes }
    },
  )
  expect(result).toEqual({ isHeldBack: true, bytes: parts * part.length })
})

test('a response is of the platform, also if a framework has replaced the global class', async () => {
  const Platform = Response
  class Light extends Platform {
    constructor() {
      super('of the framework')
    }
  }
  vi.stubGlobal('Response', Light)
  vi.resetModules()
  onTestFinished(() => void vi.unstubAllGlobals())
  const { responseOf } = await import('../../../../src/calls/http/response.ts')
  const response = responseOf(null, [], {
    type: 'basic',
    url: '',
    redirected: false,
    status: 200,
    statusText: '',
  })
  expect([response.constructor, await response.clone().text()]).toEqual([Platform, ''])
})

test('a stream stays open if its upload is reset', async () => {
  const registry = await localRegistry()
  await addServer(registry, (request) => request.once('data', () => request.socket.destroy()))
  const client = createFetch(registry)
  const cancel = vi.fn<() => void>()
  const body = new ReadableStream({
    pull: (controller) => setImmediate().then(() => controller.enqueue(new Uint8Array(1_000))),
    cancel,
  })
  await expect(client('service://Web', { method: 'POST', body, duplex: 'half' })).rejects.toThrow(/failed/)
  for (let turn = 0; turn < 10; turn++) await setImmediate()
  expect(cancel).not.toHaveBeenCalled()
})

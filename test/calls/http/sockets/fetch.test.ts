import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { createServer, type AddressInfo } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import {
  CALL_CHANNELS,
  CallError,
  createFetch,
  type CallEvent,
  type FetchOptions,
} from '../../../../src/calls/http/index.ts'
import { defineService } from '../../../../src/index.ts'
import { freezeTime } from '../../../support/frozen-time.ts'
import { collectAll } from '../../../tracker/monitors/garbage.ts'
import {
  addServer,
  echoes,
  hangs,
  localRegistry,
  LONG_MS,
  REFUSING,
  registerWeb,
  resets,
  says,
  type Answer,
} from '../servers.ts'

const RETRY = { limit: 2, afterMs: 0 }

/** The first attempt of each call goes to the first server. One error makes an outlier. */
async function setUp(answers: readonly Answer[], defaults: FetchOptions = {}, safeRollouts?: boolean) {
  const registry = await localRegistry({ outlierErrors: 1, safeRollouts })
  const servers = []
  for (const answer of answers) servers.push(await addServer(registry, answer, { retry: RETRY }))
  const fetch = createFetch(registry, { balance: 'first', ...defaults })
  const outliers = (): number => registry.diagnostics().services.outliers
  return { registry, servers, fetch, outliers }
}

const failureOf = (call: Promise<unknown>): Promise<CallError> =>
  call.then(
    () => expect.unreachable('the call has succeeded'),
    (error: unknown) => error as CallError,
  )

const textOf = async (response: Promise<Response>): Promise<string> => (await response).text()

/** A body that can be read once. It pauses before each part. */
const streamOf = (parts: readonly string[]) => ({
  duplex: 'half' as const,
  body: (async function* () {
    for (const part of parts) yield await setTimeout(0, Buffer.from(part))
  })(),
})

describe('URLs', () => {
  test('a service URL has the name and the path, and the path of the address comes first', async () => {
    const { registry, servers, fetch } = await setUp([echoes])
    expect(await textOf(fetch('service://Web/items/7?a=1'))).toBe('GET /items/7?a=1')
    expect(await textOf(fetch(new URL('service://Web')))).toBe('GET /')
    expect(await textOf(fetch(new Request('service://Web/x', { method: 'POST', body: 'b' })))).toBe(
      'POST /x b',
    )
    expect(
      await textOf(fetch('service://Web/y', new Request('http://a/', { method: 'PUT', body: 'b' }))),
    ).toBe('PUT /y b')
    registerWeb(registry, {
      name: 'Größe 2/b',
      address: `http://${servers[0]!.handle.instance.address}/api/`,
    })
    expect(await textOf(fetch(`service://${encodeURIComponent('Größe 2/b')}/../x`))).toBe('GET /api/x')
  })

  test('a URL that only begins like the one before it has its own service and path', async () => {
    const { fetch } = await setUp([(request, response) => response.end(request.url)])
    for (const path of ['/a', '/a/b?c', '/', '?d'])
      expect(await (await fetch(`service://Web${path}`)).text()).toBe(path === '?d' ? '/?d' : path)
    for (const url of ['service://Web2/a', 'service://We/a']) {
      await (await fetch('service://Web/a')).text()
      expect((await failureOf(fetch(url))).code).toBe('ROLLCALL_CALL_NOSERVICE')
    }
  })

  test('a host name calls a service only on request, and other URLs work as usual', async () => {
    const { registry, servers, fetch } = await setUp([echoes], { domain: 'rollcall' })
    const direct = `http://${servers[0]!.handle.instance.address}/direct`
    expect(await textOf(fetch('http://Web.rollcall/x'))).toBe('GET /x')
    expect(await textOf(fetch(direct))).toBe('GET /direct')
    expect(await textOf(createFetch(registry)(direct))).toBe('GET /direct')
    const twin = registerWeb(registry, { name: 'WEB' })
    await expect(fetch('http://web.rollcall/x')).rejects.toThrow('"Web" and "WEB" have the same host name')
    twin.unregister()
    expect(await textOf(fetch('http://web.rollcall/x'))).toBe('GET /x')
  })

  test('the result can replace the global fetch', async () => {
    const { fetch } = await setUp([echoes])
    vi.stubGlobal('fetch', fetch)
    onTestFinished(() => void vi.unstubAllGlobals())
    expect(await textOf(globalThis.fetch('service://Web/x'))).toBe('GET /x')
  })

  test('a relative redirect stays in the service, and cookies stay apart', async () => {
    const answer: Answer = (request, response) =>
      request.url === '/old'
        ? response.writeHead(302, { location: '/new' }).end()
        : response.writeHead(200, { 'set-cookie': ['a=1', 'b=2'] }).end(request.url)
    const response = await (await setUp([answer])).fetch('service://Web/old')
    expect([await response.text(), response.headers.getSetCookie()]).toEqual(['/new', ['a=1', 'b=2']])
  })
})

describe('the choice of the instance', () => {
  test('follows the requirement, the key and the schema of each call', async () => {
    const registry = await localRegistry()
    await addServer(registry, says('one'), { metadata: { region: 'eu' } })
    for (const name of ['two', 'three']) await addServer(registry, says(name), { version: '2.0.0' })
    const fetch = createFetch(registry, { requirement: '~> 2.0' })
    const answers = async (init = {}) =>
      new Set(await Promise.all([1, 2, 3, 4].map(() => textOf(fetch('service://Web', init)))))
    expect(await answers()).toEqual(new Set(['two', 'three']))
    expect(await answers({ requirement: '1.0.0' })).toEqual(new Set(['one']))
    expect((await answers({ balance: 'hash', key: 'user-1' })).size).toBe(1)
    const web = defineService({
      name: 'Web',
      version: '1.0.0',
      schema: z.object({ region: z.literal('eu') }),
    })
    expect(await textOf(fetch(web, '/', { requirement: '*', metadata: { region: 'eu' } }))).toBe('one')
    const plain = { name: 'Web', version: '1.0.0' }
    expect(await textOf(fetch(plain, '/', { requirement: '1.0.0' }))).toBe('one')
    // @ts-expect-error The service has no such region.
    expect((await failureOf(fetch(web, '/', { metadata: { region: 'us' } }))).code).toBe(
      'ROLLCALL_CALL_NOINSTANCE',
    )
  })

  test.each([
    ['service://Nobody', {}, 'ROLLCALL_CALL_NOSERVICE'],
    ['service://Web', { requirement: '2.0.0' }, 'ROLLCALL_CALL_NOVERSION'],
    ['service://Web', { function: 'f/1' }, 'ROLLCALL_CALL_NOFUNCTION'],
    ['service://Web', { node: 'other' }, 'ROLLCALL_CALL_NOINSTANCE'],
    ['service://Web', { requirement: 'soon' }, 'ROLLCALL_INVALID_REQUIREMENT'],
    ['service://Web', { timeoutMs: 0 }, 'ROLLCALL_INVALID_ARGUMENT'],
    ['service://%ff', {}, 'ROLLCALL_INVALID_ARGUMENT'],
    ['service:///x', {}, 'ROLLCALL_INVALID_ARGUMENT'],
  ])('%s with %j rejects with %s', async (url, init, code) => {
    expect((await failureOf((await setUp([echoes])).fetch(url, init))).code).toBe(code)
  })

  test.each([
    [{ colour: 1 }],
    [{ balance: 'best' }],
    [{ retry: 3 }],
    [{ retryBudget: -1 }],
    [{ domain: 'A B' }],
  ])('createFetch refuses %j', async (options) => {
    const registry = await localRegistry()
    expect(() => createFetch(registry, options as never)).toThrow(Object.keys(options)[0])
  })
})

describe('retries', () => {
  test.each([
    ['a reset', resets],
    ['a 502', says('no', 502)],
    ['a 503 with a long body', says('x'.repeat(1_000_000), 503)],
    ['a 504', says('no', 504)],
  ])('%s counts against the instance, and another one gets the same request', async (_, answer) => {
    const { fetch, outliers } = await setUp([answer, echoes])
    expect(await textOf(fetch('service://Web/x', { method: 'PUT', body: 'same' }))).toBe('PUT /x same')
    expect(outliers()).toBe(1)
  })

  test.each([400, 404, 429, 500])(
    'status %i is returned, and counts against the instance only if it is a server error',
    async (status) => {
      const { fetch, outliers, servers } = await setUp([says('no', status), echoes])
      const response = await fetch('service://Web')
      expect([response.status, await response.text(), outliers(), servers[1]!.requests.length]).toEqual([
        status,
        'no',
        status === 500 ? 1 : 0,
        0,
      ])
    },
  )

  test('a POST is repeated only if the caller allows it, and a stream never', async () => {
    const call = async (init: object) =>
      textOf((await setUp([resets, echoes])).fetch('service://Web', { body: 'b', ...init }))
    expect((await failureOf(call({ method: 'POST' }))).attempts).toMatchObject([{ why: 'reset' }])
    expect((await failureOf(call({ method: 'POST', body: null }))).attempts).toHaveLength(1)
    expect(await call({ method: 'POST', idempotent: true })).toBe('POST / b')
    expect((await failureOf(call({ method: 'PUT', idempotent: false }))).attempts).toHaveLength(1)
    expect((await failureOf(call({ method: 'PUT', ...streamOf(['b']) }))).attempts).toHaveLength(1)
  })

  test('a request that was not sent goes to another instance, even a streamed POST without retries', async () => {
    const registry = await localRegistry()
    for (const address of [REFUSING, undefined, 'grpc://127.0.0.1:1']) registerWeb(registry, { address })
    await addServer(registry, echoes)
    const fetch = createFetch(registry, { balance: 'first' })
    expect(await textOf(fetch('service://Web', { method: 'POST', ...streamOf(['a', 'b']) }))).toBe(
      'POST / ab',
    )
  })

  test('a POST goes to another instance if its time-out ends before there is a connection', async () => {
    const registry = await localRegistry()
    // It never answers the TLS handshake.
    const mute = createServer((socket) => onTestFinished(() => void socket.destroy()))
    await once(mute.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void mute.close())
    const address = `https://127.0.0.1:${(mute.address() as AddressInfo).port}`
    registerWeb(registry, { address, timeoutMs: 50 })
    await addServer(registry, echoes)
    const fetch = createFetch(registry, { balance: 'first', pool: { connectTimeout: LONG_MS } })
    const init = { method: 'POST', deadlineMs: LONG_MS, ...streamOf(['b']) }
    expect(await textOf(fetch('service://Web', { ...init, body: 'b' }))).toBe('POST / b')
    expect(await textOf(fetch('service://Web', init))).toBe('POST / b')
  })

  test('the body of a Request keeps its length and is repeated, unless it is a stream', async () => {
    const put = (url: string, init: object): Request => new Request(url, { method: 'PUT', ...init })
    const { fetch, servers } = await setUp([resets, echoes], { domain: 'rollcall' })
    const { handle, requests } = servers[1]!
    for (const url of ['service://Web', 'http://web.rollcall', `http://${handle.instance.address}`])
      expect(await textOf(fetch(put(url, { body: 'b' })))).toBe('PUT / b')
    expect(requests.map(({ headers }) => headers['content-length'])).toEqual(['1', '1', '1'])
    const streamed = (await setUp([resets, echoes])).fetch(put('service://Web', streamOf(['b'])))
    expect((await failureOf(streamed)).attempts).toHaveLength(1)
  })

  test('the retries and the pause of the function apply', async () => {
    const registry = await localRegistry()
    const functions = { 'items/1': { retry: { limit: 2, afterMs: 100 } } }
    const { requests } = await addServer(registry, says('no', 503), { functions })
    const fetch = createFetch(registry)
    await textOf(fetch('service://Web/items'))
    expect(requests).toHaveLength(1)
    const startedAt = performance.now()
    await textOf(fetch('service://Web/items/7'))
    expect(requests).toHaveLength(4)
    expect(performance.now() - startedAt).toBeGreaterThan(190)
  })

  test('the error has every attempt and the last cause', async () => {
    const { registry, fetch } = await setUp([says('no', 503)])
    registry.registrations()[0]?.update({ retry: { limit: 1, afterMs: 0 } })
    const { instance } = registerWeb(registry, {
      address: REFUSING,
      version: '0.9.0',
      retry: { limit: 1, afterMs: 0 },
    })
    const error = await failureOf(fetch('service://Web'))
    expect(error).toBeInstanceOf(CallError)
    expect(error).toMatchObject({
      code: 'ROLLCALL_CALL_FAILED',
      service: 'Web',
      cause: { code: 'ECONNREFUSED' },
      attempts: [
        { why: 'answered', status: 503 },
        { why: 'unreachable', instance, ms: expect.any(Number) as number },
      ],
    })
    expect(error.message).toMatch(
      /^The call to "Web" failed\. .* \(503\)\. 127\.0\.0\.1:1 on a: unreachable after \d+ ms/,
    )
  })

  test('after the last retry, the caller gets the response as it is', async () => {
    const { fetch, servers } = await setUp([says('one', 503), says('two', 503)])
    expect((await fetch('service://Web')).status).toBe(503)
    expect(servers.map(({ requests }) => requests.length).sort()).toEqual([1, 2])
  })

  test('the budget limits the retries to a fifth of the calls', async () => {
    const { fetch, servers } = await setUp([says('no', 503)], { minRetriesPerSecond: 0 })
    await Promise.all(Array.from({ length: 50 }, () => textOf(fetch('service://Web'))))
    expect(servers[0]!.requests).toHaveLength(60)
  })

  test.each([503, 429])(
    'Retry-After of a %i delays the retry, or prevents it beyond the deadline',
    async (status) => {
      // After a 503, only a retry at the same instance waits.
      const others = status === 429 ? [echoes] : []
      const answers = [says('busy', status, { 'retry-after': '1' }), echoes]
      const startedAt = performance.now()
      const { fetch } = await setUp([(...args) => answers.shift()?.(...args), ...others])
      expect(await textOf(fetch('service://Web'))).toBe('GET /')
      expect(performance.now() - startedAt).toBeGreaterThan(990)
      const tomorrow = says('busy', status, {
        'retry-after': new Date(Date.now() + 86_400_000).toUTCString(),
      })
      expect(await textOf((await setUp([tomorrow, ...others])).fetch('service://Web'))).toBe('busy')
    },
  )

  test('Retry-After of a 503 holds up no retry at an untried instance, but a later one at a tried instance', async () => {
    const tomorrow = says('busy', 503, { 'retry-after': '86400' })
    expect(await textOf((await setUp([tomorrow, echoes])).fetch('service://Web'))).toBe('GET /')
    const { fetch, servers } = await setUp([tomorrow, says('bad', 502)])
    expect(await textOf(fetch('service://Web'))).toBe('bad')
    expect(servers.map(({ requests }) => requests.length)).toEqual([1, 1])
  })

  test('a response that breaks off is not repeated, and its reader gets the error', async () => {
    let broken: ServerResponse | undefined
    const { fetch, servers, outliers } = await setUp([
      (_, response) => (broken = response).write('half'),
      echoes,
    ])
    const response = await fetch('service://Web')
    broken?.destroy()
    expect((await failureOf(response.text())).cause).toMatchObject({ code: 'ROLLCALL_CALL_FAILED' })
    expect([servers[1]!.requests.length, outliers()]).toEqual([0, 1])
  })
})

describe('time', () => {
  test('the time-out of the function applies, which the path or the option names', async () => {
    const registry = await localRegistry({ outlierErrors: 1 })
    await addServer(registry, hangs, { functions: { 'items/1': { timeoutMs: 20 } } })
    const fetch = createFetch(registry)
    for (const call of [
      () => fetch('service://Web/items/7/?a=/b'),
      () => fetch('service://Web/x', { function: 'items/1' }),
    ])
      expect(await failureOf(call())).toMatchObject({
        code: 'ROLLCALL_CALL_TIMEOUT',
        attempts: [{ why: 'timeout' }],
      })
    expect(registry.diagnostics().services.outliers).toBe(1)
    expect((await failureOf(fetch('service://Web/items', { signal: AbortSignal.timeout(100) }))).name).toBe(
      'TimeoutError',
    )
  })

  test('a hung instance costs one time-out, and its connection is closed', async () => {
    const { fetch, servers } = await setUp([hangs, echoes])
    servers[0]!.handle.update({ timeoutMs: 50 })
    expect(await textOf(fetch('service://Web', { deadlineMs: LONG_MS }))).toBe('GET /')
    await expect.poll(() => servers[0]!.requests.every(({ socket }) => socket.destroyed)).toBe(true)
  })

  test('the deadline ends a call with retries left, and without safeRollouts does not count against the instance', async () => {
    const { fetch, outliers } = await setUp([hangs, hangs], {}, false)
    // If connecting took half of the deadline, a second attempt would be right.
    expect(await failureOf(fetch('service://Web', { deadlineMs: 800 }))).toMatchObject({
      code: 'ROLLCALL_CALL_TIMEOUT',
      attempts: [{}],
    })
    expect(outliers()).toBe(0)
  })

  test('the deadline is for all attempts together', async () => {
    const { fetch } = await setUp([hangs])
    const init = { timeoutMs: 50, deadlineMs: 175, retry: { limit: 8, afterMs: 0 } }
    expect((await failureOf(fetch('service://Web', init))).attempts.length).toBeLessThanOrEqual(4)
  })

  test('a stream with a length ends at the deadline if it stalls, and at once if it is too long', async () => {
    const { fetch, servers } = await setUp([echoes])
    const put = (bytes: number, deadlineMs: number) =>
      failureOf(
        fetch('service://Web', {
          method: 'PUT',
          headers: { 'content-length': '10' },
          body: new ReadableStream({ start: (stream) => stream.enqueue(Buffer.alloc(bytes)) }),
          duplex: 'half',
          deadlineMs,
        }),
      )
    expect(await put(9, 20)).toMatchObject({ code: 'ROLLCALL_CALL_TIMEOUT', attempts: [] })
    expect(await put(11, LONG_MS)).toMatchObject({
      cause: { code: 'UND_ERR_REQ_CONTENT_LENGTH_MISMATCH' },
    })
    expect(servers[0]!.requests).toEqual([])
  })

  test('a slow upload and a slow download do not time out', async () => {
    const jump = freezeTime()
    const passTime = () => {
      for (let ms = 0; ms < 3_000; ms += 10) jump(10)
    }
    let finish = (): unknown => undefined
    const answer: Answer = async (request, response) => {
      await once(request.resume(), 'end')
      response.write('a')
      finish = () => response.end('b')
    }
    const { fetch, servers } = await setUp([answer], { timeoutMs: 1_000 })
    async function* body() {
      yield Buffer.from('x')
      await expect.poll(() => servers[0]!.requests.length).toBe(1)
      passTime()
    }
    const response = await fetch('service://Web', { method: 'POST', body: body(), duplex: 'half' })
    passTime()
    finish()
    expect(await response.text()).toBe('ab')
  })

  test.each<[string, (signal: AbortSignal) => [Request | string, RequestInit?]]>([
    ['the options', (signal) => ['service://Web', { signal }]],
    ['a Request', (signal) => [new Request('service://Web', { method: 'PUT', body: 'b', signal })]],
  ])('the signal of %s ends the request at the instance, and does not count against it', async (_, args) => {
    const { fetch, servers, outliers } = await setUp([hangs])
    const controller = new AbortController()
    const held = args(controller.signal)
    // Any fetch loses the signal of a Request that nobody holds.
    onTestFinished(() => void held.pop())
    const call = failureOf(fetch(...held))
    await expect.poll(() => servers[0]!.requests.length).toBe(1)
    await collectAll()
    controller.abort()
    expect((await call).name).toBe('AbortError')
    await expect.poll(() => servers[0]!.requests[0]?.socket.destroyed).toBe(true)
    expect(outliers()).toBe(0)
  })
})

describe('connections', () => {
  test.each([
    ['drains', { state: 'draining' as const }],
    ['is gone', undefined],
  ])('those to an instance that %s close after its running request', async (_, patch) => {
    const held: ServerResponse[] = []
    const { fetch, servers } = await setUp([(__, response) => held.push(response), says('other')])
    const { handle, sockets } = servers[0]!
    const running = textOf(fetch('service://Web'))
    await expect.poll(() => held.length).toBe(1)
    if (patch === undefined) handle.unregister()
    else handle.update(patch)
    expect(await textOf(fetch('service://Web'))).toBe('other')
    held[0]?.end('done')
    expect(await running).toBe('done')
    await expect.poll(() => sockets.size).toBe(0)
  })

  test('are used again, follow a new address, and end with close', async () => {
    const { registry, fetch, servers } = await setUp([says('one'), says('two')], { pool: { connections: 1 } })
    const [one, two] = servers as [(typeof servers)[0], (typeof servers)[0]]
    for (let call = 0; call < 5; call++) await textOf(fetch('service://Web'))
    expect(new Set(one.requests.map(({ socket }) => socket)).size).toBe(1)
    one.handle.update({ address: two.handle.instance.address })
    expect(await textOf(fetch('service://Web'))).toBe('two')
    const listeners = registry.listenerCount('service_down')
    await fetch.close()
    await expect.poll(() => one.sockets.size + two.sockets.size).toBe(0)
    expect(registry.listenerCount('service_down')).toBe(listeners - 1)
    expect((await failureOf(fetch('service://Web'))).code).toBe('ROLLCALL_CLOSED')
  })
})

test('the channels tell of a call and its attempts, and each attempt carries the trace headers', async () => {
  const { registry, fetch, servers } = await setUp([resets, echoes])
  const events: unknown[] = []
  let last: CallEvent | undefined
  for (const [step, name] of Object.entries(CALL_CHANNELS)) {
    const listener = (event: unknown): void =>
      void events.push([step, (last = event as CallEvent).attempts.length])
    subscribe(name, listener)
    onTestFinished(() => void unsubscribe(name, listener))
  }
  const headers = {
    traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
    tracestate: 'a=1',
  }
  const { revision } = registry.acquire('Web')
  await textOf(fetch('service://Web/x', { headers }))
  expect(events).toEqual([
    ['start', 0],
    ['attempt', 1],
    ['attempt', 2],
    ['end', 2],
  ])
  const { incarnation } = registry.nodes()[0]!
  expect(last).toMatchObject({ service: 'Web', method: 'GET', path: '/x', headers, error: undefined })
  expect(last?.attempts).toMatchObject([
    { why: 'reset' },
    { why: 'answered', status: 200, incarnation, revision },
  ])
  expect(servers.map(({ requests }) => requests[0]?.headers)).toMatchObject([headers, headers])
})

// How calls relate to the global `fetch`, the global dispatcher, and the option `fetch`.
import { AsyncLocalStorage } from 'node:async_hooks'
import { getEventListeners } from 'node:events'
import { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import * as undici from 'undici'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createFetch, dispatcher, type FetchOptions } from '../../../../src/calls/http/index.ts'
import {
  addServer,
  echoes,
  hangs,
  localRegistry,
  redirects,
  REFUSING,
  registerWeb,
  says,
  type Answer,
} from '../servers.ts'

const real = globalThis.fetch

function replaceFetch(fetch: typeof real) {
  vi.stubGlobal('fetch', fetch)
  onTestFinished(() => void vi.unstubAllGlobals())
}

const answerOf = (call: Promise<Response>) =>
  call
    .then((response) => response.text())
    .catch((error: unknown) => (error as { code?: string }).code ?? error)

async function setUp(options: FetchOptions = {}, answer: Answer = says('real')) {
  const registry = await localRegistry()
  const { handle, requests } = await addServer(registry, answer)
  const client = createFetch(registry, { domain: 'svc', ...options })
  return { registry, requests, client, host: `http://${handle.instance.address}/` }
}

describe('the global fetch', () => {
  test('gets other URLs with their very arguments, and no call of a service', async () => {
    const { client, host } = await setUp()
    const stub = vi.fn<typeof real>(() => Promise.resolve(new Response('stub')))
    replaceFetch(stub)
    const init = { cache: 'reload' } as RequestInit
    const answers = ['service://Web', 'http://web.svc', host].flatMap((url) => [
      client(url),
      client(url, init),
    ])
    expect(await Promise.all(answers.map(answerOf))).toEqual(['real', 'real', 'real', 'real', 'stub', 'stub'])
    expect(stub.mock.calls[1][1]).toBe(init)
  })

  test('may be a client, which then needs the option fetch for other URLs', async () => {
    const { registry, client, host } = await setUp()
    replaceFetch(async (input, init) => await client(new Request(await setImmediate(input), init)))
    await expect(fetch(host)).rejects.toThrow(/leads back to createFetch.*fetch: globalThis.fetch/)
    expect(await answerOf(fetch('service://Web'))).toBe('real')
    replaceFetch(createFetch(registry, { fetch: real }))
    expect([await answerOf(fetch(host)), await answerOf(fetch('service://Web'))]).toEqual(['real', 'real'])
  })

  test('may be a wrapper that logs in through a client, however many calls follow each other', async () => {
    const { client, host } = await setUp()
    let calls = 0
    const chain = async (input: Parameters<typeof real>[0]): Promise<Response> => {
      if (input === `${host}held`) await expect.poll(() => calls).toBe(20)
      if (input === host) await answerOf(client(`${host}login`))
      // It begins in the async context of this call, but after its end.
      if (input === host && ++calls < 20) setTimeout(() => void client(host), 20)
      return new Response('wrapped')
    }
    replaceFetch(chain)
    const held = client(`${host}held`)
    expect(await answerOf(client(host))).toBe('wrapped')
    expect(await answerOf(held)).toBe('wrapped')
  })

  test('makes calls use new connections when it changes, because a mock may intercept these', async () => {
    const { client, requests } = await setUp()
    for (const global of [real, real, (...args: Parameters<typeof real>) => real(...args)]) {
      replaceFetch(global)
      await answerOf(client('service://Web'))
      await setImmediate()
    }
    expect(new Set(requests.map(({ socket }) => socket)).size).toBe(2)
  })
})

test.each([{}, { fetch: real }])(
  'with %j, other hosts are reached through the global dispatcher',
  async (options) => {
    const { client, host } = await setUp(options, redirects)
    const [before, origins] = [undici.getGlobalDispatcher(), new Array<unknown>()]
    undici.setGlobalDispatcher(
      new undici.Agent().compose(
        (dispatch) => (request, handler) =>
          Boolean(origins.push(request.origin)) && dispatch(request, handler),
      ),
    )
    onTestFinished(() => undici.setGlobalDispatcher(before))
    const other = `http://${(await addServer(await localRegistry(), says('other'))).handle.instance.address}`
    expect([await answerOf(client(host)), await answerOf(client(`service://Web/?to=${other}`))]).toEqual([
      'GET /',
      'other',
    ])
    expect(origins).toEqual([host.slice(0, -1), other])
  },
)

test.each([{}, { connections: 1 }])(
  'a request is written in the context of its caller, with the pool %j',
  async (pool) => {
    const { client } = await setUp({ pool })
    const store = new AsyncLocalStorage<string>()
    const seen: string[] = []
    const write = Reflect.get(Socket.prototype, '_write')
    const spy = vi.spyOn(Socket.prototype, '_write').mockImplementation(function (this: Socket, ...args) {
      if (/^\w+ \/ HTTP/.test(String(args[0])))
        seen.push(`${String(args[0]).split(' ')[0]} in ${store.getStore()}`)
      write.apply(this, args)
    })
    onTestFinished(() => spy.mockRestore())
    await Promise.all(
      ['GET', 'HEAD'].map((method) => store.run(method, () => answerOf(client('service://Web', { method })))),
    )
    expect(seen.sort()).toEqual(['GET in GET', 'HEAD in HEAD'])
  },
)

test('a Request of another class keeps its method, its headers and the length of its body', async () => {
  const { client, requests } = await setUp({}, echoes)
  const request = new undici.Request('service://Web/a', { method: 'PUT', body: 'abc', headers: { a: 'b' } })
  expect(await answerOf(client(request as never))).toBe('PUT /a abc')
  expect(requests[0]?.headers).toMatchObject({ a: 'b', 'content-length': '3' })
})

test.each([{}, { fetch: () => setImmediate(new Response()) }])(
  'with %j, calls with one signal share one listener, and remove it',
  async (options) => {
    const { client } = await setUp(options)
    const { signal } = new AbortController()
    const calls = Array.from({ length: 20 }, () => client('service://Web', { signal }))
    expect(getEventListeners(signal, 'abort')).toHaveLength(1)
    await Promise.all(calls)
    await expect.poll(() => getEventListeners(signal, 'abort')).toEqual([])
  },
)

test('a request with its own Content-Length works through a dispatcher', async () => {
  const { client, registry } = await setUp({ fetch: real }, echoes)
  const init = { method: 'POST', body: 'hi', headers: { 'Content-Length': '2' } }
  expect(await answerOf(client('service://Web', init))).toBe('POST / hi')
  expect(
    await answerOf(real('http://web.rollcall', { ...init, dispatcher: dispatcher(registry) as never })),
  ).toBe('POST / hi')
})

describe('the option fetch', () => {
  test('must be a function, and a dispatcher has none', async () => {
    const registry = await localRegistry()
    expect(() => createFetch(registry, { fetch: 1 as never })).toThrow('must be a function')
    expect(() => dispatcher(registry, { fetch: real })).toThrow('fetch')
  })

  test('sees each call once, and the call keeps its options and its errors', async () => {
    const fetch = vi.fn<typeof real>((input, init) => real(new Request(input, init)))
    const { client, registry } = await setUp({ fetch })
    expect(await answerOf(client('service://Web/a?b'))).toBe('real')
    expect(await answerOf(client('http://web.svc', { requirement: '9.0.0' }))).toBe('ROLLCALL_CALL_NOVERSION')
    registerWeb(registry, { name: 'Gone', address: REFUSING })
    expect(await answerOf(client('service://Gone'))).toBe('ROLLCALL_CALL_FAILED')
    expect(fetch.mock.calls.map(([url]) => url)).toEqual([
      'http://web.rollcall/a?b',
      'http://web.svc/',
      'http://gone.rollcall/',
    ])
  })

  test('that drops the dispatcher is named', async () => {
    const lookup = (hostname: string, _: unknown, answer: (error: Error, all: never[]) => void) =>
      answer(Object.assign(new Error('not found'), { hostname }), [])
    const withoutDns = new undici.Agent({ connect: { lookup } })
    const { client } = await setUp({
      fetch: (url) => fetch(url, { dispatcher: withoutDns as never }),
    })
    await expect(client('service://Web')).rejects.toMatchObject({
      code: 'ROLLCALL_FETCH_UNSUPPORTED',
      cause: { message: 'fetch failed' },
    })
  })

  test.each([
    new Error('the breaker is open'),
    new TypeError('fetch failed', {
      cause: Object.assign(new Error('not found'), { hostname: 'tokens.test' }),
    }),
  ])('keeps its own error: %s', async (error) => {
    const { client } = await setUp({ fetch: () => Promise.reject(error) })
    await expect(client('service://Web')).rejects.toBe(error)
  })

  test('cannot hold a call beyond its signal or its deadline, and that call is never sent', async () => {
    const held: (() => Promise<unknown>)[] = []
    const fetch: typeof real = (url, init) => new Promise(() => held.push(() => answerOf(real(url, init))))
    const { client, requests } = await setUp({ fetch })
    const stop = new AbortController()
    const calls = [
      { signal: stop.signal },
      { signal: AbortSignal.abort({ code: 'EARLY' }) },
      { deadlineMs: 30 },
    ].map((init) => answerOf(client('service://Web', init)))
    stop.abort({ code: 'STOP' })
    expect(await Promise.all(calls)).toEqual(['STOP', 'EARLY', 'ROLLCALL_CALL_TIMEOUT'])
    await Promise.all(held.map((send) => send()))
    expect([held.length, requests]).toEqual([3, []])
  })

  test('can end an aborted call with an error of its own', async () => {
    const fetch: typeof real = async (_, init) => {
      await new Promise((resolve) => init!.signal!.addEventListener('abort', resolve))
      throw Object.assign(new Error('cancelled'), { code: 'OWN' })
    }
    expect(
      await answerOf((await setUp({ fetch })).client('service://Web', { signal: AbortSignal.timeout(1) })),
    ).toBe('OWN')
  })

  test('gets the attempts of a call that reaches its deadline at an instance', async () => {
    const { client } = await setUp({ fetch: real }, hangs)
    await expect(client('service://Web', { deadlineMs: 500 })).rejects.toMatchObject({
      attempts: [{ why: 'timeout' }],
    })
  })
})

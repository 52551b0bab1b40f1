import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { Socket } from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { Request as UndiciRequest } from 'undici'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createFetch, type ServiceFetch } from '../../../src/fetch/index.ts'
import { defineService } from '../../../src/index.ts'
import { addServer, echoes, localRegistry, says } from '../servers.ts'
import { answerOf, clientOfWeb, real, replaceFetch, useWarnings } from '../wrapped.ts'

useWarnings()

/** It caches by the URL. It would lose the dispatcher of a `Request`. */
function wrapFetch() {
  const cache = new Map<string, Promise<Response>>()
  vi.stubGlobal('fetch', async (url: unknown, init: RequestInit) => {
    if (typeof url !== 'string') throw new Error('this would go to DNS')
    if (!cache.has(url)) cache.set(url, real(url, init))
    return (await cache.get(url)!).clone()
  })
  onTestFinished(() => void vi.unstubAllGlobals())
}

const FORMS: Record<string, (fetch: ServiceFetch, init: { requirement?: string }) => Promise<Response>> = {
  text: (fetch, init) => fetch('service://Web/a', init),
  'text with a fragment': (fetch, init) => fetch('service://Web/a#b', init),
  URL: (fetch, init) => fetch(new URL('service://Web/a'), init),
  Request: (fetch, init) => fetch(new Request('service://Web/a'), init),
  'Request of undici': (fetch, init) => fetch(new UndiciRequest('service://Web/a') as never, init),
  definition: (fetch, init) => fetch(defineService({ name: 'Web', version: '1.0.0' }), '/a', init),
  'host name': (fetch, init) => fetch('http://web.svc/a', init),
  'Request with a host name': (fetch, init) => fetch(new Request('http://web.svc/a'), init),
}

test.each(Object.entries(FORMS))('a cache merges only equal calls: %s', async (_, call) => {
  wrapFetch()
  const registry = await localRegistry()
  const { requests } = await addServer(registry, says('two'), { version: '2.1.0' })
  await addServer(registry, says('three'), { version: '3.0.0' })
  const [own, byDefault] = [[] as string[], [] as string[]]
  for (const requirement of ['~> 2.0', '~> 3.0', '~> 9.0']) {
    own.push(await answerOf(call(createFetch(registry, { domain: 'svc' }), { requirement })))
    byDefault.push(await answerOf(call(createFetch(registry, { domain: 'svc', requirement }), {})))
  }
  expect(own).toEqual(['two', 'three', 'ROLLCALL_CALL_NOVERSION'])
  expect(byDefault).toEqual(own)
  expect(requests.map(({ url }) => url)).toEqual(['/a'])
})

test('the calls of two registries stay apart, and their responses have the plain URL', async () => {
  wrapFetch()
  for (const name of ['east', 'west']) {
    const registry = await localRegistry()
    await addServer(registry, says(name))
    const response = await createFetch(registry)('service://Web/a?b ')
    expect([await response.text(), response.url]).toEqual([name, 'http://web.rollcall/a?b'])
  }
})

test('a Request of another class keeps its method, its headers and the length of its body', async () => {
  const registry = await localRegistry()
  const { requests } = await addServer(registry, echoes)
  const request = new UndiciRequest('service://Web/a', { method: 'PUT', body: 'abc', headers: { a: 'b' } })
  expect(await answerOf(createFetch(registry)(request as never))).toBe('PUT /a abc')
  expect(requests[0]?.headers).toMatchObject({ a: 'b', 'content-length': '3' })
})

test('an option that has no JSON gets the error of the lookup', async () => {
  const call = createFetch(await localRegistry())('service://Web', { zone: 1n as never })
  expect(await answerOf(call)).toBe('ROLLCALL_INVALID_ARGUMENT')
})

const answersOf = (send: typeof fetch, urls: string[]) => Promise.all(urls.map((url) => answerOf(send(url))))

test('a call uses the fetch of that moment', async () => {
  const { client, urls, requests } = await clientOfWeb()
  replaceFetch(() => Promise.resolve(new Response('mocked')))
  expect(await answersOf(client, urls)).toEqual(['mocked', 'mocked'])
  expect(requests).toEqual([])
  replaceFetch(real)
  expect(await answersOf(client, urls)).toEqual(['real', 'real'])
})

test('a call under another fetch gets another connection', async () => {
  const { client, requests } = await clientOfWeb()
  for (const global of [real, (...args: Parameters<typeof fetch>) => real(...args)]) {
    replaceFetch(global)
    await answerOf(client('service://Web'))
    await setImmediate()
  }
  expect(new Set(requests.map(({ socket }) => socket)).size).toBe(2)
})

test.each(['at once', 'later'])('a client can be the global fetch, and be wrapped %s', async (when) => {
  const { registry, urls, client: earlier } = await clientOfWeb()
  const client = createFetch(registry, { domain: 'svc' })
  replaceFetch(client)
  if (when === 'later') expect(await answersOf(fetch, urls)).toEqual(['real', 'real'])
  const wrapper = vi.fn<typeof fetch>(async (input, init) => {
    await setImmediate()
    return client(new Request(input, init))
  })
  replaceFetch(wrapper)
  expect(await answersOf(fetch, urls)).toEqual(['real', 'real'])
  wrapper.mockClear()
  expect(await answersOf(fetch, urls)).toEqual(['real', 'real'])
  expect(wrapper).toHaveBeenCalledTimes(2)
  expect(await answerOf(earlier('service://Web', { requirement: '9.0.0' }))).toBe('ROLLCALL_CALL_NOVERSION')
})

test.each([{}, { connections: 1 }])(
  'a request is written in the context of its caller, with the pool %j',
  async (pool) => {
    const client = createFetch((await clientOfWeb()).registry, { pool })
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

/** Starts each call without the context of its caller. */
function withoutContext(send: typeof fetch): typeof fetch {
  const inRoot = AsyncLocalStorage.snapshot()
  // Before Node 24, a store is kept on the resource. So a nested call would find the store of the outer one on a shared resource.
  return (input, init) => inRoot(() => new AsyncResource('call').runInAsyncScope(send, null, input, init))
}

const WRAPPERS: Record<string, (send: typeof fetch) => typeof fetch> = {
  'passes calls on': (send) => send,
  'builds a Request': (send) => (input, init) => send(new Request(input, init)),
  'loses the context': withoutContext,
  'waits for a timer': (send) => (input, init) => sleep(1).then(() => send(input, init)),
}

test.each(Object.keys(WRAPPERS).flatMap((name) => [0, 1].map((at) => [name, at] as const)))(
  'a wrapper around the client changes a call once, if it %s (URL %i)',
  async (name, at) => {
    const { client, urls, requests } = await clientOfWeb()
    const send = WRAPPERS[name]!(client)
    replaceFetch((url, init) => {
      const headers = new Headers(init?.headers)
      headers.append('via', 'w')
      return send(url, { ...init, headers })
    })
    for (const _ of [1, 2]) expect(await answerOf(fetch(urls[at]!))).toBe('real')
    const vias = requests.map(({ headers }) => headers.via)
    // Without the context, only the second round shows that a call to an ordinary URL has come back.
    expect(vias).toEqual([name === 'loses the context' && at === 1 ? 'w, w' : 'w', 'w'])
  },
)

test.each([{}, { domain: 'rollcall' }])(
  'a wrapper around the client that adds to the query changes each call once, with %j',
  async (options) => {
    const { registry, urls, requests } = await clientOfWeb()
    const client = createFetch(registry, options)
    replaceFetch((url, init) => client((url as string).replace(/(?=#|$)/, '?a'), init))
    for (const url of [...urls, ...urls]) expect(await answerOf(fetch(url))).toBe('real')
    expect(requests.map(({ url }) => url)).toEqual(Array(4).fill('/a?a'))
  },
)

test('a call to a service is sent once by a wrapper that keeps only a Request', async () => {
  const { client, requests } = await clientOfWeb()
  replaceFetch(withoutContext((url, init) => client(new Request(url, init))))
  for (const url of ['service://Web/a', 'service://Web/b'])
    expect(await answerOf(fetch(url, { method: 'POST' }))).toBe('real')
  expect(requests.map(({ url }) => url)).toEqual(['/a', '/b'])
})

test('options keep what they inherit, also in a wrapper that loses the context', async () => {
  const { client, urls, requests } = await clientOfWeb()
  let rounds = 0
  const send = withoutContext(client)
  replaceFetch((url, init) => (++rounds > 9 ? Promise.reject(new Error('circle')) : send(url, init)))
  await fetch(urls[1]!, Object.create({ method: 'DELETE' }) as RequestInit)
  expect(requests.map(({ method }) => method)).toEqual(['DELETE'])
})

test('a client does not call itself through a cache that loses the context', async () => {
  const { client, urls, requests } = await clientOfWeb()
  const send = withoutContext(client)
  replaceFetch(async (url, init) => (url === 'http://cached.test' ? new Response('cached') : send(url, init)))
  expect(await answerOf(client('http://cached.test'))).toBe('cached')
  expect([await answerOf(fetch(urls[1]!)), requests.length]).toEqual(['real', 1])
})

test.each([0, 1])(
  'a call that a wrapper makes with the options of another is sent as given (URL %i)',
  async (at) => {
    const { registry, client, urls, requests } = await clientOfWeb()
    for (const audit of [client, createFetch(registry)]) {
      replaceFetch(async (url, init) => {
        await answerOf(audit('service://Web/audit', { ...init, method: 'PUT' }))
        return real(url, init)
      })
      for (const _ of [1, 2]) await answerOf(client(urls[at]!, { method: 'POST' }))
      const sent = requests.splice(0).map(({ method, url }) => `${method} ${url}`)
      expect(sent).toEqual(['PUT /audit', 'POST /a', 'PUT /audit', 'POST /a'])
    }
  },
)

test('a wrapper can lead calls to another URL of the client', async () => {
  const { client, urls, requests } = await clientOfWeb()
  replaceFetch((_, init) => client('service://Web/new', init))
  for (const _ of [1, 2]) await answerOf(client(urls[1]!))
  expect(requests.map(({ url }) => url)).toEqual(['/new', '/new'])
})

test('a wrapper around another client changes each call', async () => {
  const { registry, client, urls, requests } = await clientOfWeb()
  const other = createFetch(registry)
  replaceFetch((url, init) => other(url, { ...init, headers: { authorization: 'T' } }))
  for (const url of [...urls, ...urls]) await answerOf(client(url))
  expect(requests.map(({ headers }) => headers.authorization)).toEqual(['T', 'T', 'T', 'T'])
})

test('a slow mock on a fake clock gets its first call', async () => {
  const { client, requests } = await clientOfWeb()
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  replaceFetch(() => new Promise((resolve) => setTimeout(() => resolve(new Response('mocked')), 4000)))
  const answer = answerOf(client('service://Web'))
  await vi.advanceTimersByTimeAsync(4000)
  vi.useRealTimers()
  expect([await answer, requests]).toEqual(['mocked', []])
})

test('a wrapper gets the very arguments of a call to an ordinary URL', async () => {
  const { client, urls } = await clientOfWeb()
  const seen: unknown[] = []
  replaceFetch((_, init) => Promise.resolve(new Response(String(seen.push(init)))))
  const init = Object.freeze({ method: 'PUT' })
  await Promise.all([client(urls[1]!, init), client(`${urls[1]}/b`)])
  expect(seen[0]).toBe(init)
  expect(seen[1]).toBeUndefined()
})

test.each(['beside', 'around'])('an allow-list %s the client sees no other host', async (place) => {
  const { client } = await clientOfWeb()
  const hosts = new Set<string>()
  replaceFetch((url, init) => {
    hosts.add(new URL(url).hostname.toLowerCase().replace('.rollcall', ''))
    return (place === 'beside' ? real : client)(url, init)
  })
  expect(await answerOf((place === 'beside' ? client : fetch)('service://Web'))).toBe('real')
  expect([...hosts]).toEqual(['web'])
})

test('a mock function sees only the call, also after the client was the global fetch', async () => {
  const { client, urls } = await clientOfWeb()
  for (const global of [client, real]) {
    replaceFetch(global)
    expect(await answersOf(fetch, urls.slice(1))).toEqual(['real'])
    await answersOf(client, urls)
  }
  const mock = vi.fn<typeof fetch>().mockResolvedValueOnce(new Response('mocked'))
  replaceFetch(mock)
  expect([await answersOf(client, urls.slice(1)), mock.mock.calls.length]).toEqual([['mocked'], 1])
})

test('a client works on when the global fetch is removed', async () => {
  const { client, urls } = await clientOfWeb()
  replaceFetch(undefined as never)
  expect(await answersOf(client, urls)).toEqual(['real', 'real'])
})

import { AsyncLocalStorage } from 'node:async_hooks'
import { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { Request as UndiciRequest } from 'undici'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createFetch, type CallError, type ServiceFetch } from '../../../src/fetch/index.ts'
import { defineService } from '../../../src/index.ts'
import { addServer, echoes, localRegistry, says } from '../servers.ts'

const real = globalThis.fetch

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

const answerOf = (call: Promise<Response>) =>
  call.then(
    (response) => response.text(),
    (error: unknown) => (error as CallError).code,
  )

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

function replaceFetch(by: typeof fetch) {
  vi.stubGlobal('fetch', by)
  onTestFinished(() => void vi.unstubAllGlobals())
}

async function clientOfWeb() {
  const registry = await localRegistry()
  const { handle, requests } = await addServer(registry, says('real'))
  const urls = ['service://Web/a', `http://${handle.instance.address}/a`]
  return { registry, requests, urls, client: createFetch(registry) }
}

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

/** Lets one call in at a time, and starts it without the context of its caller. */
function oneByOne(send: typeof fetch): typeof fetch {
  let last: Promise<unknown> = Promise.resolve()
  const inRoot = AsyncLocalStorage.snapshot()
  return (input, init) => {
    const answer = last.then(() => inRoot(send, input, init))
    last = answer.catch(() => undefined)
    return answer
  }
}

test.each([
  ['changes each request', (send: typeof fetch) => send, {}],
  ['changes each request, with a domain', (send: typeof fetch) => send, { domain: 'rollcall' }],
  ['lets one call in at a time', oneByOne, {}],
])('a call passes a wrapper around its client once, if that %s', async (_, wrap, options) => {
  const { registry, urls, requests } = await clientOfWeb()
  const client = createFetch(registry, options)
  replaceFetch(wrap((url, init) => client((url as string).replace(/(?=#|$)/, '?a'), init)))
  expect(await answersOf(fetch, urls)).toEqual(['real', 'real'])
  expect(requests.map(({ url }) => url)).toEqual(['/a?a', '/a?a'])
})

test.each([
  ['a service', 0, 'POST'],
  ['an ordinary URL', 1, 'GET'],
])('calls to %s that fill a queue around their client are each sent once', async (_, at, method) => {
  const { client, urls, requests } = await clientOfWeb()
  const queue = oneByOne((url, init) => client(url, { ...init }))
  replaceFetch(queue)
  const calls = Array.from({ length: 10 }, () => answerOf(fetch(urls[at]!, { method })))
  expect(await Promise.all(calls)).toEqual(Array(10).fill('real'))
  expect(await answerOf(fetch(urls[at]!))).toBe('real')
  expect(requests).toHaveLength(11)
})

test('a wrapper that holds its first call for long does not send it again, and gets the later calls', async () => {
  const { client, requests } = await clientOfWeb()
  let open = () => {}
  const gate = new Promise<void>((resolve) => (open = resolve))
  const copies: Promise<Response>[] = []
  replaceFetch((url, init) => copies[copies.push(gate.then(() => real(url, init))) - 1]!)
  expect(await answerOf(client('service://Web/a', { method: 'POST' }))).toBe('real')
  open()
  await expect(copies[0]).rejects.toThrow('fetch failed')
  expect(await answerOf(client('service://Web/b'))).toBe('real')
  expect([requests.map(({ url }) => url), copies.length]).toEqual([['/a', '/b'], 2])
})

test('a slow server behind a new wrapper gets each call once', async () => {
  const registry = await localRegistry()
  const { handle, requests } = await addServer(registry, (_, response) =>
    setTimeout(() => response.end('slow'), 1300),
  )
  const clients = [createFetch(registry), createFetch(registry)]
  replaceFetch((url, init) => real(url, init))
  const calls = [clients[0]!('service://Web'), clients[1]!(`http://${handle.instance.address}`)]
  expect([await Promise.all(calls.map(answerOf)), requests.length]).toEqual([['slow', 'slow'], 2])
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

test.each(['before', 'after'])(
  'a call that a wrapper holds ends with its signal, if fetch was replaced %s the client was made',
  async (when) => {
    const { registry, urls, requests, client: earlier } = await clientOfWeb()
    replaceFetch(
      (input, init) =>
        new Promise((_resolve, reject) => {
          init?.signal?.throwIfAborted()
          const signal = init?.signal ?? (input as Request).signal
          signal.addEventListener('abort', () => reject(signal.reason as Error))
        }),
    )
    const client = when === 'before' ? createFetch(registry) : earlier
    const stop = new AbortController()
    const { signal } = stop
    const calls = [...urls.map((url) => client(url, { signal })), client(new Request(urls[0]!, { signal }))]
    stop.abort(Object.assign(new Error('stop'), { code: 'STOP' }))
    const answers = await Promise.race([Promise.all(calls.map(answerOf)), setImmediate('still waiting')])
    expect([answers, requests]).toEqual([['STOP', 'STOP', 'STOP'], []])
  },
)

test('a client works on when the global fetch is removed', async () => {
  const { client, urls } = await clientOfWeb()
  replaceFetch(undefined as never)
  expect(await answersOf(client, urls)).toEqual(['real', 'real'])
})

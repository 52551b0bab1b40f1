import { AsyncResource } from 'node:async_hooks'
import { Readable } from 'node:stream'
import { expect, test, vi } from 'vitest'
import { createFetch, dispatcher } from '../../../src/fetch/index.ts'
import { echoes } from '../servers.ts'
import { answerOf, clientOfWeb, deprecation, real, replaceFetch, useWarnings } from '../wrapped.ts'
import { WRAPPERS } from '../wrapper-kinds.ts'

const warnings = useWarnings()

/** Lets one call in at a time. */
function oneByOne(send: typeof fetch): typeof fetch {
  let last: Promise<unknown> = Promise.resolve()
  return (input, init) => {
    const answer = last.then(() => send(input, init))
    last = answer.catch(() => undefined)
    return answer
  }
}

test('with the option fetch, a full queue around the client sees each call once', async () => {
  const { registry, urls, requests } = await clientOfWeb()
  const client = createFetch(registry, { fetch })
  let seen = 0
  replaceFetch(oneByOne((url, init) => (seen++, client(url, init))))
  const answers = await Promise.all([...urls, ...urls].map((url) => answerOf(fetch(url, { method: 'POST' }))))
  expect([answers, seen, requests.length, warnings]).toEqual([Array(4).fill('real'), 4, 4, []])
})

test('with the option fetch, the client sends through it, and ignores the global one', async () => {
  const { registry, urls } = await clientOfWeb()
  const [given, global] = [vi.fn(real), vi.fn(real)]
  replaceFetch(global)
  const client = createFetch(registry, { fetch: given })
  for (const url of urls) expect(await answerOf(client(url))).toBe('real')
  expect([given.mock.calls.length, global.mock.calls.length]).toEqual([2, 0])
})

test('a call keeps its options when it passes a second client', async () => {
  const { registry, client } = await clientOfWeb()
  const global = createFetch(registry, { fetch })
  replaceFetch(global)
  expect(await answerOf(global('service://Web'))).toBe('real')
  expect(await answerOf(client('service://Web', { requirement: '9.0.0' }))).toBe('ROLLCALL_CALL_NOVERSION')
})

test('a client that is the global fetch does not warn of a later wrapper that passes calls on', async () => {
  const { client, urls } = await clientOfWeb()
  replaceFetch(client)
  expect([await answerOf(client(urls[0]!)), warnings]).toEqual(['real', []])
  replaceFetch((url, init) => client(url, init))
  expect([await answerOf(fetch(urls[0]!)), warnings]).toEqual(['real', []])
})

test('a wrapper around the client that sends a log line by itself sees later calls once', async () => {
  const { client, urls, requests } = await clientOfWeb()
  replaceFetch((url, init) => answerOf(real(`${urls[1]}/log`)).then(() => client(url, init)))
  await answerOf(fetch(urls[1]!))
  requests.length = 0
  await answerOf(fetch(urls[0]!))
  expect(requests.map(({ url }) => url)).toEqual(['/a/log', '/a'])
})

test.each(['service://Web/', 'http://web.svc/'])(
  'the option version of a call to %s is refused, and that of another host is not',
  async (url) => {
    const { registry, urls } = await clientOfWeb()
    const client = createFetch(registry, { domain: 'svc' })
    const init = { method: 'GET', version: '9.0.0' }
    expect([await answerOf(client(urls[1]!, init)), warnings]).toEqual(['real', []])
    const refusal = client(url, init)
    await expect(refusal).rejects.toMatchObject({ code: 'ROLLCALL_INVALID_ARGUMENT' })
    await expect(refusal).rejects.toThrow(/version is "9.0.0".*requirement/)
  },
)

test('the option fetch must be a function, and a dispatcher has none', async () => {
  const { registry } = await clientOfWeb()
  expect(() => createFetch(registry, { fetch: 'x' as never })).toThrow(/fetch.*must be a function/)
  expect(() => dispatcher(registry, { fetch })).toThrow(/fetch/)
})

function withPath(url: string, change: (path: string) => string) {
  const changed = new URL(url)
  changed.pathname = change(changed.pathname)
  return changed.href
}

const CHANGES: Record<string, [(url: string) => string, string]> = {
  'adds a prefix': [(url) => withPath(url, (path) => `/v2${path}`), '/v2/a'],
  'adds an ending': [(url) => withPath(url, (path) => `${path}.json`), '/a.json'],
  'adds a slash': [(url) => withPath(url, (path) => `${path}/`), '/a/'],
  'adds a prefix, and drops the fragment': [(url) => url.replace(/(\/\/[^/]+)([^#]*).*/, '$1/v2$2'), '/v2/a'],
}

const BODIES: Record<string, (send: typeof fetch, url: string, init?: RequestInit) => Promise<Response>> = {
  options: (send, url, init) => send(url, init),
  'a Request': (send, url, init) => send(new Request(url, init)),
}

const CASES = Object.keys(CHANGES).flatMap((change) =>
  Object.keys(BODIES).flatMap((form) => [0, 1].map((at) => [change, form, at] as const)),
)

test.each(CASES)(
  'a wrapper around the client that %s, with %s, does so once (URL %i)',
  async (name, form, at) => {
    const [change, path] = CHANGES[name]!
    for (const body of [() => 'text', () => Readable.toWeb(Readable.from([Buffer.from('text')]))]) {
      replaceFetch(real)
      warnings.length = 0
      const { client, urls, requests } = await clientOfWeb(echoes)
      replaceFetch((input, init) =>
        input instanceof Request
          ? client(new Request(change(input.url), input))
          : BODIES[form]!(client, change(input as string), init),
      )
      for (const _ of [1, 2]) {
        const init = { method: 'PUT', body: body(), duplex: 'half' } as RequestInit
        expect(await answerOf(fetch(urls[at]!, init))).toBe(`PUT ${path} text`)
      }
      expect([requests.length, warnings]).toEqual([2, [expect.stringContaining('the option fetch')]])
    }
  },
)

test.each(['/shadow/a', '/a?action=login'])(
  'a call of a wrapper to %s with the same options is sent as given',
  async (own) => {
    const { client, requests } = await clientOfWeb()
    replaceFetch(async (url, init) => {
      await answerOf(client((url as string).replace('/a?action=pay', own), init))
      return real(url, init)
    })
    for (const _ of [1, 2])
      await answerOf(client('service://Web/a?action=pay', { method: 'POST', body: 'order' }))
    expect(requests.map(({ url }) => url)).toEqual([own, '/a?action=pay', own, '/a?action=pay'])
    expect(warnings).toEqual(deprecation(own.includes('?') ? 'back to a client' : 'skips'))
  },
)

test('a call keeps its options when a wrapper adds to its query and passes it to a second client', async () => {
  const { registry, client } = await clientOfWeb()
  const global = createFetch(registry, { fetch })
  replaceFetch((url, init) => global((url as string).replace('/a', '/a?key=k'), init))
  expect(await answerOf(fetch('service://Web/a'))).toBe('real')
  expect(await answerOf(client('service://Web/a', { requirement: '9.0.0' }))).toBe('ROLLCALL_CALL_NOVERSION')
})

test('a wrapper around the client changes the body of the first call once', async () => {
  const { client, urls } = await clientOfWeb(echoes)
  replaceFetch((url, init) => client(url, { ...init, body: `[${init!.body as string}]` }))
  expect(await answerOf(fetch(urls[1]!, { method: 'PUT', body: 'x' }))).toBe('PUT /a [x]')
})

test('a fallback of a wrapper has its own requirement', async () => {
  const { client } = await clientOfWeb()
  replaceFetch((url, init) =>
    client((url as string).replace('/new', '/old'), { ...init, requirement: '9.0.0' }),
  )
  expect(await answerOf(client('service://Web/new'))).toBe('ROLLCALL_CALL_NOVERSION')
})

test('a retry of a wrapper around the client has the new headers, and the prefix once', async () => {
  const { client, requests } = await clientOfWeb()
  let depth = 0
  replaceFetch(async (url, init) => {
    const prefixed = withPath(url as string, (path) => `/v2${path}`)
    if (depth++ === 0) return client(prefixed, init)
    await answerOf(client(prefixed, init))
    return client(prefixed, { ...init, headers: { authorization: 'new' } })
  })
  await answerOf(fetch('service://Web/a'))
  const sent = requests.map(({ url, headers }) => `${url} ${headers.authorization}`)
  expect(sent).toEqual(['/v2/a undefined', '/v2/a new'])
})

test.each([0, 1])(
  'a guard that asks the same server through the client stays in force (URL %i)',
  async (at) => {
    const { client, urls, requests } = await clientOfWeb()
    replaceFetch(async (url, init) => {
      for (const path of ['/token', '/allowed/a', '/aa'])
        await answerOf(client(new URL(path, url as string), init))
      return new Response('refused')
    })
    for (const _ of [1, 2]) expect(await answerOf(client(urls[at]!))).toBe('refused')
    const asked = ['/token', '/allowed/a', '/aa']
    expect([requests.map(({ url }) => url), warnings]).toEqual([[...asked, ...asked], deprecation('skips')])
  },
)

test('a login that a wrapper derives from the URL of a call is a call of its own', async () => {
  const { client, requests } = await clientOfWeb()
  replaceFetch(async (url, init) => {
    const token = await answerOf(
      client(
        withPath(url as string, () => '/login'),
        { method: 'POST' },
      ),
    )
    return real(url, { ...init, headers: { authorization: token } })
  })
  for (const _ of [1, 2]) await answerOf(client('service://Web/pay', { method: 'POST' }))
  const sent = requests.map(({ url, headers }) => `${url} ${headers.authorization}`)
  expect(sent).toEqual(['/login undefined', '/pay real', '/login undefined', '/pay real'])
})

test.each([
  ['path', (url: string) => url.replace('/new', '/old')],
  ['name', (url: string) => url.replace('http://web.rollcall/new', 'service://Web/old')],
])('a wrapper can fall back to another %s through the client', async (_, change) => {
  const { client, requests } = await clientOfWeb()
  replaceFetch(async (url, init) => {
    await answerOf(real(url, init))
    return client(change(url as string), init)
  })
  for (const _ of [1, 2]) await answerOf(client('service://Web/new'))
  expect([requests.map(({ url }) => url), warnings]).toEqual([
    ['/new', '/old', '/new', '/old'],
    deprecation('skips'),
  ])
})

test('a call keeps its options when a wrapper passes it to a second client as a Request', async () => {
  const { registry, client } = await clientOfWeb()
  const global = createFetch(registry, { fetch })
  replaceFetch((url, init) => global(new Request(url, init)))
  expect(await answerOf(fetch('service://Web'))).toBe('real')
  expect(await answerOf(client('service://Web', { requirement: '9.0.0' }))).toBe('ROLLCALL_CALL_NOVERSION')
})

test('a call keeps its options if its client has found another client as the global fetch', async () => {
  const { registry, client } = await clientOfWeb()
  replaceFetch(client)
  expect(await answerOf(fetch('service://Web'))).toBe('real')
  const later = createFetch(registry, { requirement: '9.0.0' })
  expect(await answerOf(later('service://Web'))).toBe('ROLLCALL_CALL_NOVERSION')
})

test.each([0, 1])('after two answers, a burst passes a queue with a nonce (URL %i)', async (at) => {
  const { client, urls } = await clientOfWeb()
  replaceFetch(WRAPPERS.queue(WRAPPERS.nonce(client)))
  for (const _ of [1, 2]) await answerOf(fetch(urls[at]!))
  const burst = Array.from({ length: 8 }, () => answerOf(fetch(urls[at]!)))
  expect(await Promise.all(burst)).toEqual(Array(8).fill('real'))
})

test.each(['service://Web/a', 'http://web.svc/a'])(
  'a call to %s with a new nonce has come back, even without its async context and its other options',
  async (url) => {
    const { registry, requests } = await clientOfWeb()
    const client = createFetch(registry, { domain: 'svc' })
    const wrapper = WRAPPERS.ticker(WRAPPERS['known options'](WRAPPERS.nonce(client)))
    let passes = 0
    replaceFetch((input, init) => (++passes > 9 ? Promise.reject(new Error('circle')) : wrapper(input, init)))
    for (const _ of [1, 2]) expect(await answerOf(fetch(url))).toBe('real')
    expect([requests.length, passes]).toEqual([2, 4])
  },
)

test('a wrapper that has sent a call by itself gets all calls, also during its login with another query', async () => {
  const { client, requests } = await clientOfWeb()
  let duringLogin = () => Promise.resolve('')
  replaceFetch(async (url, init) => {
    if (init?.method === 'DELETE') return new Response('refused')
    await answerOf(client((url as string).replace('=pay', '=login'), init))
    const other = await duringLogin()
    await answerOf(real(url, init))
    return new Response(other)
  })
  await client('service://Web/?action=pay')
  duringLogin = AsyncResource.bind(() => answerOf(client('service://Web/a', { method: 'DELETE' })))
  expect(await answerOf(client('service://Web/?action=pay'))).toBe('refused')
  expect(requests.map(({ method }) => method)).not.toContain('DELETE')
})

test.each([
  ['fewer names', '?a=1&b=1', '?a=1&a=2&a=3'],
  ['a new name', '?a=1', '?a=1&dry=1'],
  ['more values', '?id=1', '?id=1&id=2&id=3'],
])('a call of a wrapper with %s in its query does not stand for the call', async (_, query, own) => {
  const { client, urls, requests } = await clientOfWeb()
  replaceFetch(async (url, init) => {
    await answerOf(client(urls[1]! + own))
    return real(url, init)
  })
  for (const _ of [1, 2]) await answerOf(client(urls[1]! + query))
  expect(requests.map(({ url }) => url)).toEqual([own, query, own, query].map((each) => `/a${each}`))
})

test('the defaults of a client apply behind a wrapper that passes on only a Request', async () => {
  const { registry } = await clientOfWeb()
  replaceFetch(WRAPPERS.request(createFetch(registry, { fetch, requirement: '9.0.0' })))
  expect(await answerOf(fetch('service://Web'))).toBe('ROLLCALL_CALL_NOVERSION')
})

test('what a client has learnt about one wrapper does not apply to the next', async () => {
  const { client, urls } = await clientOfWeb()
  const wrappers = [WRAPPERS.nonce(client), WRAPPERS.header(real), WRAPPERS.nonce(client), real]
  const passes = wrappers.map(() => 0)
  for (const [at, wrapper] of wrappers.entries()) {
    replaceFetch(wrapper === real ? real : (input, init) => (passes[at]!++, wrapper(input, init)))
    for (const _ of [1, 2, 3]) await answerOf(client(`${urls[0]}?nonce=1`))
  }
  expect(passes).toEqual([2, 3, 2, 0])
})

test.each([0, 1])(
  'a wrapper that corrects a value through the client keeps getting all calls (URL %i)',
  async (at) => {
    const { client, urls, requests } = await clientOfWeb()
    replaceFetch(async (url, init) =>
      init?.method === 'DELETE'
        ? new Response('refused')
        : client((url as string).replace(/limit=\d+/, 'limit=100'), init),
    )
    for (const limit of [500, 600, 700]) await answerOf(client(`${urls[at]}?limit=${limit}`))
    expect(await answerOf(client(`${urls[at]}?limit=5`, { method: 'DELETE' }))).toBe('refused')
    expect(requests.map(({ url }) => url)).toEqual(Array(3).fill('/a?limit=100'))
  },
)

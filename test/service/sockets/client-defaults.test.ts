import { describe, expect, test } from 'vitest'
import { CallError as FetchCallError, createFetch } from '../../../src/calls/http/index.ts'
import { CallError, createClient } from '../../../src/service/index.ts'
import {
  addServer,
  echoes,
  hangs,
  localRegistry,
  LONG_MS,
  redirects,
  says,
} from '../../calls/http/servers.ts'

const WEB = { name: 'Web', version: '1.0.0', timeoutMs: LONG_MS }
const textOf = async (call) => (await call).text()

describe('basePath', () => {
  test.each(['/trpc', '/trpc/'])('%s is left out of the name of a function', async (basePath) => {
    const registry = await localRegistry()
    const functions = { 'pay/0': {}, 'refund/0': {} }
    await addServer(registry, says('old'), { functions: { 'pay/0': {} } })
    await addServer(registry, (request, response) => response.end(request.url), { functions })
    const web = createClient(registry, { ...WEB, functions }, { basePath })
    const answers = async (path) => new Set([await textOf(web(path)), await textOf(web(path))])
    expect(await answers('/trpc/refund?a=1')).toEqual(new Set(['/trpc/refund?a=1']))
    for (const path of ['/trpc/pay', '/refund', '/trpcxrefund', '/else/refund'])
      expect(await answers(path)).toContain('old')
  })

  test('also finds the time-out that the instance declares for the function', async () => {
    const registry = await localRegistry()
    await addServer(registry, hangs, { functions: { 'pay/0': { timeoutMs: 20 } } })
    await expect(createClient(registry, WEB, { basePath: '/a/b' })('/a/b/pay')).rejects.toMatchObject({
      code: 'ROLLCALL_CALL_TIMEOUT',
    })
  })

  test.each(['trpc', '/trpc?a', ' /trpc', 7])('%j is refused', async (basePath) => {
    const registry = await localRegistry()
    expect(() => createClient(registry, WEB, { basePath })).toThrow(/basePath.*must be a path/)
  })
})

describe('default headers', () => {
  test('go with every call, and give way to those of the call', async () => {
    const registry = await localRegistry()
    await addServer(registry, ({ method, headers }, response) =>
      response.end(`${method} ${headers.a} ${headers.b}`),
    )
    const headers = { A: 'default', B: 'default' }
    const web = createClient(registry, WEB, { headers })
    headers.A = 'changed'
    const request = () => new Request(web.url, { method: 'PUT', headers: { b: 'own' } })
    const calls = [
      web('/'),
      web('/', { method: 'PUT', headers: [['B', 'own']] }),
      web('/', { method: 'PUT', headers: new Headers({ b: 'own' }) }),
      web(request()),
      web('/', request()),
    ]
    expect(await Promise.all(calls.map(textOf))).toEqual([
      'GET default default',
      ...Array(4).fill('PUT default own'),
    ])
  })

  test.each([{ authorization: 'a secret\nb' }, 'a secret', null])(
    '%j are refused, and not shown',
    async (headers) => {
      const registry = await localRegistry()
      expect(() => createClient(registry, WEB, { headers })).toThrow(
        expect.objectContaining({
          code: 'ROLLCALL_INVALID_ARGUMENT',
          message: expect.not.stringContaining('secret'),
        }),
      )
    },
  )
})

test('await using closes a client, and CallError is that of rollcall/fetch', async () => {
  const registry = await localRegistry()
  await addServer(registry, echoes)
  let kept
  {
    await using web = createClient(registry, WEB)
    expect(await textOf((kept = web)('/'))).toBe('GET /')
  }
  await expect(kept('/')).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
  expect(CallError).toBe(FetchCallError)
})

test.each([307, 308])('a Request with a body follows a %i, with both clients', async (status) => {
  const registry = await localRegistry()
  const { requests } = await addServer(registry, (request, response) =>
    request.url === '/old'
      ? response.writeHead(status, { location: '/new' }).end()
      : redirects(request, response),
  )
  const web = createClient(registry, WEB)
  const post = (url) => new Request(url, { method: 'POST', body: new TextEncoder().encode('one') })
  expect(await textOf(web(post(`${web.url}/old`)))).toBe('POST /new one')
  expect(await textOf(createFetch(registry)(post('service://Web/old')))).toBe('POST /new one')
  expect(requests.map(({ headers }) => [headers['content-length'], headers['content-type']])).toEqual(
    Array.from({ length: 4 }, () => ['3', undefined]),
  )
})

test('a wrapper of fetch gets the bytes of a Request', async () => {
  const registry = await localRegistry()
  await addServer(registry, redirects)
  const bodies = []
  const wrapper = (url, init) => (bodies.push(String(Buffer.from(init.body))), fetch(url, init))
  const web = createClient(registry, WEB, { fetch: wrapper })
  await textOf(web(new Request(`${web.url}/new`, { method: 'POST', body: 'one' })))
  await textOf(
    createFetch(registry, { fetch: wrapper })(
      new Request('service://Web/new', { method: 'POST', body: 'two' }),
    ),
  )
  expect(bodies).toEqual(['one', 'two'])
})

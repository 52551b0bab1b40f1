import { setTimeout } from 'node:timers/promises'
import { request } from 'undici'
import { describe, expect, test } from 'vitest'
import { createFetch, dispatcher } from '../../../../src/calls/http/index.ts'
import { addServer, echoes, localRegistry, redirects, says } from '../servers.ts'

const INIT = { method: 'POST', body: 'b', headers: { authorization: 'token' } }

async function setUp(basePath: string) {
  const registry = await localRegistry()
  const server = await addServer(registry, redirects)
  server.handle.update({ address: `http://${server.handle.instance.address}${basePath}` })
  return { ...server, registry, fetch: createFetch(registry) }
}

describe('a redirect to the instance', () => {
  test.each([
    ['', 'http://SELF/new?a=1#b', '/new?a=1'],
    ['', '//SELF/new', '/new'],
    ['', 'http://SELF//other.test/x', '//other.test/x'],
    ['/api', 'http://SELF/api/new', '/api/new'],
    ['/api', '/api/new', '/api/new'],
    ['/api', '/api//other.test/x', '/api//other.test/x'],
    ['/api', 'new', '/api/a/new'],
    ['/api', '../../api/new', '/api/new'],
    ['/api', '/api/\u00c3\u00a9', '/api/%C3%A9'],
    ['/api', '/api', '/api'],
    ['/api', '/apis?a=1', '/apis?a=1'],
    ['/api', 'http://SELF/login', '/login'],
  ])('with the base path "%s", %s is a call of %s', async (basePath, to, path) => {
    const { fetch, requests } = await setUp(basePath)
    const url = `service://Web/a/old?to=${encodeURIComponent(to)}`
    const followed = await fetch(url, INIT)
    const manual = await fetch(url, { redirect: 'manual' })
    const again = [followed.url, new URL(manual.headers.get('location')!, manual.url)]
    const responses = [followed, ...(await Promise.all(again.map((each) => fetch(each, INIT))))]
    for (const response of responses) {
      expect([new URL(response.url).host, await response.text()]).toEqual(['web.rollcall', `POST ${path} b`])
    }
    expect(requests.filter(({ headers }) => headers.authorization === 'token')).toHaveLength(4)
  })

  test('leaves the base path only to where the instance has sent it', async () => {
    const { fetch } = await setUp('/api')
    const { url } = await fetch('service://Web/?to=/login')
    expect(await (await fetch(url.replace('/login', '/admin'))).text()).toMatch(/^GET \/api\/.*\/admin$/)
  })

  test('keeps the options of the call', async () => {
    const { registry, fetch } = await setUp('')
    await addServer(registry, says('newer'), { version: '2.0.0' })
    const response = await fetch('service://Web/?to=http://SELF/new', { requirement: '1.0.0' })
    expect(await response.text()).toBe('GET /new')
  })

  test.each(['service://Web', 'http://web.svc'])('of %s has what is left of the deadline', async (url) => {
    const registry = await localRegistry()
    await addServer(registry, async ({ headers }, response) => {
      await setTimeout(100)
      response.writeHead(302, { location: `http://${headers.host}/` }).end()
    })
    const call = createFetch(registry, { deadlineMs: 500, domain: 'svc' })(url)
    await expect(call).rejects.toMatchObject({ code: 'ROLLCALL_CALL_TIMEOUT' })
  })

  test('has the origin that the client of a dispatcher used', async () => {
    const { registry } = await setUp('/api')
    const services = dispatcher(registry, { domain: 'svc' })
    const { headers } = await request('http://Web.svc/?to=http://SELF/api/new', { dispatcher: services })
    expect(headers['location']).toBe('http://web.svc/new')
  })
})

test('a redirect to another server goes there, without the credentials', async () => {
  const { registry, fetch } = await setUp('/api')
  const other = await addServer(registry, echoes, { name: 'Other' })
  const to = `http://${other.handle.instance.address}/api/x`
  const response = await fetch(`service://Web/?to=${to}`, INIT)
  expect([response.url, await response.text()]).toEqual([to, 'POST /api/x b'])
  expect(other.requests[0]?.headers.authorization).toBeUndefined()
})

test('the URL of a response leads to its service, whatever the name is', async () => {
  const registry = await localRegistry()
  const names = ['Web', 'WEB', 'Größe 2', 'a/b', 'service']
  for (const name of names) await addServer(registry, says(name), { name })
  const fetch = createFetch(registry)
  const urls = []
  for (const name of names) urls.push((await fetch(`service://${encodeURIComponent(name)}/x`)).url)
  expect(urls[0]).toBe('http://web.rollcall/x')
  expect(await Promise.all(urls.map(async (url) => (await fetch(new Request(url))).text()))).toEqual(names)
})

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createFetch } from '../../../src/fetch/index.ts'
import { addServer, localRegistry, says } from '../servers.ts'

const real = globalThis.fetch

async function setUp(global: typeof fetch) {
  const registry = await localRegistry()
  const { handle } = await addServer(registry, says('fine'))
  vi.stubGlobal('fetch', global)
  onTestFinished(() => void vi.unstubAllGlobals())
  return { fetch: createFetch(registry, { domain: 'svc' }), direct: `http://${handle.instance.address}` }
}

test('with a fetch that ignores a dispatcher, a call fails before anything is sent', async () => {
  const hosts: string[] = []
  const { fetch, direct } = await setUp((input, init) => {
    const { hostname } = new URL(input)
    hosts.push(hostname)
    if (hostname !== '127.0.0.1') return Promise.reject(new Error('this would go to DNS'))
    return real(input, { ...init, dispatcher: undefined as never })
  })
  const onConnect = vi.fn<() => void>()
  subscribe('undici:client:beforeConnect', onConnect)
  onTestFinished(() => void unsubscribe('undici:client:beforeConnect', onConnect))
  for (const url of ['service://Web', 'service://Web', 'http://web.svc'])
    await expect(fetch(url)).rejects.toMatchObject({ code: 'ROLLCALL_FETCH_UNSUPPORTED' })
  expect([new Set(hosts), onConnect.mock.calls]).toEqual([new Set(['127.0.0.1']), []])
  expect(await (await fetch(direct)).text()).toBe('fine')
})

test('a wrapper that passes the dispatcher on works, and sees one request more and no error', async () => {
  const statuses: number[] = []
  const { fetch } = await setUp(async (input, init) => {
    await setImmediate()
    const response = await real(new Request(input, init))
    statuses.push(response.status)
    return response
  })
  for (const url of ['service://Web', 'http://web.svc']) expect(await (await fetch(url)).text()).toBe('fine')
  expect(statuses).toEqual([204, 200, 200])
})

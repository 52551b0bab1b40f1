import { setImmediate } from 'node:timers/promises'
import { Agent, fetch as undiciFetch } from 'undici'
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

test('a call that fails without its dispatcher says so, and keeps the cause', async () => {
  const withoutDns = new Agent({
    connect: {
      lookup: (hostname, _, answer) => answer(new Error(`getaddrinfo ENOTFOUND ${hostname}`), []),
    },
  })
  onTestFinished(() => withoutDns.destroy())
  const { fetch, direct } = await setUp(
    async (input) =>
      new Response(await (await undiciFetch(input as string, { dispatcher: withoutDns })).text()),
  )
  for (const url of ['service://Web', 'service://Web', 'http://web.svc'])
    await expect(fetch(url)).rejects.toMatchObject({
      code: 'ROLLCALL_FETCH_UNSUPPORTED',
      cause: { message: 'fetch failed' },
    })
  expect(await (await fetch(direct)).text()).toBe('fine')
})

test.each([
  new Error('the breaker is open for web.rollcall'),
  new TypeError('fetch failed', { cause: new Error('getaddrinfo ENOTFOUND tokens.test') }),
  new DOMException('too slow', 'AbortError'),
])('a first call gets the error of its wrapper: %s', async (error) => {
  const { fetch } = await setUp(() => Promise.reject(error))
  await expect(fetch('service://Web')).rejects.toBe(error)
})

test.each([
  [{ body: 'a' }, 'TypeError'],
  [{ headers: { 'a b': 'c' } }, 'TypeError'],
  [{ signal: AbortSignal.abort() }, 'AbortError'],
])('a first call with %o gets the error of fetch', async (init, name) => {
  const { fetch } = await setUp((...args) => real(...args))
  await expect(fetch('service://Web', init)).rejects.toMatchObject({ name })
})

test('a wrapper that has used the dispatcher keeps its own errors', async () => {
  const refusal = new Error('not on the list')
  const { fetch } = await setUp((url, init) =>
    (url as string).includes('web') ? real(url, init) : Promise.reject(refusal),
  )
  expect(await (await fetch('service://Web')).text()).toBe('fine')
  await expect(fetch('service://Mail')).rejects.toBe(refusal)
})

test('a mock has all its prepared answers for the calls', async () => {
  const answers = ['one', 'two']
  const { fetch } = await setUp(() => Promise.resolve(new Response(answers.shift())))
  for (const text of ['one', 'two']) expect(await (await fetch('service://Web')).text()).toBe(text)
})

test('a wrapper that passes the dispatcher on works, and sees only the calls', async () => {
  const statuses: number[] = []
  const { fetch } = await setUp(async (input, init) => {
    await setImmediate()
    const response = await real(new Request(input, init))
    statuses.push(response.status)
    return response
  })
  for (const url of ['service://Web', 'http://web.svc']) expect(await (await fetch(url)).text()).toBe('fine')
  expect(statuses).toEqual([200, 200])
})

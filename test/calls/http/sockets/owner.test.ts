import { text } from 'node:stream/consumers'
import { request } from 'undici'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createFetch, dispatcher } from '../../../../src/calls/http/index.ts'
import type { Registry } from '../../../../src/index.ts'
import { createClient, serve } from '../../../../src/service/index.ts'
import { cluster, simulate } from '../../../../src/testing/index.ts'
import { addServer, localRegistry, REFUSING, registerWeb, resets, says } from '../servers.ts'

const OPTIONS = { balance: 'owner', retry: { limit: 2, afterMs: 0 } } as const

/** Each returns a function that calls with a key, and resolves with the status. */
const CLIENTS = {
  createFetch(registry: Registry) {
    const call = createFetch(registry, OPTIONS)
    return async (key: string) => (await call('service://Web', { key })).status
  },
  createClient(registry: Registry) {
    const call = createClient(registry, { name: 'Web', version: '1.0.0' }, { ...OPTIONS, maxWaiting: 0 })
    return async (key: string) => (await call('/', { key })).status
  },
  dispatcher(registry: Registry) {
    const services = dispatcher(registry, OPTIONS)
    return async (key: string) =>
      (await request('http://web.rollcall', { dispatcher: services.with({ key }) })).statusCode
  },
}

function keyOf(registry: Registry, id: string): string {
  for (let count = 0; ; count++) {
    const found = registry.lookup('Web', undefined, { balance: 'owner', key: `k${count}` })
    if (found.ok && found.service.id === id) return `k${count}`
  }
}

describe.each(Object.entries(CLIENTS))('%s', (_, clientOf) => {
  test.each([
    ['answers 503', says('', 503), 503],
    ['resets', resets, 'ROLLCALL_CALL_FAILED'],
    ['refuses', undefined, 'ROLLCALL_CALL_FAILED'],
  ])('fails a call whose owner %s, until that owner leaves', async (__, answer, expected) => {
    const registry = await localRegistry({ outlierErrors: 1 })
    const other = await addServer(registry, says('other'))
    const owner = answer
      ? (await addServer(registry, answer)).handle
      : registerWeb(registry, { address: REFUSING })
    const [call, key] = [clientOf(registry), keyOf(registry, owner.instance.id)]
    for (let count = 0; count < 3; count++)
      expect(await call(key).catch((error: unknown) => (error as { code: string }).code)).toBe(expected)
    expect(other.requests).toEqual([])
    owner.unregister()
    expect(await call(key)).toBe(200)
  })
})

test('a queued call waits for its owner, although another instance is free', async () => {
  const registry = await localRegistry()
  const held: (() => void)[] = []
  const other = await addServer(registry, says('other'))
  const owner = await addServer(registry, (_, response) => held.push(() => response.end('owner')))
  const call = createFetch(registry, { balance: 'owner', pool: { connections: 1 } })
  onTestFinished(() => call.close())
  const textOf = async ({ handle }: typeof owner) =>
    (await call('service://Web', { key: keyOf(registry, handle.instance.id) })).text()
  const texts = [textOf(owner), textOf(owner), textOf(owner)]
  for (const text of texts) {
    await expect.poll(() => held.length).toBe(1)
    expect(await textOf(other)).toBe('other')
    held.pop()?.()
    expect(await text).toBe('owner')
  }
})

test('a function that only a new version declares does not give a key a second owner', async () => {
  const registry = await localRegistry()
  const functions = { 'comment/0': {} }
  const old = await addServer(registry, says('old'))
  await addServer(registry, says('new'), { version: '1.1.0', functions })
  const web = createClient(registry, { name: 'Web', version: '1.1.0', functions }, OPTIONS)
  const key = keyOf(registry, old.handle.instance.id)
  expect(await (await web('/comment', { key })).text()).toBe('old')
})

describe('a 421', () => {
  const URL = 'http://web.rollcall'
  const post = (body: string) => ({ method: 'POST', body }) as const
  const owner = { balance: 'owner', key: 'k' } as const
  /** Each sends a POST without `retry`, and resolves with the status. */
  const POSTS: Record<string, (registry: Registry, body: string) => Promise<number>> = {
    createFetch: async (registry, body) =>
      (await createFetch(registry, owner)('service://Web', post(body))).status,
    'createFetch with the option fetch': async (registry, body) =>
      (await createFetch(registry, { ...owner, fetch })('service://Web', post(body))).status,
    'request of undici': async (registry, body) =>
      (await request(URL, { ...post(body), dispatcher: dispatcher(registry, owner) })).statusCode,
    'fetch with a dispatcher': async (registry, body) =>
      (
        await fetch(URL, {
          ...post(body),
          headers: { 'Accept-Language': 'de' },
          dispatcher: dispatcher(registry, owner),
        } as never)
      ).status,
  }

  describe.each(Object.entries(POSTS))('with %s', (_, send) => {
    test.each([10, 200_000])('sends a POST of %i bytes to the next owner', async (bytes) => {
      const registry = await localRegistry()
      const bodies: string[] = []
      const next = await addServer(
        registry,
        (given, response) => void text(given).then((body) => response.end(String(bodies.push(body)))),
      )
      next.handle.setState('unready')
      const old = await addServer(registry, (given, response) => {
        old.handle.setState('unready')
        next.handle.clearState()
        given.resume().on('end', () => response.writeHead(421).end())
      })
      expect(await send(registry, 'x'.repeat(bytes))).toBe(200)
      expect([old.requests.length, bodies]).toEqual([1, ['x'.repeat(bytes)]])
    })

    test('is repeated three times in all, and does not count against the instance', async () => {
      const registry = await localRegistry({ outlierErrors: 1 })
      const { requests } = await addServer(registry, says('', 421))
      await addServer(registry, says('', 421)).then(({ handle }) => handle.update({ weight: 0 }))
      expect([await send(registry, 'x'), requests.length]).toEqual([421, 4])
      expect(registry.explain('Web').map(({ reason }) => reason)).not.toContain('outlier')
    })
  })

  test.each([
    [
      'a body that is a stream',
      {},
      () => ({ method: 'POST', body: new Blob(['x']).stream(), duplex: 'half' }),
      1,
    ],
    [
      'an empty retry budget, which leaves only the repeat of fetch',
      { retryBudget: 0, minRetriesPerSecond: 0 },
      () => ({}),
      2,
    ],
    ['a deadline within the first pause', { deadlineMs: 50 }, () => ({}), 1],
    ['the balance hash, which has only the repeat of fetch', { balance: 'hash' }, () => ({}), 2],
  ])('with %s is returned', (_, options, init, count) =>
    simulate({ seed: 1, delayMs: [1, 1] }, async (net) => {
      const { registry } = (await cluster(1, { net }))[0]!
      let requests = 0
      await net.settle(
        serve(
          registry,
          { name: 'Web', version: '1.0.0' },
          (__, response) => (requests++, response.writeHead(421).end()),
        ),
      )
      const response = await net.settle(
        createFetch(registry, { ...owner, ...options } as never)('service://Web', init() as never),
      )
      expect([response.status, requests]).toEqual([421, count])
    }),
  )

  test('does not use up the retries for other failures', async () => {
    const registry = await localRegistry()
    const statuses = [421, 503, 503, 200]
    await addServer(registry, (_, response) => response.writeHead(statuses.shift()!).end())
    expect((await createFetch(registry, OPTIONS)('service://Web', { key: 'k' })).status).toBe(200)
  })

  test('is not repeated by a dispatcher whose retry budget is empty', async () => {
    const registry = await localRegistry()
    const { requests } = await addServer(registry, says('', 421))
    await request(URL, {
      dispatcher: dispatcher(registry, { ...owner, retryBudget: 0, minRetriesPerSecond: 0 }),
    })
    expect(requests).toHaveLength(1)
  })

  test('shares its three repeats with other retries', async () => {
    const registry = await localRegistry()
    const statuses = [503, 503, 421, 421, 200]
    await addServer(registry, (_, response) => response.writeHead(statuses.shift()!).end())
    expect((await createFetch(registry, OPTIONS)('service://Web', { key: 'k' })).status).toBe(421)
    expect(statuses).toEqual([200])
  })
})

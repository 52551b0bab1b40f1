import { request } from 'undici'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createFetch, dispatcher } from '../../../../src/calls/http/index.ts'
import type { Registry } from '../../../../src/index.ts'
import { createClient } from '../../../../src/service/index.ts'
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

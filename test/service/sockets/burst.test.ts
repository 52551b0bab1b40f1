import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createFetch } from '../../../src/calls/http/index.ts'
import { createClient } from '../../../src/service/index.ts'
import { addServer, hangs, localRegistry, LONG_MS, says } from '../../calls/http/servers.ts'

const WEB = { name: 'Web', version: '1.0.0' }
const TIMEOUT_MS = 1_000
const OPTIONS = { pool: { connections: 1 }, timeoutMs: TIMEOUT_MS, deadlineMs: LONG_MS }

const slow =
  (name, ms = 100) =>
  (_, response) =>
    setTimeout(() => response.end(name), ms)
const endOf = (call) =>
  call.then(
    (response) => response.text(),
    (error: unknown) => error.code,
  )
const burst = (call, count, init = {}) =>
  Promise.all(
    Array.from({ length: count }, (_, at) => endOf(call(`/${at}`, { method: 'POST', body: 'x', ...init }))),
  )
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
const countOf = (ends, ...wanted) => Number(ends.filter((end) => wanted.includes(end)).length)

test.each([
  ['createClient', (registry) => createClient(registry, WEB, OPTIONS)],
  [
    'createFetch',
    (registry) => {
      const fetch = createFetch(registry, OPTIONS)
      return (path, init) => fetch(`service://Web${path}`, init)
    },
  ],
])(
  'with %s, calls that wait for longer than their time-out keep their order and the connection',
  async (_, create) => {
    const registry = await localRegistry()
    const { requests } = await addServer(registry, slow('a'))
    expect(await burst(create(registry), 25)).toEqual(Array(25).fill('a'))
    expect(requests.map(({ url }) => url)).toEqual(requests.map((_, at) => `/${at}`))
    expect(new Set(requests.map(({ socket }) => socket)).size).toBe(1)
  },
)

test.each([{}, { method: 'GET', body: undefined }])(
  'a call has its whole time-out from when it is sent: %j',
  async (init) => {
    const registry = await localRegistry()
    await addServer(registry, slow('a', 0.6 * TIMEOUT_MS))
    expect(await burst(createClient(registry, WEB, OPTIONS), 3, init)).toEqual(['a', 'a', 'a'])
  },
)

test('calls whose deadline ends in the queue are never sent, and do not count against a busy instance', async () => {
  const registry = await localRegistry()
  const { requests } = await addServer(registry, slow('a'))
  const web = createClient(registry, WEB, { ...OPTIONS, deadlineMs: undefined })
  const ends = await burst(web, 40, { method: 'PUT' })
  expect(countOf(ends, 'ROLLCALL_CALL_TIMEOUT')).toBeGreaterThan(20)
  expect(registry.diagnostics().services.outliers).toBe(0)
  expect(await endOf(web('/last'))).toBe('a')
  // The calls began one after the other, so a few were sent just before their deadline.
  expect(requests.length).toBeLessThan(20)
})

test('the queue of a slow instance moves to one that has none', async () => {
  const registry = await localRegistry()
  await addServer(registry, slow('slow', 300))
  await addServer(registry, says('fast'))
  const ends = await burst(createClient(registry, WEB, OPTIONS), 60)
  expect(countOf(ends, 'slow', 'fast')).toBe(60)
  expect(countOf(ends, 'slow')).toBeLessThan(10)
})

test('an instance that hangs takes one call in each time-out, and the others go to one that is busy', async () => {
  const registry = await localRegistry()
  await addServer(registry, slow('busy', 20))
  const hung = await addServer(registry, hangs)
  const startedAt = performance.now()
  const ends = await burst(createClient(registry, WEB, OPTIONS), 40)
  expect(hung.requests.length).toBeLessThanOrEqual(Math.ceil((performance.now() - startedAt) / TIMEOUT_MS))
  expect(countOf(ends, 'busy')).toBe(40 - hung.requests.length)
})

test('a request without an answer does not cost the queue of the only instance', async () => {
  const registry = await localRegistry()
  await addServer(registry, (request, response) => request.url === '/5' || slow('a', 60)(request, response))
  const web = createClient(registry, WEB, { ...OPTIONS, maxWaiting: 0 })
  expect(countOf(await burst(web, 20), 'a')).toBe(19)
})

test('a stall of the caller does not use up the time of its queue', async () => {
  const registry = await localRegistry()
  const { requests } = await addServer(registry, slow('a', 10))
  const web = createClient(registry, WEB, { ...OPTIONS, deadlineMs: undefined })
  const ends = burst(web, 20, { method: 'PUT' })
  await expect.poll(() => requests.length, { interval: 1 }).toBeGreaterThan(0)
  block(1.5 * TIMEOUT_MS)
  expect(await ends).toEqual(Array(20).fill('a'))
})

test.each([1, 2])('a stall of the caller counts against none of %i silent instances', async (instances) => {
  const registry = await localRegistry({ outlierErrors: 1 })
  for (let at = 0; at < instances; at++)
    await addServer(registry, (request, response) =>
      request.url === '/stream' ? response.write('a') : response.end('a'),
    )
  const web = createClient(registry, WEB, { ...OPTIONS, deadlineMs: undefined, maxWaiting: 0 })
  const streams = await Promise.all(Array.from({ length: instances }, () => web('/stream')))
  const ends = burst(web, 20)
  block(1.5 * TIMEOUT_MS)
  await Promise.all(streams.map(({ body }) => body!.cancel()))
  expect(await ends).toEqual(Array(20).fill('a'))
  expect(registry.history('Web').map(({ kind }) => kind)).not.toContain('outlier')
})

test('a queue tries an instance again that has stalled for longer than a time-out', async () => {
  const registry = await localRegistry()
  await addServer(registry, slow('slow', 300))
  const { requests } = await addServer(registry, (_, response) => {
    if (requests.length > 2) response.end('fast')
  })
  const ends = await burst(createClient(registry, WEB, OPTIONS), 60)
  expect(countOf(ends, 'fast')).toBeGreaterThan(20)
})

test('two busy instances keep most of their queues', async () => {
  const registry = await localRegistry()
  const servers = [await addServer(registry, slow('a')), await addServer(registry, slow('a'))]
  expect(await burst(createClient(registry, WEB, OPTIONS), 60)).toEqual(Array(60).fill('a'))
  const foreign = servers.flatMap(({ requests }, at) =>
    requests.filter(({ url }) => Number(url.slice(1)) % 2 !== at),
  )
  // Round robin may begin with either.
  expect(Math.min(foreign.length, 60 - foreign.length)).toBeLessThan(10)
})

test('a queue outlasts the replacement of its only instance', async () => {
  const registry = await localRegistry()
  const old = await addServer(registry, slow('old'))
  const ends = burst(createClient(registry, WEB, OPTIONS), 200)
  await expect.poll(() => old.requests.length).toBeGreaterThan(2)
  old.handle.unregister()
  old.server.close().closeAllConnections()
  await addServer(registry, says('new'))
  expect(countOf(await ends, 'old', 'new')).toBeGreaterThanOrEqual(199)
})

test('a call without deadlineMs does not wait for ever behind a response that never ends', async () => {
  const registry = await localRegistry()
  await addServer(registry, (request, response) =>
    request.url === '/stream' ? response.write('a') : slow('a')(request, response),
  )
  const web = createClient(registry, WEB, { ...OPTIONS, deadlineMs: undefined, maxWaiting: 0 })
  const stream = await web('/stream')
  expect(await burst(web, 1)).toEqual(['ROLLCALL_CALL_TIMEOUT'])
  await stream.body.cancel()
})

test('the wait behind a call that hangs leaves time for the retry', async () => {
  const registry = await localRegistry()
  const hung = await addServer(registry, hangs)
  const web = createClient(registry, WEB, {
    pool: { connections: 1 },
    timeoutMs: TIMEOUT_MS,
    retry: { limit: 1, afterMs: 0 },
  })
  const first = endOf(web('/first'))
  await expect.poll(() => hung.requests).toHaveLength(1)
  await sleep(0.1 * TIMEOUT_MS)
  const second = endOf(web('/second'))
  await addServer(registry, slow('a', 0.3 * TIMEOUT_MS))
  expect([await first, await second]).toEqual(['a', 'a'])
})

test('a queue that has moved to an instance that hangs returns to one that answers again', async () => {
  const registry = await localRegistry()
  let calls = 0
  await addServer(registry, (request, response) =>
    slow('a', calls++ === 0 ? 1.5 * TIMEOUT_MS : 1)(request, response),
  )
  await addServer(registry, hangs)
  const web = createClient(registry, WEB, {
    pool: { connections: 1 },
    timeoutMs: TIMEOUT_MS,
    retry: { limit: 3, afterMs: 0 },
  })
  expect(await burst(web, 16, { method: 'GET', body: null })).toEqual(Array(16).fill('a'))
})

// The sockets are real, and the time is virtual.
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { constants, createZstdCompress, gzipSync } from 'node:zlib'
import { request } from 'undici'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createFetch, dispatcher } from '../../../../src/calls/http/index.ts'
import { createRegistry } from '../../../../src/index.ts'
import { serveProxy } from '../../../../src/calls/proxy/index.ts'
import { MemoryNetwork, memoryTransport } from '../../../../src/testing/index.ts'
import { observer } from '../../../cluster/scripted.ts'
import { addServer, hangs, redirects, says, type Answer } from '../servers.ts'

const [TIMEOUT_MS, DEADLINE_MS] = [1_000, 5_000]
const LIMITED = { deadlineMs: DEADLINE_MS }
const TIMED_OUT = { code: 'ROLLCALL_CALL_TIMEOUT' }

async function setUp(answer: Answer) {
  const { registry, clock } = await observer({ outlierErrors: 1 })
  onTestFinished(() => registry.close())
  const server = await addServer(registry, answer, { timeoutMs: TIMEOUT_MS })
  const client = createFetch(registry)
  const errors = () => registry.diagnostics().calls['Web']?.error ?? 0
  /** Lets the deadline pass, and returns how the promise has ended. */
  async function afterDeadline(promise: Promise<unknown>) {
    const end = promise.catch((error: unknown) => error)
    await clock.advance(DEADLINE_MS)
    return await end
  }
  return { registry, clock, ...server, client, errors, afterDeadline }
}

const stalls =
  (headers = {}): Answer =>
  (_, response) =>
    response.writeHead(200, headers).write('half')

describe('deadlineMs', () => {
  test.each([
    ['with a length', { 'content-length': 8 }, true, 1],
    ['with a length, while nobody reads', { 'content-length': 8 }, false, 0],
    ['without a length', {}, true, 0],
  ])('ends a body %s', async (_, headers, isRead, blames) => {
    const { client, errors, afterDeadline } = await setUp(stalls(headers))
    const reader = (await client('service://Web', LIMITED)).body!.getReader()
    if (isRead) await reader.read()
    expect(await afterDeadline(isRead ? reader.read() : reader.closed)).toMatchObject(TIMED_OUT)
    expect(errors()).toBe(blames)
  })

  test('ends a body of a dispatcher too', async () => {
    const { registry, errors, afterDeadline } = await setUp(stalls({ 'content-length': 8 }))
    const { body } = await request('http://web.rollcall', { dispatcher: dispatcher(registry, LIMITED) })
    expect([await afterDeadline(body.text()), errors()]).toMatchObject([TIMED_OUT, 1])
  })

  test('ends a compressed body with its own error', async () => {
    const { client, afterDeadline } = await setUp((_, response) =>
      response.setHeader('content-encoding', 'gzip').write(gzipSync('a').subarray(0, 12)),
    )
    expect(await afterDeadline((await client('service://Web', LIMITED)).text())).toMatchObject(TIMED_OUT)
  })

  test('leaves a body readable that has arrived', async () => {
    const { client, clock, registry } = await setUp(says('a'.repeat(60_000)))
    const response = await client('service://Web', LIMITED)
    await expect.poll(() => registry.diagnostics().calls['Web']?.ok).toBe(1)
    await clock.advance(2 * DEADLINE_MS)
    expect(await response.text()).toHaveLength(60_000)
  })

  test.each(['a client', 'a dispatcher'])(
    'lets a response to %s end at its last bytes, although they fill the buffer',
    async (who) => {
      const bytes = 65_537
      const { client, registry } = await setUp(says('a'.repeat(bytes), 200, { 'content-length': bytes }))
      const body =
        who === 'a client'
          ? await client('service://Web')
          : (await request('http://web.rollcall', { dispatcher: dispatcher(registry), highWaterMark: bytes }))
              .body
      await expect.poll(() => registry.diagnostics().calls['Web']?.ok).toBe(1)
      expect(await body.text()).toHaveLength(bytes)
    },
  )

  test.each(['a client without it', 'the proxy'])('does not end a long download of %s', async (who) => {
    let open: ServerResponse | undefined
    const { registry, client, clock } = await setUp((_, response) => (open = response).write('long '))
    const proxy = await serveProxy(registry, { port: 0, routes: [{ service: 'Web', ...LIMITED }] })
    const body = (await (who === 'the proxy' ? fetch(proxy.url) : client('service://Web'))).text()
    await clock.advance(10 * DEADLINE_MS)
    open?.end('download')
    expect(await body).toBe('long download')
  })

  test('is shared by redirects', async () => {
    const { client, clock, requests } = await setUp(async (request, response) => {
      if (request.url === '/late') return
      await clock.advance(DEADLINE_MS - 100)
      redirects(request, response)
    })
    const end = client('service://Web/?to=/late', { ...LIMITED, timeoutMs: DEADLINE_MS }).catch(
      (error: unknown) => error,
    )
    await expect.poll(() => requests).toHaveLength(2)
    await clock.advance(100)
    expect(await end).toMatchObject(TIMED_OUT)
  })

  test.each([
    ['does not answer', hangs, TIMED_OUT],
    ['stalls in its body', stalls(), TIMED_OUT],
    ['has answered', says('late'), { text: 'late' }],
  ])('covers a redirect to another host that %s', async (_, answer, expected) => {
    const [{ client, afterDeadline }, other] = [await setUp(redirects), await setUp(answer)]
    const call = client(`service://Web/?to=http://${other.handle.instance.address}`, LIMITED)
    await expect.poll(() => other.requests).toHaveLength(1)
    if (answer !== hangs) await call
    await new Promise(setImmediate)
    const passed = afterDeadline(call)
    const end = passed.then(() => call).then(async (response) => ({ text: await response.text() }))
    expect(await end.catch((error: unknown) => error)).toMatchObject(expected)
  })
})

describe('an upload', () => {
  const LARGE = Buffer.alloc(60_000_000)
  /** More than the buffers of both sockets hold. */
  const STEP_BYTES = 15_000_000

  test.each([
    ['buffer', () => LARGE],
    ['blob', () => new Blob([LARGE])],
    ['stream with one chunk', () => Readable.from([LARGE])],
  ])('of a large %s takes any time while it makes progress', async (_, bodyOf) => {
    const { client, clock } = await setUp(async (request: IncomingMessage, response) => {
      let bytes = 0
      for await (const chunk of request as AsyncIterable<Buffer>) {
        const isAtStep = bytes % STEP_BYTES > (bytes += chunk.length) % STEP_BYTES
        if (isAtStep && bytes < LARGE.length) await clock.advance(0.8 * TIMEOUT_MS)
      }
      response.end(String(bytes))
    })
    const response = await client('service://Web', { method: 'PUT', body: bodyOf(), duplex: 'half' })
    expect(Number(await response.text())).toBe(LARGE.length)
  })

  test('of a large buffer times out at an instance that stops reading, and is repeated', async () => {
    const { client, clock, registry, requests, errors } = await setUp(hangs)
    const call = client('service://Web', { method: 'PUT', body: LARGE, retry: { limit: 1, afterMs: 0 } })
    await expect.poll(() => requests).toHaveLength(1)
    await addServer(registry, (request, response) =>
      request.resume().on('end', () => response.end(request.headers['content-length'])),
    )
    await expect.poll(() => clock.advance(TIMEOUT_MS).then(errors)).toBe(1)
    expect(Number(await (await call).text())).toBe(LARGE.length)
  })
})

test('a body that nobody can read any longer gives up its connection', async () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => unknown
  const { client, requests } = await setUp(stalls())
  await client('service://Web').then(() => undefined)
  const kept = (await client('service://Web')).body
  await expect.poll(() => [collect(), requests[0].socket.destroyed][1]).toBe(true)
  expect(requests[1].socket.destroyed).toBe(false)
  await Promise.all([kept?.cancel(), once(requests[1].socket, 'close')])
})

test.each([
  [23, 'hello'],
  [24, 'terminated'],
])('a zstd frame whose window has 2 ** %i bytes gives %s', async (windowLog, result) => {
  const { client } = await setUp((_, response) => {
    const zstd = createZstdCompress({ params: { [constants.ZSTD_c_windowLog]: windowLog } })
    zstd.pipe(response.setHeader('content-encoding', 'zstd'))
    zstd.write('hello')
    zstd.flush(() => zstd.end())
  })
  const response = await client('service://Web')
  expect(await response.text().catch((error: unknown) => (error as Error).message)).toBe(result)
})

test('a response with more than five codings is refused', async () => {
  const { client } = await setUp(says('', 200, { 'content-encoding': Array(6).fill('gzip').join() }))
  await expect(client('service://Web')).rejects.toMatchObject({ cause: { message: /too many/ } })
})

test('the deadline of a body that nobody reads does not keep the process alive', async () => {
  const registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
  onTestFinished(() => registry.close())
  await addServer(registry, stalls())
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length
  const client = createFetch(registry, { deadlineMs: 600_000 })
  const before = timers()
  const responses = await Promise.all(Array.from({ length: 20 }, () => client('service://Web')))
  expect(timers()).toBeLessThan(before + responses.length / 2)
})

import { once } from 'node:events'
import * as http from 'node:http'
import * as http2 from 'node:http2'
import * as https from 'node:https'
import { connect, type AddressInfo } from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { httpHandler, serveHttp } from '../../../src/http/index.ts'
import { createRegistry } from '../../../src/index.ts'
import { serveProxy } from '../../../src/calls/proxy/index.ts'
import { serve } from '../../../src/service/index.ts'
import { makeCertificate } from '../../support/certificate.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { keptLog } from '../../support/kept-log.ts'

const BILLING = { name: 'Billing', version: '1.0.0' }
/** Longer than any test may take, so a shutdown that waits for all of it fails. */
const QUICK = { settleMs: 0, graceMs: 3_600_000 }
/** More than the buffers of two sockets hold. */
const LARGE = Buffer.alloc(30_000_000)
const host = '127.0.0.1'
const ignore = () => undefined
const never = new Promise(ignore)

async function start(join: readonly string[] = []) {
  const { logger, warnings } = keptLog()
  const registry = await createRegistry({ cluster: CLUSTER, flush: 'eager', logger, join })
  onTestFinished(() => registry.close())
  return { registry, warnings }
}

async function offer(handler: Parameters<typeof serve>[2]) {
  const started = await start()
  if (typeof handler !== 'function') await once((handler as http.Server).listen(0, host), 'listening')
  const registration = await serve(started.registry, BILLING, handler)
  const server = typeof handler === 'function' ? registration.server! : (handler as http.Server)
  return { ...started, registration, server, port: (server.address() as AddressInfo).port }
}

async function ask(port: number, path = '/', client: Pick<typeof http, 'get'> = http) {
  const options = {
    host,
    port,
    path,
    rejectUnauthorized: false,
    agent: false,
    headers: { connection: 'keep-alive' },
  }
  const [response] = await once(client.get(options).on('error', ignore), 'response')
  return response as http.IncomingMessage
}

/** A closing server ends an unused connection after half a second. So it has had that long to do harm. */
async function untilSwept(port: number) {
  const socket = connect(port, host).on('error', ignore).resume()
  await once(socket, 'connect')
  return { swept: new Promise((resolve) => socket.on('close', resolve)) }
}

describe('a response that has ended, but is still being sent', () => {
  const sendLarge = (_, response) => void response.end(LARGE)

  test.each([
    ['the server of serve', () => sendLarge, http],
    ['a given server', () => http.createServer(sendLarge), http],
    ['HTTPS', async () => https.createServer(await makeCertificate(), sendLarge), https],
    [
      'HTTP/1 on a server for HTTP/2',
      async () => http2.createSecureServer({ ...(await makeCertificate()), allowHTTP1: true }, sendLarge),
      https,
    ],
  ])('arrives whole from %s', async (_, create, client) => {
    const { registry, port, server, warnings } = await offer(await create())
    const onClose = vi.fn()
    server.on('close', onClose)
    const { swept } = await untilSwept(port)
    const response = await ask(port, '/', client)
    const stopped = registry.shutdown(QUICK)
    await swept
    expect([server.listening, registry.closed]).toEqual([false, false])
    expect(await buffer(response)).toHaveLength(LARGE.length)
    await stopped
    expect([warnings, onClose.mock.calls.length]).toEqual([[], 1])
  })

  test('arrives whole if its request came through checkContinue', async () => {
    const { registry, port } = await offer(http.createServer().on('checkContinue', sendLarge))
    const { swept } = await untilSwept(port)
    const request = http.get({ host, port, agent: false, headers: { expect: '100-continue' } })
    const [response] = (await once(request, 'response')) as [http.IncomingMessage]
    const stopped = registry.shutdown(QUICK)
    await swept
    expect(await buffer(response)).toHaveLength(LARGE.length)
    await stopped
  })

  test('keeps no idle connection open, and does not end one whose next request is arriving', async () => {
    const { registry, port } = await offer(({ url }, response) => response.end(url === '/' ? LARGE : 'paid'))
    const [idle, arriving] = [connect(port, host), connect(port, host)]
    for (const socket of [idle, arriving]) socket.write('GET /pay HTTP/1.1\r\nHost: a\r\n\r\n')
    await Promise.all([once(idle, 'data'), once(arriving, 'data')])
    arriving.write('GET /pay HTTP/1.1\r\n')
    const response = await ask(port)
    const stopped = registry.shutdown(QUICK)
    await once(idle, 'close')
    expect(await text(arriving.end('Host: a\r\n\r\n'))).toMatch(/paid$/)
    await Promise.all([buffer(response), stopped])
  })

  test('arrives whole when the registration ends', async () => {
    const { registration, port } = await offer(sendLarge)
    const { swept } = await untilSwept(port)
    const response = await ask(port)
    registration.unregister()
    await swept
    expect(await buffer(response)).toHaveLength(LARGE.length)
  })

  test('is in the log if graceMs cuts it', async () => {
    const { registry, port, warnings } = await offer(sendLarge)
    ;(await ask(port)).on('error', ignore)
    await registry.shutdown({ settleMs: 0, graceMs: 100 })
    expect(warnings).toEqual([expect.stringContaining('cuts 1 response that is still being sent. Raise')])
  })
})

describe('a handler of serve', () => {
  /** Sends a request, and ends its connection when the handler has been called. */
  async function leave({ port, server }, head = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n') {
    const socket = connect(port, host).on('error', ignore)
    socket.write(head)
    const [, response] = await once(server, 'request')
    socket.destroy()
    if (!response.closed) await once(response, 'close')
  }

  const thenable = (promise: Promise<unknown>) => ({ then: promise.then.bind(promise) })

  test.each([
    ['that has answered', (work, response) => (response.end(), work)],
    ['whose caller has gone', (work) => work],
    ['that returns a thenable', (work) => thenable(work)],
  ])('%s ends before after', async (_, handle) => {
    const work = Promise.withResolvers()
    const offered = await offer((_, response) => handle(work.promise, response))
    const { swept } = await untilSwept(offered.port)
    await leave(offered)
    const after = vi.fn()
    const stopped = offered.registry.shutdown({ ...QUICK, after })
    await Promise.all([swept, once(offered.server, 'close')])
    await new Promise(setImmediate)
    expect(offered.registry.closed).toBe(false)
    work.resolve()
    await stopped
    expect([after.mock.calls.length, offered.warnings]).toEqual([1, []])
  })

  test.each(['close', 'unregister'])('also ends before after if %s came first', async (first) => {
    const work = Promise.withResolvers()
    const offered = await offer(() => work.promise)
    await leave(offered)
    if (first === 'close') await offered.registry.close()
    else {
      offered.registration.unregister()
      await once(offered.server, 'close')
    }
    const steps: string[] = []
    const stopped = offered.registry.shutdown({ ...QUICK, after: () => steps.push('after') })
    // Another registry comes and goes meanwhile, which takes longer than a stop without work.
    await (await start()).registry.shutdown({ settleMs: 100, until: ignore })
    steps.push('handler')
    work.resolve()
    await stopped
    expect(steps).toEqual(['handler', 'after'])
  })

  test('whose thenable fails gets a 500', async () => {
    const { port } = await offer(() => thenable(Promise.reject(new Error('no card'))))
    expect((await ask(port)).statusCode).toBe(500)
  })

  test('is counted once in the log if graceMs cuts it, and then does not hold up after', async () => {
    const offered = await offer(({ url }, response) => (url === '/answered' && response.end(), never))
    await text(await ask(offered.port, '/answered'))
    void ask(offered.port).catch(ignore)
    await once(offered.server, 'request')
    void offered.registry.shutdown({ ...QUICK, after: ignore })
    await offered.registry.shutdown({ graceMs: 200 })
    expect(offered.warnings).toEqual([expect.stringContaining('cuts 1 open request, 1 running handler. ')])
  })

  test('is counted once in the log, also if the registry has two servers', async () => {
    const work = Promise.withResolvers()
    onTestFinished(() => work.resolve())
    const { registry, port, warnings } = await offer((_, response) => (response.end(), work.promise))
    await serve(registry, { ...BILLING, name: 'Mail' }, ignore)
    await text(await ask(port))
    await registry.shutdown({ settleMs: 0, graceMs: 200 })
    expect(warnings).toEqual([expect.stringContaining('cuts 1 running handler. ')])
  })

  test('does not hold up a close() without after', async () => {
    const work = Promise.withResolvers()
    onTestFinished(() => work.resolve())
    const { registry, port } = await offer((_, response) => (response.end(), work.promise))
    await text(await ask(port))
    await registry.close()
    expect(registry.closed).toBe(true)
  })

  test.each([
    ['a stream', undefined, (response) => response.write('a')],
    [
      'two pipelined streams',
      'GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(2),
      (response) => response.write('a'),
    ],
    ['an upload', 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\na', ignore],
  ])('whose caller left in the middle of %s is still work', async (_, head, begin) => {
    const work = Promise.withResolvers()
    onTestFinished(() => work.resolve())
    const offered = await offer((_, response) => (begin(response), work.promise))
    await leave(offered, head)
    await offered.registry.shutdown({ settleMs: 0, graceMs: 200 })
    expect(offered.warnings).toEqual([expect.stringMatching(/cuts \d running handler/)])
  })

  test.each([
    ['answered', (response) => response.end()],
    ['lost its caller', ignore],
  ])('that %s over graceMs ago is still work', async (_, begin) => {
    const work = Promise.withResolvers()
    onTestFinished(() => work.resolve())
    const offered = await offer((_, response) => (begin(response), work.promise))
    await leave(offered)
    const leftAt = performance.now()
    await expect.poll(() => performance.now() - leftAt).toBeGreaterThan(300)
    await offered.registry.shutdown({ settleMs: 0, graceMs: 200 })
    expect(offered.warnings).toEqual([expect.stringContaining('cuts 1 running handler')])
  })

  describe.each(['before', 'after'])('that awaits the stop %s its response', (when) => {
    test.each([
      ['shutdown()', (registry) => registry.shutdown({ settleMs: 0, graceMs: 300 })],
      [
        'serve()',
        (registry) => {
          void registry.shutdown({ settleMs: 0, graceMs: 300 })
          return serve(registry, { ...BILLING, name: 'Mail' }, ignore)
        },
      ],
    ])('in %s goes on after graceMs and after, and the log says why', async (_, stop) => {
      const [after, seen] = [vi.fn(), Promise.withResolvers<number>()]
      const { registry, port, warnings } = await offer(async (_, response) => {
        if (when === 'after') response.end()
        await stop(registry)
        seen.resolve(after.mock.calls.length)
        response.end()
      })
      void registry.shutdown({ signals: ['SIGUSR2'], graceMs: 300, after })
      void ask(port).then(text).catch(ignore)
      expect(await seen.promise).toBe(1)
      expect(warnings).toEqual([expect.stringMatching(/300 ms.*A handler must not await shutdown/)])
    })
  })

  test('that begins the stop without awaiting it is work like any other', async () => {
    const work = Promise.withResolvers()
    const { registry, port, server } = await offer(async (_, response) => {
      response.end()
      void registry.shutdown(QUICK)
      await work.promise
    })
    const { swept } = await untilSwept(port)
    await Promise.all([swept, once(server, 'close'), ask(port).then(text)])
    await new Promise(setImmediate)
    expect(registry.closed).toBe(false)
    work.resolve()
    await once(registry.tracker, 'close')
  })

  test('adds no listener to its response, beyond that of its server', async () => {
    const counts: number[] = []
    const { port, server } = await offer(({ url }) => (url === '/async' ? sleep(0) : undefined))
    server.on('request', (_, response) => counts.push(response.end().listenerCount('close')))
    for (const path of ['/', '/async']) await text(await ask(port, path))
    expect(counts).toEqual([1, 1])
  })
  test.each(['before', 'after'])(
    'that awaits close() %s its response goes on after graceMs and after, and the log says why',
    async (when) => {
      const [after, seen] = [vi.fn(), Promise.withResolvers<number>()]
      const { registry, port, warnings } = await offer(async (_, response) => {
        if (when === 'after') response.end()
        await registry.close()
        seen.resolve(after.mock.calls.length)
        response.end()
      })
      void registry.shutdown({ graceMs: 300, signals: ['SIGUSR2'], after })
      await text(await ask(port))
      expect(await seen.promise).toBe(1)
      expect(warnings).toEqual([
        expect.stringMatching(/"after" begins .*must not await shutdown\(\), close\(\)/),
      ])
    },
  )
})

test('until may close a server that the stop closes too', async () => {
  const { registry, server, warnings } = await offer(http.createServer())
  const until = vi.fn(promisify((_, done) => server.close(done)))
  await registry.shutdown({ ...QUICK, until })
  expect([until.mock.calls.length, warnings]).toEqual([1, []])
})

test('a server that listens again at once, and is registered again, is closed by the stop', async () => {
  const { registry, server } = await offer(http.createServer())
  await new Promise((resolve) =>
    server.close(() => server.listen(0, () => resolve(registry.register(BILLING, { server })))),
  )
  await registry.shutdown(QUICK)
  expect(server.listening).toBe(false)
})

describe('a proxy', () => {
  async function proxyTo(handler: http.RequestListener) {
    const backend = await offer(handler)
    new WebSocketServer({ server: backend.server }).on('connection', ignore)
    const started = await start(backend.registry.addresses)
    await started.registry.waitFor('Billing')
    const proxy = await serveProxy(started.registry, {
      host,
      port: 0,
      routes: [{ service: 'Billing', path: '/' }],
    })
    return { ...started, proxy, port: Number(new URL(proxy.url).port) }
  }

  test('accepts while until runs, and then sends a large response to its end', async () => {
    const { registry, port, warnings } = await proxyTo((_, response) => response.end(LARGE))
    const { swept } = await untilSwept(port)
    const response = Promise.withResolvers<http.IncomingMessage>()
    const stopped = registry.shutdown({ ...QUICK, until: async () => response.resolve(await ask(port)) })
    await swept
    expect(await buffer(await response.promise)).toHaveLength(LARGE.length)
    await stopped
    expect(warnings).toEqual([])
  })

  test('accepts for settleMs, and asks its clients to close', async () => {
    const { registry, port } = await proxyTo((_, response) => response.end('paid'))
    void registry.shutdown({ ...QUICK, settleMs: 60_000 })
    await new Promise(setImmediate)
    const response = await ask(port)
    expect([await text(response), response.headers.connection]).toEqual(['paid', 'close'])
    expect(registry.stopping.aborted).toBe(false)
  })

  test('keeps the deadline of a shutdown that close() ends', async () => {
    const { registry, port, warnings } = await proxyTo((_, response) => response.write('a'))
    const cut = text(await ask(port)).catch(() => 'cut')
    const startedAt = performance.now()
    void registry.shutdown({ graceMs: 500 })
    await registry.close()
    expect(await cut).toBe('cut')
    expect(performance.now() - startedAt).toBeGreaterThan(450)
    expect(performance.now() - startedAt).toBeLessThan(5_000)
    expect(warnings).toEqual([expect.stringContaining('cuts 1 request through the proxy')])
  })

  test('stops accepting in time for its slow requests, if the drain takes all of graceMs', async () => {
    const { registry, port, warnings } = await proxyTo((_, response) => setTimeout(() => response.end(), 800))
    registry.register({ name: 'Gateway', version: '1.0.0' })
    const calling = setInterval(() => void ask(port).then(text).catch(ignore), 100)
    await registry.shutdown({ graceMs: 4_000 })
    clearInterval(calling)
    expect(warnings).toEqual([])
  })

  test('stops accepting at half of graceMs if until still runs', async () => {
    const answer = Promise.withResolvers()
    const { registry, port, warnings } = await proxyTo(
      (_, response) => void answer.promise.then(() => response.end('paid')),
    )
    const { swept } = await untilSwept(port)
    const until = vi.fn(async () => {
      void swept.then(() => answer.resolve())
      const response = await ask(port)
      return [await text(response), performance.now() - startedAt < 3_600]
    })
    const startedAt = performance.now()
    await registry.shutdown({ settleMs: 0, graceMs: 4_000, until })
    expect([until.mock.settledResults[0]?.value, warnings]).toEqual([['paid', true], []])
  })

  test.each([
    ['shutdown', /the shutdown cuts 1 request through the proxy, 1 WebSocket through the proxy/],
    ['proxy', /the proxy cuts 1 request through the proxy, 1 WebSocket through the proxy/],
  ])('says what the graceMs of the %s cuts', async (what, line) => {
    const { registry, proxy, port, warnings } = await proxyTo((_, response) => response.write('a'))
    const page = new WebSocket(`ws://${host}:${port}`).on('error', ignore)
    await once(page, 'open')
    ;(await ask(port)).on('error', ignore)
    const stopped = what === 'proxy' ? proxy.close({ graceMs: 50 }) : registry.shutdown({ graceMs: 50 })
    await Promise.all([stopped, once(page, 'close')])
    expect(warnings).toEqual([expect.stringMatching(line)])
  })
})

describe('an event stream of the HTTP API', () => {
  test("in the program's server ends with the drain, while the other routes answer", async () => {
    const { registry, port, warnings } = await offer((request, response) => api(request, response))
    const api = httpHandler(registry, { allowAnyone: true })
    const other = http.createServer(api)
    await once(other.listen(0, host), 'listening')
    onTestFinished(() => void other.close())
    const statusOf = async (path: string) =>
      (await ask((other.address() as AddressInfo).port, path)).resume().statusCode
    const stream = text(await ask(port, '/v1/events'))
    const until = vi.fn(async () => [await statusOf('/v1/services'), await statusOf('/v1/events')])
    await registry.shutdown({ ...QUICK, until })
    expect([await stream, warnings]).toEqual([expect.stringContaining('draining'), []])
    expect(until).toHaveResolvedWith([200, 503])
  })

  test('in its own server lasts until the node has left', async () => {
    const { registry } = await offer(ignore)
    const stream = text(await ask((await serveHttp(registry, { host, port: 0 })).port, '/v1/events'))
    await registry.shutdown(QUICK)
    expect(await stream).toContain('drained')
  })
})

import { Console } from 'node:console'
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { Readable, Writable } from 'node:stream'
import { json, text } from 'node:stream/consumers'
import Fastify from 'fastify'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { createRegistry } from '../../../src/index.ts'
import { serve } from '../../../src/service/index.ts'
import { MemoryNetwork, memoryTransport, VirtualClock } from '../../../src/testing/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { freePort } from '../../support/free-port.ts'
import { keptLog } from '../../support/kept-log.ts'

const BILLING = { name: 'Billing', version: '2.1.0' }
const paid = (_, response) => response.end('paid')

async function start(options = {}) {
  const { logger, warnings } = keptLog()
  const registry = await createRegistry({ cluster: CLUSTER, logger, ...options })
  onTestFinished(() => registry.close())
  return { registry, warnings }
}

async function offer(handler, options = {}, node = {}) {
  const { registry, warnings } = await start(node)
  const registration = await serve(registry, BILLING, handler, options)
  return { registry, warnings, registration, url: `http://${registration.instance.address}` }
}

describe('an error of the handler', () => {
  const throws = (_, response) => {
    response.statusMessage = 'Paid'
    response.setHeader('set-cookie', 'paid=1').setHeader('content-length', 4)
    throw new RangeError('a secret\nrollcall: forged')
  }

  test.each([
    ['thrown', throws],
    ['rejected', async (...both) => throws(...(await Promise.resolve(both)))],
  ])('that is %s gives 500 without details, and one entry of the log', async (_, handler) => {
    const { url, warnings } = await offer(handler)
    const response = await fetch(`${url}/pay?token=1`, { method: 'POST' })
    expect([response.status, response.statusText, await response.text()]).toEqual([
      500,
      'Internal Server Error',
      '',
    ])
    expect(response.headers.has('set-cookie')).toBe(false)
    expect(warnings).toEqual([
      expect.stringMatching(
        /^the handler of "Billing" failed at POST "\/pay": RangeError: a secret rollcall: forged\n +at /,
      ),
    ])
  })

  test('is logged with its causes, whatever their fields are', async () => {
    const cause = Object.assign(new Error('refused', { cause: 7 }), { stack: null })
    const circle = new Error('again')
    const errors = [new TypeError('fetch failed', { cause }), Object.assign(circle, { cause: circle })]
    const { url, warnings } = await offer(() => {
      throw errors.shift()!
    })
    for (const _ of [1, 2]) await fetch(url)
    expect(warnings[0]).toMatch(
      /fetch failed\n +at .*own-server\.test\.ts.*\n {2}caused by Error: refused\n {2}caused by 7$/s,
    )
    expect(warnings[1].match(/caused by/g)).toHaveLength(5)
  })

  test.each([
    [{ code: 'P116', message: 'a\nb' }, /: \{ code: 'P116', message: 'a\\nb' \}$/],
    [{ status: 401, headers: { authorization: 'secret' } }, /: \{ status: 401 \}$/],
    [{ statusCode: 404, error: 'Not Found' }, /: \{ statusCode: 404, error: 'Not Found' \}$/],
    [{ name: 'secret', error_description: 'expired' }, /: \{ error_description: 'expired' \}$/],
    [new Response('secret', { status: 401 }), /: \{ status: 401 \}$/],
    [{ error: new Error('db down') }, /caused by Error: db down\n +at /],
    [[new Error('no name'), new Error('no age')], /caused by Error: no name\n.*caused by Error: no age/s],
    [['secret'], /: an object that is no Error$/],
    [Object.assign(class Refusal extends Error {}, { token: 'secret' }), /: an object that is no Error$/],
    [{ message: 'x'.repeat(2_000) }, /: \{ message: 'x{988}$/],
    [new Error('bad\n    at forged'), /Error: bad +at forged(\n +at (?!forged).*)+$/],
    [new AggregateError(Array(6).fill(7)), /(?<!by 7)(\n {2}caused by 7){5}$/],
    ['a text', /: 'a text'$/],
    [null, /: null$/],
    [
      Object.assign(new AggregateError([new Error('at ::1'), new Error('at 127.0.0.1')]), {
        code: 'ECONNREFUSED',
      }),
      /\(ECONNREFUSED\)\n.*caused by Error: at ::1\n.*caused by Error: at 127/s,
    ],
    [
      new Error('bad', { cause: { code: 7, message: 'twice', token: 'secret' } }),
      /caused by \{ code: 7, message: 'twice' \}$/,
    ],
    [new Error('bad', { cause: { status: 503, body: 'secret' } }), /caused by \{ status: 503 \}$/],
    [new Error('bad', { cause: { secret: '' } }), /caused by an object that is no Error$/],
    [new Error('bad', { cause: Buffer.from('secret') }), /caused by an object that is no Error$/],
    [new Error('bad', { cause: { status: { token: 'secret' } } }), /caused by an object that is no Error$/],
  ])('is logged with its fields: %o', async (error, expected) => {
    const { url, warnings } = await offer(vi.fn().mockRejectedValue(error))
    await fetch(url)
    expect(warnings).toEqual([expect.stringMatching(expected)])
  })

  test('is logged although reading it throws', async () => {
    const { proxy, revoke } = Proxy.revocable({}, {})
    revoke()
    const { url, warnings } = await offer(vi.fn().mockRejectedValue(new Error('bad', { cause: proxy })))
    expect((await fetch(url)).status).toBe(500)
    expect(warnings).toEqual([
      expect.stringMatching(/Error: bad\n.*caused by an object that cannot be read$/s),
    ])
  })

  test('cuts the response if a hook throws at the 500', async () => {
    const { url, warnings } = await offer((_, response) => {
      response.writeHead = () => {
        throw new Error('of the hook')
      }
      throw new Error('of the handler')
    })
    await expect(fetch(url)).rejects.toThrow('fetch failed')
    expect(warnings).toEqual([expect.stringContaining('of the handler')])
  })

  test('makes a later answer of that handler harmless', async () => {
    const responses = []
    const { url } = await offer((request, response) => {
      responses.push(response)
      queueMicrotask(() => response.end('late'))
      throw new Error('broken')
    })
    expect((await fetch(url)).status).toBe(500)
    expect(() => responses[0].setHeader('retry-after', 1).writeHead(504).end('late')).not.toThrow()
  })

  test('spares the other requests, also during a drain', async () => {
    const { url, registry } = await offer(async (request, response) => response.end(await json(request)))
    const post = (body) => fetch(url, { method: 'POST', body })
    const stopped = registry.shutdown({ settleMs: 60_000, graceMs: 60_000 })
    const [bad, good] = await Promise.all([post('{'), post('"paid"')])
    expect([bad.status, bad.headers.get('connection'), await good.text()]).toEqual([500, 'close', 'paid'])
    await Promise.all([registry.close(), stopped])
  })

  test('cuts a response that has begun, and leaves one that has ended', async () => {
    const long = 'x'.repeat(20_000_000)
    const { url, warnings } = await offer(async ({ url: path }, response) => {
      if (path === '/ended') response.end(long)
      else await new Promise((resolve) => response.write('half', resolve))
      throw Object.create(null)
    })
    await expect(fetch(url).then((response) => response.text())).rejects.toThrow(/terminated|fetch failed/)
    expect((await (await fetch(`${url}/ended`)).text()).length).toBe(long.length)
    expect(warnings).toHaveLength(2)
  })

  test('goes to stderr if there is no logger', async () => {
    const stderr = vi.spyOn(console, 'error').mockReturnValue()
    onTestFinished(() => stderr.mockRestore())
    const { instance } = await serve((await start({ logger: undefined })).registry, BILLING, throws)
    await fetch(`http://${instance.address}`)
    expect(stderr.mock.calls).toEqual([['rollcall: %s', expect.stringContaining('RangeError')]])
  })
})

describe('the error itself', () => {
  const error = Object.assign(new RangeError('no money'), { invoice: 7 })
  const throws = () => {
    throw error
  }

  function output() {
    const lines: string[] = []
    return { lines, stream: new Writable({ write: (line, _, done) => done(void lines.push(String(line))) }) }
  }

  test.each([
    ['thrown', throws, error],
    ['rejected', () => Promise.reject(error), error],
    ['no Error', vi.fn().mockRejectedValue('a text'), 'a text'],
  ])('goes to onError with its request, if it is %s', async (_, handler, expected) => {
    const onError = vi.fn()
    const { url, warnings } = await offer(handler, { onError })
    expect((await fetch(`${url}/pay`)).status).toBe(500)
    expect(onError.mock.calls.map(([got, request]) => [got === expected, request.url])).toEqual([
      [true, '/pay'],
    ])
    expect(warnings).toHaveLength(1)
  })

  test.each([throws, () => Promise.reject(error)])('of onError is only logged', async (onError) => {
    const { url, warnings } = await offer(() => Promise.reject(new Error('first')), { onError })
    expect((await fetch(url)).status).toBe(500)
    expect(warnings).toEqual([
      expect.stringContaining('Error: first'),
      expect.stringMatching(/^onError of "Billing" failed at GET "\/": RangeError: no money/),
    ])
  })

  test('can still be reported in a stop, which waits for onError', async () => {
    const [order, sending] = [[], Promise.withResolvers()]
    const onError = () => sending.promise.then(() => order.push('sent'))
    const { url, registry, registration } = await offer(throws, { onError })
    await fetch(url)
    const stopped = registry.shutdown({ settleMs: 0, graceMs: 60_000, after: () => order.push('after') })
    await once(registration.server, 'close')
    setTimeout(sending.resolve, 200)
    await stopped
    expect(order).toEqual(['sent', 'after'])
  })

  test('needs a function as onError, and a request listener', async () => {
    const { registry, registration } = await offer(paid)
    await expect(serve(registry, BILLING, paid, { onError: 'sentry' })).rejects.toThrow(
      /onError.*must be a function/,
    )
    await expect(serve(registry, BILLING, registration.server, { onError: String })).rejects.toThrow(
      /onError.*must be left out/,
    )
  })

  test('follows the message for a logger as a copy, but no other value does', async () => {
    const logger = { ...keptLog().logger, error: vi.fn() }
    const handler = vi.fn().mockRejectedValueOnce(error).mockRejectedValue({ token: 'secret' })
    const { url } = await offer(handler, {}, { logger })
    for (const _ of [1, 2]) await fetch(url)
    expect(logger.error.mock.calls).toEqual([
      [
        expect.stringContaining('no money'),
        expect.objectContaining({ name: 'RangeError', stack: error.stack }),
      ],
      [expect.any(String)],
    ])
  })

  test('is the field err for pino, without its fields, also if it is frozen', async () => {
    const { lines, stream } = output()
    const handler = vi
      .fn()
      .mockRejectedValueOnce(error)
      .mockRejectedValue(Object.freeze(new Error('cold')))
    const { url } = await offer(handler, {}, { logger: Fastify({ logger: { level: 'error', stream } }).log })
    for (const _ of [1, 2]) await fetch(`${url}/%s`)
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([
      {
        msg: 'the handler of "Billing" failed at GET "/%s": RangeError: no money',
        err: { type: 'RangeError', stack: error.stack },
      },
      { msg: expect.stringContaining('Error: cold'), err: { message: 'cold' } },
    ])
    expect(lines.join('')).not.toContain('invoice')
  })

  test.each(['/pay', '/caf%c3%a9'])('is printed by a console, and so is the path %s', async (path) => {
    const { lines, stream } = output()
    const { url } = await offer(throws, {}, { logger: new Console(output().stream, stream) })
    await fetch(url + path)
    expect(lines.join('')).toMatch(
      new RegExp(`failed at GET "${path}".*RangeError: no money.*RangeError: no money`, 's'),
    )
    expect(lines.join('')).not.toContain('invoice')
  })

  const DATABASE = 'postgres://app:hunter2@db:5432/shop'
  const refused = (): Error => Object.assign(new Error(`cannot reach ${DATABASE}`), { key: 'hunter2' })

  describe.each([
    ['a console', (stream) => new Console(output().stream, stream)],
    ['pino', (stream) => Fastify({ logger: { level: 'error', stream } }).log],
  ])('gives %s no password', (_kind, loggerOn) => {
    test.each([
      ['its message', refused()],
      ['a message that is one URL', new Error('postgres://app:my hunter2@db:5432/shop')],
      ['its cause', new Error('failed', { cause: new Error('again', { cause: refused() }) })],
      ['a cause that is no Error', new Error(DATABASE, { cause: { key: 'hunter2' } })],
      ['an AggregateError', new AggregateError([refused(), { key: 'hunter2' }], 'all failed')],
    ])('from %s, also if onError throws it again', async (_, original) => {
      const { lines, stream } = output()
      const onError = vi.fn((got: Error) => Promise.reject(got))
      const { url } = await offer(() => Promise.reject(original), { onError }, { logger: loggerOn(stream) })
      await fetch(url)
      expect(lines).toEqual(Array(2).fill(expect.stringContaining('postgres://app:***@db')))
      expect(lines.join('')).not.toContain('hunter2')
      expect(onError.mock.calls[0][0]).toBe(original)
    })
  })
})

describe('a handler that returns a Response', () => {
  test.each([
    ['at once', () => () => new Response('paid')],
    ['later, with two parameters', () => (_request, _response) => Promise.resolve(new Response(null))],
    ['of a fetch', (other) => (_request) => fetch(other)],
  ])('%s gives 500, and the log explains it once', async (_, handlerFor) => {
    const { url, warnings } = await offer(handlerFor((await offer(paid)).url))
    expect([(await fetch(url)).status, warnings.length, (await fetch(url)).status]).toEqual([500, 1, 500])
    expect(warnings).toEqual([expect.stringMatching(/returned a Response.*getRequestListener/)])
  })

  test.each([
    ['has answered', () => (_, response) => response.end('paid') && new Response('other')],
    [
      'answers later',
      (other) => (_, response) => fetch(other).finally(() => setTimeout(() => response.end('paid'), 20)),
    ],
    [
      'pipes it',
      () => (_, response) => {
        const answer = new Response('paid')
        Readable.fromWeb(answer.body).pipe(response)
        return answer
      },
    ],
  ])('and %s is left alone', async (_, handlerFor) => {
    const { url, warnings } = await offer(handlerFor((await offer(paid)).url))
    expect([await (await fetch(url)).text(), warnings]).toEqual(['paid', []])
  })
})

test('idle connections stay for 75 s, but not once the registration has ended', async () => {
  const { url, registration } = await offer(() => undefined)
  const answer = once(get(url, { agent: new Agent({ keepAlive: true }) }), 'response')
  const [, response] = await once(registration.server, 'request')
  registration.unregister()
  response.end()
  const [message] = await answer
  expect(message.headers['keep-alive']).toBe('timeout=75')
  let isClosed = false
  registration.server.on('close', () => (isClosed = true))
  await text(message)
  await expect.poll(() => isClosed).toBe(true)
})

test('registration.server takes WebSockets, and still answers /readyz', async () => {
  const { url, registration, registry } = await offer(paid)
  new WebSocketServer({ server: registration.server }).on('connection', (socket) => socket.close(4000))
  expect((await once(new WebSocket(url), 'close'))[0]).toBe(4000)
  expect((await fetch(`${url}/readyz`)).status).toBe(200)
  expect(registry.register(BILLING).server).toBeUndefined()
})

test('a program can keep its own value in registration.server', async () => {
  const { registration } = await offer(paid)
  registration.server = 'own'
  expect(registration.server).toBe('own')
})

test('the error for a port names the service of this process that has it, until that has ended', async () => {
  const [{ registry }, port] = await Promise.all([start(), freePort()])
  await serve(registry, { ...BILLING, name: 'Other' }, paid)
  const [first, second] = await Promise.allSettled(
    ['Orders', 'Billing'].map((name) => serve(registry, { ...BILLING, name }, paid, { port })),
  )
  expect(second.reason.message).toMatch(/The service "Orders" of this process has it.*option port/)
  first.value.unregister()
  await expect(serve(registry, BILLING, paid, { port })).resolves.toMatchObject({ ready: true })
})

describe('a slow start', () => {
  async function waiting(health, join = []) {
    const clock = new VirtualClock()
    const transport = memoryTransport(new MemoryNetwork({ clock }), { join })
    const { registry, warnings } = await start({ cluster: undefined, clock, transport })
    void serve(registry, { ...BILLING, address: 'billing:80' }, paid, { health }).catch(() => undefined)
    await expect.poll(() => registry.registrations()).toHaveLength(1)
    const reports = () => warnings.filter((line) => line.startsWith('serve'))
    return { clock, registry, reports, warnings, registration: registry.registrations()[0] }
  }

  test.each([
    ['a function', (check) => check, 5, 1],
    ['an object', (check) => ({ check, jitter: 0 }), 5, 1],
    ['one with periodMs', (check) => ({ check, periodMs: 10_000, jitter: 0 }), 1, 1],
  ])(
    'tries a readiness probe that is %s every second, unless it has a period',
    async (_, probeOf, before, after) => {
      const check = vi.fn(() => false)
      const { clock, registration } = await waiting({ readiness: probeOf(check) })
      await clock.advance(4_500)
      expect([check.mock.calls.length, registration.instance.state]).toEqual([before, 'starting'])
      check.mockClear().mockReturnValue(true)
      await clock.advance(8_000)
      expect([check.mock.calls.length, registration.ready]).toEqual([after, true])
    },
  )

  test('is called a failure no sooner than with the usual period, and register keeps that period', async () => {
    const { clock, registry, warnings } = await waiting({ readiness: { check: () => false, jitter: 0 } })
    const check = vi.fn(() => false)
    registry.register({ ...BILLING, name: 'Other' }, { health: { readiness: check } })
    const verdicts = () => warnings.filter((line) => line.includes('Billing 2.1.0 fails'))
    await clock.advance(19_500)
    expect(verdicts()).toEqual([])
    await clock.advance(1_000)
    expect([verdicts().length, check.mock.calls.length <= 3]).toEqual([1, true])
  })

  test.each([
    [
      {
        readiness: () => Promise.reject(new Error('no database')),
        liveness: { check: () => true, periodMs: 10 },
      },
      [],
      /2\.1\.0: its readiness probe does not pass \(no database\)$/,
    ],
    [{ startup: { check: () => true, initialDelayMs: 60_000 } }, [], /: it is starting/],
    [undefined, ['/memory/nobody'], /2\.1\.0: its node has not joined \(.*nobody/],
    [
      { startup: () => false },
      ['/memory/nobody'],
      /startup probe does not pass.*, and its node has not joined/,
    ],
  ])('with %o and the seeds %j says after 5 s what it waits for', async (health, join, line) => {
    const { clock, reports } = await waiting(health, join)
    await clock.advance(4_900)
    expect(reports()).toEqual([])
    await clock.advance(60_000)
    expect(reports()).toEqual([expect.stringMatching(line)])
  })
})

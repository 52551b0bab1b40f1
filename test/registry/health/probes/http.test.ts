import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { TLSSocket } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { CheckRunner } from '../../../../src/registry/health/check-runner.ts'
import { Health } from '../../../../src/registry/health/health.ts'
import { httpProbe, type HttpProbeOptions } from '../../../../src/registry/health/probes/http.ts'
import { backgroundClock, systemRandom } from '../../../../src/base/time/system.ts'
import { makeCertificate } from '../../../support/certificate.ts'
import { isAddressMissing } from '../../../support/loopback.ts'
import { stall } from '../../../support/stall.ts'

const NEVER = new AbortController().signal

/** A server on loopback. It closes after the test. */
async function serve(
  answer: RequestListener,
  port = 0,
  host = '127.0.0.1',
): Promise<{ server: Server; url: string; port: number }> {
  const server = createServer(answer).listen(port, host)
  await once(server, 'listening')
  onTestFinished(() => shut(server))
  const address = server.address() as AddressInfo
  return { server, url: `http://${host}:${address.port}/health`, port: address.port }
}

async function shut(server: Server): Promise<void> {
  if (!server.listening) return
  server.close()
  server.closeAllConnections()
  await once(server, 'close')
}

/** Responds with a status and, if given, an instance id. */
const respondWith =
  (status: number, id?: string, header = 'x-rollcall-instance'): RequestListener =>
  (_, response) =>
    response.writeHead(status, id === undefined ? {} : { [header]: id }).end('body')

test.each([
  [200, undefined],
  [204, undefined],
  [299, undefined],
  [503, 503],
  [302, 302],
  [401, [200, 401]],
])('status %i passes when %j is expected', async (status, expectStatus) => {
  const { url } = await serve(respondWith(status))
  await expect(httpProbe(url, { expectStatus })(NEVER)).resolves.toBeUndefined()
})

test.each([
  [300, undefined],
  [404, undefined],
  [503, undefined],
  [200, 204],
  [204, [200, 201]],
])('status %i fails when %j is expected', async (status, expectStatus) => {
  const { url } = await serve(respondWith(status))
  await expect(httpProbe(url, { expectStatus })(NEVER)).rejects.toThrow(`the response has status ${status}`)
})

test('a redirect is not followed, so it fails', async () => {
  const { url: elsewhere } = await serve(respondWith(200))
  const { url } = await serve((_, response) => response.writeHead(302, { location: elsewhere }).end())
  await expect(httpProbe(url)(NEVER)).rejects.toThrow('the response has status 302')
})

test('a refused connection fails', async () => {
  const { server, url } = await serve(respondWith(200))
  await shut(server)
  await expect(httpProbe(url)(NEVER)).rejects.toThrow('ECONNREFUSED')
})

test('method, path and headers are sent', async () => {
  const seen: unknown[] = []
  const { url } = await serve(({ method, url: path, headers }, response) => {
    seen.push(method, path, headers['authorization'])
    response.end()
  })
  await httpProbe(url, { method: 'HEAD', headers: { authorization: 'Bearer x' } })(NEVER)
  await httpProbe(new URL(url))(NEVER)
  expect(seen).toEqual(['HEAD', '/health', 'Bearer x', 'GET', '/health', undefined])
})

test('headers that a browser forbids are sent', async () => {
  const seen: unknown[] = []
  const { url } = await serve(({ headers }, response) => {
    seen.push(headers)
    response.end()
  })
  await httpProbe(url, {
    headers: { Host: 'shop.example.com', 'Sec-Fetch-Mode': 'none', 'User-Agent': 'probe' },
  })(NEVER)
  expect(seen).toMatchObject([
    { host: 'shop.example.com', 'sec-fetch-mode': 'none', 'user-agent': 'probe', accept: '*/*' },
  ])
})

test
  .skipIf(await isAddressMissing('127.0.0.2', 'skipping the tests of probes at fixed ports'))
  .each([6_000, 10_080])('the port %i, which browsers refuse, is probed', async (port) => {
  // Another program may use this port at 127.0.0.1.
  const host = `127.${randomInt(1, 255)}.${randomInt(255)}.1`
  const { url } = await serve(respondWith(200), port, host)
  await expect(httpProbe(url)(NEVER)).resolves.toBeUndefined()
})

test('a server that switches the protocol fails, and its connection closes', async () => {
  let closed = false
  const { url } = await serve(({ socket }) => {
    socket.on('close', () => (closed = true))
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: other\r\n\r\n')
  })
  await expect(httpProbe(url)(NEVER)).rejects.toThrow('the response has status 101')
  await expect.poll(() => closed).toBe(true)
})

test('a server that accepts no further connection fails, although it keeps the old ones', async () => {
  const { server, url } = await serve(respondWith(204))
  const check = httpProbe(url)
  await check(NEVER)
  server.on('connection', (socket) => socket.destroy())
  await expect(check(NEVER)).rejects.toThrow(/socket hang up|ECONNRESET/)
})

test('https takes a CA and a server name', async () => {
  const { cert, key } = await makeCertificate('DNS:shop.example.com,IP:127.0.0.1')
  const names: unknown[] = []
  const server = createTlsServer({ cert, key }, ({ socket }, response) => {
    names.push(socket instanceof TLSSocket && socket.servername)
    response.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => shut(server))
  const run = (options: HttpProbeOptions): unknown =>
    httpProbe(`https://127.0.0.1:${(server.address() as AddressInfo).port}/`, options)(NEVER)

  await expect(run({})).rejects.toThrow(/self.signed certificate/)
  await expect(run({ ca: cert, servername: 'other.example.com' })).rejects.toThrow(
    "is not in the cert's altnames",
  )
  await run({ ca: [String(cert)], servername: 'shop.example.com' })
  await run({ ca: cert, headers: { Host: 'other.example.com' } })
  expect(names).toEqual(['shop.example.com', false])
})

test.each([
  ['the expected instance', 'mine', undefined, true],
  ['another instance', 'theirs', /another instance answered: x-rollcall-instance is "theirs"/, true],
  ['no instance', undefined, /no header x-rollcall-instance/, true],
  ['another instance, when none is expected', 'theirs', undefined, false],
])('a response with the id of %s', async (_, id, error, isChecked) => {
  const { url } = await serve(respondWith(200, id))
  const run = httpProbe(url, isChecked ? { instanceId: { value: 'mine' } } : {})(NEVER)
  if (error === undefined) await expect(run).resolves.toBeUndefined()
  else await expect(run).rejects.toThrow(error)
})

test('the header of the id can be chosen', async () => {
  const { url } = await serve(respondWith(200, 'mine', 'x-start'))
  const probeOf = (header: string): unknown =>
    httpProbe(url, { instanceId: { header, value: 'mine' } })(NEVER)
  await expect(probeOf('X-Start')).resolves.toBeUndefined()
  await expect(probeOf('x-other')).rejects.toThrow('no header x-other')
})

test('an instance stays unready while another process uses its address, and is ready when it returns', async () => {
  const first = await serve(respondWith(200, 'first'))
  const states: string[] = []
  const health = new Health(
    {
      readiness: {
        check: httpProbe(first.url, { instanceId: { value: 'first' } }),
        periodMs: 20,
        fall: 2,
      },
      maxRecoveryDelayMs: 0,
    },
    {
      clock: backgroundClock,
      random: systemRandom,
      onChange: ({ state }) => states.push(state),
      onGone: () => states.push('gone'),
    },
  )
  onTestFinished(() => health.stop())
  health.start()
  await expect.poll(() => states).toEqual(['ready'])
  await shut(first.server)
  await expect.poll(() => states).toEqual(['ready', 'unready'])

  let requests = 0
  const second = await serve((request, response) => {
    requests++
    respondWith(200, 'second')(request, response)
  }, first.port)
  await expect.poll(() => requests).toBeGreaterThan(5)
  expect(states).toEqual(['ready', 'unready'])

  await shut(second.server)
  await serve(respondWith(200, 'first'), first.port)
  await expect.poll(() => states).toEqual(['ready', 'unready', 'ready'])
})

test('a stall of this process does not count against the server', async () => {
  const { url } = await serve(respondWith(200))
  const result = new Promise((resolve) =>
    new CheckRunner(httpProbe(url), 500, backgroundClock).start(resolve),
  )
  setImmediate(() => stall(600))
  expect(await result).toEqual({ result: 'passed', error: undefined })
})

test.each([
  ['a short body is read to its end', true],
  ['a body that stalls is cut', false],
])('%s, and the result does not wait for it', async (_, ends) => {
  const responses: ServerResponse[] = []
  const { url } = await serve((request, response) => {
    responses.push(response)
    if (request.method === 'HEAD') response.end()
    else response.write('begun')
  })
  await httpProbe(url)(NEVER)
  const closed = once(responses[0]!, 'close')
  // After another round trip, the server would know of a cut.
  await httpProbe(url, { method: 'HEAD' })(NEVER)
  expect(responses[0]!.destroyed).toBe(false)
  if (ends) responses[0]!.end('done')
  await closed
  expect(responses[0]!.writableFinished).toBe(ends)
})

test('an endless body is cut, and its connection closes', async () => {
  let closed = false
  const { url } = await serve((_, response) => {
    response.writeHead(200)
    const write = (): void => {
      while (response.write('x'.repeat(65_536)));
      response.once('drain', write)
    }
    response.on('close', () => (closed = true))
    write()
  })
  await httpProbe(url)(NEVER)
  await expect.poll(() => closed).toBe(true)
})

test.each<[string, RequestListener]>([
  ['before the response', () => undefined],
  ['in the middle of the headers', (_, response) => response.socket?.write('HTTP/1.1 200 OK\r\n')],
])('an abort %s closes the connection', async (_, answer) => {
  let isRequested = false
  let closed = false
  const { url } = await serve((request, response) => {
    isRequested = true
    request.socket.on('close', () => (closed = true))
    answer(request, response)
  })
  const controller = new AbortController()
  const run = expect(httpProbe(url)(controller.signal)).rejects.toThrow('too long')
  await expect.poll(() => isRequested).toBe(true)
  controller.abort(new Error('too long'))
  await run
  await expect.poll(() => closed).toBe(true)
})

test.each<[unknown, object, string]>([
  [
    'ftp://host/',
    {},
    'The url is "ftp://host/": must be an http or https URL without user name and password',
  ],
  ['host:80', {}, 'The url is "host:80": must be an http or https URL without user name and password'],
  [
    'http://me:pw@host/',
    {},
    'The url is "http://me:***@host/": must be an http or https URL without user name and password',
  ],
  [
    'http://me@host/',
    {},
    'The url is "http://me@host/": must be an http or https URL without user name and password',
  ],
  [
    'http://:pw@host/',
    {},
    'The url is "http://:***@host/": must be an http or https URL without user name and password',
  ],
  [5, {}, 'The url is 5: must be an http or https URL without user name and password'],
  [
    'http://h',
    { expectedStatus: 200 },
    'there is no option "expectedStatus". The options are expectStatus, instanceId, method, headers, ca, servername',
  ],
  [
    'http://h',
    { expectStatus: 99 },
    'The option expectStatus is 99: must be one or more status codes from 200 to 599',
  ],
  [
    'http://h',
    { expectStatus: '200' },
    'The option expectStatus is "200": must be one or more status codes from 200 to 599',
  ],
  [
    'http://h',
    { expectStatus: [] },
    'The option expectStatus is an array: must be one or more status codes from 200 to 599',
  ],
  [
    'http://h',
    { servername: 'a' },
    'The scheme of the url is "http:": must be https: with the options ca and servername',
  ],
  ...['', 'a:443', '10.0.0.1', 5].map((servername): [string, object, string] => [
    'https://h',
    { servername },
    `The option servername is ${JSON.stringify(servername)}: must be a host name, without a port`,
  ]),
  ...['/etc/ca.pem', [], null].map((ca): [string, object, string] => [
    'https://h',
    { ca },
    'The option ca must be the content of one or more PEM files with certificates',
  ]),
  ['http://h', { method: 'POST' }, 'The option method is "POST": must be GET or HEAD'],
  [
    'http://h',
    { headers: { 'a b': 'c' } },
    'The option headers is an object: must be an object of valid header names and values',
  ],
  ['http://h', { headers: 5 }, 'The option headers is 5: must be an object of valid header names and values'],
  ['http://h', { instanceId: 'me' }, 'The option instanceId is "me": must be an object'],
  ['http://h', { instanceId: { id: 'me' } }, 'The option instanceId has an unknown field "id"'],
  [
    'http://h',
    { instanceId: { header: 'a b', value: 'c' } },
    'The option instanceId.header is "a b": must be a valid header name',
  ],
  ...['', ' a', 'a\nb', 'ü€', 5].map((value): [string, object, string] => [
    'http://h',
    { instanceId: { value } },
    `The option instanceId.value is ${JSON.stringify(value)}: must be a non-empty string that is valid as a header value, without spaces around it`,
  ]),
])('rejects %j with %j', (url, options, message) => {
  expect(() => httpProbe(url as string, options as HttpProbeOptions)).toThrow(
    expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT', message }),
  )
})

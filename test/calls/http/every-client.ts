// Calls a service in each way that undici offers, and prints the results.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import * as undici from 'undici'
// A library may bring its own, older copy.
import * as older from 'undici7'
import { createFetch, dispatcher } from '../../../src/calls/http/index.ts'
import { serveProxy } from '../../../src/calls/proxy/index.ts'
import { systemClock } from '../../../src/base/time/system.ts'
import { observer } from '../../cluster/scripted.ts'

const { registry } = await observer({ clock: systemClock })
let busyAnswers = 0
const server = createServer((request, response) => {
  if (request.url === '/busy-once') response.writeHead(busyAnswers++ === 0 ? 503 : 200).end('answer')
  else if (request.url !== '/hangs')
    void buffer(request).then((body) => response.setHeader('x-url', request.url ?? '').end(body))
})
server.on('upgrade', (_, socket) =>
  socket.end('HTTP/1.1 101 x\r\nConnection: Upgrade\r\nUpgrade: raw\r\n\r\nhello'),
)
await once(server.listen(0, '127.0.0.1'), 'listening')
for (const port of [1, (server.address() as AddressInfo).port])
  registry.register({ name: 'Web', version: '1.0.0', address: `127.0.0.1:${port}`, timeoutMs: 60_000 })

const services = dispatcher(registry, { balance: 'first' })
const url = 'http://Web.rollcall/x'
// Far more than the buffers hold, so that the reader must pause and resume.
const large = Buffer.alloc(5_000_000)
const init = { method: 'PUT', body: large, dispatcher: services } as const
const olderInit = { ...init, headers: { 'content-length': String(large.length) } } as never
const composed = services.compose(undici.interceptors.dump())
const pipelined = dispatcher(registry, { pool: { connections: 1, pipelining: 4 } })
const proxy = await serveProxy(registry, { port: 0, routes: [{ service: 'Web' }] })
const codeOf = (error: unknown): string => (error as { code: string }).code

const results = {
  request: (await (await undici.request(url, init)).body.arrayBuffer()).byteLength,
  stream: (await (await undici.request(url, { ...init, body: Readable.from([large]) })).body.arrayBuffer())
    .byteLength,
  'fetch of undici': (await (await undici.fetch(url, init)).arrayBuffer()).byteLength,
  'fetch of Node': (await (await fetch(url, init as never)).arrayBuffer()).byteLength,
  'request of undici 7': (await (await older.request(url, olderInit)).body.arrayBuffer()).byteLength,
  'fetch of undici 7': (await (await older.fetch(url, olderInit)).arrayBuffer()).byteLength,
  'upgrade of undici 7': await text(
    (await older.upgrade(url, { dispatcher: services as never, protocol: 'raw' })).socket,
  ),
  composed: (await composed.request({ origin: 'http://web.rollcall', path: '/y', method: 'GET' })).headers[
    'x-url'
  ],
  with: await undici.request(url, { dispatcher: services.with({ requirement: '2.0.0' }) }).catch(codeOf),
  retry: (
    await undici.request('http://web.rollcall/busy-once', {
      dispatcher: services.with({ retry: { limit: 3, afterMs: 0 } }),
    })
  ).statusCode,
  timeout: await undici
    .request('http://web.rollcall/hangs', {
      dispatcher: services.with({ timeoutMs: 50, deadlineMs: 60_000 }),
    })
    .catch(codeOf),
  upgrade: await text((await undici.upgrade(url, { dispatcher: services, protocol: 'raw' })).socket),
  pipelining: await Promise.all(
    ['/a', '/b', '/c'].map(
      async (path) =>
        (await pipelined.request({ origin: 'http://web.rollcall', path, method: 'GET', blocking: false }))
          .headers['x-url'],
    ),
  ),
  createFetch: await (await createFetch(registry)('service://Web', { method: 'PUT', body: 'b' })).text(),
  proxy: await (await fetch(proxy.url, { method: 'PUT', body: 'b' })).text(),
}
await proxy.close({ graceMs: 0 })
await services.close()
await services.destroy()
server.close()
await registry.close()
process.stdout.write(JSON.stringify(results))

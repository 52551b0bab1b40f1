// Calls a service in each way that undici offers, and prints the results. A test runs it with each version of undici.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import * as undici from 'undici'
import { dispatcher } from '../../src/fetch/index.ts'
import { observer } from '../cluster/scripted.ts'

const { registry } = await observer()
const server = createServer(
  (request, response) =>
    void buffer(request).then((body) => response.setHeader('x-url', request.url ?? '').end(body)),
)
await once(server.listen(0, '127.0.0.1'), 'listening')
for (const port of [1, (server.address() as AddressInfo).port])
  registry.register({ name: 'Web', version: '1.0.0', address: `127.0.0.1:${port}`, timeoutMs: 60_000 })

const services = dispatcher(registry, { balance: 'first' })
const url = 'http://Web.rollcall/x'
// Far more than the buffers hold, so that the reader must pause and resume.
const large = Buffer.alloc(5_000_000)
const init = { method: 'PUT', body: large, dispatcher: services } as const
const composed = services.compose(undici.interceptors.dump())

const results = {
  request: (await (await undici.request(url, init)).body.arrayBuffer()).byteLength,
  stream: (await (await undici.request(url, { ...init, body: Readable.from([large]) })).body.arrayBuffer())
    .byteLength,
  'fetch of undici': (await (await undici.fetch(url, init)).arrayBuffer()).byteLength,
  'fetch of Node': (await (await fetch(url, init as never)).arrayBuffer()).byteLength,
  composed: (await composed.request({ origin: 'http://web.rollcall', path: '/y', method: 'GET' })).headers[
    'x-url'
  ],
  with: await undici
    .request(url, { dispatcher: services.with({ requirement: '2.0.0' }) })
    .catch((error: unknown) => (error as { code: string }).code),
}
await services.close()
await services.destroy()
server.close()
await registry.close()
process.stdout.write(JSON.stringify(results))

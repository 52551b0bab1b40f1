// Calls an instance over one protocol, directly and through the proxy, and prints the results. A test runs it with each version
// of undici. Arguments: the protocol, and a folder with a certificate for web.internal.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import * as http from 'node:http'
import * as http2 from 'node:http2'
import * as https from 'node:https'
import { connect, type AddressInfo, type Server, type Socket } from 'node:net'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import * as undici from 'undici'
import { createFetch, dispatcher } from '../../../src/calls/http/index.ts'
import { serveProxy } from '../../../src/calls/proxy/index.ts'
import { systemClock } from '../../../src/base/time/system.ts'
import { observer } from '../../cluster/scripted.ts'

const [protocol, folder = ''] = process.argv.slice(2)
const tls = { key: readFileSync(join(folder, 'key.pem')), cert: readFileSync(join(folder, 'cert.pem')) }
const scheme = protocol === 'HTTP/1.1' ? 'http' : 'https'
const sockets = new Set<Socket>()
const used = new Set<unknown>()
let closesNext = false
let hasLeft = false

const isClosing = () => closesNext

function closeAll(): void {
  for (const socket of sockets) socket.destroy()
}

function answer(request: http.IncomingMessage, response: http.ServerResponse): void {
  const { url, headers, httpVersion } = request
  const connection = request instanceof http2.Http2ServerRequest ? request.stream.session : request.socket
  const isReused = used.has(connection)
  used.add(connection)
  if ((closesNext && isReused) || url === '/api/crashes') {
    closesNext = false
    // The settings of HTTP/2 leave first.
    setTimeout(closeAll, 20)
  } else if (url === '/api/leaves' && request instanceof http2.Http2ServerRequest && !hasLeft) {
    hasLeft = true
    // It names the stream before this one as its last.
    request.stream.session?.goaway(0, (request.stream.id ?? 0) - 2)
  } else if (url === '/api/gzip') {
    response.writeEarlyHints({ link: '</a.css>; rel=preload; as=style' })
    response.writeHead(200, { 'content-encoding': 'gzip', 'set-cookie': ['a=1', 'b=2'] })
    response.end(gzipSync(`HTTP/${httpVersion}`))
  } else if (url === '/api/old') response.writeHead(307, { location: `${origin}/api/who` }).end()
  else if (url === '/api/who') response.end(headers.authorization ?? 'nobody')
  else if (url === '/api/cached') response.writeHead(304, { 'content-length': '2' }).end()
  else if (url === '/api/refuses') response.writeHead(413).end('too much')
  else void buffer(request).then((body) => response.end(body))
}

const server: Server =
  protocol === 'HTTP/2'
    ? http2.createSecureServer({ ...tls, allowHTTP1: true }, answer as never)
    : protocol === 'TLS'
      ? https.createServer(tls, answer)
      : http.createServer(answer)
server.on('connection', (socket) => sockets.add(socket))
server.on('upgrade', (_, socket: Socket) =>
  socket.end('HTTP/1.1 101 x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhello'),
)
await once(server.listen(0, '127.0.0.1'), 'listening')
const origin = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`

const { registry } = await observer({ clock: systemClock, outlierErrors: 1, outlierBackoffMs: 60_000 })
registry.register({ name: 'Web', version: '1.0.0', address: `${origin}/api`, timeoutMs: 60_000 })
const pool = { allowH2: true, connect: { ca: tls.cert } }
const servername = 'web.internal'
const call = createFetch(registry, { pool, servername })
const services = dispatcher(registry, { pool, servername })
const routes = [{ path: '/web', stripPath: true, service: 'Web', servername }]
const proxy = await serveProxy(registry, { port: 0, pool, routes })
// Far more than the buffers hold.
const large = Buffer.alloc(3_000_000)

type Reply = Pick<Response, 'status' | 'text' | 'arrayBuffer'> & { headers: { getSetCookie(): string[] } }

async function resultsOf(send: (path: string, init?: RequestInit) => Promise<Reply>) {
  const zipped = await send('/gzip')
  const results = {
    gzip: [await zipped.text(), zipped.headers.getSetCookie()],
    redirect: await (await send('/old', { headers: { authorization: 'token' } })).text(),
    large: (await (await send('/echo', { method: 'POST', body: large })).arrayBuffer()).byteLength,
    notModified: (await send('/cached')).status,
    early: await (await send('/refuses', { method: 'POST', body: large })).text(),
  }
  let resent
  // Until one gets a connection that has served before.
  for (closesNext = true; isClosing();)
    resent = await (await send('/echo', { method: 'PUT', body: 'again' })).text()
  return { ...results, resent }
}

const throughProxy = (lines: string): Promise<string> => {
  const socket = connect(Number(new URL(proxy.url).port), '127.0.0.1')
  socket.write(`${lines}\nHost: x\n\n`.replaceAll('\n', '\r\n'))
  return text(socket)
}

const results = {
  createFetch: await resultsOf((path, init) => call(`service://Web${path}`, init)),
  'fetch of undici': await resultsOf((path, init) =>
    undici.fetch(`http://web.rollcall${path}`, { ...(init as object), dispatcher: services }),
  ),
  proxy: await resultsOf((path, init) => fetch(`${proxy.url}/web${path}`, init)),
  goAway: await call('service://Web/who').then(async (first) => {
    await first.text()
    return (await call('service://Web/leaves')).status
  }),
  location: (await undici.request('http://web.rollcall/old', { dispatcher: services })).headers['location'],
  webSocket: await throughProxy('GET /web HTTP/1.1\nConnection: Upgrade\nUpgrade: websocket'),
  oddHeaders: await throughProxy(
    'GET /web/who HTTP/1.1\nConnection: close\nHTTP2-Settings: a\nUser-Agent: a\nuser-agent: b',
  ),
  outliers: registry.diagnostics().services.outliers,
}
/** Whether a server counts as failed that closes each connection at its first request. */
async function isBlamed(method: string): Promise<boolean> {
  const before = registry.diagnostics().services.outliers
  registry.register({ name: method, version: '1.0.0', address: origin, timeoutMs: 60_000 })
  await call(`service://${method}/api/crashes`, { method }).catch(() => undefined)
  return registry.diagnostics().services.outliers > before
}

const crashes = [await isBlamed('GET'), await isBlamed('POST')]
await proxy.close({ graceMs: 0 })
await registry.close()
server.close()
closeAll()
process.stdout.write(JSON.stringify({ ...results, crashes }))

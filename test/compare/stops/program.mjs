// The process that a story stops. It reads commands from standard input, and prints one line for each thing that happens.
// It is written as the manual says, and leaves out the names that the release under test does not have.
import { once } from 'node:events'
import { writeSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { WebSocketServer } from 'ws'

const { story, folder, node, downloadBytes } = JSON.parse(process.argv[2])
const { createRegistry } = await import(`${folder}/dist/index.js`)
const { createClient, serve, startRegistry } = await import(`${folder}/dist/service/index.js`)
const { guardSocket } = await import(`${folder}/dist/presence/index.js`)

const say = (line) => writeSync(1, `${line}\n`)
const has = (work) => story.work.includes(work)
const uses = (way) => story.stops.some((stop) => stop.way === way)
const { settleMs, graceMs } = story
const commands = createInterface(process.stdin)
process.stdin.unref()
const command = (name) => new Promise((resolve) => commands.on('line', (line) => line === name && resolve()))
const mayFinish = command('finish')
const never = command('never sent')

let client
let job
let ownServer
let ownServerClosed
const closeOwnServer = () =>
  (ownServerClosed ??= ownServer && new Promise((resolve) => ownServer.close(resolve)))
const isHandlerOnly = story.stops.every(({ way }) => way === 'handler')
const ownWork = () => Promise.all([job, isHandlerOnly || closeOwnServer()])

const call = () =>
  client('/', { method: 'POST' }).then(
    (response) => response.text(),
    (error) => error.code,
  )

/** Work that lasts beyond the start of the stop, and then needs another service. */
async function work(name) {
  const busy = setInterval(() => {}, 1_000)
  say(`${name} accepted`)
  await mayFinish
  const result = await call()
  clearInterval(busy)
  return result
}

async function start(index) {
  const waitsInUntil = story.waitsIn === 'until'
  const after = async () => {
    say(`after begins ${index}`)
    if (!waitsInUntil) await ownWork()
    await sleep(story.afterMs)
    say(`after ends ${index}`)
  }
  const shutdown = { settleMs, graceMs, after, ...(waitsInUntil && { until: ownWork }) }
  if (story.entry === 'startRegistry')
    return startRegistry({ ...node, ...shutdown, env: false, console: false, logger: false })
  const registry = await createRegistry(node)
  void registry.shutdown({ signals: ['SIGTERM', 'SIGINT'], ...shutdown })
  return registry
}

const starting = Promise.all(Array.from({ length: story.registries }, (_, index) => start(index)))
const each = async (action) => Promise.all((await starting).map(action))
async function shutDown() {
  await each((registry) => registry.shutdown({ settleMs, graceMs }))
  say('shutdown resolved')
}

async function onSigterm() {
  await closeOwnServer()
  await shutDown()
  process.exit(0)
}
if (uses('handler')) process.on('SIGTERM', () => void onSigterm())
void command('shutdown').then(async () => {
  await shutDown()
  if (story.exitsAfterShutdown) process.exit(0)
})
void command('close').then(async () => {
  await each((registry) => registry.close())
  if (client !== undefined) say(`call after close: ${await call()}`)
  await shutDown()
  process.exit(0)
})
void command('crash').then(() => {
  process.once(
    'uncaughtException',
    () => void each((registry) => registry.close()).then(() => process.exit(1)),
  )
  setImmediate(() => JSON.parse('a bug'))
})
say('starting')

const registries = await starting
const [registry] = registries
say('started')

async function answer({ url }, response) {
  if (url === '/quick') response.end()
  else if (url === '/download') response.end(Buffer.alloc(downloadBytes))
  else if (url === '/stream') {
    response.write('begun, ')
    registry.stopping.addEventListener('abort', () => response.end('ended'))
  } else response.setHeader('Connection', 'close').end(await work(url.slice(1)))
}

async function listening() {
  const server = createServer((request, response) => void answer(request, response))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server
}

async function offer() {
  const server = await listening()
  new WebSocketServer({ server }).on('connection', (socket) =>
    guardSocket(socket, { until: registry.stopping }),
  )
  registry.on('service_changed', ({ instance }) => {
    if (instance.name === 'Subject' && instance.state === 'draining')
      say(`late service: ${registry.register({ name: 'Late', version: '1.0.0' }).instance.state}`)
  })
  await serve(registry, { name: 'Subject', version: '1.0.0', timeoutMs: 15_000 }, server).catch((error) => {
    server.close()
    throw error
  })
  return server.address()?.port
}

async function offerHandlers() {
  const { server } = await serve(
    registry,
    { name: 'Handlers', version: '1.0.0' },
    async ({ url }, response) => {
      const name = url.slice(1)
      if (name !== 'abandoned') response.end()
      if (name === 'endless') await never
      say(`${name}: ${await work(name)}`)
    },
  )
  return server.address()?.port
}

async function offerHttp2() {
  const server = createHttp2Server((_, response) => void work('http2').then((result) => response.end(result)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  registry.register({ name: 'Http2', version: '1.0.0', timeoutMs: 15_000 }, { server })
  return server.address().port
}

async function offerGrpc() {
  const { Server, ServerCredentials } = await import('@grpc/grpc-js')
  const server = new Server()
  server.register(
    '/Subject/Work',
    (_, done) => void work('grpc').then((result) => done(null, result)),
    (result) => Buffer.from(result),
    String,
    'unary',
  )
  const port = await promisify(server.bindAsync.bind(server))(
    '127.0.0.1:0',
    ServerCredentials.createInsecure(),
  )
  registry.register({ name: 'Grpc', version: '1.0.0', address: `127.0.0.1:${port}` }, { server })
  return port
}

async function startProxy() {
  const { serveProxy } = await import(`${folder}/dist/proxy/index.js`)
  await registry.waitFor('Backend')
  const { url } = await serveProxy(registry, {
    host: '127.0.0.1',
    port: 0,
    routes: [{ path: '/', service: 'Backend' }],
  })
  return Number(new URL(url).port)
}

try {
  const port = story.offers ? await offer() : undefined
  // After a signal, the client of one registry must also last for the work of the other.
  const isBySignal = story.stops.every(({ way }) => way === 'signal' || way === 'handler')
  const caller = isBySignal ? registries.at(-1) : registry
  await caller.waitFor('Backend')
  client = createClient(caller, { name: 'Backend', version: '1.0.0' })
  await call()
  if (has('own-server')) ownServer = await listening()
  const ports = {
    service: port,
    own: ownServer?.address().port,
    handlers: ['answered', 'abandoned', 'endless'].some(has) && (await offerHandlers()),
    http2: (has('http2') || has('half-open')) && (await offerHttp2()),
    grpc: has('grpc') && (await offerGrpc()),
    proxy: has('proxy') && (await startProxy()),
  }
  if (has('exit')) process.on('exit', () => say('exit listener'))
  if (has('job')) job = work('job').then((result) => say(`job: ${result}`))
  say(`ready ${JSON.stringify(ports)}`)
} catch (error) {
  // A stop during the set-up has closed the registry.
  if (error.code !== 'ROLLCALL_CLOSED') throw error
}

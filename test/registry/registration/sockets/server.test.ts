import { once } from 'node:events'
import { Agent, createServer, get, type IncomingMessage, type ServerResponse } from 'node:http'
import * as http2 from 'node:http2'
import * as https from 'node:https'
import * as net from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry, Monitor, type CreateRegistryOptions, type Registry } from '../../../../src/index.ts'
import { libp2pTransport } from '../../../../src/transports/libp2p/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'

const BILLING = { name: 'Billing', version: '1.0.0' }
/** Longer than any test may take, so a shutdown that waits for all of it fails. */
const QUICK = { settleMs: 0, graceMs: 3_600_000 }

async function start(options: CreateRegistryOptions = { cluster: CLUSTER }): Promise<Registry> {
  const registry = await createRegistry({ flush: 'eager', ...options })
  onTestFinished(() => registry.close())
  return registry
}

async function listen(server: net.Server, host?: string): Promise<number> {
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as net.AddressInfo).port
}

/** Sends a request, and resolves when the server has it. */
async function begin(server: net.Server, port: number, agent = new Agent({ keepAlive: true })) {
  const answer = once(get({ host: '127.0.0.1', port, agent }), 'response') as Promise<[IncomingMessage]>
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
  return { response, answer: answer.then(([message]) => message) }
}

test.each([
  ['http', () => createServer(), undefined, '127.0.0.1'],
  ['net', () => net.createServer(), '0.0.0.0', '127.0.0.1'],
  ['https', () => https.createServer(), '127.0.0.1', 'https://127.0.0.1'],
  ['http2', () => http2.createSecureServer(), '127.0.0.1', 'https://127.0.0.1'],
])('a %s server gives the address, and ends the registration', async (_, create, host, prefix) => {
  const [registry, server] = [await start(), create()]
  const port = await listen(server, host)
  const registration = registry.register(BILLING, { server })
  expect(registration.instance.address).toBe(`${prefix}:${port}`)
  await new Promise((resolve) => server.close(resolve))
  expect([registration.active, registry.services().length]).toEqual([false, 0])
})

test('an address of the service stays', async () => {
  const [registry, server] = [await start(), createServer()]
  await listen(server)
  const { instance } = registry.register({ ...BILLING, address: 'billing.example:80' }, { server })
  expect(instance.address).toBe('billing.example:80')
})

test('the first node of another machine decides between the networks of this one', async () => {
  // Only the descriptions of the nodes have these hosts. Their connection runs over loopback.
  const onHosts = async (hosts: string[], join: readonly string[]) => {
    const transport = await libp2pTransport({ cluster: CLUSTER, join })
    const real = transport.addresses.bind(transport)
    transport.addresses = () => hosts.map((host) => `/ip4/${host}/tcp/1`)
    return { registry: await start({ transport }), addresses: real() }
  }
  const { registry, addresses } = await onHosts(['127.17.0.1', '127.200.0.7'], [])
  const server = createServer()
  const port = await listen(server)
  expect(registry.register(BILLING, { server }).instance.address).toBe(`127.17.0.1:${port}`)
  const other = await onHosts(['127.17.0.1', '127.200.0.8'], addresses)
  await expect.poll(() => other.registry.services()[0]?.address).toBe(`127.200.0.7:${port}`)
})

test('a wrong server is refused, and nothing is left on it', async () => {
  const [registry, server] = [await start(), createServer()]
  expect(() => registry.register(BILLING, { server })).toThrow(/does not listen/)
  expect(() => registry.register(BILLING, { server: { server } as never })).toThrow(/app\.server in Fastify/)
  await listen(server)
  const before = server.listenerCount('close')
  expect(() => registry.register(BILLING, { server, monitor: new Monitor() })).toThrow(
    /together with monitor/,
  )
  expect(() => registry.register(BILLING, { server, health: { nope: 1 } as never })).toThrow(/nope/)
  expect([registry.services().length, server.listenerCount('close')]).toEqual([0, before])
})

test('shutdown tells busy clients to close, waits for their requests, and closes the server', async () => {
  const [registry, server] = [await start(), createServer()]
  const port = await listen(server)
  registry.register(BILLING, { server })
  const reasons: string[] = []
  registry.on('service_down', ({ reason }) => reasons.push(reason))
  const [waiting, streaming] = [await begin(server, port), await begin(server, port)]
  streaming.response.write('half, ')
  server.keepAliveTimeout = QUICK.graceMs

  const shutdown = registry.shutdown({ ...QUICK, settleMs: 500 })
  const late = await begin(server, port)
  await expect.poll(() => server.listening).toBe(false)
  expect(registry.closed).toBe(false)
  for (const { response } of [waiting, streaming, late]) response.end('paid')
  const answers = await Promise.all([waiting.answer, late.answer, streaming.answer])
  expect(answers.map(({ headers }) => headers.connection)).toEqual(['close', 'close', 'keep-alive'])
  expect(await Promise.all(answers.map(text))).toEqual(['paid', 'paid', 'half, paid'])
  await shutdown
  expect(reasons).toEqual(['drained'])
})

test('shutdown sends GOAWAY when the server stops accepting, and lets the streams of HTTP/2 end', async () => {
  const [registry, server] = [await start(), http2.createServer()]
  const port = await listen(server)
  registry.register(BILLING, { server })
  const session = http2.connect(`http://127.0.0.1:${port}`)
  const answer = text(session.request())
  const [stream] = (await once(server, 'stream')) as [http2.ServerHttp2Stream]
  const shutdown = registry.shutdown(QUICK)
  await once(session, 'goaway')
  expect([server.listening, registry.closed]).toEqual([false, false])
  stream.respond()
  stream.end('paid')
  expect(await answer).toBe('paid')
  await shutdown
})

test('connections that are left after graceMs are ended', async () => {
  const [registry, server] = [await start(), net.createServer()]
  const port = await listen(server)
  registry.register(BILLING, { server })
  const socket = net.connect(port, '127.0.0.1').resume()
  await once(server, 'connection')
  await Promise.all([registry.shutdown({ settleMs: 0, graceMs: 50 }), once(socket, 'close')])
  expect(server.listening).toBe(false)
})

test('a service without a server still gets all of graceMs', async () => {
  const [registry, server] = [await start(), createServer()]
  await listen(server)
  registry.register(BILLING, { server })
  const other = registry.register({ name: 'Other', version: '1.0.0' })
  void registry.shutdown(QUICK)
  await once(server, 'close')
  await new Promise(setImmediate)
  expect(other.active).toBe(true)
})

test('close leaves the server running, and without listeners', async () => {
  const [registry, server] = [await start(), createServer()]
  await listen(server)
  const counts = () => ['request', 'connection', 'close'].map((event) => server.listenerCount(event))
  const before = counts()
  registry.register(BILLING, { server })
  await registry.close()
  expect([server.listening, ...counts()]).toEqual([true, ...before])
})

test.each(['waits for a signal', 'drains', 'has not begun'])(
  'if other code closes the registry while shutdown %s, after waits for the open request, and the server stays open',
  async (phase) => {
    const [registry, server] = [await start(), createServer()]
    const port = await listen(server)
    registry.register(BILLING, { server })
    const { response, answer } = await begin(server, port, new Agent())
    let wasAnswered: boolean | undefined
    const options = { ...QUICK, settleMs: 60_000, after: () => (wasAnswered = response.writableEnded) }
    const signals = phase === 'drains' ? undefined : (['SIGUSR2'] as const)
    if (phase === 'has not begun') await registry.close()
    const stopped = registry.shutdown({ ...options, signals })
    const closed = registry.close()
    // A further request gives the shutdown the turns that it needs.
    const further = await begin(server, port, new Agent())
    further.response.end()
    await text(await further.answer)
    response.end('paid')
    await Promise.all([stopped, closed])
    expect([wasAnswered, await text(await answer), server.listening]).toEqual([true, 'paid', true])
  },
)

test.each([
  ['ends', 3_600_000],
  ['outlasts graceMs', 50],
])('after a close by other code, after runs when a stream of HTTP/2 %s', async (end, graceMs) => {
  const [registry, server] = [await start(), http2.createServer()]
  const session = http2.connect(`http://127.0.0.1:${await listen(server, '127.0.0.1')}`)
  onTestFinished(() => session.destroy())
  registry.register(BILLING, { server })
  session.request().resume()
  const [stream] = (await once(server, 'stream')) as [http2.ServerHttp2Stream]
  let wasClosed: boolean | undefined
  const stopped = registry.shutdown({
    signals: ['SIGUSR2'],
    graceMs,
    after: () => (wasClosed = stream.closed),
  })
  const closed = registry.close()
  await once(registry.tracker, 'close')
  await new Promise((resolve) => session.ping(resolve))
  if (end === 'ends') stream.respond({}, { endStream: true })
  await Promise.all([stopped, closed])
  expect(wasClosed).toBe(end === 'ends')
})

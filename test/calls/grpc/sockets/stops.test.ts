import { hasSubscribers } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { connect, createServer } from 'node:http2'
import { promisify } from 'node:util'
import {
  Client,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  status,
  type sendUnaryData,
} from '@grpc/grpc-js'
import { expect, onTestFinished, test } from 'vitest'
import { CHANNEL_OPTIONS, registerResolver } from '../../../../src/calls/grpc/index.ts'
import { createRegistry } from '../../../../src/index.ts'
import { grpcParticipant } from '../../../../src/registry/registration/grpc-server.ts'
import { serve } from '../../../../src/service/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { keptLog } from '../../../support/kept-log.ts'
import { ECHO, listen } from '../echo.ts'

const SERVICE = { name: 'Echo', version: '2.0.0' }
/** Longer than any test may take, so a shutdown that waits for all of it fails. */
const LONG_MS = 3_600_000

async function start(join: readonly string[] = []) {
  const { logger, warnings } = keptLog()
  const registry = await createRegistry({ cluster: CLUSTER, flush: 'eager', logger, join })
  onTestFinished(() => registry.close())
  return { registry, warnings }
}

/** A caller, whose calls wait for an instance. They resolve with the answer or the status. */
async function startCaller() {
  const { registry } = await start()
  registerResolver(registry)
  const client = new Client('rollcall:///Echo', credentials.createInsecure(), CHANNEL_OPTIONS)
  onTestFinished(() => client.close())
  const { path, requestSerialize, responseDeserialize } = ECHO.who
  const metadata = new Metadata({ waitForReady: true })
  const call = () =>
    new Promise((resolve) =>
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, 'who', metadata, (error, name) =>
        resolve(error?.code ?? name),
      ),
    )
  async function offer(who: Parameters<typeof listen>[0]) {
    const [started, { server, address }] = [await start(registry.addresses), await listen(who)]
    onTestFinished(() => server.forceShutdown())
    await serve(started.registry, { ...SERVICE, address, timeoutMs: LONG_MS }, server)
    return started
  }
  return { call, offer }
}

test.each([
  [LONG_MS, 'paid', []],
  [100, status.CANCELLED, [expect.stringContaining('cuts 1 gRPC server, with any open calls')]],
])('a stop with graceMs %i ends a running call with %s', async (graceMs, result, lines) => {
  const { call, offer } = await startCaller()
  const accepted = Promise.withResolvers<sendUnaryData<string>>()
  const { registry, warnings } = await offer((_, answer) => accepted.resolve(answer))
  const [calling, answer] = [call(), await accepted.promise]
  const until = () => graceMs === LONG_MS && setImmediate(answer, null, 'paid')
  await registry.shutdown({ settleMs: 0, graceMs, until })
  expect([await calling, warnings]).toEqual([result, lines])
})

test('a unary call extends a stop with the default graceMs', async () => {
  const { call, offer } = await startCaller()
  const accepted = Promise.withResolvers<sendUnaryData<string>>()
  const { registry, warnings } = await offer((_, answer) => accepted.resolve(answer))
  const [calling, answer] = [call(), await accepted.promise]
  // This timer is set after that of the stop, and so fires after it.
  const until = () => void setTimeout(answer, 7_500, null, 'paid')
  await registry.shutdown({ settleMs: 0, until })
  expect([await calling, warnings]).toEqual(['paid', []])
})

test('only an unanswered call whose request has ended is awaited, and only at a server that stops', async () => {
  const [server, ended] = [new Server(), new AbortController()]
  onTestFinished(() => server.forceShutdown())
  const participant = grpcParticipant(server, (path) => (path === '/unary' ? 60_000 : LONG_MS), ended.signal)
  const accepted = new Set<string>()
  const { requestSerialize: encode, responseDeserialize: decode } = ECHO.who
  server.register('/unary', () => accepted.add('unary'), encode, decode, 'unary')
  server.register('/upload', () => accepted.add('upload'), encode, decode, 'clientStream')
  const port = await promisify(server.bindAsync.bind(server))(
    '127.0.0.1:0',
    ServerCredentials.createInsecure(),
  )
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
  })
  onTestFinished(() => client.close())
  client.makeUnaryRequest('/unary', encode, decode, 'a', () => undefined)
  client.makeClientStreamRequest('/upload', encode, decode, () => undefined).write('a')
  await expect.poll(() => accepted.size).toBe(2)
  expect(participant.awaitedMs!()).toBe(0)
  void participant.finish()
  expect(Math.ceil(participant.awaitedMs!() / 60_000)).toBe(1)
  ended.abort()
})

test('calls with waitForReady ride out a restart of the only instance', async () => {
  const { call, offer } = await startCaller()
  const { registry } = await offer((_, answer) => answer(null, 'old'))
  const answers = new Set([await call()])
  const callers = Array.from({ length: 8 }, async () => {
    while (!answers.has('new')) answers.add(await call())
  })
  await registry.shutdown({ graceMs: LONG_MS })
  await offer((_, answer) => answer(null, 'new'))
  await Promise.all(callers)
  expect([...answers]).toEqual(['old', 'new'])
})

test('a server of grpc-js needs an address', async () => {
  const { registry } = await start()
  expect(() => registry.register(SERVICE, { server: new Server() })).toThrow(/give the service an address/)
  await expect(serve(registry, SERVICE, new Server())).rejects.toThrow(/give the service an address/)
  expect(registry.registrations()).toEqual([])
})

test('a server that is given to serve during a shutdown is shut down too', async () => {
  const { registry } = await start()
  const { server, address } = await listen(() => undefined)
  void registry.shutdown()
  expect((await serve(registry, { ...SERVICE, address }, server)).ready).toBe(false)
  expect(() => server.bindAsync(address, undefined as never, () => undefined)).toThrow(/after shutdown/)
})

test('other requests over HTTP/2 are left alone, and nothing follows the streams after the last registry', async () => {
  const ends = [new AbortController(), new AbortController()]
  for (const { signal } of ends) grpcParticipant(new Server(), () => 1, signal)
  const server = createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const session = connect(`http://127.0.0.1:${server.address().port}`)
  onTestFinished(() => void (session.destroy(), server.close()))
  expect(await once(session.request().resume(), 'response')).toContainEqual(
    expect.objectContaining({ ':status': 200 }),
  )
  const followed = ends.map((end) => (end.abort(), hasSubscribers('http2.server.stream.start')))
  expect(followed).toEqual([true, false])
})

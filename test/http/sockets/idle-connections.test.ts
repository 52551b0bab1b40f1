import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { BURST } from '../../../src/http/idle-connections.ts'
import { serveHttp } from '../../../src/http/server.ts'
import { createSingleRegistry } from '../streams-fixture.ts'

const CONNECTIONS = 2 * BURST + 20
const REQUEST = 'GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n'

const ask = (socket: Socket): Promise<unknown> => {
  socket.write(REQUEST)
  return once(socket, 'data')
}

/** Opens keep-alive connections to a server, which answers one request on each. Counts what the server reads after that. */
async function openIdle() {
  const registry = await createSingleRegistry()
  const { port } = await serveHttp(registry, { port: 0, requestsPerSecond: 100_000 })
  const clients: Socket[] = []
  const served = new Set<Socket>()
  const counts = { requests: 0, ends: 0, pauses: 0 }
  const onRequest = (message: unknown): void => {
    const { socket, server } = message as { socket: Socket; server: { keepAliveTimeout: number } }
    // A busy machine may need longer than the default.
    server.keepAliveTimeout = 0
    served.add(socket)
    counts.requests++
  }
  subscribe('http.server.request.start', onRequest)
  onTestFinished(async () => {
    unsubscribe('http.server.request.start', onRequest)
    for (const client of clients) client.destroy()
    await registry.close()
  })
  while (clients.length < CONNECTIONS) {
    clients.push(connect(port, '127.0.0.1').on('error', () => undefined))
    await ask(clients.at(-1)!)
  }
  counts.requests = 0
  for (const socket of served) {
    socket.on('pause', () => counts.pauses++)
    for (const end of ['end', 'error']) socket.on(end, () => counts.ends++)
  }
  return { clients, served, counts }
}

/** Waits until a count has risen by `CONNECTIONS`. Returns its largest rise in one turn of the event loop. */
async function mostInOneTurn(count: () => number): Promise<number> {
  let most = 0
  for (let before = count(), last = before + CONNECTIONS; before < last; before = count()) {
    await setImmediate()
    most = Math.max(most, count() - before)
  }
  return most
}

test('requests that all idle connections send at once are read in steps, and each is answered', async () => {
  const { clients, counts } = await openIdle()
  for (let round = 0; round < 2; round++) {
    const answers = Promise.all(clients.map(ask))
    expect(await mostInOneTurn(() => counts.requests)).toBeLessThanOrEqual(BURST)
    await answers
  }
})

test.each(['destroy', 'resetAndDestroy'] as const)(
  'idle connections that all end by %s are closed in steps',
  async (end) => {
    const { clients, counts } = await openIdle()
    for (const client of clients) client[end]()
    expect(await mostInOneTurn(() => counts.ends)).toBeLessThanOrEqual(BURST)
  },
)

test('without a burst, no connection is paused', async () => {
  const { clients, counts } = await openIdle()
  for (const client of clients) await ask(client)
  expect(counts.pauses).toBe(0)
})

test('more requests add no listeners to a connection', async () => {
  const { clients, served } = await openIdle()
  const [socket] = served
  const before = socket!.listenerCount('close')
  for (let count = 0; count < 5; count++) await ask(clients[0]!)
  expect(socket!.listenerCount('close')).toBe(before)
})

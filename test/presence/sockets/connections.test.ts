import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { connect, createServer as createTcpServer, type AddressInfo } from 'node:net'
import { Server } from 'socket.io'
import { Manager } from 'socket.io-client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { createTracker, Monitor } from '../../../src/index.ts'
import { createPresence, guardSocket, type Presence } from '../../../src/presence/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

/** More than the buffers of the kernel take. */
const LARGE = 'x'.repeat(16 * 1024 * 1024)

async function serve() {
  const tracker = await createTracker({ cluster: CLUSTER })
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close().closeAllConnections()
    return tracker.close()
  })
  const { port } = server.address() as AddressInfo
  return { presence: createPresence(tracker), server, port, url: `http://127.0.0.1:${port}` }
}

async function webSockets(autoPong = true) {
  const { presence, server, url } = await serve()
  const client = new WebSocket(url, { autoPong })
  const opened = once(client, 'open')
  const [socket] = (await once(new WebSocketServer({ server }), 'connection')) as [WebSocket]
  await opened
  onTestFinished(() => client.terminate())
  presence.track(socket, 'room', 'ada')
  return { presence, client, socket }
}

async function callsAfter(presence: Presence, connection: object, end: () => void): Promise<number> {
  const listener = vi.fn()
  for (const until of [connection, Monitor.of(connection)]) presence.subscribe('room', listener, { until })
  end()
  await new Promise((resolve) => void presence.subscribe('room', resolve))
  return listener.mock.calls.length
}

test.each(['response', 'socket'])(
  'a %s that was ended while its client does not read gets no message',
  async (kind) => {
    const { presence, server, port } = await serve()
    const client = connect(port, '127.0.0.1').pause()
    onTestFinished(() => void client.destroy())
    client.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
    const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
    const stream = kind === 'response' ? response : response.socket!
    expect(await callsAfter(presence, stream, () => stream.end(LARGE))).toBe(0)
  },
)

test('a closing WebSocket gets no message, and its user leaves', async () => {
  const { presence, client, socket } = await webSockets()
  client.pause()
  expect(await callsAfter(presence, socket, () => socket.close())).toBe(0)
  expect(presence.topics()).toEqual([])
})

test('Socket.IO: a refused socket leaves, and one that connects again can be tracked again', async () => {
  const { presence, server, url } = await serve()
  let wasTracked = false
  new Server(server).of('/staff').use((socket, next) => {
    wasTracked = presence.track(socket, 'staff', 'ada')
    next(new Error('refused'))
  })
  const manager = new Manager(url, { reconnectionDelay: 10, transports: ['websocket'] })
  const client = manager.socket('/')
  onTestFinished(() => void client.disconnect())
  presence.track(client, 'room', 'bot')
  presence.track(manager.socket('/staff'), 'staff', 'bot')
  await expect.poll(() => [wasTracked, presence.topics()]).toEqual([true, ['room']])
  manager.engine.close()
  await new Promise<void>((resolve) => void client.once('connect', resolve))
  expect([presence.topics(), presence.track(client, 'room', 'bot')]).toEqual([[], true])
})

test('guardSocket ends a socket that answers no ping, and keeps one that does', async () => {
  const [silent, alive] = [await webSockets(false), await webSockets()]
  for (const { socket } of [silent, alive]) guardSocket(socket, { pingPeriodMs: 300 })
  for (let pings = 0; pings < 3; pings++) await once(alive.client, 'ping')
  await expect.poll(() => [silent.presence.topics(), alive.presence.topics()]).toEqual([[], ['room']])
})

test('guardSocket ends a socket that reads too slowly, but not for one large message', async () => {
  const { client, socket } = await webSockets()
  client.pause()
  const send = guardSocket(socket)
  send({ json: LARGE })
  expect(socket.readyState).toBe(WebSocket.OPEN)
  send({ json: '{}' })
  expect(socket.readyState).toBe(WebSocket.CLOSING)
})

test.each([
  ['one long message', 1],
  ['many short ones', 400],
])('guardSocket keeps a client that loads %s slowly, until it stops reading', async (_, count) => {
  const { server, port } = await serve()
  const link = { bytesPerStep: 16_000 }
  const proxy = createTcpServer((near) => {
    const far = connect(port, '127.0.0.1').on('readable', () => undefined)
    near.pipe(far)
    const pass = () =>
      near.write((far.read(Math.min(link.bytesPerStep, far.readableLength)) as Buffer | null) ?? '')
    const timer = setInterval(pass, 40)
    for (const end of [near, far]) end.on('error', () => undefined)
    onTestFinished(() => {
      clearInterval(timer)
      for (const end of [near, far]) end.destroy()
      proxy.close()
    })
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const client = new WebSocket(`ws://127.0.0.1:${(proxy.address() as AddressInfo).port}`)
  const texts: string[] = []
  client.on('message', (data: Buffer, isBinary) => texts.push(isBinary ? '' : data.toString()))
  const [socket] = (await once(new WebSocketServer({ server }), 'connection')) as [WebSocket]
  // The load takes four periods.
  const [send, json] = [guardSocket(socket, { pingPeriodMs: 1_000 }), 'ä€'.repeat(320_000 / count)]
  for (let sent = 0; sent < count; sent++) send({ json })
  await expect.poll(() => texts.filter((text) => text === json).length).toBe(count)
  expect(socket.readyState).toBe(WebSocket.OPEN)
  await once(socket, 'pong')
  link.bytesPerStep = 0
  await once(socket, 'close')
})

test.each(['the socket', 'a subclass', 'its class'])(
  'a wrapper of send on %s gets a long message as one text',
  async (place) => {
    const { client, socket } = await webSockets()
    const guarded = guardSocket(socket, { heartbeat: false })
    const send = Reflect.get(WebSocket.prototype, 'send')
    const texts: unknown[] = []
    if (place === 'a subclass') Object.setPrototypeOf(socket, class extends WebSocket {}.prototype)
    const target = place === 'the socket' ? socket : (Object.getPrototypeOf(socket) as WebSocket)
    target.send = function (text: string) {
      texts.push(text)
      send.call(this, text, {})
    }
    onTestFinished(() => void (WebSocket.prototype.send = send))
    const json = 'ä'.repeat(100_000)
    guarded({ json })
    const [data, isBinary] = (await once(client, 'message')) as [Buffer, boolean]
    expect([texts.length, texts[0] === json, String(data) === json, isBinary]).toEqual([1, true, true, false])
  },
)

test('guardSocket sends heartbeats unless they are turned off', async () => {
  const [plain, quiet] = [await webSockets(), await webSockets()]
  const [first, second] = [plain, quiet].map(({ client }) => {
    const messages: unknown[] = []
    client.on('message', (data: Buffer) => messages.push(JSON.parse(data.toString())))
    return messages
  })
  guardSocket(plain.socket, { pingPeriodMs: 300 })
  guardSocket(quiet.socket, { pingPeriodMs: 300, heartbeat: false })
  await expect.poll(() => first.length).toBeGreaterThan(2)
  expect([first[0], second]).toEqual([
    { topic: 'rollcall/socket', event: 'heartbeat', payload: { periodMs: 300 } },
    [],
  ])
  expect(() => guardSocket(plain.socket, { heartbeat: 1 as never })).toThrow(/heartbeat/)
})

test('guardSocket ends a socket with an error', async () => {
  const { presence, client, socket } = await webSockets()
  guardSocket(socket)
  client.send('a client must mask its frames', { mask: false })
  await expect.poll(() => presence.topics()).toEqual([])
})

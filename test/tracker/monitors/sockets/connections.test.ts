import { once } from 'node:events'
import { createServer, get, type Server, type ServerResponse } from 'node:http'
import * as http2 from 'node:http2'
import { connect, type AddressInfo, type Server as NetServer } from 'node:net'
import { Server as IoServer, type Socket as IoSocket } from 'socket.io'
import { io } from 'socket.io-client'
import { WebSocket as StandardWebSocket } from 'undici'
import { describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { Monitor } from '../../../../src/tracker/monitors/monitor.ts'

const closeOf = (monitor: Monitor): Promise<unknown> => new Promise((resolve) => monitor.onClose(resolve))

async function listen(server: NetServer): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** Expects an open monitor that closes after `end`. From then on, a new monitor is closed from the start. */
async function expectFollowed(source: object, end: () => unknown, reason = 'close'): Promise<void> {
  const monitor = Monitor.of(source)
  expect(monitor.closed).toBe(false)
  await end()
  expect(await closeOf(monitor)).toBe(reason)
  expect(Monitor.of(source)).toMatchObject({ closed: true, reason })
}

describe('WebSocket', () => {
  async function serve() {
    const server = createServer()
    const connection = once(new WebSocketServer({ server }), 'connection') as Promise<[WebSocket]>
    return { url: `ws://127.0.0.1:${await listen(server)}`, connection }
  }

  test.each(['close', 'terminate'] as const)('of ws, after the client calls %s', async (method) => {
    const { url, connection } = await serve()
    const client = new WebSocket(url)
    const [[socket]] = await Promise.all([connection, once(client, 'open')])
    await expectFollowed(socket, () => client[method]())
  })

  test('a standard one, from the time when it connects', async () => {
    const { url, connection } = await serve()
    await expectFollowed(new StandardWebSocket(url), async () => (await connection)[0].close())
  })

  test('a standard one whose handshake fails', async () => {
    const port = await listen(createServer((_, response) => response.writeHead(403).end()))
    await expectFollowed(new StandardWebSocket(`ws://127.0.0.1:${port}`), () => undefined)
  })
})

describe('Socket.IO', () => {
  async function serve() {
    const server = createServer()
    const sockets = new IoServer(server)
    const url = `http://127.0.0.1:${await listen(server)}`
    const client = io(url, { transports: ['websocket'], reconnection: false })
    onTestFinished(() => void client.disconnect())
    const connection = new Promise<IoSocket>((resolve) => sockets.on('connection', resolve))
    return { sockets, client, connection }
  }

  test('the socket of a server, which events of the client do not end', async () => {
    const { client, connection } = await serve()
    const socket = await connection
    const monitor = Monitor.of(socket)
    client.emit('close').emit('exit').emit('last')
    await new Promise((resolve) => socket.on('last', resolve))
    expect(monitor.closed).toBe(false)
    await expectFollowed(socket, () => client.disconnect(), 'disconnect')
  })

  test('a socket that leaves its namespace while the connection stays', async () => {
    const socket = await (await serve()).connection
    const monitor = Monitor.of(socket)
    socket.disconnect()
    expect([monitor.closed, Monitor.of(socket).closed, socket.conn.readyState]).toEqual([true, true, 'open'])
  })

  test('the socket of a client', async () => {
    const { client, connection } = await serve()
    await expectFollowed(client, async () => (await connection).disconnect(), 'disconnect')
  })

  test.each(['accepts', 'refuses'])('a socket in a middleware that %s it', async (verdict) => {
    const { sockets, connection } = await serve()
    const [socket, next] = await new Promise<[IoSocket, (error?: Error) => void]>((resolve) => {
      sockets.use((...given) => resolve(given))
    })
    const end = async (): Promise<void> => {
      next(verdict === 'refuses' ? new Error('unknown user') : undefined)
      if (verdict === 'accepts') (await connection).disconnect()
    }
    await expectFollowed(socket, end, 'disconnect')
  })
})

describe('a response', () => {
  const responseOf = async (server: Server): Promise<ServerResponse> =>
    ((await once(server, 'request')) as [unknown, ServerResponse])[1]

  test.each(['the server ends', 'the client leaves'])('when %s', async (how) => {
    const server = createServer()
    const request = get({ host: '127.0.0.1', port: await listen(server), agent: false })
    request.on('error', () => undefined).on('response', (answer) => answer.resume())
    const response = await responseOf(server)
    await expectFollowed(response, () => (how === 'the server ends' ? response.end() : request.destroy()))
  })

  test('that waits behind another one on its connection', async () => {
    const responses: ServerResponse[] = []
    const server = createServer((_, response) => responses.push(response))
    const socket = connect(await listen(server), '127.0.0.1')
    socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(2))
    await expect.poll(() => responses.length).toBe(2)
    await expectFollowed(responses[1] ?? {}, () => socket.destroy())
  })

  test('of HTTP/2', async () => {
    const server = http2.createServer()
    const session = http2.connect(`http://127.0.0.1:${await listen(server)}`)
    session.request().on('error', () => undefined)
    const [, response] = (await once(server, 'request')) as [unknown, http2.Http2ServerResponse]
    await expectFollowed(response, () => session.destroy())
  })
})

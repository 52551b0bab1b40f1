import { once } from 'node:events'
import { createServer, type Server as HttpServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Server, ServerOptions } from 'socket.io'
import type { WebSocket } from 'ws'
import type { Message } from './message.ts'

// The sockets of a server, and their clients.

/** How the clients reach a server. */
export interface Door {
  readonly url: string
  readonly isSocketIo: boolean
}

async function urlOf(http: HttpServer): Promise<string> {
  await once(http.listen(0, '127.0.0.1'), 'listening')
  return `ws://127.0.0.1:${(http.address() as AddressInfo).port}`
}

/** Each socket joins all these rooms. */
export async function serveSocketIo(
  adapter: ServerOptions['adapter'],
  rooms: readonly string[],
): Promise<{ readonly server: Server; readonly door: Door }> {
  const { Server } = await import('socket.io')
  const http = createServer()
  const server = new Server(http, { adapter }).on('connection', (socket) => void socket.join([...rooms]))
  return { server, door: { url: await urlOf(http), isSocketIo: true } }
}

export async function serveWebSockets(onSocket: (socket: WebSocket) => void): Promise<Door> {
  const { WebSocketServer } = await import('ws')
  const server = createServer()
  new WebSocketServer({ server }).on('connection', onSocket)
  return { url: await urlOf(server), isSocketIo: false }
}

/** A plain WebSocket gets `{ payload }` as JSON. Without `take`, the client only reads. */
export async function connectClient(
  { url, isSocketIo }: Door,
  take?: (message: Message) => void,
): Promise<void> {
  if (isSocketIo) {
    const { io } = await import('socket.io-client')
    const client = io(url, { transports: ['websocket'], forceNew: true })
    if (take !== undefined) client.on('message', take)
    await new Promise<void>((resolve) => client.once('connect', resolve))
    return
  }
  const { WebSocket } = await import('ws')
  const client = new WebSocket(url)
  client.on('message', (text: Buffer) => take?.((JSON.parse(String(text)) as { payload: Message }).payload))
  await once(client, 'open')
}

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createTracker } from 'rollcall'
import { createPresence } from 'rollcall/presence'
import { WebSocketServer, type WebSocket } from 'ws'

// One server of the chat. main.ts starts three of them.

const ROOM = 'room:lobby'
const PING_PERIOD_MS = 15_000

const [name = 'chat', port = '0', ...join] = process.argv.slice(2)
const tracker = await createTracker({ name, join, flush: 'eager' })
const presence = createPresence(tracker, { graceMs: 3_000 })
presence.on('online', ({ key }) => console.log(`${name}: ${key} is online`))
presence.on('offline', ({ key }) => console.log(`${name}: ${key} is offline`))

const page = readFileSync(new URL('./index.html', import.meta.url))
const client = readFileSync(new URL(import.meta.resolve('phoenix')))
const server = createServer(({ url }, response) => {
  if (url === '/phoenix.js') response.setHeader('content-type', 'text/javascript').end(client)
  else response.setHeader('content-type', 'text/html; charset=utf-8').end(page)
})

const sockets = new WebSocketServer({ server, maxPayload: 100 })
sockets.on('connection', (socket, { url = '' }) => {
  socket.on('error', () => socket.terminate())
  // A real server takes the user from the session.
  const user = new URLSearchParams(url.split('?')[1]).get('user') ?? ''
  orClose(socket, () => {
    presence.track(socket, ROOM, user, { server: name, status: 'here' })
    presence.subscribe(ROOM, ({ json }) => socket.send(json), { until: socket })
  })
  socket.on('message', (data: Buffer) => {
    const status = data.toString() === 'away' ? 'away' : 'here'
    orClose(socket, () => presence.update(socket, ROOM, user, (meta) => ({ ...meta, status })))
  })
  closeWhenSilent(socket)
})

await once(server.listen(Number(port), '127.0.0.1'), 'listening')
console.log(`${name}: http://127.0.0.1:${(server.address() as AddressInfo).port} (pid ${process.pid})`)
process.send?.(tracker.addresses)

// `disconnect` comes when main.ts has ended.
await Promise.race(['SIGINT', 'SIGTERM', 'disconnect'].map((event) => once(process, event)))
server.close().closeAllConnections()
for (const socket of sockets.clients) socket.terminate()
await tracker.close()
if (process.connected) process.disconnect()

/** An invalid name or a limit of the node must end only one connection, and not the server. */
function orClose(socket: WebSocket, work: () => void): void {
  try {
    work()
  } catch (error) {
    console.log(`${name}: ${String(error)}`)
    socket.close(1008)
  }
}

/** A phone that loses its network closes no connection. Without pings, its user would stay online. */
function closeWhenSilent(socket: WebSocket): void {
  let hasAnswered = true
  const timer = setInterval(() => {
    if (hasAnswered) socket.ping()
    else socket.terminate()
    hasAnswered = false
  }, PING_PERIOD_MS)
  socket.on('pong', () => (hasAnswered = true)).on('close', () => clearInterval(timer))
}

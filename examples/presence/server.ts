import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import { createTracker } from 'rollcall'
import { createPresence, guardSocket } from 'rollcall/presence'
import { WebSocketServer, type WebSocket } from 'ws'

// One server of the chat. main.ts starts three of them.

const ROOM = 'room:lobby'
/** Has all users, whatever their room. A page follows only its friends there. */
const USERS = 'users'

const [name = 'chat', port = '0', ...join] = process.argv.slice(2)
const tracker = await createTracker({ name, join, flush: 'eager' })
const presence = createPresence(tracker)
presence.on('online', ({ topic, key }) => {
  if (topic === ROOM) console.log(`${name}: ${key} is online`)
})
presence.on('offline', ({ topic, key }) => {
  if (topic === ROOM) console.log(`${name}: ${key} is offline`)
})

const page = readFileSync(new URL('./index.html', import.meta.url))
// A real site leaves this to its bundler.
const { outputFiles } = buildSync({
  stdin: {
    contents: "export * from 'rollcall/presence/browser'",
    resolveDir: fileURLToPath(new URL('.', import.meta.url)),
  },
  bundle: true,
  format: 'esm',
  write: false,
})
const server = createServer(({ url }, response) => {
  if (url === '/presence.js') response.setHeader('content-type', 'text/javascript').end(outputFiles[0]?.text)
  else response.setHeader('content-type', 'text/html; charset=utf-8').end(page)
})

const sockets = new WebSocketServer({ server, maxPayload: 2_000 })
sockets.on('connection', (socket, { url = '' }) => {
  const send = guardSocket(socket, { pingPeriodMs: 5_000 })
  // A real server takes the user from the session, and the friends from its database.
  const query = new URLSearchParams(url.split('?')[1])
  const user = query.get('user')?.trim() ?? ''
  const setStatus = (isAway: boolean): void => {
    for (const topic of [ROOM, USERS])
      presence.set(socket, topic, user, { server: name, status: isAway ? 'away' : 'here' })
  }
  orClose(socket, () => {
    setStatus(query.get('away') === 'true')
    const options = { grace: true }
    presence.subscribe(ROOM, send, options)
    presence.subscribeCount(ROOM, send, options)
    const { setKeys } = presence.subscribe(USERS, send, { ...options, keys: [] })
    socket.on('message', (data: Buffer) =>
      orClose(socket, () => {
        const { away, friends } = JSON.parse(data.toString()) as { away: boolean; friends: string[] }
        setStatus(away)
        setKeys(friends)
      }),
    )
  })
})

await once(server.listen(Number(port), '127.0.0.1'), 'listening')
console.log(`${name}: http://127.0.0.1:${(server.address() as AddressInfo).port} (pid ${process.pid})`)
process.send?.(tracker.addresses)

// `disconnect` comes when main.ts has ended.
await Promise.race(['SIGINT', 'SIGTERM', 'disconnect'].map((event) => once(process, event)))
server.close().closeAllConnections()
for (const socket of sockets.clients) socket.terminate()
await tracker.close()
if (process.connected) process.disconnect?.()

/** An invalid name or a limit of the node must end only one connection, and not the server. */
function orClose(socket: WebSocket, work: () => void): void {
  try {
    work()
  } catch (error) {
    console.log(`${name}: ${String(error)}`)
    socket.close(1008)
  }
}

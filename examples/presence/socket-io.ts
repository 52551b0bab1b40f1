import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createTracker } from 'rollcall'
import { createPresence } from 'rollcall/presence'
import { Server } from 'socket.io'

// Presence on Socket.IO. It needs no adapter, because each server sends all changes to its own sockets. To start a second
// server, give it the address of the first one as its argument. A browser connects with `io(url, { auth: { user } })`.

const tracker = await createTracker({ join: process.argv.slice(2), flush: 'eager' })
const presence = createPresence(tracker)
const server = createServer()

const io = new Server(server, { maxHttpBufferSize: 16_384 })
io.on('connection', (socket) => {
  try {
    // A real server takes the user from the session.
    presence.track(socket, 'room:lobby', socket.handshake.auth['user'] as string)
    presence.subscribe('room:lobby', ({ event, payload }) => socket.emit(event, payload), { until: socket })
  } catch (error) {
    console.log(String(error))
    socket.disconnect()
  }
})

await once(server.listen(Number(process.env['PORT'] ?? 0), '127.0.0.1'), 'listening')
console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}, join ${tracker.addresses.join(' ')}`)

await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
await io.close()
await tracker.close()

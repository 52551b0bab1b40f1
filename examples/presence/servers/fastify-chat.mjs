// Presence with Fastify, for a page that uses `followPresence` and `shareState`.
// A new connection has no status until the page has sent one, so a user who is away never shows as here.

import websocket from '@fastify/websocket'
import Fastify from 'fastify'
import { createTracker, optionsFromEnv } from 'rollcall'
import { createPresence, guardSocket } from 'rollcall/presence'
import { userOf } from './session.mjs'

const presence = createPresence(await createTracker(optionsFromEnv()))
const app = Fastify()
await app.register(websocket, { options: { maxPayload: 16_384 } }) // ends the socket if the handler throws
app.get('/presence', { websocket: true }, async function (socket, request) {
  const send = guardSocket(socket) // before the await, so that it handles errors of the socket
  const user = await userOf(request)
  presence.set(socket, 'room:lobby', user)
  presence.subscribe('room:lobby', send)
  socket.on('message', (data) => {
    try {
      presence.set(socket, 'room:lobby', user, { status: JSON.parse(data).status })
    } catch {
      socket.close(1008) // no JSON, or a limit
    }
  })
})
await app.listen({ port: 3000 })

// Presence with `Bun.serve`, for a page that uses `followPresence` and `shareState`.
// A socket of Bun emits no events. So this server passes a `Monitor` as the connection, and closes it with the socket.
// Bun sends the pings, and a timer sends the heartbeats.

import { createTracker, Monitor, optionsFromEnv } from 'rollcall'
import { createPresence } from 'rollcall/presence'
import { userOf } from './session.mjs'

const presence = createPresence(await createTracker(optionsFromEnv()))
const bun = Bun.serve({
  port: 3000,
  async fetch(request, server) {
    const data = { user: await userOf(request), until: new Monitor() }
    if (!server.upgrade(request, { data })) return new Response(null, { status: 426 })
  },
  websocket: {
    idleTimeout: 30,
    maxPayloadLength: 16_384,
    closeOnBackpressureLimit: true,
    open(socket) {
      const { user, until } = socket.data
      socket.subscribe('heartbeat')
      try {
        presence.set(until, 'room:lobby', user)
        presence.subscribe('room:lobby', ({ json }) => socket.send(json), { until })
      } catch (error) {
        console.error(error)
        socket.close(1008)
      }
    },
    message(socket, data) {
      const { user, until } = socket.data
      try {
        presence.set(until, 'room:lobby', user, { status: JSON.parse(data).status })
      } catch {
        socket.close(1008) // no JSON, or a limit
      }
    },
    close: (socket) => socket.data.until.close(),
  },
})
const heartbeat = { topic: 'rollcall/socket', event: 'heartbeat', payload: { periodMs: 15_000 } }
setInterval(() => bun.publish('heartbeat', JSON.stringify(heartbeat)), heartbeat.payload.periodMs).unref()

// Presence with Hono, for a page that uses `followPresence` and `shareState`.
// A new connection has no status until the page has sent one, so a user who is away never shows as here.

import { serve, upgradeWebSocket } from '@hono/node-server'
import { Hono } from 'hono'
import { streamSSE } from 'hono/streaming'
import { createTracker, Monitor, optionsFromEnv } from 'rollcall'
import { createPresence, guardSocket } from 'rollcall/presence'
import { WebSocketServer } from 'ws'
import { userOf } from './session.mjs'

const presence = createPresence(await createTracker(optionsFromEnv()))
const app = new Hono()
app.get(
  '/presence',
  upgradeWebSocket(async (c) => {
    const user = await userOf(c.req)
    return {
      onOpen(_, { raw: socket }) {
        const send = guardSocket(socket)
        try {
          presence.set(socket, 'room:lobby', user)
          presence.subscribe('room:lobby', send)
        } catch (error) {
          console.error(error)
          socket.close(1008)
        }
      },
      onMessage({ data }, { raw: socket }) {
        try {
          presence.set(socket, 'room:lobby', user, { status: JSON.parse(data).status })
        } catch {
          socket.close(1008) // no JSON, or a limit
        }
      },
    }
  }),
)
// Optional: the same messages as server-sent events. Such a stream has no pings, so the server cannot notice a lost client.
// It therefore ends each stream after a minute, and `EventSource` connects again within `graceMs`.
app.get('/presence', (c) =>
  streamSSE(c, async (stream) => {
    const until = Monitor.lease(60_000)
    stream.onAbort(() => until.close())
    const send = ({ json }) => void stream.writeSSE({ data: json, retry: 500 })
    presence.set(until, 'room:lobby', await userOf(c.req))
    presence.subscribe('room:lobby', send, { until, grace: true })
    await new Promise((resolve) => until.onClose(resolve))
  }),
)
const server = new WebSocketServer({ noServer: true, maxPayload: 16_384 })
serve({ fetch: app.fetch, port: 3000, websocket: { server } })

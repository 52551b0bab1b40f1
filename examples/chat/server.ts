import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { createPresence, guardSocket } from 'rollcall/presence'
import { serve, startRegistry } from 'rollcall/service'
import { WebSocketServer } from 'ws'

// The lobby of a chat, as a service. Run two behind the proxy, open http://127.0.0.1:8080/?user=ada, and restart them in turn.
// The page moves to the other server, and nobody sees its user leave.
//
//   export ROLLCALL_LISTEN=127.0.0.1:7400-7407 ROLLCALL_JOIN=127.0.0.1:7400-7407
//   npx tsx examples/chat/server.ts
//   npx rollcall proxy --port 8080 --routes examples/chat/routes.json

const ROOM = 'room:lobby'

const page = readFileSync(new URL('./index.html', import.meta.url))
// A real site leaves this to its bundler.
const resolveDir = fileURLToPath(new URL('.', import.meta.url))
const stdin = { contents: "export * from 'rollcall/presence/browser'", resolveDir }
const [script] = (await build({ stdin, bundle: true, format: 'esm', write: false })).outputFiles

const registry = await startRegistry({ flush: 'eager' })
const presence = createPresence(registry, { graceMs: 5_000 })

const chat = { name: 'Chat', version: '1.0.0' }
const { server, ready, instance } = await serve(registry, chat, ({ url }, response) => {
  const [type, body] = url === '/presence.js' ? ['javascript', script?.text] : ['html', page]
  response.setHeader('content-type', `text/${type}; charset=utf-8`).end(body)
})
new WebSocketServer({ server, maxPayload: 1_024 }).on('connection', (socket, { url = '' }) => {
  // At a shutdown, the page gets a close frame and reconnects.
  const send = guardSocket(socket, { until: registry.stopping })
  try {
    // A real server takes the user from the session.
    const user = new URLSearchParams(url.split('?')[1]).get('user') ?? ''
    presence.set(socket, ROOM, user, { server: registry.tracker.name })
    presence.subscribe(ROOM, send, { until: socket, grace: true })
  } catch (error) {
    console.error(String(error))
    socket.close(1008)
  }
})

if (ready) console.log(`${registry.tracker.name} serves http://${instance.address ?? ''}`)

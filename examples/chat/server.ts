import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { createPresence, guardSocket } from 'rollcall/presence'
import { createPubSub } from 'rollcall/pubsub'
import { serve, startRegistry } from 'rollcall/service'
import { WebSocketServer } from 'ws'
import { whileConnected } from './freezes.ts'

// A chat, as a service. Run two behind the proxy, and open http://127.0.0.1:8080 twice, with two names. They can write to
// the room and to each other. Restart the servers in turn: the pages move to the other one, and nobody sees a user leave.
//
//   export ROLLCALL_LISTEN=127.0.0.1:7400-7407 ROLLCALL_JOIN=127.0.0.1:7400-7407
//   node examples/chat/server.ts
//   npx rollcall proxy --port 8080 --routes examples/chat/routes.json

const ROOM = 'room:lobby'
const NAME = /^\P{Cc}{1,40}$/u
/** Close codes of WebSocket. After the first one, the page shows the reason and does not connect again. */
const REFUSED = 1008
const TRY_AGAIN = 1013

type Line = {
  /** Without it, the line is a notice of the server. */
  readonly from?: string
  /** Without it, the line is for the whole room. */
  readonly to?: string
  readonly text: string
  /** When the server of its author published it, as `Date.now()`. */
  readonly at: number
  /** By this, the page of the author knows its line when that comes back. */
  readonly id?: string
}

const page = readFileSync(new URL('./index.html', import.meta.url))
// A real site leaves this to its bundler.
const resolveDir = fileURLToPath(new URL('.', import.meta.url))
const stdin = { contents: "export * from 'rollcall/presence/browser'", resolveDir }
const [script] = (await build({ stdin, bundle: true, format: 'esm', write: false })).outputFiles

const registry = await startRegistry({ flush: 'eager' })
const presence = createPresence<{ [ROOM]: { server: string } }>(registry)
const pubsub = createPubSub<{ [topic: string]: Line }>(registry)
pubsub.on('gap', () =>
  pubsub.publish(ROOM, { text: 'Some messages may be missing', at: Date.now() }, { to: registry.tracker.id }),
)
await pubsub.whenReady()

/** Takes only these fields from a page, so that nobody can write in the name of another user. */
function parse(json: string): Omit<Line, 'from' | 'at'> {
  const { text, to = '', id = '' } = JSON.parse(json) as Record<string, unknown>
  if (typeof text !== 'string' || typeof to !== 'string' || typeof id !== 'string')
    throw new Error('A message must have a string as text, and may have strings as to and id')
  return { text, id, ...(to !== '' && { to }) }
}

function post(from: string, line: Omit<Line, 'from'>): void {
  const { to, text } = line
  if (to === undefined) pubsub.publish(ROOM, { ...line, from })
  // Like the list on the page, `online` still has a user who has just left, and may be reconnecting.
  else if (presence.online(ROOM).includes(to))
    for (const reader of new Set([from, to])) pubsub.publish(`user:${reader}`, { ...line, from })
  else pubsub.publish(`user:${from}`, { ...line, text: `${to} is not here: ${text}` })
}

const { server, ready, instance } = await serve(
  registry,
  { name: 'Chat', version: '1.0.0' },
  (request, response) => {
    const [type, body] = request.url === '/presence.js' ? ['javascript', script?.text] : ['html', page]
    response.setHeader('content-type', `text/${type}; charset=utf-8`).end(body)
  },
)
new WebSocketServer({ server, maxPayload: 2_048 }).on('connection', (socket, { url = '' }) => {
  // At a shutdown, the page gets a close frame and reconnects.
  const send = guardSocket(socket, { until: registry.stopping })
  // A real server takes the user from the session.
  const user = new URLSearchParams(url.split('?')[1]).get('user')?.trim() ?? ''
  if (!NAME.test(user)) {
    socket.close(REFUSED, 'A name must have 1 to 40 characters, and no control characters')
    return
  }
  try {
    presence.set(socket, ROOM, user, { server: registry.tracker.name })
    presence.subscribe(ROOM, send, { grace: true })
    pubsub.subscribe(ROOM, send)
    pubsub.subscribe(`user:${user}`, send)
  } catch (error) {
    console.error(String(error)) // a limit of this server
    socket.close(TRY_AGAIN)
    return
  }
  const ifStillThere = whileConnected(socket)
  socket.on('message', (data: Buffer) =>
    ifStillThere(() => {
      try {
        post(user, { ...parse(data.toString()), at: Date.now() })
      } catch (error) {
        console.error(String(error))
        socket.close(REFUSED, 'The server could not take a message')
      }
    }),
  )
})

if (ready) console.log(`${registry.tracker.name} serves http://${instance.address ?? ''}`)

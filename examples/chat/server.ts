import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { createPresence, guardSocket } from 'rollcall/presence'
import { serve, startRegistry } from 'rollcall/service'
import { WebSocketServer } from 'ws'
import { createRelay, RELAY_PATH } from './relay.ts'

// A chat, as a service. Run two behind the proxy, and open http://127.0.0.1:8080/?user=ada and ?user=grace. They can write to
// the room and to each other. Restart the servers in turn: the pages move to the other one, and nobody sees a user leave.
//
//   export ROLLCALL_LISTEN=127.0.0.1:7400-7407 ROLLCALL_JOIN=127.0.0.1:7400-7407
//   node examples/chat/server.ts
//   npx rollcall proxy --port 8080 --routes examples/chat/routes.json

const ROOM = 'room:lobby'

interface Message {
  readonly from: string
  /** Without it, the message is for the whole room. */
  readonly to?: string | undefined
  readonly text: string
}

const page = readFileSync(new URL('./index.html', import.meta.url))
// A real site leaves this to its bundler.
const resolveDir = fileURLToPath(new URL('.', import.meta.url))
const stdin = { contents: "export * from 'rollcall/presence/browser'", resolveDir }
const [script] = (await build({ stdin, bundle: true, format: 'esm', write: false })).outputFiles

const registry = await startRegistry({ flush: 'eager' })
const presence = createPresence<{ [ROOM]: { server: string; node: string } }>(registry, {
  graceMs: 5_000,
  show: ({ server }) => ({ server }),
})

/** The pages that are connected to this server. */
const tabs = new Set<{ readonly user: string; readonly emit: (event: string, payload: object) => void }>()

const relay = createRelay<Message>(registry, (message) => {
  const { from, to } = message
  for (const { user, emit } of tabs)
    if (to === undefined || user === to || user === from) emit('message', message)
})

/** Calls each server that has a reader, once. Returns what the author should know if that fails. */
async function deliver(message: Message): Promise<string | undefined> {
  const { from, to } = message
  if (to !== undefined && presence.getByKey(ROOM, to) === undefined) return `${to} is not here`
  const readers =
    to === undefined
      ? Object.values(presence.list(ROOM))
      : [from, to].map((user) => presence.getByKey(ROOM, user))
  const nodes = new Set(readers.flatMap((reader) => reader?.metas.map(({ node }) => node) ?? []))
  const results = await Promise.allSettled([...nodes].map((node) => relay.send(node, message)))
  const failures = results.filter((result) => result.status === 'rejected')
  for (const { reason } of failures) console.error(String(reason))
  return failures.length > 0 ? 'It may not have reached everybody' : undefined
}

/** Takes only these two fields from a page, so that nobody can write in the name of another user. */
function parse(json: string): Omit<Message, 'from'> {
  const { text, to } = JSON.parse(json) as Record<string, unknown>
  if (typeof text === 'string' && (to === undefined || typeof to === 'string')) return { text, to }
  throw new Error('A message must have a string as text, and may have a string as to')
}

const { server, ready, instance } = await serve(registry, relay.service, async (request, response) => {
  if (request.url === RELAY_PATH) return relay.answer(request, response)
  const [type, body] = request.url === '/presence.js' ? ['javascript', script?.text] : ['html', page]
  response.setHeader('content-type', `text/${type}; charset=utf-8`).end(body)
})
new WebSocketServer({ server, maxPayload: 1_024 }).on('connection', (socket, { url = '' }) => {
  // At a shutdown, the page gets a close frame and reconnects.
  const send = guardSocket(socket, { until: registry.stopping })
  const emit = (event: string, payload: object): void =>
    send({ json: JSON.stringify({ topic: ROOM, event, payload }) })
  const refuse = (error: unknown): void => {
    console.error(String(error))
    socket.close(1008)
  }
  // A real server takes the user from the session.
  const user = new URLSearchParams(url.split('?')[1]).get('user') ?? ''
  try {
    presence.set(socket, ROOM, user, { server: registry.tracker.name, node: registry.tracker.id })
    presence.subscribe(ROOM, send, { until: socket, grace: true })
  } catch (error) {
    refuse(error)
    return
  }

  const tab = { user, emit }
  tabs.add(tab)
  socket.on('close', () => tabs.delete(tab))
  async function post(json: string): Promise<void> {
    const message = { ...parse(json), from: user }
    const reason = await deliver(message)
    if (reason !== undefined) emit('undelivered', { ...message, reason })
  }
  socket.on('message', (data: Buffer) => void post(data.toString()).catch(refuse))
})

if (ready) console.log(`${registry.tracker.name} serves http://${instance.address ?? ''}`)

import { addAbortListener } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Hocuspocus, type Document } from '@hocuspocus/server'
import type { Hold } from 'rollcall'
import { serve, startRegistry } from 'rollcall/service'
import { WebSocketServer, type WebSocket } from 'ws'
import { Store } from './store.ts'

// A collaborative editor on several servers. Each open document is in the memory of one server, which holds its key.
//
//   ROLLCALL_LISTEN=127.0.0.1:7400 node examples/documents/proxy.ts 8080
//   ROLLCALL_JOIN=127.0.0.1:7400 node examples/documents/server.ts documents.db
//   ROLLCALL_JOIN=127.0.0.1:7400 node examples/documents/server.ts documents.db 1.0.1
//   node examples/documents/edit.ts ws://127.0.0.1:8080 readme 'Hello'

const RETRY_MS = 500

const [file = 'documents.db', version = '1.0.0'] = process.argv.slice(2)
const Documents = { name: 'Documents', version }
const store = new Store(file)
const registry = await startRegistry()

const holds = new WeakMap<Document, Hold>()
/** The document in the URL of each socket. The proxy has chosen this server for it. */
const routes = new WeakMap<WebSocket, string | null | undefined>()

/* oxlint-disable typescript/require-await -- each hook of Hocuspocus must return a promise */
const hocuspocus = new Hocuspocus<{ socket: WebSocket }>({
  // A client names its document again in each message. Check its rights in `onAuthenticate`.
  async onConnect({ documentName, context }) {
    if (documentName !== routes.get(context.socket)) throw new Error('the URL names another document')
  },
  // Hocuspocus loads a document once for all its clients, so they share the hold.
  async onLoadDocument({ document }) {
    try {
      const hold = await registry.hold(Documents, document.name, { movable: true })
      holds.set(document, hold)
      // Hocuspocus destroys a document when its last client has gone and it is saved, or if it cannot be loaded.
      document.on('destroy', () => hold.release())
      store.load(document)
    } catch (error) {
      // Its clients connect again, and the proxy then chooses again. After a failed load, the database gets a pause first.
      if (holds.has(document)) await sleep(RETRY_MS)
      for (const socket of sockets.clients) if (routes.get(socket) === document.name) socket.terminate()
      throw error
    }
  },
  // Not `close`: that waits for an answer, so one silent client would delay the handover.
  async connected({ connection, context }) {
    const signal = holds.get(connection.document)?.signal ?? AbortSignal.abort()
    const leave = addAbortListener(signal, () => context.socket.terminate())
    connection.onClose(() => leave[Symbol.dispose]())
  },
  // Hocuspocus does not repeat a failed save. Until this hook ends, the document stays in memory, and its key stays held.
  async onStoreDocument({ document }) {
    for (;;) {
      try {
        if (store.save(document)) return
        // Rarely, a key has two holders. Yjs can merge what the other one has saved.
        console.log(`the store refused a stale write of ${document.name}`)
        store.load(document)
      } catch (error) {
        console.error(`cannot save ${document.name}, and tries again:`, error)
        await sleep(RETRY_MS)
      }
    }
  },
})

const { server } = await serve(registry, Documents, (_, response) => response.writeHead(426).end())
const sockets = new WebSocketServer({ server })
sockets.on('connection', (socket, { url = '' }) => {
  routes.set(socket, URL.parse(url, 'http://localhost')?.searchParams.get('doc'))
  const client = hocuspocus.handleConnection(socket, new Request('http://localhost'), { socket })
  socket.on('message', (data: Buffer) => client.handleMessage(data))
  socket.on('close', () => client.handleClose()).on('error', console.error)
})
// A stop also waits for the sockets that have no document.
addAbortListener(registry.stopping, () => sockets.clients.forEach((socket) => socket.terminate()))
console.log(`server ${process.pid} is ready`)

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Http2ServerResponse, Http2Session, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import { Server, type Socket } from 'node:net'
import { outsideRequests } from '../context.ts'
import { clearInterval, performance, setImmediate, setInterval } from '../timers.ts'
import type { Lost, Participant } from './participant.ts'

/**
 * How long our servers keep an idle connection, ms. Load balancers keep theirs for 60 s. If the server closed first, a request
 * could cross that close.
 */
export const KEEP_ALIVE_MS = 75_000

/** How often a closing server looks for idle connections, ms. */
const SWEEP_MS = 50
/** The first request of a younger connection may be on its way, ms. */
const FIRST_BYTE_MS = 500
/** Bun before 1.5 counts no bytes, so all connections would look unused. */
const COUNTS_BYTES = !('bun' in process.versions)

/** With the methods that only a server for HTTP/1 has. */
type AnyServer = Server & { closeAllConnections?: () => void; closeIdleConnections?: () => void }

interface Connection {
  readonly openedAt: number
  readonly responses: Set<ServerResponse>
  /** Its `bytesRead` when its last request and response had ended. It is idle for as long as that stays. */
  idleAtBytes?: number
  /** When `sendMs` began to count for it. */
  sendingSince?: number
}

interface CloserHooks {
  readonly onClose?: () => void
  /** Saves a second listener on each response, where Node warns of the eleventh. */
  readonly onResponseClose?: (response: ServerResponse) => void
  /** For a `finish` without a deadline: how long an ended response may take to be sent. Undefined while there is no limit. */
  readonly sendMs?: () => number | undefined
  /** That time has passed. */
  readonly onCut?: (lost: Lost, sendMs: number) => void
}

/**
 * Closes a server without a lost request. `server.close()` alone does not do that, and may wait for ever:
 *
 * - A busy client never lets its connection become idle. So each response tells its client to close.
 * - Node takes a connection for idle as soon as `end()` was called, and drops what it has not sent yet.
 * - It also takes a new connection for idle, although its first request may be on its way.
 * - Node misses connections that become idle later, and those that never begin their TLS handshake.
 */
export class ServerCloser implements Participant {
  readonly #server: AnyServer
  /** In other protocols, a silent client may be waiting for the server. */
  readonly #isHttp: boolean
  /** With TLS, a connection is here twice: its second socket counts only the decrypted bytes. */
  readonly #connections = new Map<Socket, Connection>()
  readonly #sessions = new Set<ServerHttp2Session>()
  readonly #streams = new Set<ServerHttp2Stream>()
  readonly #hooks: CloserHooks
  readonly #closed: PromiseWithResolvers<void> = outsideRequests(() => Promise.withResolvers())
  #phase: 'open' | 'draining' | 'closing' | 'closed' = 'open'
  #sweeper: ReturnType<typeof setInterval> | undefined

  /** The server must listen already. */
  constructor(server: Server, hooks: CloserHooks = {}) {
    this.#hooks = hooks
    this.#server = server
    const isHttp1 = 'closeIdleConnections' in server
    this.#isHttp = isHttp1 || 'updateSettings' in server
    server
      .on('connection', this.#track)
      .on('secureConnection', this.#track)
      .on('session', this.#onSession)
      .on('close', this.#onClose)
    // An HTTP/2 server that handles streams itself would change its behaviour if it got a listener for requests.
    if (isHttp1) server.prependListener('request', this.#onRequest)
    // With a listener for this event, a request with `Expect` does not cause `request`. Without one, Node answers by itself.
    if (server.listenerCount('checkContinue') > 0) server.prependListener('checkContinue', this.#onRequest)
  }

  /** Resolves when the server has closed, for whatever reason. */
  get closed(): Promise<void> {
    return this.#closed.promise
  }

  /** From now on, each connection ends after its next response. The server still accepts new ones. */
  begin(): void {
    if (this.#phase === 'open') this.#phase = 'draining'
    this.#responses().forEach(askToClose)
  }

  finish(): Promise<void> {
    if (this.#phase === 'closing' || this.#phase === 'closed') return this.closed
    this.#phase = 'closing'
    if (this.#server.listening) this.#stopListening()
    for (const session of this.#sessions) this.#closeIfIdle(session)
    // After a stall, timers fire before Node has read what has arrived. An immediate runs after that.
    if (this.#isHttp) this.#sweeper = setInterval(() => setImmediate(this.#sweep), SWEEP_MS).unref()
    return this.closed
  }

  cut(): Lost {
    const lost = { requests: 0, unread: 0, streams: 0 }
    for (const { writableFinished, writableEnded, headersSent } of [...this.#responses(), ...this.#streams])
      if (!writableFinished) lost[writableEnded ? 'unread' : headersSent ? 'streams' : 'requests']++
    this.#server.closeAllConnections?.()
    // That method leaves out the connections that have switched to another protocol.
    const sockets = [...this.#connections.keys()]
    const secure = sockets.filter((socket) => 'encrypted' in socket)
    const others = (secure.length > 0 ? secure : sockets).filter(
      ({ destroyed, bytesRead }) => !destroyed && (!this.#isHttp || bytesRead > 0),
    ).length
    for (const socket of sockets) socket.destroy()
    return this.#isHttp
      ? { ...lost, upgrades: Math.max(0, others - this.#sessions.size) }
      : { connections: others }
  }

  whenAnswered(): Promise<unknown> {
    const open = [...this.#responses(), ...this.#streams]
    return Promise.all(open.map((each) => new Promise((resolve) => each.once('close', resolve))))
  }

  /** Leaves the server as it is. */
  detach(): void {
    clearInterval(this.#sweeper)
    this.#server
      .off('connection', this.#track)
      .off('secureConnection', this.#track)
      .off('session', this.#onSession)
      .off('close', this.#onClose)
      .off('request', this.#onRequest)
      .off('checkContinue', this.#onRequest)
    for (const session of this.#sessions) session.off('stream', this.#onStream)
  }

  #stopListening(): void {
    const server = this.#server
    const { closeIdleConnections } = server
    // The method of an HTTP/2 server sends GOAWAY to all its sessions, also to the busy ones.
    if (this.#streams.size > 0) Server.prototype.close.call(server)
    else if (closeIdleConnections === undefined || !this.#hasFalseIdle()) server.close()
    else {
      // `close` calls this method, and has no option to leave it out.
      server.closeIdleConnections = () => undefined
      server.close()
      server.closeIdleConnections = closeIdleConnections
    }
  }

  readonly #sweep = (): void => {
    if (!this.#hasFalseIdle()) this.#server.closeIdleConnections?.()
    // A response can take long to be sent. Until then, the loop below closes idle connections in place of Node.
    const standsIn = this.#responses().some(isBeingSent)
    for (const [socket, connection] of this.#connections) {
      const isUnused = COUNTS_BYTES && socket.bytesRead === 0 && !isNew(connection)
      const isIdle = connection.responses.size === 0 && socket.bytesRead === connection.idleAtBytes
      // Node's method knows better, for example of a request that has arrived in part. So this only stands in for it.
      if (isUnused || (standsIn && isIdle)) socket.destroy()
    }
    const sendMs = this.#hooks.sendMs?.()
    if (sendMs !== undefined) this.#cutUnsent(sendMs)
  }

  #cutUnsent(ms: number): void {
    const now = performance.now()
    let unread = 0
    for (const [socket, connection] of this.#connections) {
      if (socket.destroyed || ![...connection.responses].some(isBeingSent)) continue
      if (now - (connection.sendingSince ??= now) < ms) continue
      socket.destroy()
      unread++
    }
    if (unread > 0) this.#hooks.onCut?.({ unread }, ms)
  }

  /** Whether `closeIdleConnections` of Node could lose a response or a request. */
  #hasFalseIdle(): boolean {
    return (
      this.#responses().some(isBeingSent) ||
      this.#connections.entries().some(([socket, connection]) => socket.bytesRead === 0 && isNew(connection))
    )
  }

  #responses(): ServerResponse[] {
    return [...this.#connections.values()].flatMap(({ responses }) => [...responses])
  }

  readonly #track = (socket: Socket): Connection => {
    let connection = this.#connections.get(socket)
    if (connection === undefined) {
      this.#connections.set(socket, (connection = { openedAt: performance.now(), responses: new Set() }))
      const { responses } = connection
      socket.on('close', () => {
        this.#connections.delete(socket)
        // On Deno, a response that waits behind an earlier one gets no event.
        for (const response of responses) this.#hooks.onResponseClose?.(response)
      })
    }
    return connection
  }

  readonly #onRequest = (
    { socket }: IncomingMessage,
    response: ServerResponse | Http2ServerResponse,
  ): void => {
    // HTTP/2 has no header `Connection`. Its sessions are closed instead.
    if ('stream' in response) return
    if (this.#phase !== 'open') askToClose(response)
    const connection = this.#track(socket)
    connection.responses.add(response)
    response.on('close', () => {
      connection.responses.delete(response)
      if (response.req.complete) connection.idleAtBytes = socket.bytesRead
      this.#hooks.onResponseClose?.(response)
    })
  }

  readonly #onSession = (session: ServerHttp2Session): void => {
    session.on('stream', this.#onStream)
    if (this.#server.listening) keepWhileOpen(this.#sessions, session)
    else session.close()
  }

  readonly #onStream = (stream: ServerHttp2Stream): void => {
    const { session } = stream
    keepWhileOpen(this.#streams, stream)
    // Its client does not know of the stop, and might never let the session become idle.
    if (this.#phase === 'closing') session?.close()
    else stream.on('close', () => this.#phase === 'closing' && this.#closeIfIdle(session))
  }

  /** At GOAWAY, undici before 8.2 drops the accepted requests. So a session gets it only after its last stream. */
  #closeIfIdle(session: Http2Session | undefined): void {
    for (const stream of this.#streams) if (stream.session === session) return
    session?.close()
  }

  readonly #onClose = (): void => {
    this.#phase = 'closed'
    this.detach()
    this.#hooks.onClose?.()
    this.#closed.resolve()
  }
}

const isNew = ({ openedAt }: Connection): boolean => performance.now() - openedAt < FIRST_BYTE_MS

const isBeingSent = ({ writableEnded, writableFinished }: ServerResponse): boolean =>
  writableEnded && !writableFinished

function askToClose(response: ServerResponse): void {
  if (!response.headersSent) response.setHeader('Connection', 'close')
}

function keepWhileOpen<Item extends NodeJS.EventEmitter>(items: Set<Item>, item: Item): void {
  items.add(item)
  item.on('close', () => items.delete(item))
}

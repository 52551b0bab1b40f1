import type { IncomingMessage, ServerResponse } from 'node:http'
import type {
  Http2ServerResponse,
  IncomingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
} from 'node:http2'
import type { Server, Socket } from 'node:net'
import { outsideRequests } from '../context.ts'
import type { Clock, Timer } from '../time/clock.ts'
import { inBackground, systemClock } from '../time/system.ts'
import type { Lost, Participant } from './participant.ts'
import { COUNTS_BYTES, WaitingCaller } from './waiting-caller.ts'

/**
 * How long our servers keep an idle connection, ms. Load balancers keep theirs for 60 s. If the server closed first, a request
 * could cross that close.
 */
export const KEEP_ALIVE_MS = 75_000

/** How often a closing server looks for idle connections, ms. */
const SWEEP_MS = 50
/** The first request of a younger connection may be on its way, ms. */
const FIRST_BYTE_MS = 500
/** A client of HTTP/2 that is silent for so long after the end of its session will not close its side, ms. */
const LINGER_MS = 1_000
/** After a longer response, the kernel may still hold a part of it for a client that is blocked. Closing the socket could lose that. */
const SURELY_SENT_BYTES = 65_536
/** On a socket of HTTP/2: its `bytesWritten` at its latest request. */
const WRITTEN_BEFORE = Symbol('bytes written before the request')

/** With the methods that only a server for HTTP/1 has. */
type AnyServer = Server & { closeAllConnections?: () => void; closeIdleConnections?: () => void }

interface Connection {
  readonly openedAt: number
  readonly responses: Map<ServerResponse, WaitingCaller>
  /** Its `bytesRead` when its last request and response had ended. It is idle for as long as that stays. */
  idleAtBytes?: number
  /** When `sendMs` began to count for it. */
  sendingSince?: number
  /** After the end of its HTTP/2 session: its `bytesRead`, and since when it has that value. */
  heard?: { readonly bytes: number; readonly at: number }
}

interface CloserHooks {
  /** Default: the system clock. */
  readonly clock?: Clock
  readonly onClose?: () => void
  /** How long the caller of a path waits for a response, ms. Default 0. */
  readonly timeoutMs?: (path: string) => number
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
 * - After the end of an HTTP/2 session, Node waits for the client to close the connection.
 */
export class ServerCloser implements Participant {
  readonly #server: AnyServer
  /** In other protocols, a silent client may be waiting for the server. */
  readonly #isHttp: boolean
  readonly #isHttp2: boolean
  readonly #clock: Clock
  /** With TLS, a connection is here twice: its second socket counts only the decrypted bytes. */
  readonly #connections = new Map<Socket, Connection>()
  readonly #sessions = new Set<ServerHttp2Session>()
  readonly #streams = new Map<ServerHttp2Stream, WaitingCaller>()
  readonly #hooks: CloserHooks
  readonly #closed: PromiseWithResolvers<void> = outsideRequests(() => Promise.withResolvers())
  #phase: 'open' | 'draining' | 'closing' | 'closed' = 'open'
  #sweeper: Timer | undefined

  /** The server must listen already. */
  constructor(server: Server, hooks: CloserHooks = {}) {
    this.#hooks = hooks
    this.#server = server
    this.#clock = hooks.clock ?? systemClock
    this.#isHttp2 = 'updateSettings' in server
    this.#isHttp = this.#isHttp2 || 'closeIdleConnections' in server
    server
      .on('connection', this.#track)
      .on('secureConnection', this.#track)
      .on('session', this.#onSession)
      // Before a router can change the path.
      .prependListener('stream', this.#onStream)
      .on('close', this.#onClose)
    // The first listener for requests makes an HTTP/2 server take over all streams, also those that the program handles itself.
    if (this.#isHttp2 && server.listenerCount('request') === 0) server.on('newListener', this.#onNewListener)
    else if (this.#isHttp) server.prependListener('request', this.#onRequest)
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
    // This sends GOAWAY. The open streams go on.
    for (const session of this.#sessions) session.close()
    if (this.#isHttp) this.#planSweep()
    return this.closed
  }

  cut(): Lost {
    const lost = { requests: 0, unread: 0, streams: 0 }
    for (const { writableFinished, writableEnded, headersSent } of this.#open())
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

  awaitedMs(): number {
    const { timeoutMs = (): number => 0 } = this.#hooks
    return [this.#streams, ...this.#connections.values().map(({ responses }) => responses)]
      .flatMap((callers) => [...callers.values()])
      .reduce((most, caller) => Math.max(most, caller.leftMs(timeoutMs)), 0)
  }

  whenAnswered(): Promise<unknown> {
    return Promise.all(this.#open().map((each) => new Promise((resolve) => each.once('close', resolve))))
  }

  /** Leaves the server as it is. */
  detach(): void {
    this.#sweeper?.cancel()
    this.#server
      .off('connection', this.#track)
      .off('secureConnection', this.#track)
      .off('session', this.#onSession)
      .off('stream', this.#onStream)
      .off('close', this.#onClose)
      .off('newListener', this.#onNewListener)
      .off('request', this.#onRequest)
      .off('checkContinue', this.#onRequest)
  }

  readonly #onNewListener = (event: string | symbol): void => {
    if (event === 'request')
      this.#server.off('newListener', this.#onNewListener).prependListener('request', this.#onRequest)
  }

  #stopListening(): void {
    const server = this.#server
    const { closeIdleConnections } = server
    if (closeIdleConnections === undefined || !this.#hasFalseIdle()) server.close()
    else {
      // `close` calls this method, and has no option to leave it out.
      server.closeIdleConnections = () => undefined
      server.close()
      server.closeIdleConnections = closeIdleConnections
    }
  }

  #planSweep(): void {
    // After a stall, timers fire before Node has read what has arrived. A timer of 0 ms runs after that.
    const nextTurn = (): void => void (this.#sweeper = this.#clock.setTimer(this.#sweep, 0))
    this.#sweeper = inBackground(this.#clock).setTimer(nextTurn, SWEEP_MS)
  }

  readonly #sweep = (): void => {
    this.#planSweep()
    if (!this.#hasFalseIdle()) this.#server.closeIdleConnections?.()
    // A response can take long to be sent. Until then, the loop below closes idle connections in place of Node.
    const standsIn = this.#responses().some(isBeingSent)
    for (const [socket, connection] of this.#connections) {
      const isUnused = COUNTS_BYTES && socket.bytesRead === 0 && !this.#isNew(connection)
      const isIdle = connection.responses.size === 0 && socket.bytesRead === connection.idleAtBytes
      // Node's method knows better, for example of a request that has arrived in part. So this only stands in for it.
      if (isUnused || (standsIn && isIdle) || this.#hasLingered(socket, connection)) socket.destroy()
    }
    const sendMs = this.#hooks.sendMs?.()
    if (sendMs !== undefined) this.#cutUnsent(sendMs)
  }

  /** A client that still reads sends window updates. A closed socket would answer them with a reset, which drops unsent data. */
  #hasLingered(socket: Socket & { readonly [WRITTEN_BEFORE]?: number }, connection: Connection): boolean {
    if (!this.#isHttp2 || !socket.writableFinished) return false
    const { bytesRead, bytesWritten, [WRITTEN_BEFORE]: before = 0 } = socket
    if (bytesWritten - before > SURELY_SENT_BYTES) return false
    if (connection.heard?.bytes !== bytesRead) connection.heard = { bytes: bytesRead, at: this.#clock.now() }
    return this.#clock.now() - connection.heard.at >= LINGER_MS
  }

  readonly #isNew = ({ openedAt }: Connection): boolean => this.#clock.now() - openedAt < FIRST_BYTE_MS

  #cutUnsent(ms: number): void {
    const now = this.#clock.now()
    let unread = 0
    for (const [socket, connection] of this.#connections) {
      if (socket.destroyed || !connection.responses.keys().some(isBeingSent)) continue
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
      this.#connections.entries().some(([socket, each]) => socket.bytesRead === 0 && this.#isNew(each))
    )
  }

  #responses(): ServerResponse[] {
    return [...this.#connections.values()].flatMap(({ responses }) => [...responses.keys()])
  }

  #open(): (ServerResponse | ServerHttp2Stream)[] {
    return [...this.#responses(), ...this.#streams.keys()]
  }

  readonly #track = (socket: Socket): Connection => {
    let connection = this.#connections.get(socket)
    if (connection === undefined) {
      this.#connections.set(socket, (connection = { openedAt: this.#clock.now(), responses: new Map() }))
      const { responses } = connection
      socket.on('close', () => {
        this.#connections.delete(socket)
        // On Deno, a response that waits behind an earlier one gets no event.
        for (const response of responses.keys()) this.#hooks.onResponseClose?.(response)
      })
    }
    return connection
  }

  readonly #onRequest = (request: IncomingMessage, response: ServerResponse | Http2ServerResponse): void => {
    // HTTP/2 has no header `Connection`. Its sessions are closed instead.
    if ('stream' in response) return
    if (this.#phase !== 'open') askToClose(response)
    const { socket } = request
    const connection = this.#track(socket)
    connection.responses.set(response, new WaitingCaller(this.#clock, request.url, request, response))
    response.on('close', () => {
      connection.responses.delete(response)
      if (response.req.complete) connection.idleAtBytes = socket.bytesRead
      this.#hooks.onResponseClose?.(response)
    })
  }

  readonly #onSession = (session: ServerHttp2Session): void => {
    if (this.#server.listening) this.#sessions.add(session.on('close', () => this.#sessions.delete(session)))
    else session.close()
  }

  readonly #onStream = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void => {
    this.#streams.set(stream, new WaitingCaller(this.#clock, headers[':path'], stream, stream))
    stream.on('close', () => this.#streams.delete(stream))
    // This is a proxy, which passes the property on to the socket.
    const socket = stream.session?.socket
    if (socket !== undefined) Reflect.set(socket, WRITTEN_BEFORE, socket.bytesWritten)
  }

  readonly #onClose = (): void => {
    this.#phase = 'closed'
    this.detach()
    this.#hooks.onClose?.()
    this.#closed.resolve()
  }
}

const isBeingSent = ({ writableEnded, writableFinished }: ServerResponse): boolean =>
  writableEnded && !writableFinished

/** Node then writes `Connection: close`. After a first `setHeader`, it would treat the argument of `writeHead` differently. */
function askToClose(response: ServerResponse): void {
  if (response.headersSent) return
  response.shouldKeepAlive = false
  if (response.hasHeader('connection')) response.setHeader('Connection', 'close')
}

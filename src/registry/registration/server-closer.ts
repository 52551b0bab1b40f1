import type { ServerResponse } from 'node:http'
import type { Http2ServerResponse, Http2Session, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import { Server, type Socket } from 'node:net'
import { IdleConnections } from '../../base/idle-connections.ts'

/** The methods that only a server for HTTP/1 has. */
type AnyServer = Server & { closeAllConnections?(): void }

/** What a server still had when its time was up. */
export interface CutWork {
  /** Requests whose response had not begun. */
  readonly requests: number
  readonly streams: number
  readonly upgrades: number
  /** Those of a server that does not speak HTTP. */
  readonly connections: number
}

/**
 * Closes a server of the program without a lost request. `server.close()` alone does not: a busy client never lets its
 * connection become idle, and one that is closed under it loses a request. So each response tells its client to close.
 */
export class ServerCloser {
  readonly #server: AnyServer
  readonly #sockets = new Set<Socket>()
  /** Those for which a server with TLS has finished the handshake. */
  readonly #secureSockets = new Set<Socket>()
  readonly #responses = new Set<ServerResponse>()
  readonly #streams = new Set<ServerHttp2Stream>()
  readonly #sessions = new Set<ServerHttp2Session>()
  /** Undefined for another protocol than HTTP, in which a silent client may be waiting for the server. */
  readonly #idle: IdleConnections | undefined
  readonly #closed: Promise<void>
  #onClose = (): void => undefined
  #isClosing = false
  #endSweep: (() => void) | undefined
  #isDraining = false

  /** @param onClosed - called when the server has closed, for whatever reason */
  constructor(server: Server, onClosed: () => void) {
    this.#server = server
    server
      .on('connection', this.#onConnection)
      .on('secureConnection', this.#onSecureConnection)
      .on('session', this.#onSession)
    const isHttp1 = 'closeIdleConnections' in server
    // An HTTP/2 server that handles streams itself would change its behaviour if it got a listener for requests.
    if (isHttp1) server.prependListener('request', this.#onRequest)
    this.#idle = isHttp1 || 'updateSettings' in server ? new IdleConnections(this.#server) : undefined
    this.#closed = new Promise((resolve) => {
      this.#onClose = () => {
        this.detach()
        onClosed()
        resolve()
      }
    })
    server.on('close', this.#onClose)
  }

  /** One for each open request. It emits `close` at its end. */
  get openRequests(): NodeJS.EventEmitter[] {
    return [...this.#responses, ...this.#streams]
  }

  /** From now on, each connection ends after its next response. The server still accepts new ones. */
  beginDrain(): void {
    this.#isDraining = true
    for (const response of this.#responses) askToClose(response)
  }

  /** Accepts no more connections, closes the idle ones, and resolves when the last has ended. */
  async close(): Promise<void> {
    const server = this.#server
    this.#isClosing = true
    // From Node 24 on, the method of an HTTP/2 server sends GOAWAY to all its sessions.
    if (server.listening && this.#sessions.size > 0) Server.prototype.close.call(server)
    else if (server.listening) server.close()
    for (const session of this.#sessions) this.#closeIfIdle(session)
    this.#endSweep = this.#idle?.sweep()
    await this.#closed
    this.#endSweep?.()
  }

  /** Ends all connections, and tells what work they had. */
  cut(): CutWork {
    this.#endSweep?.()
    const open = [...this.#responses, ...this.#streams].filter(({ writableFinished }) => !writableFinished)
    const streams = open.filter(({ headersSent }) => headersSent).length
    this.#server.closeAllConnections?.()
    // That method leaves out the connections that have switched to another protocol.
    const others = [...(this.#secureSockets.size > 0 ? this.#secureSockets : this.#sockets)].filter(
      ({ destroyed, bytesRead }) => !destroyed && (this.#idle === undefined || bytesRead > 0),
    ).length
    for (const socket of this.#sockets) socket.destroy()
    return {
      requests: open.length - streams,
      streams,
      upgrades: this.#idle === undefined ? 0 : Math.max(0, others - this.#sessions.size),
      connections: this.#idle === undefined ? others : 0,
    }
  }

  /** Leaves the server as it is. */
  detach(): void {
    this.#server
      .off('connection', this.#onConnection)
      .off('secureConnection', this.#onSecureConnection)
      .off('session', this.#onSession)
      .off('request', this.#onRequest)
      .off('close', this.#onClose)
    this.#idle?.detach()
    for (const session of this.#sessions) session.off('stream', this.#onStream)
  }

  readonly #onConnection = (socket: Socket): void => keepWhileOpen(this.#sockets, socket)

  readonly #onSecureConnection = (socket: Socket): void => keepWhileOpen(this.#secureSockets, socket)

  readonly #onSession = (session: ServerHttp2Session): void => {
    session.on('stream', this.#onStream)
    if (this.#server.listening) keepWhileOpen(this.#sessions, session)
    else session.close()
  }

  readonly #onStream = (stream: ServerHttp2Stream): void => {
    const { session } = stream
    keepWhileOpen(this.#streams, stream)
    if (!this.#isClosing) stream.on('close', () => this.#isClosing && this.#closeIfIdle(session))
    // Its client does not know of the stop, and might never let it become idle.
    else session?.close()
  }

  /** At GOAWAY, undici 7 drops the requests that the server has accepted. So a session gets it only after its last stream. */
  #closeIfIdle(session: Http2Session | undefined): void {
    for (const stream of this.#streams) if (stream.session === session) return
    session?.close()
  }

  readonly #onRequest = (_request: unknown, response: ServerResponse | Http2ServerResponse): void => {
    // HTTP/2 has no such header. Its sessions are closed instead.
    if ('stream' in response) return
    if (this.#isDraining) askToClose(response)
    keepWhileOpen(this.#responses, response)
  }
}

function askToClose(response: ServerResponse): void {
  if (!response.headersSent) response.setHeader('Connection', 'close')
}

function keepWhileOpen<Item extends NodeJS.EventEmitter>(items: Set<Item>, item: Item): void {
  items.add(item)
  item.on('close', () => items.delete(item))
}

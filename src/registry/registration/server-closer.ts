import type { ServerResponse } from 'node:http'
import type { Http2ServerResponse, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Server, Socket } from 'node:net'
import { clearInterval, setInterval } from '../../base/timers.ts'

/** How often a closing server looks for connections whose last response has ended, ms. */
const SWEEP_MS = 100

/** The methods that only a server for HTTP/1 has. */
type AnyServer = Server & { closeIdleConnections?(): void; closeAllConnections?(): void }

/**
 * Closes a server of the program without a lost request. `server.close()` alone does not: a busy client never lets its
 * connection become idle, and one that is closed under it loses a request. So each response tells its client to close.
 */
export class ServerCloser {
  readonly #server: AnyServer
  readonly #sockets = new Set<Socket>()
  readonly #responses = new Set<ServerResponse>()
  readonly #streams = new Set<ServerHttp2Stream>()
  readonly #sessions = new Set<ServerHttp2Session>()
  readonly #closed: Promise<void>
  #onClose = (): void => undefined
  #isDraining = false

  /** @param onClosed - called when the server has closed, for whatever reason */
  constructor(server: Server, onClosed: () => void) {
    this.#server = server
    server.on('connection', this.#onConnection).on('session', this.#onSession)
    // An HTTP/2 server that handles streams itself would change its behaviour if it got a listener for requests.
    if ('closeIdleConnections' in server) server.prependListener('request', this.#onRequest)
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

  /** Accepts no more connections, and resolves when the last has ended. When the signal aborts, it ends those that are left. */
  async close(signal: AbortSignal): Promise<void> {
    const server = this.#server
    if (server.listening) server.close()
    for (const session of this.#sessions) session.close()
    // A response whose headers were sent before the drain leaves its connection open.
    const sweep = setInterval(() => server.closeIdleConnections?.(), SWEEP_MS).unref()
    const cut = (): void => {
      clearInterval(sweep)
      server.closeAllConnections?.()
      for (const socket of this.#sockets) socket.destroy()
    }
    if (signal.aborted) cut()
    signal.addEventListener('abort', cut, { once: true })
    await this.#closed
    clearInterval(sweep)
  }

  /** Leaves the server as it is. */
  detach(): void {
    this.#server
      .off('connection', this.#onConnection)
      .off('session', this.#onSession)
      .off('request', this.#onRequest)
      .off('close', this.#onClose)
    for (const session of this.#sessions) session.off('stream', this.#onStream)
  }

  readonly #onConnection = (socket: Socket): void => keepWhileOpen(this.#sockets, socket)

  readonly #onSession = (session: ServerHttp2Session): void => {
    session.on('stream', this.#onStream)
    if (this.#server.listening) keepWhileOpen(this.#sessions, session)
    else session.close()
  }

  readonly #onStream = (stream: ServerHttp2Stream): void => keepWhileOpen(this.#streams, stream)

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

import type { Server, Socket } from 'node:net'
import { clearInterval, performance, setImmediate, setInterval } from './timers.ts'

/**
 * How long our servers keep an idle connection, ms. Load balancers keep theirs for 60 s. If the server closed first, a request
 * could cross that close.
 */
export const KEEP_ALIVE_MS = 75_000

/** How often a closing server looks for idle connections, ms. */
const SWEEP_MS = 50
/** The first request of a younger connection may be on its way, ms. */
const FIRST_BYTE_MS = 500

/** Only a server for HTTP/1 has this method. */
type HttpServer = Server & { closeIdleConnections?(): void }

/**
 * Closes the connections of an HTTP server that carry no request. `closeIdleConnections` of Node misses two kinds: those that
 * become idle later, and those that have never sent anything, such as a browser opens in advance.
 */
export class IdleConnections {
  readonly #server: HttpServer
  /** When each was opened. With TLS, a connection is here twice: its second socket counts only the decrypted bytes. */
  readonly #opened = new Map<Socket, number>()

  constructor(server: HttpServer) {
    this.#server = server
    // Bun before 1.5 counts no bytes, so every connection would look unused there.
    if ('bun' in process.versions) return
    server.on('connection', this.#onConnection).on('secureConnection', this.#onConnection)
  }

  /** Closes them from now on. Returns a function that ends this. */
  sweep(): () => void {
    // After a stall, timers fire before Node has read what has arrived. An immediate runs after that.
    const timer = setInterval(() => setImmediate(this.#close), SWEEP_MS).unref()
    return () => clearInterval(timer)
  }

  /** Removes its listeners from the server. */
  detach(): void {
    this.#server.off('connection', this.#onConnection).off('secureConnection', this.#onConnection)
  }

  readonly #onConnection = (socket: Socket): void => {
    if (!this.#opened.has(socket)) socket.once('close', () => this.#opened.delete(socket))
    this.#opened.set(socket, performance.now())
  }

  readonly #close = (): void => {
    this.#server.closeIdleConnections?.()
    const latest = performance.now() - FIRST_BYTE_MS
    for (const [socket, at] of this.#opened) if (at <= latest && socket.bytesRead === 0) socket.destroy()
  }
}

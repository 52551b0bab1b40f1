import type { Dispatcher, Pool } from 'undici'
import { toError } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import type { Connections, SimulatedEvents } from '../../calls/http/connections.ts'
import type { Host } from '../memory/network.ts'
import { encodeRequest } from './encode-request.ts'
import type { Piece, ResponseHead, Socket, SocketOwner } from './socket.ts'

interface Server {
  readonly origin: string
  /** Returns the caller's end of a new connection. It gets `accept`, a reset, or nothing. */
  connect(): Socket
}

/** The defaults of undici. */
const DEFAULTS = { connectTimeout: 10_000, keepAliveTimeout: 4_000 }

const errorOf = (code: string, message: string): Error => Object.assign(new Error(message), { code })

/** Does what a `Pool` of undici does with HTTP/1.1, over simulated connections. */
export class SimulatedPool implements Connections {
  readonly host: Host
  readonly server: Server
  readonly options: Pool.Options
  readonly events: SimulatedEvents
  readonly #idle = new Set<Connection>()
  readonly #busy = new Set<Connection>()
  #isClosed = false

  constructor(host: Host, server: Server, options: Pool.Options, events: SimulatedEvents) {
    this.host = host
    this.server = server
    this.options = options
    this.events = events
  }

  dispatch(request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean {
    if (this.host.hasCrashed) return false
    const [connection = new Connection(this)] = this.#idle
    this.#idle.delete(connection)
    this.#busy.add(connection)
    connection.take(request, handler)
    return this.#busy.size < (this.options.connections || Infinity)
  }

  close(): void {
    this.#isClosed = true
    for (const connection of this.#idle) connection.close()
    this.#idle.clear()
  }

  /** The connection has no request any more. */
  release(connection: Connection, isOpen: boolean): void {
    if (isOpen && !this.#isClosed && this.options.pipelining !== 0) this.#idle.add(connection)
    else {
      this.#idle.delete(connection)
      connection.close()
    }
    if (this.#busy.delete(connection)) this.events.drained()
    if (this.#idle.size + this.#busy.size === 0) this.events.unused()
  }
}

interface Running {
  readonly request: Dispatcher.DispatchOptions
  readonly handler: Dispatcher.DispatchHandler
  readonly controller: Dispatcher.DispatchController
  isUploading: boolean
  /** The response has asked to close the connection. */
  isLast?: boolean
}

/** The caller's end of a connection. */
class Connection implements SocketOwner {
  readonly #pool: SimulatedPool
  readonly #socket: Socket
  #state: 'connecting' | 'new' | 'used' = 'connecting'
  #running: Running | undefined
  /** Limits the time for connecting, and the idle time. */
  #timer: Timer

  constructor(pool: SimulatedPool) {
    const { host, server, options } = (this.#pool = pool)
    this.#socket = server.connect()
    this.#socket.owner = this
    this.#timer = host.process.clock.setTimer(
      () => this.#fail(errorOf('UND_ERR_CONNECT_TIMEOUT', 'Connect Timeout Error')),
      options.connectTimeout || DEFAULTS.connectTimeout,
    )
    host.onStop.add(this.#onStop)
  }

  take(request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): void {
    const socket = this.#socket
    const whileRunning =
      <Args extends unknown[]>(act: (...args: Args) => void) =>
      (...args: Args): void => {
        if (this.#running === running) act(...args)
      }
    const controller = {
      aborted: false,
      reason: null,
      get paused() {
        return socket.isPaused
      },
      abort: whileRunning((reason: Error) => this.#fail(reason)),
      pause: whileRunning(() => socket.pause()),
      resume: whileRunning(() => socket.resume()),
    }
    const running: Running = (this.#running = { request, handler, controller, isUploading: false })
    if (this.#state !== 'connecting') this.#send(running)
  }

  received(piece: Piece): void {
    const running = this.#running
    if (running === undefined) return
    const { handler, controller } = running
    if (piece.kind === 'accept') {
      this.#state = 'new'
      this.#send(running)
    } else if (piece.kind === 'data') handler.onResponseData?.(controller, piece.bytes)
    else if (piece.kind === 'response') {
      this.#state = 'used'
      running.isLast = piece.headers.some(([name, value]) => name === 'connection' && /close/i.test(value))
      handler.onResponseStart?.(controller, piece.status, byName(piece.headers), piece.statusText)
      if (!piece.hasBody && this.#running === running) this.#complete(running)
    } else this.#complete(running)
  }

  reset(): void {
    const error =
      this.#state === 'connecting'
        ? errorOf('ECONNREFUSED', `connect ECONNREFUSED ${this.#pool.server.origin}`)
        : errorOf('ECONNRESET', 'read ECONNRESET')
    if (this.#state === 'used') this.#pool.events.closedWhenUsed(error)
    this.#fail(error)
  }

  close(): void {
    this.#running = undefined
    this.#timer.cancel()
    this.#socket.close()
    this.#pool.host.onStop.delete(this.#onStop)
  }

  /** Only a crash ends the connection. A node that closes in order lets its running calls finish. */
  readonly #onStop = (): void => {
    if (this.#pool.host.hasCrashed) this.close()
  }

  #send(running: Running): void {
    const { request, handler, controller } = running
    this.#timer.cancel()
    handler.onRequestStart?.(controller, undefined)
    if (this.#running !== running) return
    const [head, body] = encodeRequest(request, this.#pool.server.origin.slice('http://'.length))
    this.#socket.send(head)
    if (body === undefined) return
    running.isUploading = true
    this.#socket.sendBody(body).then(
      () => (running.isUploading = false),
      (error: unknown) => controller.abort(toError(error)),
    )
  }

  #complete({ handler, controller, isUploading, isLast = false }: Running): void {
    const { host, options } = this.#pool
    this.#running = undefined
    this.#socket.resume()
    this.#timer = inBackground(host.process.clock).setTimer(
      () => this.#pool.release(this, false),
      options.keepAliveTimeout ?? DEFAULTS.keepAliveTimeout,
    )
    this.#pool.release(this, !isUploading && !isLast)
    handler.onResponseEnd?.(controller, {})
  }

  #fail(error: Error): void {
    const running = this.#running
    this.#pool.release(this, false)
    running?.handler.onResponseError?.(running.controller, error)
  }
}

function byName(list: ResponseHead['headers']): Record<string, string | string[]> {
  const headers = new Map<string, string | string[]>()
  for (const [name, value] of list) {
    const earlier = headers.get(name)
    headers.set(name, earlier === undefined ? value : [earlier, value].flat())
  }
  return Object.fromEntries(headers)
}

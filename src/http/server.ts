import { http } from '../base/node-http.ts'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { RollcallError } from '../base/errors.ts'
import type { Registry } from '../registry/registry.ts'
import type { Clock } from '../base/time/clock.ts'
import { finishWithin } from '../base/stop/participant.ts'
import { ServerCloser } from '../base/stop/server-closer.ts'
import { limitConnections } from './connection-limits.ts'
import type { HttpApi } from './http-api.ts'
import { createApi } from './handler.ts'
import { resolveServerOptions } from './options.ts'
import type { HttpServerOptions, ListenOptions } from './options.ts'
import { httpTurns } from './turns.ts'

/** A running HTTP server for the API of one registry. */
export interface HttpServer extends AsyncDisposable {
  /** Base URL, without a trailing slash. */
  readonly url: string
  readonly port: number
  /**
   * Stops accepting connections, and ends all event streams and all registrations made over HTTP. Requests in progress
   * have one second to finish. Resolves when every connection is closed. Idempotent, never rejects. Also happens when the
   * registry closes.
   */
  close(): Promise<void>
}

/** Longest time in which a client must send its whole request. Node's default, five minutes, is meant for uploads. */
const REQUEST_TIMEOUT_MS = 30_000

/**
 * Connections that the kernel holds until this process accepts them. Linux allows so many by default. Node's default of 511
 * overflows when clients reconnect together, and each dropped one waits at least 1 s.
 */
const BACKLOG = 4_096

/** Time for requests in progress to finish when the server closes. */
const CLOSE_GRACE_MS = 1_000

/**
 * Starts an HTTP server for the API of a registry. By default only this machine can reach it. Resolves when it listens.
 *
 * Rejects with:
 * - `ROLLCALL_INVALID_ARGUMENT`: for example, `host` is beyond loopback or `hosts` is set, and neither `readToken` nor `allowAnyone` is set
 * - `ROLLCALL_CLOSED`: the registry is closed, or closes during the start
 * - `ROLLCALL_START_FAILED`: it cannot listen, for example because the port is in use
 *
 * @example
 * const server = await serveHttp(registry, { token })
 * console.log(server.url) // http://127.0.0.1:7780
 */
export async function serveHttp(registry: Registry, options: HttpServerOptions = {}): Promise<HttpServer> {
  const { listen, apiOptions } = resolveServerOptions(options)
  const { clock, heartbeatMs } = apiOptions
  const api = createApi(registry, apiOptions)
  // More requests than connections wait only if a client sends several at once.
  const turns = httpTurns(listen.maxConnections)
  const server = http().createServer({ requestTimeout: REQUEST_TIMEOUT_MS })
  server.on('request', (request, response) =>
    turns.run(() => {
      if (!request.destroyed) api.handle(request, response, undefined)
    }),
  )
  server.on('checkContinue', (request, response) =>
    api.handle(request, response, undefined, () => response.writeContinue()),
  )
  // Only heartbeats move on a quiet event stream.
  limitConnections(server, { ...listen, idleMs: 2 * REQUEST_TIMEOUT_MS + heartbeatMs })
  try {
    await startListening(server, listen)
  } catch (error) {
    api.close()
    throw error
  }
  const listening = new ListeningServer({ registry, api, server, clock })
  if (!registry.closed) return listening
  await listening.close()
  throw new RollcallError('ROLLCALL_CLOSED')
}

async function startListening(server: Server, { host, port }: ListenOptions): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', (cause) =>
      reject(
        new RollcallError(
          'ROLLCALL_START_FAILED',
          `cannot listen on ${host}, port ${port}: ${cause.message}`,
          {
            cause,
          },
        ),
      ),
    )
    // Without `exclusive`, all workers of node:cluster would share one port.
    server.listen({ port, host, backlog: BACKLOG, exclusive: true }, resolve)
  })
  server.removeAllListeners('error')
  // For example, the process has no file descriptors left. The other connections still work.
  server.on('error', (error) =>
    process.emitWarning(`The HTTP API cannot accept a connection: ${error.message}`),
  )
}

interface Parts {
  readonly registry: Registry
  readonly api: HttpApi
  readonly server: Server
  readonly clock: Clock
}

class ListeningServer implements HttpServer {
  readonly url: string
  readonly port: number
  readonly #parts: Parts
  readonly #closer: ServerCloser
  readonly #detach: () => void
  #closing: Promise<void> | undefined

  constructor(parts: Parts) {
    const { address, family, port } = parts.server.address() as AddressInfo
    this.url = `http://${family === 'IPv6' ? `[${address}]` : address}:${port}`
    this.port = port
    this.#parts = parts
    this.#closer = new ServerCloser(parts.server)
    this.#detach = parts.registry.attach({ close: () => this.close() })
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#parts.api.close()
    await finishWithin(this.#closer, this.#parts.clock, CLOSE_GRACE_MS)
    this.#detach()
  }
}

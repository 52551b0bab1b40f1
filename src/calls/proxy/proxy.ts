import { once } from 'node:events'
import { createServer, ServerResponse, type IncomingMessage, type Server } from 'node:http'
import { isIPv6, type AddressInfo, type Socket } from 'node:net'
import { readAll, between } from '../../base/option-table.ts'
import { performance } from '../../base/timers.ts'
import { RollcallError } from '../../base/errors.ts'
import { Caller } from '../http/caller.ts'
import { undici } from '../http/undici-api.ts'
import { hasBody } from '../../base/node-http.ts'
import { checkRegistry } from '../../base/checks.ts'
import type { Registry } from '../../registry/registry.ts'
import { describeLost, finishWithin, type Lost, type Participant } from '../../base/stop/participant.ts'
import { ServerCloser } from '../../base/stop/server-closer.ts'
import { warn } from '../../tracker/log/logger.ts'
import { Emitter } from '../../base/emitter.ts'
import { systemClock } from '../../base/time/system.ts'
import { Forwarding, type ForwardingContext } from './forwarding.ts'
import { resolveProxyOptions, type ProxyOptions, type ResolvedProxyOptions } from './options.ts'
import { RouteTable, type ProxyRoute } from './route-table.ts'

/** A request that has ended. A WebSocket counts when its handshake ends. */
export interface ProxiedRequest {
  /** The name of the route. Undefined if none matched. */
  readonly route: string | undefined
  readonly service: string | undefined
  readonly method: string
  /** Path and query, as the client sent them. */
  readonly url: string
  /** Undefined if the client left before it got one. */
  readonly status: number | undefined
  /** Duration, ms. */
  readonly ms: number
  /** Set if the proxy made the response, or if the response is not complete. A `CallError` has all attempts. */
  readonly error: Error | undefined
}

export interface ProxyEvents {
  request: [request: ProxiedRequest]
}

/** The default of `close`. */
const GRACE_MS = 10_000
/** Further requests of one connection make the proxy close it. Each would otherwise hold a connection to an instance. */
const MAX_PIPELINED = 32

/**
 * Starts a reverse proxy for HTTP/1.1 and WebSockets. It sends each request to an instance of the service that its route names.
 * Time-outs and retries are those of `rollcall/fetch`. It closes with the registry, and `registry.shutdown` waits for its requests.
 *
 * The path of an instance's address comes before the path of the request. With `/north` stripped and the address
 * `http://10.0.0.7/app`, `/north?x` arrives as `/app?x`. In a redirect, the path of the address is removed again, and a URL
 * outside that path stays as it is. With `preserveHost`, a redirect to the client's host gets the stripped prefix too.
 *
 * A client never chooses the certificate of an `https` instance. It must be valid for the `servername` of the route. Without
 * one, it must be valid for the `host` of the route, if that has `preserveHost` and no wildcard, or else for the host of the
 * instance's address.
 *
 * Behind a trusted proxy, the balance `hash` takes the last address in `X-Forwarded-For` that is not trusted. Without that
 * header, it reads `Forwarded`, and then `X-Real-IP`.
 *
 * These rules of HTTP apply:
 *
 * - Hop-by-hop headers are removed in both directions. A response keeps the offer of a WebSocket in `Upgrade` only with status
 *   101 or 426.
 * - A request that two servers could understand differently is refused: two lengths, two hosts, or `..` in the path. Node
 *   itself answers a request that it cannot parse, with 400, 408 or 431 and no body.
 * - An instance may answer before an upload has ended, for example with 413. The proxy then discards the rest for at most 30
 *   s, so that the client can read the answer.
 * - If a response breaks off, the proxy closes the connection of the client. A response whose header lines end without CR
 *   gives 502.
 * - A repeated `Expires` is passed on. A repeated `Transfer-Encoding: chunked` counts once.
 * - The connection to an instance may close after `HEAD`, and after a 304 with a length.
 * - If retries are left when all instances have been tried, one of them gets the request again.
 *
 * Rejects with `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_INVALID_REQUIREMENT` or `ROLLCALL_CLOSED`, or with
 * `ROLLCALL_START_FAILED` if it cannot listen.
 *
 * @example
 * const proxy = await serveProxy(registry, { port: 8080, routes: [{ path: '/invoices', service: 'Billing' }] })
 */
export async function serveProxy(registry: Registry, options: ProxyOptions): Promise<ServiceProxy> {
  checkRegistry(registry)
  const resolved = resolveProxyOptions(options)
  // A bundle may be unable to load it. That must not leave a server that listens.
  undici()
  const table = new RouteTable(registry, options.routes)
  const { host, port, headersTimeoutMs, requestTimeoutMs } = resolved
  const headersTimeout = Math.min(headersTimeoutMs, requestTimeoutMs)
  const server = createServer({
    headersTimeout,
    requestTimeout: requestTimeoutMs,
    keepAliveTimeout: resolved.keepAliveTimeoutMs,
    // Node checks both time-outs only so often.
    connectionsCheckingInterval: Math.min(1_000, Math.ceil(headersTimeout / 4)),
    maxHeaderSize: resolved.maxHeaderBytes,
    insecureHTTPParser: false,
    // Any other upgrade, such as h2c, is only an offer, and the request is served without it.
    shouldUpgradeCallback: asksForWebSocket,
  })
  // Node would drop the headers after the first 2,000 without a word.
  server.maxHeadersCount = 0
  server.maxConnections = resolved.maxConnections
  server.timeout = resolved.idleTimeoutMs
  try {
    await once(server.listen(port, host), 'listening')
  } catch (cause) {
    const message = `The proxy cannot listen on ${host}:${port}: ${(cause as Error).message}`
    throw new RollcallError('ROLLCALL_START_FAILED', message, { cause })
  }
  if (!registry.closed) return new ServiceProxy(registry, server, table, resolved)
  server.close()
  throw new RollcallError('ROLLCALL_CLOSED')
}

/** A running proxy. See `serveProxy`. */
export class ServiceProxy extends Emitter<ProxyEvents> implements AsyncDisposable {
  /** Where it listens, such as `http://127.0.0.1:8080`. */
  readonly url: string
  readonly #registry: Registry
  readonly #context: ForwardingContext
  /** The connections of clients, each with its running requests. */
  readonly #connections = new Map<Socket, Set<Forwarding>>()
  readonly #participant: Participant
  #table: RouteTable
  #closing: Promise<void> | undefined

  /** @internal Use `serveProxy`. */
  constructor(registry: Registry, server: Server, table: RouteTable, options: ResolvedProxyOptions) {
    super(['request'])
    const { address, port } = server.address() as AddressInfo
    this.url = `http://${isIPv6(address) ? `[${address}]` : address}:${port}`
    this.#registry = registry
    this.#table = table
    this.#context = {
      options,
      caller: new Caller(registry, options.caller),
      onEnd: (...ended) => this.#ended(...ended),
    }
    server.on('connection', (socket) => this.#accept(socket))
    server.on('request', (request, response) => this.#forward(request, response, false))
    server.on('upgrade', (request, _, head) => this.#upgrade(request, head))
    server.on('timeout', (socket: Socket) => this.#idle(socket))
    // For example, the process has no file descriptors left. The other connections still work.
    server.on('error', (error) =>
      process.emitWarning(`The proxy cannot accept a connection: ${error.message}`),
    )
    const closer = new ServerCloser(server)
    const ended = closer.closed.then(() => this.#context.caller.close())
    this.#participant = {
      isLast: true,
      begin: () => closer.begin(),
      finish() {
        closer.begin()
        return closer.finish().then(() => ended)
      },
      cut: () => asProxied(closer.cut()),
      awaitedMs: () =>
        this.#connections
          .values()
          .flatMap((running) => running)
          .reduce((most, each) => Math.max(most, each.awaitedMs), 0),
    }
    const { drain } = registry.internals.lifecycle
    const close = (): Promise<void> => this.close({ graceMs: Math.min(GRACE_MS, Math.ceil(drain.leftMs)) })
    const removals = [drain.add(this.#participant), registry.attach({ close })]
    void ended.then(() => removals.forEach((remove) => remove()))
  }

  /** Replaces all routes. Running requests keep their route. Throws as `serveProxy`, and then changes nothing. */
  setRoutes(routes: readonly ProxyRoute[]): void {
    this.#table = new RouteTable(this.#registry, routes)
  }

  /**
   * Accepts no more connections, and lets the running requests end. After `graceMs` (default 10,000) it closes what is left, such
   * as WebSockets, and warns. Idempotent. Throws `ROLLCALL_INVALID_ARGUMENT`.
   */
  close(options: { readonly graceMs?: number | undefined } = {}): Promise<void> {
    const { graceMs } = readAll({ graceMs: [between(0), GRACE_MS] }, options)
    return (this.#closing ??= finishWithin(this.#participant, systemClock, graceMs, (lost) => {
      const what = describeLost([lost])
      if (what !== undefined)
        warn(this.#registry.tracker, `graceMs (${graceMs} ms) has passed, so the proxy cuts ${what}`)
    }))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #accept(socket: Socket): void {
    if (this.#connections.has(socket)) return
    const running = new Set<Forwarding>()
    this.#connections.set(socket, running)
    // After an upgrade, the server no longer listens for errors. `close` follows each.
    socket.on('error', () => undefined)
    socket.once('close', () => {
      this.#connections.delete(socket)
      for (const forwarding of running) forwarding.abort()
    })
  }

  #idle(socket: Socket): void {
    const [first] = this.#connections.get(socket) ?? []
    if (first === undefined) socket.destroy()
    else first.idle()
  }

  #forward(request: IncomingMessage, response: ServerResponse, isWebSocket: boolean): void {
    const running = this.#connections.get(request.socket)
    if (running === undefined || running.size >= MAX_PIPELINED || !request.socket.writable) {
      request.socket.destroy()
      return
    }
    const forwarding = new Forwarding(request, response, this.#context)
    running.add(forwarding)
    forwarding.start(this.#table, isWebSocket)
  }

  #upgrade(request: IncomingMessage, head: Buffer): void {
    const { socket } = request
    // An earlier response still needs the connection.
    if (this.#connections.get(socket)?.size !== 0 || socket.writableLength > 0) {
      socket.destroy()
      return
    }
    socket.unshift(head)
    socket.setTimeout(this.#context.options.idleTimeoutMs).on('timeout', () => this.#idle(socket))
    this.#forward(request, responseOn(request), true)
  }

  #ended(forwarding: Forwarding, status: number | undefined, error: Error | undefined): void {
    const { request, route, startedAt } = forwarding
    const { socket, method = '', url = '' } = request
    this.#connections.get(socket)?.delete(forwarding)
    if (this.listenerCount('request') === 0) return
    const ms = performance.now() - startedAt
    this.dispatch('request', {
      route: route?.name,
      service: route?.serviceName,
      method,
      url,
      status,
      ms,
      error,
    })
  }
}

/** The advice for a server does not fit, because the program cannot end these. */
const asProxied = ({ requests = 0, unread = 0, streams = 0, upgrades = 0 }: Lost): Lost => ({
  proxied: requests + unread + streams,
  tunnels: upgrades,
})

const asksForWebSocket = (request: IncomingMessage): boolean =>
  request.method === 'GET' && request.headers.upgrade?.toLowerCase() === 'websocket' && !hasBody(request)

/** A response to a request for an upgrade, in case the upgrade fails. */
function responseOn(request: IncomingMessage): ServerResponse {
  const response = new ServerResponse(request)
  response.shouldKeepAlive = false
  response.assignSocket(request.socket)
  request.socket.on('drain', () => response.emit('drain'))
  return response.once('finish', () => request.socket.destroySoon())
}

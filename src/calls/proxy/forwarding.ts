import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Dispatcher } from 'undici'
import { performance } from '../../base/timers.ts'
import { ERROR_CODES, RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import { isAgreed, usesKey } from '../../registry/balance/balancer.ts'
import { withoutMapping } from '../../base/forwarded.ts'
import { CallError } from '../http/attempts.ts'
import type { Caller } from '../http/caller.ts'
import { callOptionsFor } from '../http/declared-options.ts'
import type { CallHandler, Exchange } from '../http/exchange.ts'
import type { CallPlan } from '../http/options.ts'
import { hasBody } from '../../base/node-http.ts'
import { HttpError, problem, problemFromError } from '../../http/responses/problem.ts'
import { COMMON_HEADERS, type HttpResponse } from '../../http/responses/response.ts'
import {
  clientAddress,
  isStillEncoded,
  messageHead,
  offersWebSocket,
  requestHeaders,
  responseHeaders,
} from './headers.ts'
import { closeAfterUpload } from './lingering.ts'
import type { ResolvedProxyOptions } from './options.ts'
import { rewriteLinks } from './redirects.ts'
import { readTarget, requestError } from './request-target.ts'
import type { Route, RouteTable } from './route-table.ts'
import { keyError } from './url-key.ts'

type Controller = Dispatcher.DispatchController

export interface ForwardingContext {
  readonly options: ResolvedProxyOptions
  readonly caller: Caller
  /** Called once for each request. `status` is undefined if the client got none. */
  readonly onEnd: (forwarding: Forwarding, status: number | undefined, error: Error | undefined) => void
}

/** All other errors of a call mean that there is no instance: 503. */
const STATUSES: Partial<Record<RollcallErrorCode, number>> = {
  ROLLCALL_CALL_FAILED: 502,
  ROLLCALL_CALL_TIMEOUT: 504,
}

const NO_BYTES = Buffer.alloc(0)

/** One request on its way to an instance, and its response on the way back. */
export class Forwarding implements CallHandler {
  readonly takesLongBodies = true
  readonly request: IncomingMessage
  readonly startedAt = performance.now()
  /** Undefined if the request is invalid, or no route matches. */
  route: Route | undefined
  readonly #response: ServerResponse
  readonly #context: ForwardingContext
  #controller: (Controller & Partial<Pick<Exchange, 'instance'>>) | undefined
  /** The host that the client asked for. */
  #authority = ''
  /** Path and query of the call. */
  #path = ''
  #hasData = false
  #isOver = false

  constructor(request: IncomingMessage, response: ServerResponse, context: ForwardingContext) {
    this.request = request
    this.#response = response
    this.#context = context
  }

  /** @param isWebSocket - the request asks for an upgrade, and the server has given up its socket */
  start(table: RouteTable, isWebSocket: boolean): void {
    try {
      this.#send(table, isWebSocket)
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  /** The connection of the client is closed, or must be closed. */
  abort(): void {
    if (!this.#isOver) this.#controller?.abort(new Error('the connection of the client ended'))
  }

  /** No byte has moved for `idleTimeoutMs`. While the proxy waits for a response, the time-out of the call counts instead. */
  idle(): void {
    if (this.request.complete && !this.#response.headersSent) return
    this.request.socket.destroy()
    this.#controller?.abort(
      new HttpError('ROLLCALL_CALL_TIMEOUT', 504, 'No byte has moved for idleTimeoutMs'),
    )
  }

  /**
   * How much longer a stop should wait for a response that has not begun, ms. Infinity: the time-out of the call ends that wait. It
   * does not run while a client is slow to send the body. So an upload has `timeoutMs` from its start, as at the service itself.
   */
  get awaitedMs(): number {
    if (this.#response.headersSent || this.route === undefined) return 0
    const instance = this.#controller?.instance
    if (this.request.complete || instance === undefined) return Infinity
    const { timeoutMs } = callOptionsFor(this.route.plan, this.#path, instance)
    return this.startedAt + timeoutMs - performance.now()
  }

  #send(table: RouteTable, isWebSocket: boolean): void {
    const { request } = this
    const { options, caller } = this.#context
    const { authority, host, path } = readTarget(request)
    this.#authority = authority
    const route = (this.route = table.find(host, path))
    if (route === undefined)
      throw new HttpError('ROLLCALL_PROXY_NO_ROUTE', 404, 'No route has this host and path')
    if (Number(request.headers['content-length']) > options.maxBodyBytes) throw this.#tooLong()

    const address = withoutMapping(request.socket.remoteAddress ?? '')
    const prefix = route.stripPath ? route.path : ''
    this.#path = path.slice(prefix.length)
    const headers = requestHeaders(request, {
      address,
      isTrusted: options.isTrusted(address),
      authority,
      prefix,
    })
    if (route.preserveHost && authority !== '') headers.push('host', authority)
    caller.send(
      route.service,
      this.#planOf(route, path, address),
      {
        method: request.method ?? 'GET',
        path: this.#path,
        headers,
        body: hasBody(request) ? this.#body() : null,
        upgrade: isWebSocket ? 'websocket' : null,
        // `idleTimeoutMs` takes its place.
        bodyTimeout: 0,
      },
      this,
    )
  }

  #planOf({ plan, keyHeader, urlKey }: Route, target: string, address: string): CallPlan {
    if (!usesKey(plan.lookup?.balance) || plan.lookup?.key !== undefined) return plan
    const inUrl = urlKey?.read(target) ?? ''
    if (inUrl === '' && urlKey !== undefined && isAgreed(plan.lookup?.balance))
      throw keyError(`needs ${urlKey.place}`)
    const { headers } = this.request
    const header = keyHeader === undefined ? '' : (headers[keyHeader]?.toString() ?? '')
    if (header === '' && keyHeader !== undefined && isAgreed(plan.lookup?.balance))
      throw new HttpError('ROLLCALL_INVALID_ARGUMENT', 400, `The request needs the header ${keyHeader}`)
    const key = inUrl || header || clientAddress(headers, address, this.#context.options.isTrusted)
    return { ...plan, lookup: { ...plan.lookup, key } }
  }

  async *#body(): AsyncIterable<Buffer> {
    let bytes = 0
    // The instance may answer before it has read everything. The client must still get that answer.
    for await (const chunk of this.request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      if (this.#isOver) break
      bytes += chunk.length
      if (bytes > this.#context.options.maxBodyBytes) throw this.#tooLong()
      yield chunk
    }
    // The rest of the body is discarded. The instance must not take a part for the whole.
    if (this.#isOver) throw new Error('the response ended before the request')
  }

  #tooLong(): HttpError {
    return requestError(413, `The body must not be longer than ${this.#context.options.maxBodyBytes} bytes`)
  }

  onRequestStart(controller: Controller): void {
    this.#controller = controller
  }

  onResponseStart(controller: Controller, status: number, headers: IncomingHttpHeaders): void {
    if (status < 200) return
    if (isStillEncoded(headers)) {
      controller.abort(
        new HttpError('ROLLCALL_CALL_FAILED', 502, 'The Transfer-Encoding of a response must be chunked'),
      )
      return
    }
    const passed = responseHeaders(headers)
    // RFC 9110, section 15.5.22. Without `close`, Node would keep a connection that the client wants closed.
    if (status === 426 && offersWebSocket(headers))
      Object.assign(passed, { upgrade: 'websocket', connection: 'upgrade, close' })
    // RFC 9110, section 8.6.
    if (status === 204) delete passed['content-length']
    if (this.route?.rewriteLocation === true)
      rewriteLinks(
        passed,
        controller as Controller & Pick<Exchange, 'destination'>,
        this.route,
        this.#authority,
      )
    this.#writeHead(status, passed)
    // A body that came with the headers leaves in the same packet.
    process.nextTick(() => this.#sendHead())
  }

  #sendHead(): void {
    // `flushHeaders` would encode the bytes of the headers again.
    if (!this.#hasData && !this.#isOver) this.#response.write(NO_BYTES)
  }

  onResponseData(controller: Controller, chunk: Buffer): void {
    this.#hasData = true
    if (this.#response.write(chunk)) return
    controller.pause()
    this.#response.once('drain', () => controller.resume())
  }

  onResponseEnd(): void {
    this.#response.end()
    this.#end(this.#response.statusCode)
  }

  onRequestUpgrade(_: Controller, status: number, headers: IncomingHttpHeaders, upstream: Duplex): void {
    const { socket } = this.request
    const pairs = Object.entries(responseHeaders(headers)).flatMap(([name, values]) =>
      [values].flat().flatMap((value) => [name, value]),
    )
    this.#response.detachSocket(socket)
    socket.write(
      messageHead('HTTP/1.1 101 Switching Protocols', [
        'connection',
        'upgrade',
        'upgrade',
        'websocket',
        ...pairs,
      ]),
    )
    tunnel(socket, upstream)
    this.#end(status)
  }

  onResponseError(_: Controller, error: Error): void {
    this.#fail(error)
  }

  #fail(error: Error): void {
    const response = this.#response
    if (response.headersSent || this.request.socket.destroyed) {
      // The client must not take a part of a response for the whole. It still gets that part.
      if (response.socket?.writable === true) response.socket.destroySoon()
      else this.request.socket.destroy()
      this.#end(response.headersSent ? response.statusCode : undefined, error)
      return
    }
    const { status, type = '', text } = problemOf(error)
    this.#writeHead(status, {
      ...COMMON_HEADERS,
      'Content-Type': type,
      'Content-Length': String(Buffer.byteLength(text)),
    })
    response.end(text)
    this.#end(status, error)
  }

  #writeHead(status: number, headers: Record<string, string | string[]>): void {
    // The rest of a body would be in the way of the next request.
    const isEarly = hasBody(this.request) && !this.request.readableEnded
    if (isEarly) closeAfterUpload(this.request)
    this.#response.writeHead(status, isEarly ? { connection: 'close', ...headers } : headers)
  }

  #end(status: number | undefined, error?: Error): void {
    this.#isOver = true
    this.#context.onEnd(this, status, error)
  }
}

/** Says why a request failed, but names no instance and no address. */
function problemOf(error: Error): HttpResponse {
  if (error instanceof CallError) {
    const { code, attempts } = error
    return problem(STATUSES[code] ?? 503, code, ERROR_CODES[code], {
      attempts: attempts.map(({ why }) => why),
    })
  }
  // undici refuses some requests that Node accepts.
  return problemFromError(
    error instanceof RollcallError
      ? error
      : requestError(400, `The request cannot be forwarded: ${error.message}`),
  )
}

/** Copies bytes in both directions. When one side closes, the other one gets what is left, and closes too. */
function tunnel(client: Socket, upstream: Duplex): void {
  upstream.on('error', () => client.destroy()).on('close', () => client.destroySoon())
  client.on('close', () => upstream.destroy())
  if (client.destroyed) upstream.destroy()
  else client.pipe(upstream).pipe(client)
}

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:net'
import { BoundedMap } from '../../base/bounded-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { PROBE_HEADER } from '../health/probes/http.ts'
import { RequestWindow } from './request-window.ts'

const MAX_CALLERS = 256
/** A caller that avoids the instance tests it every two minutes by default. One that is silent for longer has gone. */
const CALLER_GONE_MS = 150_000
/** Plain words count only at the root or below a usual prefix: `/campaigns/7/metrics` is no probe. */
const PROBE_PATH =
  /(?:\/_?(?:health|ready|live|startup)z|^(?:\/(?:api|v\d+|actuator|health|internal|-))*\/_?(?:health(?:y|-?check)?|ready|readiness|live|liveness|startup|ping|metrics))\/?$/
const PROBE_AGENT = /^(?:kube-probe|ELB-HealthChecker|GoogleHC|Consul Health Check|Envoy\/HC)/

interface OpenRequest {
  hasResponse(): boolean
  /** Counts it. */
  settle(): void
}

export interface RequestCounts {
  /** Requests whose response has begun, or that ended without one. */
  readonly requests: number
  readonly failures: number
  /** Further requests, which still wait for their response. */
  readonly open: number
  readonly lastFailedPath: string | undefined
}

/** Counts how an HTTP server answers, except to probes. It only listens to events. */
export class ServedRequests {
  readonly #server: Server
  readonly #probePaths: readonly string[] | undefined
  readonly #open = new Map<ServerResponse, OpenRequest>()
  readonly #latest: RequestWindow
  readonly #byCaller = new BoundedMap<string, RequestWindow>(MAX_CALLERS)
  readonly #clock: Clock
  readonly #spanMs: number

  constructor(server: Server, probePaths: readonly string[] | undefined, clock: Clock, spanMs: number) {
    this.#spanMs = spanMs
    this.#latest = new RequestWindow(spanMs)
    this.#clock = clock
    this.#server = server
    this.#probePaths = probePaths
    // First, because a router may change the URL.
    server.prependListener('request', this.#onRequest)
  }

  count(): RequestCounts {
    // No event tells that a stream has begun.
    for (const open of this.#open.values()) if (open.hasResponse()) open.settle()
    return this.#countsOf(this.#latest)
  }

  /** The same for the IP address of each caller, except that `open` is the total. */
  countByCaller(): (RequestCounts & { readonly caller: string })[] {
    const since = this.#clock.now() - CALLER_GONE_MS
    return [...this.#byCaller].flatMap(([caller, latest]) =>
      latest.lastAt < since ? [] : { ...this.#countsOf(latest), caller },
    )
  }

  #countsOf({ requests, failures, lastFailedPath }: RequestWindow): RequestCounts {
    return { requests, failures, lastFailedPath, open: this.#open.size }
  }

  stop(): void {
    this.#server.off('request', this.#onRequest)
    for (const open of this.#open.values()) open.settle()
  }

  readonly #onRequest = (
    { url = '', headers, socket, httpVersionMajor }: IncomingMessage,
    response: ServerResponse,
  ): void => {
    const [path = ''] = url.split('?', 1)
    if (this.#probePaths?.includes(path) ?? PROBE_PATH.test(path)) return
    if (PROBE_HEADER in headers || PROBE_AGENT.test(headers['user-agent'] ?? '')) return
    const caller = socket.remoteAddress ?? ''
    const { bytesWritten } = socket
    // In HTTP/1, `writeHead` sets `headersSent`, but sends nothing.
    const hasResponse = (): boolean =>
      response.headersSent &&
      (httpVersionMajor > 1 || response.writableEnded || socket.bytesWritten > bytesWritten)
    const settle = (): void => {
      this.#open.delete(response.off('close', settle))
      // The key of the request belongs elsewhere, so the instance has not shown whether it works.
      if (hasResponse() && response.statusCode === 421) return
      const hasFailed = !hasResponse() || response.statusCode >= 500
      const ofCaller = this.#byCaller.get(caller) ?? new RequestWindow(this.#spanMs)
      this.#byCaller.set(caller, ofCaller)
      for (const latest of [this.#latest, ofCaller]) latest.add(this.#clock.now(), path, hasFailed)
    }
    this.#open.set(response.on('close', settle), { hasResponse, settle })
  }
}

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:net'
import { BoundedMap } from '../../base/bounded-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { PROBE_HEADER } from '../../health/probes/http.ts'

/** So many of the latest requests count, however old they are: callers send few to an instance that they avoid. */
const WINDOW = 200
const MAX_CALLERS = 256
/** A caller that avoids the instance tests it every two minutes by default. One that is silent for longer has gone. */
const CALLER_GONE_MS = 150_000
const PROBE_PATH =
  /\/_?(?:health(?:z|y|-?check)?|readyz?|readiness|livez?|liveness|startupz?|ping|metrics)\/?$/
const PROBE_AGENT = /^(?:kube-probe|ELB-HealthChecker|GoogleHC|Consul Health Check|Envoy\/HC)/

interface Served {
  readonly path: string
  readonly hasFailed: boolean
  readonly at: number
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
  /** The function of each counts it. */
  readonly #open = new Map<ServerResponse, () => void>()
  readonly #latest: Served[] = []
  readonly #byCaller = new BoundedMap<string, Served[]>(MAX_CALLERS)
  readonly #clock: Clock

  constructor(server: Server, probePaths: readonly string[] | undefined, clock: Clock) {
    this.#clock = clock
    this.#server = server
    this.#probePaths = probePaths
    // First, because a router may change the URL.
    server.prependListener('request', this.#onRequest)
  }

  count(): RequestCounts {
    // No event tells that a stream has begun.
    for (const [response, settle] of this.#open) if (response.headersSent) settle()
    return this.#countsOf(this.#latest)
  }

  /** The same for the IP address of each caller, except that `open` is the total. */
  countByCaller(): (RequestCounts & { readonly caller: string })[] {
    const since = this.#clock.now() - CALLER_GONE_MS
    return [...this.#byCaller].flatMap(([caller, latest]) =>
      (latest.at(-1)?.at ?? 0) < since ? [] : { ...this.#countsOf(latest), caller },
    )
  }

  #countsOf(latest: readonly Served[]): RequestCounts {
    const failed = latest.filter(({ hasFailed }) => hasFailed)
    return {
      requests: latest.length,
      failures: failed.length,
      open: this.#open.size,
      lastFailedPath: failed.at(-1)?.path,
    }
  }

  stop(): void {
    this.#server.off('request', this.#onRequest)
    for (const settle of this.#open.values()) settle()
  }

  readonly #onRequest = ({ url = '', headers, socket }: IncomingMessage, response: ServerResponse): void => {
    const [path = ''] = url.split('?', 1)
    if (this.#probePaths?.includes(path) ?? PROBE_PATH.test(path)) return
    if (PROBE_HEADER in headers || PROBE_AGENT.test(headers['user-agent'] ?? '')) return
    const caller = socket.remoteAddress ?? ''
    const settle = (): void => {
      this.#open.delete(response.off('close', settle))
      const served = {
        path,
        hasFailed: !response.headersSent || response.statusCode >= 500,
        at: this.#clock.now(),
      }
      const ofCaller = this.#byCaller.get(caller) ?? []
      this.#byCaller.set(caller, ofCaller)
      for (const latest of [this.#latest, ofCaller]) if (latest.push(served) > WINDOW) latest.shift()
    }
    this.#open.set(response.on('close', settle), settle)
  }
}

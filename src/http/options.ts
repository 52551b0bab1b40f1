import { isIPv6 } from 'node:net'
import { refusePlaceholder } from '../base/placeholders.ts'
import { isLoopback } from '../base/this-host.ts'
import type { Clock } from '../base/time/clock.ts'
import { argumentError, checkOptions, isRecord, printValue, MAX_TIMER_MS } from '../base/validation.ts'
import { backgroundClock } from '../base/time/system.ts'

/** Metrics as text. A `Registry` of prom-client fits. */
export interface MetricsSource {
  /** Media type of the text. */
  readonly contentType: string
  metrics(): Promise<string>
}

export interface HttpOptions {
  /** Bearer token for writes and reads (`Authorization: Bearer …`). Default: none, so every write is refused. */
  readonly token?: string | undefined
  /**
   * Bearer token for reads only. It must differ from `token`. The value `undefined` throws, so that a missing variable cannot
   * open the API. Default: none.
   */
  readonly readToken?: string | undefined
  /**
   * Lets everyone who reaches the port read without a token. It has no effect beside `readToken`, and none on writes and
   * levers. Default false. `serveHttp` does not need it on loopback, unless you set `hosts`.
   */
  readonly allowAnyone?: boolean | undefined
  /** Bearer token for levers and reads. It must differ from the other tokens. Default: none, so nobody can pull a lever over HTTP. */
  readonly adminToken?: string | undefined
  /** Serves the status page at `/`. Default true. */
  readonly page?: boolean | undefined
  /**
   * Serves these metrics at `/metrics`, for Prometheus: the `register` of prom-client that you gave to `collectMetrics`.
   * Of a list, a client gets the first one whose media type it accepts by name, or else the last one.
   * Default false: there is no such path.
   */
  readonly metrics?: MetricsSource | readonly MetricsSource[] | false | undefined
  /**
   * Names that the `Host` header may have beside `localhost` and IP addresses, without the port. This stops DNS rebinding: a
   * foreign web page cannot reach the API through a domain name that resolves to this machine. `*.example.com` accepts all
   * names below a domain, and `*` any. Default: none, or any with `readToken`.
   */
  readonly hosts?: readonly string[] | undefined
  /**
   * Longest request body, in bytes. Default 65,536. A higher limit lets one request use more memory. The route for
   * Envoy takes 1 MiB, unless you set less than the default.
   */
  readonly maxBodyBytes?: number | undefined
  /**
   * Average number of requests per second that one remote address may send. Default 1,000. A burst may have twice as many.
   * `Infinity`: no limit.
   */
  readonly requestsPerSecond?: number | undefined
  /**
   * Number of event streams open at the same time. Default 1,000. Each one keeps a connection open. Above the default,
   * `serveHttp` holds only the socket of a stream, which needs half the memory.
   */
  readonly maxStreams?: number | undefined
  /**
   * Number of event streams that one remote address may have open. Default: half of `maxStreams`.
   *
   * The limits per address leave room for others when one client takes all it can get. A page in a browser needs 6
   * connections and one stream, and a program a few. All programs of a machine share its address, and the IPv6
   * addresses of one /64 network count as one. Behind a proxy, all clients share its address, so set `Infinity` there.
   */
  readonly maxStreamsPerAddress?: number | undefined
  /** Number of registrations made over HTTP that exist at the same time. Default 1,000. */
  readonly maxRegistrations?: number | undefined
  /** Number of these registrations that one remote address may have made. Default: half of `maxRegistrations`. */
  readonly maxRegistrationsPerAddress?: number | undefined
  /** Time between two heartbeats on an event stream, in ms. Default 15,000. A shorter time detects dead readers sooner. */
  readonly heartbeatMs?: number | undefined
  /**
   * Bytes of recent events kept for slow and reconnecting readers; all readers share them. Default 1,048,576.
   * A connected reader that falls further behind is disconnected.
   */
  readonly maxBufferBytes?: number | undefined
  /** Clock for leases, limits and heartbeats. Default: the system clock. */
  readonly clock?: Clock | undefined
}

export interface HttpServerOptions extends HttpOptions {
  /**
   * Address to listen on. Default `127.0.0.1`. Beyond loopback, the API needs `readToken` or `allowAnyone`.
   *
   * On loopback and without `readToken`, every program of this machine may read. A request that a proxy has marked as forwarded
   * gets 403. Tunnels and some proxies mark nothing, so set `readToken` before you point one at this port.
   */
  readonly host?: string | undefined
  /** Port to listen on, or 0 for any free port. Default 7780. */
  readonly port?: number | undefined
  /** Number of connections open at the same time. Default 2,000. Further connections are closed immediately. */
  readonly maxConnections?: number | undefined
  /**
   * Number of connections that one remote address may have open. Default: half of `maxConnections`. Further ones are
   * closed at once.
   */
  readonly maxConnectionsPerAddress?: number | undefined
}

/**
 * `maxBodyBytes` has room for a service with 16 KiB of metadata and its functions. The rate is far above what people and
 * agents need.
 */
export const HTTP_DEFAULTS = {
  allowAnyone: false,
  page: true,
  metrics: false,
  maxBodyBytes: 65_536,
  requestsPerSecond: 1_000,
  maxStreams: 1_000,
  maxRegistrations: 1_000,
  heartbeatMs: 15_000,
  maxBufferBytes: 1_048_576,
} as const satisfies HttpOptions

/** Loopback only, on a port that no other well-known program uses. */
export const HTTP_SERVER_DEFAULTS = {
  host: '127.0.0.1',
  port: 7_780,
  maxConnections: 2_000,
} as const satisfies HttpServerOptions

export interface ResolvedHttpOptions {
  readonly token: string | undefined
  readonly readToken: string | undefined
  readonly adminToken: string | undefined
  readonly allowAnyone: boolean
  /** The API has a server of its own. Without `readToken` and `allowAnyone`, that listens only on loopback, and reads need no token. */
  readonly isLocal: boolean
  readonly page: boolean
  /** Empty: there is no such path. */
  readonly metrics: readonly MetricsSource[]
  /** In lower case. */
  readonly hosts: readonly string[]
  readonly maxBodyBytes: number
  readonly requestsPerSecond: number
  readonly maxStreams: number
  readonly maxStreamsPerAddress: number
  readonly maxRegistrations: number
  readonly maxRegistrationsPerAddress: number
  readonly heartbeatMs: number
  readonly maxBufferBytes: number
  readonly clock: Clock
}

export interface ListenOptions {
  readonly host: string
  readonly port: number
  readonly maxConnections: number
  readonly maxConnectionsPerAddress: number
}

/**
 * The part of a total that one remote address may use by default. A browser needs 6 connections, and a program a few. But
 * all programs of a machine share its address.
 */
const ADDRESS_SHARE = 1 / 2

const OPTIONS = [
  ...Object.keys(HTTP_DEFAULTS),
  'maxStreamsPerAddress',
  'maxRegistrationsPerAddress',
  'token',
  'readToken',
  'adminToken',
  'hosts',
  'clock',
]

/** Checks the options and fills in the defaults. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveHttpOptions(options: HttpOptions): ResolvedHttpOptions {
  checkOptions(options, OPTIONS)
  const { token, readToken, adminToken, hosts, clock = backgroundClock } = options
  const { page = HTTP_DEFAULTS.page, metrics = HTTP_DEFAULTS.metrics } = options
  const { allowAnyone = HTTP_DEFAULTS.allowAnyone } = options
  checkToken('token', token)
  checkToken('readToken', readToken)
  checkToken('adminToken', adminToken)
  if (adminToken !== undefined && [token, readToken].includes(adminToken)) {
    throw argumentError('The option adminToken', '…', 'must differ from token and readToken')
  }
  if ('readToken' in options) checkReadToken(options)
  checkBoolean('allowAnyone', allowAnyone)
  checkBoolean('page', page)
  const sources = metrics === false ? [] : [metrics].flat()
  if (!sources.every(isMetricsSource)) {
    throw argumentError(
      'The option metrics',
      metrics,
      'must be a Registry from prom-client, a list of them, or false',
    )
  }
  checkHosts(hosts)
  const maxStreams = wholeNumber(options, 'maxStreams', 0)
  const maxRegistrations = wholeNumber(options, 'maxRegistrations', 0)
  return {
    token,
    readToken,
    adminToken,
    allowAnyone,
    isLocal: false,
    page,
    metrics: sources,
    // A website that reaches the API through DNS rebinding has no token.
    hosts: hosts?.map((host) => host.toLowerCase()) ?? (readToken === undefined ? [] : ['*']),
    maxBodyBytes: wholeNumber(options, 'maxBodyBytes', 1),
    requestsPerSecond: positiveNumber(
      'requestsPerSecond',
      options.requestsPerSecond ?? HTTP_DEFAULTS.requestsPerSecond,
    ),
    maxStreams,
    maxStreamsPerAddress: positiveNumber(
      'maxStreamsPerAddress',
      options.maxStreamsPerAddress ?? shareOf(maxStreams),
    ),
    maxRegistrations,
    maxRegistrationsPerAddress: positiveNumber(
      'maxRegistrationsPerAddress',
      options.maxRegistrationsPerAddress ?? shareOf(maxRegistrations),
    ),
    heartbeatMs: wholeNumber(options, 'heartbeatMs', 1, MAX_TIMER_MS),
    maxBufferBytes: wholeNumber(options, 'maxBufferBytes', 1),
    clock,
  }
}

/** Checks the options of `serveHttp`, and separates those of the server from those of the API. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveServerOptions(options: HttpServerOptions): {
  readonly listen: ListenOptions
  readonly apiOptions: ResolvedHttpOptions
} {
  checkOptions(options, [...OPTIONS, ...Object.keys(HTTP_SERVER_DEFAULTS), 'maxConnectionsPerAddress'])
  const {
    host = HTTP_SERVER_DEFAULTS.host,
    port = HTTP_SERVER_DEFAULTS.port,
    maxConnections = HTTP_SERVER_DEFAULTS.maxConnections,
    maxConnectionsPerAddress = shareOf(maxConnections),
    ...handlerOptions
  } = options
  if (typeof host !== 'string' || host === '') {
    throw argumentError('The option host', host, 'must be an address or a host name')
  }
  checkWholeNumber('port', port, 0, 65_535)
  checkWholeNumber('maxConnections', maxConnections, 1)
  positiveNumber('maxConnectionsPerAddress', maxConnectionsPerAddress)
  const resolved = resolveHttpOptions(handlerOptions)
  if (resolved.readToken === undefined && !resolved.allowAnyone) checkIsLocal(host, options.hosts)
  return {
    listen: { host, port, maxConnections, maxConnectionsPerAddress },
    apiOptions: { ...resolved, isLocal: true, hosts: [...resolved.hosts, host.toLowerCase()] },
  }
}

const READ_RULE =
  'the HTTP API needs the option readToken (for the command: ROLLCALL_READ_TOKEN). To let everyone who reaches the port read all services, set allowAnyone (--allow-anyone)'

/** Throws if the options say that other machines use the server. On loopback, further host names are for a proxy. */
function checkIsLocal(host: string, hosts: readonly string[] | undefined): void {
  if (!listensOnLoopback(host)) throw argumentError('The option host', host, `beyond loopback, ${READ_RULE}`)
  if (hosts !== undefined)
    throw argumentError('The option hosts', hosts, `with further host names, as behind a proxy, ${READ_RULE}`)
}

/** The system also listens on spellings such as 127.1 and 127.0.0.01, which a URL turns into the normal one. */
const listensOnLoopback = (host: string): boolean =>
  isLoopback(isIPv6(host) ? host : (URL.parse(`http://${host}`)?.hostname ?? host))

function checkBoolean(option: string, value: boolean): void {
  if (typeof value !== 'boolean') throw argumentError(`The option ${option}`, value, 'must be true or false')
}

type WholeOption = 'maxBodyBytes' | 'maxStreams' | 'maxRegistrations' | 'heartbeatMs' | 'maxBufferBytes'

function wholeNumber(options: HttpOptions, option: WholeOption, min: number, max?: number): number {
  const value = options[option] ?? HTTP_DEFAULTS[option]
  checkWholeNumber(option, value, min, max)
  return value
}

function checkWholeNumber(option: string, value: number, min: number, max = Number.MAX_SAFE_INTEGER): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return
  const range = max === Number.MAX_SAFE_INTEGER ? `at least ${min}` : `from ${min} to ${max}`
  throw argumentError(`The option ${option}`, value, `must be a whole number, ${range}`)
}

/** Accepts `Infinity`, which turns a limit off. */
function positiveNumber(option: string, value: number): number {
  if (typeof value === 'number' && value > 0) return value
  throw argumentError(`The option ${option}`, value, 'must be a number above 0')
}

const shareOf = (total: number): number => Math.max(1, Math.ceil(total * ADDRESS_SHARE))

const isMetricsSource = (metrics: unknown): boolean =>
  isRecord(metrics) && typeof metrics['contentType'] === 'string' && typeof metrics['metrics'] === 'function'

/** The token syntax of RFC 6750, which every client can send. */
export const TOKEN_SYNTAX = {
  pattern: /^[\w.~+/-]+=*$/,
  rule: 'must consist of A-Z a-z 0-9 - . _ ~ + / and may end with =',
} as const

/** The message never contains the token. */
function checkToken(option: string, token: string | undefined): void {
  if (token === undefined) return
  if (typeof token === 'string' && TOKEN_SYNTAX.pattern.test(token)) {
    refusePlaceholder(`The option ${option}`, token, 'ROLLCALL_INVALID_ARGUMENT')
    return
  }
  const shown = typeof token === 'string' && token !== '' ? '…' : token
  const space = typeof token === 'string' && /\s/.test(token) ? 'has white space or a line break, but ' : ''
  throw argumentError(`The option ${option}`, shown, `${space}${TOKEN_SYNTAX.rule}`)
}

function checkReadToken({ token, readToken }: HttpOptions): void {
  if (readToken === undefined) {
    throw argumentError('The option readToken', readToken, 'set it to a token, or leave the option out')
  }
  if (readToken === token) {
    throw argumentError(
      'The option readToken',
      '…',
      'must differ from token, or every reader could also write',
    )
  }
}

function checkHosts(hosts: readonly string[] | undefined): void {
  if (hosts === undefined) return
  const isName = (host: unknown): boolean =>
    typeof host === 'string' && /^(?:\[[\da-f:.]+\]|[^\s:/?#@[\]]+)$/i.test(host)
  if (!Array.isArray(hosts) || hosts.length === 0 || !hosts.every(isName)) {
    throw argumentError(
      'The option hosts',
      hosts,
      'must be an array with at least one host name or address, each without a port',
    )
  }
  for (const host of hosts as readonly string[]) {
    if (!/[,;]|^\.|.\*|^\*[^.]/.test(host)) continue
    const message = `${printValue(host)} in the option hosts matches no host. Each item must be one name, *.example.com or *`
    process.emitWarning(message, { code: 'ROLLCALL_INVALID_OPTION' })
  }
}

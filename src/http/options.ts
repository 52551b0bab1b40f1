import { isIPv6 } from 'node:net'
import {
  readTable,
  readAll,
  defaultsOf,
  rule,
  ANY,
  FLAG,
  HOST,
  POSITIVE,
  whole,
  refuseArgument,
  type OptionTable,
  type Resolved,
} from '../base/option-table.ts'
import { refusePlaceholder } from '../base/placeholders.ts'
import { isLoopback } from '../base/this-host.ts'
import type { Clock } from '../base/time/clock.ts'
import { argumentError, isRecord, printValue, MAX_TIMER_MS } from '../base/validation.ts'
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

/** The token syntax of RFC 6750, which every client can send. */
export const TOKEN_SYNTAX = {
  pattern: /^[\w.~+/-]+=*$/,
  rule: 'must consist of A-Z a-z 0-9 - . _ ~ + / and may end with =',
} as const

const isMetricsSource = (metrics: unknown): boolean =>
  isRecord(metrics) && typeof metrics['contentType'] === 'string' && typeof metrics['metrics'] === 'function'

const METRICS = rule(
  'must be a Registry from prom-client, a list of them, or false',
  (value) => value === false || [value].flat().every(isMetricsSource),
)

const isHostName = (host: unknown): boolean =>
  typeof host === 'string' && /^(?:\[[\da-f:.]+\]|[^\s:/?#@[\]]+)$/i.test(host)

const HOSTS = rule(
  'must be an array with at least one host name or address, each without a port',
  (hosts) => Array.isArray(hosts) && hosts.length > 0 && hosts.every(isHostName),
)

/**
 * `maxBodyBytes` has room for a service with 16 KiB of metadata and its functions. The rate is far above what people and
 * agents need.
 */
const OPTIONS = {
  token: [ANY],
  readToken: [ANY],
  adminToken: [ANY],
  allowAnyone: [FLAG, false],
  page: [FLAG, true],
  metrics: [METRICS, false],
  hosts: [HOSTS],
  maxBodyBytes: [whole(1), 65_536],
  requestsPerSecond: [POSITIVE, 1_000],
  maxStreams: [whole(0), 1_000],
  maxStreamsPerAddress: [POSITIVE],
  maxRegistrations: [whole(0), 1_000],
  maxRegistrationsPerAddress: [POSITIVE],
  heartbeatMs: [whole(1, MAX_TIMER_MS), 15_000],
  maxBufferBytes: [whole(1), 1_048_576],
  clock: [ANY],
} as const satisfies OptionTable<HttpOptions>

/** Loopback only, on a port that no other well-known program uses. */
const SERVER_OPTIONS = {
  host: [HOST, '127.0.0.1'],
  port: [whole(0, 65_535), 7_780],
  maxConnections: [whole(1), 2_000],
  maxConnectionsPerAddress: [POSITIVE],
} as const satisfies OptionTable<HttpServerOptions>

export const HTTP_DEFAULTS = defaultsOf(OPTIONS)

export const HTTP_SERVER_DEFAULTS = defaultsOf(SERVER_OPTIONS)

export interface ResolvedHttpOptions extends Omit<Resolved<HttpOptions, typeof OPTIONS>, 'metrics'> {
  /** The API has a server of its own. Without `readToken` and `allowAnyone`, that listens only on loopback, and reads need no token. */
  readonly isLocal: boolean
  /** Empty: there is no such path. */
  readonly metrics: readonly MetricsSource[]
  /** In lower case. */
  readonly hosts: readonly string[]
  readonly maxStreamsPerAddress: number
  readonly maxRegistrationsPerAddress: number
  readonly clock: Clock
}

export interface ListenOptions extends Resolved<HttpServerOptions, typeof SERVER_OPTIONS> {
  readonly maxConnectionsPerAddress: number
}

/** One remote address may use half of a total. A browser needs only 6 connections, but all programs of a machine share its address. */
const shareOf = (total: number): number => Math.max(1, Math.ceil(total / 2))

/** Checks the options and fills in the defaults. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveHttpOptions(options: HttpOptions, table = OPTIONS): ResolvedHttpOptions {
  const values = readAll(table, options)
  const { token, readToken, adminToken, hosts, metrics } = values
  for (const option of ['token', 'readToken', 'adminToken'] as const) checkToken(option, values[option])
  if (adminToken !== undefined && [token, readToken].includes(adminToken))
    throw refuseArgument('adminToken', '…', 'must differ from token and readToken')
  if ('readToken' in options && readToken === undefined)
    throw refuseArgument('readToken', readToken, 'set it to a token, or leave the option out')
  if (readToken !== undefined && readToken === token)
    throw refuseArgument('readToken', '…', 'must differ from token, or every reader could also write')
  for (const host of hosts?.filter((each) => /[,;]|^\.|.\*|^\*[^.]/.test(each)) ?? []) {
    const message = `${printValue(host)} in the option hosts matches no host. Each item must be one name, *.example.com or *`
    process.emitWarning(message, { code: 'ROLLCALL_INVALID_OPTION' })
  }
  return {
    ...values,
    isLocal: false,
    metrics: metrics === false ? [] : [metrics].flat(),
    // A website that reaches the API through DNS rebinding has no token.
    hosts: hosts?.map((host) => host.toLowerCase()) ?? (readToken === undefined ? [] : ['*']),
    maxStreamsPerAddress: values.maxStreamsPerAddress ?? shareOf(values.maxStreams),
    maxRegistrationsPerAddress: values.maxRegistrationsPerAddress ?? shareOf(values.maxRegistrations),
    clock: values.clock ?? backgroundClock,
  }
}

/** Checks the options of `serveHttp`, and separates those of the server from those of the API. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveServerOptions(options: HttpServerOptions): {
  readonly listen: ListenOptions
  readonly apiOptions: ResolvedHttpOptions
} {
  const resolved = resolveHttpOptions(options, { ...OPTIONS, ...SERVER_OPTIONS })
  const {
    host,
    port,
    maxConnections,
    maxConnectionsPerAddress = shareOf(maxConnections),
  } = readTable(SERVER_OPTIONS, options)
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

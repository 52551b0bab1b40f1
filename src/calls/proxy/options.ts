import { KEEP_ALIVE_MS } from '../../base/stop/server-closer.ts'
import { BlockList, isIP } from 'node:net'
import { CALLER_FIELDS, resolveCallerOptions, type CallerOptions } from '../http/options.ts'
import { checkGiven } from '../../base/checks.ts'
import { checkOptions, MAX_TIMER_MS } from '../../base/validation.ts'
import type { ProxyRoute } from './route-table.ts'

export interface ProxyOptions extends CallerOptions {
  /** Which requests go to which service. */
  readonly routes: readonly ProxyRoute[]
  /** The address to listen on. `0.0.0.0` or `::` accepts other machines. */
  readonly host?: string | undefined
  /** The port to listen on. 0: any free port. */
  readonly port?: number | undefined
  /** Addresses or networks, such as `10.0.0.0/8`, of the proxies before this one. Only their forwarding headers are believed. */
  readonly trustedProxies?: readonly string[] | undefined
  /** Time for a client to send the headers of a request, ms. */
  readonly headersTimeoutMs?: number | undefined
  /** Time for a client to send a whole request, ms. It limits uploads. */
  readonly requestTimeoutMs?: number | undefined
  /** A body or a WebSocket ends when no byte has moved for so long, ms. */
  readonly idleTimeoutMs?: number | undefined
  /** How long a connection of a client stays open between two requests, ms. Keep it above that of a load balancer in front. */
  readonly keepAliveTimeoutMs?: number | undefined
  /** Limit for the headers of a request. */
  readonly maxHeaderBytes?: number | undefined
  /** Limit for the body of a request. Bodies are streamed, so this does not limit memory. */
  readonly maxBodyBytes?: number | undefined
  /**
   * Connections of clients that may be open at the same time. Further ones are closed at once. There is no limit for
   * one address.
   */
  readonly maxConnections?: number | undefined
}

/**
 * Sources: `requestTimeoutMs` and `maxHeaderBytes` are Node's defaults, and `idleTimeoutMs` is Envoy's `stream_idle_timeout`.
 * `keepAliveTimeoutMs` is nginx's, and above the 60 s of most load balancers.
 */
export const PROXY_DEFAULTS = {
  host: '127.0.0.1',
  port: 8080,
  trustedProxies: [],
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 300_000,
  idleTimeoutMs: 300_000,
  keepAliveTimeoutMs: KEEP_ALIVE_MS,
  maxHeaderBytes: 16_384,
  maxBodyBytes: 1_073_741_824,
  maxConnections: 10_000,
} as const satisfies Omit<ProxyOptions, 'routes'>

/** The lowest and the highest value of each number. */
const RANGES = {
  port: [0, 65_535],
  headersTimeoutMs: [1, MAX_TIMER_MS],
  requestTimeoutMs: [1, MAX_TIMER_MS],
  idleTimeoutMs: [1, MAX_TIMER_MS],
  keepAliveTimeoutMs: [1, MAX_TIMER_MS / 2],
  maxHeaderBytes: [1_024, 16_777_216],
  maxBodyBytes: [0, Number.MAX_SAFE_INTEGER],
  maxConnections: [1, 10_000_000],
} as const

type Numbers = Record<keyof typeof RANGES, number>

export interface ResolvedProxyOptions extends Readonly<Numbers> {
  readonly host: string
  readonly isTrusted: (address: string) => boolean
  readonly caller: ReturnType<typeof resolveCallerOptions>
}

/** Checks all options except the routes. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveProxyOptions(options: ProxyOptions): ResolvedProxyOptions {
  checkOptions(options, ['routes', ...Object.keys(PROXY_DEFAULTS), ...CALLER_FIELDS])
  const { host = PROXY_DEFAULTS.host, trustedProxies = PROXY_DEFAULTS.trustedProxies } = options
  checkGiven('host', host, (value) =>
    typeof value === 'string' && value !== '' ? undefined : 'must be an address or a host name',
  )
  const numbers = {} as Numbers
  for (const option of Object.keys(RANGES) as (keyof Numbers)[]) {
    const [min, max] = RANGES[option]
    checkGiven(option, options[option], (value) =>
      Number.isInteger(value) && value >= min && value <= max
        ? undefined
        : `must be a whole number from ${min} to ${Math.floor(max)}`,
    )
    numbers[option] = options[option] ?? PROXY_DEFAULTS[option]
  }
  return { ...numbers, host, isTrusted: readNetworks(trustedProxies), caller: resolveCallerOptions(options) }
}

const familyOf = (address: string) => (isIP(address) === 6 ? 'ipv6' : 'ipv4')

function readNetworks(networks: readonly string[]): (address: string) => boolean {
  checkGiven('trustedProxies', networks, (value) => (Array.isArray(value) ? undefined : 'must be a list'))
  const list = new BlockList()
  for (const [at, network] of networks.entries()) {
    const [, address = '', bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(network) ?? []
    const maxBits = familyOf(address) === 'ipv6' ? 128 : 32
    const isValid = isIP(address) !== 0 && Number(bits ?? 0) <= maxBits
    checkGiven(`trustedProxies[${at}]`, network, () =>
      isValid ? undefined : 'must be an IP address, or a network such as 10.0.0.0/8',
    )
    list.addSubnet(address, Number(bits ?? maxBits), familyOf(address))
  }
  return (address) => networks.length > 0 && list.check(address, familyOf(address))
}

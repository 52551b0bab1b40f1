import {
  readTable,
  defaultsOf,
  rule,
  HOST,
  whole,
  refuseArgument,
  type OptionTable,
  type Resolved,
} from '../../base/option-table.ts'
import { KEEP_ALIVE_MS } from '../../base/stop/server-closer.ts'
import { BlockList, isIP } from 'node:net'
import { CALLER_FIELDS, resolveCallerOptions, type CallerOptions } from '../http/options.ts'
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
const OPTIONS = {
  host: [HOST, '127.0.0.1'],
  port: [whole(0, 65_535), 8080],
  trustedProxies: [rule('must be a list', Array.isArray), []],
  headersTimeoutMs: [whole(1, MAX_TIMER_MS), 10_000],
  requestTimeoutMs: [whole(1, MAX_TIMER_MS), 300_000],
  idleTimeoutMs: [whole(1, MAX_TIMER_MS), 300_000],
  keepAliveTimeoutMs: [whole(1, Math.floor(MAX_TIMER_MS / 2)), KEEP_ALIVE_MS],
  maxHeaderBytes: [whole(1_024, 16_777_216), 16_384],
  maxBodyBytes: [whole(0), 1_073_741_824],
  maxConnections: [whole(1, 10_000_000), 10_000],
} as const satisfies OptionTable<ProxyOptions>

export const PROXY_DEFAULTS = defaultsOf(OPTIONS)

export interface ResolvedProxyOptions extends Resolved<ProxyOptions, typeof OPTIONS> {
  readonly isTrusted: (address: string) => boolean
  readonly caller: ReturnType<typeof resolveCallerOptions>
}

/** Checks all options except the routes. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveProxyOptions(options: ProxyOptions): ResolvedProxyOptions {
  checkOptions(options, ['routes', ...Object.keys(OPTIONS), ...CALLER_FIELDS])
  const values = readTable(OPTIONS, options)
  return { ...values, isTrusted: readNetworks(values.trustedProxies), caller: resolveCallerOptions(options) }
}

const familyOf = (address: string) => (isIP(address) === 6 ? 'ipv6' : 'ipv4')

function readNetworks(networks: readonly string[]): (address: string) => boolean {
  const list = new BlockList()
  for (const [at, network] of networks.entries()) {
    const [, address = '', bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(network) ?? []
    const maxBits = familyOf(address) === 'ipv6' ? 128 : 32
    if (isIP(address) === 0 || Number(bits ?? 0) > maxBits)
      throw refuseArgument(
        `trustedProxies[${at}]`,
        network,
        'must be an IP address, or a network such as 10.0.0.0/8',
      )
    list.addSubnet(address, Number(bits ?? maxBits), familyOf(address))
  }
  return (address) => networks.length > 0 && list.check(address, familyOf(address))
}

import { isIP, isIPv4, isIPv6 } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import { isError } from '../../base/realms.ts'
import { RollcallError } from '../../base/errors.ts'
import { isLoopback, placesInInterfaces, wildcardHost } from '../../base/this-host.ts'
import { DNS_ADVICE, isDnsFailure, lookUpName } from './name-lookups.ts'

/** Host and port of a TCP connection. */
export interface Endpoint {
  readonly host: string
  readonly port: number
}

/** The ports of a host from `port` to `lastPort`. Both are the same unless the user wrote a range. */
export interface PortRange extends Endpoint {
  readonly lastPort: number
}

/** An address of the `join` option. Names are resolved again at every attempt. */
export interface JoinAddress extends PortRange {
  /** The address as the user wrote it. Reports use it. */
  readonly text: string
  /** The node id in the address. Only this node may answer. */
  readonly peer: string | undefined
}

function invalid(text: string, rule: string): RollcallError {
  return new RollcallError('ROLLCALL_INVALID_ADDRESS', `address ${JSON.stringify(text)} ${rule}`)
}

const FORMS = "'host:port', '[ipv6]:port' or a multiaddr such as '/ip4/10.0.0.1/tcp/7400'"

/** More workers than cores are rare. A node that is alone dials every port of a range. */
const MAX_RANGE_PORTS = 256

function parseHostPorts(text: string, original: string): PortRange {
  const match = /^(?:\[([^\]]+)\]|([^:/,\s[\]]+)):(\d+)(?:-(\d+))?$/.exec(text)
  const host = match?.[1] ?? match?.[2]
  if (match === null || host === undefined) throw invalid(original, formFault(text, original))
  if (match[1] !== undefined && (!isIPv6(host) || host.includes('%'))) {
    throw invalid(original, 'must have an IPv6 address in the brackets, without an interface name')
  }
  if (match[1] === undefined && isWrongIPv4(host)) throw invalid(original, IPV4_RULE)
  const [port, lastPort] = [Number(match[3]), Number(match[4] ?? match[3])]
  if (Math.max(port, lastPort) > 65_535) throw invalid(original, 'must have a port of at most 65535')
  if (match[4] !== undefined && (port === 0 || lastPort < port))
    throw invalid(
      original,
      'must have a range from a lower port to a higher one, such as 7400-7407, without 0',
    )
  if (lastPort - port >= MAX_RANGE_PORTS)
    throw invalid(original, `must have a range of at most ${String(MAX_RANGE_PORTS)} ports`)
  return { host, port, lastPort }
}

/** All ports of a range, the lowest first. */
export const portsOf = ({ port, lastPort }: PortRange): number[] =>
  Array.from({ length: lastPort - port + 1 }, (_, offset) => port + offset)

const IPV4_RULE = 'must have a valid IPv4 address: four numbers from 0 to 255'

/** Whether a host is a misspelt IPv4 address. No name ends in a number. */
const isWrongIPv4 = (host: string): boolean => /(?:^|\.)\d+\.?$/.test(host) && !isIPv4(host)

/** Why a text is not `host:port`. */
function formFault(text: string, original: string): string {
  if (text === '') return `is empty: it must be ${FORMS}`
  if (text.includes(',')) return 'must be one address: give several as an array'
  if (text.includes('://')) return `must not be a URL: write ${FORMS}`
  if (isIPv6(text)) return "is an IPv6 address without brackets and port: write it like '[::1]:7400'"
  if (/^:?\d+(?:-\d+)?$/.test(text)) return `has no host: it must be ${FORMS}`
  if (!/^(?:\[[^\]]+\]|[^:/\s[\]]+):?$/.test(text)) return `must be ${FORMS}`
  return isWrongIPv4(text) ? IPV4_RULE : `has no port: write '${original.replace(/:$/, '')}:7400'`
}

/** Host and port of a TCP multiaddr. Undefined for any other multiaddr. */
export function endpointOf(address: string): Endpoint | undefined {
  const parts = address.split('/')
  const [, family, host, transport, port] = parts
  if (host === undefined || transport !== 'tcp' || !/^(?:ip4|ip6|dns|dns4|dns6)$/.test(family ?? ''))
    return undefined
  // Other nodes can send any text, and `connect` throws for a wrong port.
  const isPort = /^\d{1,5}$/.test(port ?? '') && Number(port) <= 65_535
  return isPort ? { host, port: Number(port) } : undefined
}

/** The multiaddr of an endpoint, without a node id. */
export function multiaddrOf({ host, port }: Endpoint): string {
  const version = isIP(host)
  const family = version === 4 ? 'ip4' : version === 6 ? 'ip6' : 'dns'
  return `/${family}/${host}/tcp/${String(port)}`
}

/** Removes the node id from a multiaddr. */
export function withoutPeerId(address: string): string {
  return address.replace(/\/p2p\/[^/]+$/, '')
}

/** The node id in a multiaddr. */
export function peerIdOf(address: string): string | undefined {
  return /\/p2p\/([^/]+)$/.exec(address)?.[1]
}

function parseMultiaddr(text: string): PortRange & { readonly address: string } {
  let address: string
  try {
    address = multiaddr(text).toString()
  } catch (error) {
    const reason = isError(error) ? error.message : String(error)
    throw new RollcallError(
      'ROLLCALL_INVALID_ADDRESS',
      `address ${JSON.stringify(text)} is not a multiaddr: ${reason}`,
      { cause: error },
    )
  }
  const endpoint = endpointOf(address)
  const isPlainTcp = withoutPeerId(address).split('/').length === 5
  if (endpoint === undefined || !isPlainTcp) {
    throw invalid(text, "must be a TCP address, such as '/ip4/10.0.0.1/tcp/7400'")
  }
  // The parser of multiaddrs reads 7400-7407 as 7400.
  if (/\/tcp\/\d+-/.test(text)) throw invalid(text, "must have one port: write a range like 'host:7400-7407'")
  return { ...endpoint, lastPort: endpoint.port, address }
}

/** Parses `host:port`, `[ipv6]:port`, either with a range of ports, or a TCP multiaddr. Throws `ROLLCALL_INVALID_ADDRESS`. */
export function parseAddress(text: string): PortRange {
  const { host, port, lastPort } = text.startsWith('/') ? parseMultiaddr(text) : parseHostPorts(text, text)
  return { host, port, lastPort }
}

/**
 * Parses an address to advertise. Other nodes must be able to dial it. Throws `ROLLCALL_INVALID_ADDRESS`.
 *
 * @returns one multiaddr for each port
 */
export function parseAdvertisedAddress(text: string): readonly string[] {
  const range = parseAddress(text)
  const { host, port } = range
  if (isUnspecified(host)) {
    throw invalid(text, `must be an address that other nodes can dial: ${host} is only for listen`)
  }
  if (port === 0) throw invalid(text, 'must have the port that other nodes dial, not 0')
  if (text.startsWith('/')) return [parseMultiaddr(text).address]
  return portsOf(range).map((each) => multiaddrOf({ host, port: each }))
}

/**
 * Puts an IP address in place of a name, because libp2p cannot listen on names. Rejects with
 * `ROLLCALL_INVALID_ADDRESS`.
 */
export async function resolveListenAddress(range: PortRange): Promise<PortRange> {
  const text = `${range.host}:${String(range.port)}`
  const [host] = await resolveHost(range.host).catch((error: unknown) => {
    if (isDnsFailure(error))
      throw invalid(text, `cannot be used in listen: DNS does not answer. ${DNS_ADVICE}`)
    return []
  })
  if (host === undefined) {
    const rule = `cannot be used in listen: this name has no IP address. Use ${wildcardHost()} to accept other hosts`
    throw invalid(text, rule)
  }
  return { ...range, host }
}

/** Parses an address to join: what `parseAddress` takes, or `dns:name:port`. Throws `ROLLCALL_INVALID_ADDRESS`. */
export function parseJoinAddress(text: string): JoinAddress {
  const isMultiaddr = text.startsWith('/')
  const { host, port, lastPort } = isMultiaddr
    ? parseMultiaddr(text)
    : parseHostPorts(text.replace(/^dns:/, ''), text)
  if (port === 0) throw invalid(text, 'must have the port of the other node, not 0')
  return {
    host,
    port,
    lastPort,
    text,
    peer: isMultiaddr ? peerIdOf(parseMultiaddr(text).address) : undefined,
  }
}

/** The IP addresses of a host. Resolves names again at every call. Rejects with the error of `node:dns`. */
export async function resolveHost(host: string): Promise<readonly string[]> {
  return isIP(host) === 0 ? lookUpName(host) : [host]
}

/** Whether the host stands for all interfaces of this machine. */
const isUnspecified = (host: string): boolean => host === '0.0.0.0' || host === '::'

/**
 * The listening addresses that other nodes can use. Loopback addresses and link-local addresses work only on this
 * host. They are returned only when there is no other address.
 */
export function advertisable(addresses: readonly string[]): string[] {
  const unique = [...new Set(addresses.map(withoutPeerId))]
  const reachable = unique.filter((address) => {
    const host = endpointOf(address)?.host ?? ''
    return !isLoopback(host) && !host.startsWith('fe80:') && !address.startsWith('/ip6zone')
  })
  return likeliestFirst(reachable.length > 0 ? reachable : unique)
}

/** Addresses that a node keeps of each peer. Most hosts have a handful. */
export const MAX_ADDRESSES = 16

/** If peers cannot keep all addresses, one interface with hundreds of them must not push out the others. */
function likeliestFirst(addresses: string[]): string[] {
  if (addresses.length <= MAX_ADDRESSES) return addresses
  const places = placesInInterfaces()
  return addresses
    .map((address) => ({ address, place: places.get(endpointOf(address)?.host ?? '') ?? 0 }))
    .sort((a, b) => a.place - b.place)
    .map(({ address }) => address)
}

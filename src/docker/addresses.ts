import { isIPv6 } from 'node:net'
import { isSwarmTask, type Container } from './engine.ts'

/** Those of Docker and Podman. */
const DEFAULT_NETWORKS = ['bridge', 'podman']
/** The default name of the network for the routing mesh of Swarm. Other containers cannot call an address in it. */
const INGRESS = 'ingress'

/** The name of the ingress network, if the container is a task of Swarm in it. */
export function ingressOf(container: Container): string | undefined {
  const networks = isSwarmTask(container) ? Object.entries(container.NetworkSettings?.Networks ?? {}) : []
  return networks.find(([name, network]) => network?.Ingress ?? name === INGRESS)?.[0]
}

/** Who can call a published port, the best first. */
const REACHES = ['published-host', 'own-address', 'other-family', 'loopback', 'unknown'] as const

interface Binding {
  /** Undefined: all addresses of a machine whose address is not known. */
  readonly host: string | undefined
  readonly port: number
}

/** The mode can also be the id of that network. */
export const isInHostNetwork = ({ HostConfig, NetworkSettings }: Container): boolean =>
  HostConfig?.NetworkMode === 'host' || Object.hasOwn(NetworkSettings?.Networks ?? {}, 'host')

/** The network in which it started comes first, so that a further network does not change its address. */
export function rankedNetworks(container: Container): string[] {
  const { HostConfig, NetworkSettings } = container
  const networks = NetworkSettings?.Networks ?? {}
  const names = Object.keys(networks).sort()
  const mode = HostConfig?.NetworkMode || 'default'
  const byId = names.filter((name) => networks[name]?.NetworkID?.startsWith(mode) === true)
  const ranked = [mode, ...byId, ...DEFAULT_NETWORKS, ...names].filter((name) => name !== INGRESS)
  const ingress = ingressOf(container)
  return [...ranked, INGRESS].filter((name) => name !== ingress)
}

/**
 * By reach, then IPv4 before IPv6, then the lowest port. Undefined if the port is not published.
 *
 * The reaches are, the best first:
 *
 * 1. A binding to `publishedHost`, or to all addresses of its IP version. A host name counts as IPv4.
 * 2. A binding to another address that is not loopback.
 * 3. A binding to all addresses of the other IP version, if `publishedHost` is set.
 * 4. A binding to loopback.
 */
export function bestBinding(
  { NetworkSettings }: Container,
  port: string,
  publishedHost: string | undefined,
): Binding | undefined {
  const rank = (ip: string): number => 2 * REACHES.indexOf(reachOf(ip, publishedHost)) + Number(isIPv6(ip))
  const [best] = (NetworkSettings?.Ports?.[`${port}/tcp`] ?? [])
    .map(({ HostIp, HostPort }) => ({ ip: HostIp ?? '', port: Number(HostPort) }))
    .filter((binding) => binding.port > 0)
    .sort((a, b) => rank(a.ip) - rank(b.ip) || a.port - b.port || (a.ip < b.ip ? -1 : 1))
  return best && { host: isWildcard(best.ip) ? publishedHost : best.ip, port: best.port }
}

const isWildcard = (ip: string): boolean => ['', '0.0.0.0', '::'].includes(ip)

function reachOf(ip: string, publishedHost: string | undefined): (typeof REACHES)[number] {
  if (ip === publishedHost) return 'published-host'
  if (!isWildcard(ip)) return ip === '::1' || ip.startsWith('127.') ? 'loopback' : 'own-address'
  if (publishedHost === undefined) return 'unknown'
  // Docker can give each family another port.
  return ip === '' || isIPv6(ip) === isIPv6(publishedHost) ? 'published-host' : 'other-family'
}

/** The networks of RFC 1918, and the unique local ones of IPv6. */
const PRIVATE = /^(?:10\.|172\.(?:1[6-9]|2\d|3[01])\.|192\.168\.|f[cd][\da-f]{2}:)/i

/**
 * The gateway of the bridge on which a container has this address, or '' if it has none. Undefined unless the address works
 * only on this machine. A bridge with public addresses is usually routed.
 */
export function localGatewayOf({ NetworkSettings }: Container, host: string): string | undefined {
  const network = Object.values(NetworkSettings?.Networks ?? {}).find(
    (each) => each?.IPAddress === host || each?.GlobalIPv6Address === host,
  )
  const family = isIPv6(host) ? 'ipv6' : 'ipv4'
  if (network?.localFamilies?.includes(family) !== true || !PRIVATE.test(host)) return undefined
  return (family === 'ipv6' ? network.IPv6Gateway : network.Gateway) ?? ''
}

import { isIP } from 'node:net'
import { addressesByInterface, interfaceAddresses, isLocalHost } from '../../base/this-host.ts'
import type { NodeInfo } from '../../tracker/types.ts'

/** Rules out nearly all other addresses, because to parse one takes some µs. */
const MAY_BE_LOCAL = /(?:^|[/@])(?:127\.|0[.:/]|\[[0:])|localhost/i

/** Whether the valid address of an instance leads each caller to its own machine: loopback, `0.0.0.0` or `[::]`. */
export function isLocalAddress(address: string | undefined): address is string {
  if (address === undefined || !MAY_BE_LOCAL.test(address)) return false
  return isLocalHost(hostOf(address))
}

/** The name or IP address in the valid address of an instance. */
export function hostOf(address: string): string {
  const url = address.includes('://') ? address : `http://${address}`
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[(.*)\]$/, '$1') : ''
}

/** What to do about such an address. */
export const LOCAL_ADDRESS_ADVICE =
  'Register an address of its host that the other nodes reach, or let register(spec, { server }) choose one. ' +
  'It chooses among the addresses of the node, so the node needs one that is not loopback'

export const hostsIn = (multiaddrs: readonly string[]): string[] =>
  multiaddrs.flatMap((address) => /^\/(?:ip[46]|dns[46]?)\/([^/]+)/.exec(address)?.[1] ?? [])

/**
 * The nodes that are up on other hosts. A container with its own network is another host. One address in common is no
 * sign of the same host: every host with Docker has 172.17.0.1.
 *
 * @param own - the addresses that this node advertises
 */
export function onOtherHosts(nodes: readonly NodeInfo[], own: readonly string[]): NodeInfo[] {
  const isForeign = hasForeignAddress(own)
  return nodes.filter(({ status, addresses }) => status === 'up' && isForeign(addresses))
}

/** Returns a function that says whether one of the addresses of a node does not belong to this host. */
export function hasForeignAddress(own: readonly string[]): (theirs: readonly string[]) => boolean {
  const here = new Set([...hostsIn(own), ...interfaceAddresses()])
  return (theirs) => hostsIn(theirs).some((host) => !here.has(host) && !isLocalHost(host))
}

/** The names that Docker, Podman, CNI plugins, LXC, Incus and libvirt give their bridges. */
const BRIDGE_NAME = /^(?:docker|br-[\da-f]{12}$|podman|cni|nerdctl|lx[cd]br|incusbr|virbr)/

/**
 * Whether a node announces an IP address that this host lacks, and has none in common with it. Loopback and addresses on container
 * bridges are not in common, because many hosts have the same ones. Lookups hide instances because of this, so it is false in every
 * doubtful case, unlike `onOtherHosts`. Only its name reveals a bridge: a real network may use the same range of addresses.
 *
 * @param own - the addresses that this node advertises
 */
export function isPlainlyOtherHost(theirs: readonly string[], own: readonly string[]): boolean {
  const hosts = hostsIn(theirs).filter((host) => isIP(host) !== 0 && !isLocalHost(host))
  if (hosts.length === 0) return false
  const interfaceOf = new Map<string, string>()
  for (const [name, addresses] of addressesByInterface())
    for (const { address } of addresses) interfaceOf.set(address, name)
  if (interfaceOf.size === 0) return false
  const advertised = hostsIn(own)
  const common = hosts.filter((host) => interfaceOf.has(host) || advertised.includes(host))
  const isOnBridge = (host: string): boolean => BRIDGE_NAME.test(interfaceOf.get(host) ?? '')
  return common.length < hosts.length && common.every(isOnBridge)
}

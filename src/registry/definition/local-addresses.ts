import { isIP } from 'node:net'
import { interfaceAddresses, isLocalHost } from '../../base/this-host.ts'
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

/**
 * Whether a node announces IP addresses other than loopback, and none of them belongs to this host. Lookups hide instances because
 * of this, so it is false in every doubtful case, unlike `onOtherHosts`.
 *
 * @param own - the addresses that this node advertises
 */
export function isPlainlyOtherHost(theirs: readonly string[], own: readonly string[]): boolean {
  const hosts = hostsIn(theirs).filter((host) => isIP(host) !== 0 && !isLocalHost(host))
  const interfaces = hosts.length === 0 ? [] : interfaceAddresses()
  const here = new Set([...hostsIn(own), ...interfaces])
  return interfaces.length > 0 && !hosts.some((host) => here.has(host))
}

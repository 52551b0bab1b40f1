import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces, type NetworkInterfaceInfo } from 'node:os'

/** Networks whose addresses mean something else on every machine, or reach many machines. */
const SPECIAL_NETWORKS = {
  loopback: ['127.0.0.0/8', '::1/128'],
  'link-local': ['169.254.0.0/16', 'fe80::/10'],
  unspecified: ['0.0.0.0/8', '::/128'],
  multicast: ['224.0.0.0/4', 'ff00::/8'],
  broadcast: ['255.255.255.255/32'],
} as const

type AddressKind = keyof typeof SPECIAL_NETWORKS | 'normal'

const KINDS = Object.entries(SPECIAL_NETWORKS).map(([kind, networks]) => {
  const list = new BlockList()
  for (const network of networks) {
    const [address = '', bits] = network.split('/')
    list.addSubnet(address, Number(bits), isIPv6(address) ? 'ipv6' : 'ipv4')
  }
  return { kind: kind as AddressKind, list }
})

/** The kind of an IP address. A name is `normal`, except `localhost`. */
export function kindOf(host: string): AddressKind {
  if (/^(?:.*\.)?localhost\.?$/i.test(host)) return 'loopback'
  return KINDS.find(({ list }) => list.check(host, isIPv6(host) ? 'ipv6' : 'ipv4'))?.kind ?? 'normal'
}

export const isLoopback = (host: string): boolean => kindOf(host) === 'loopback'

/** Whether a connection to the host stays on the machine that opens it. */
export const isLocalHost = (host: string): boolean => ['loopback', 'unspecified'].includes(kindOf(host))

/**
 * The IP addresses of each interface that has a carrier, by its name. Empty if the system does not tell, for example without a
 * free file descriptor.
 */
export function addressesByInterface(): Map<string, NetworkInterfaceInfo[]> {
  try {
    return new Map(Object.entries(networkInterfaces()).map(([name, each = []]) => [name, each]))
  } catch {
    return new Map()
  }
}

/** The IP addresses of this machine, with their details. Empty if the system does not tell. */
export const interfaceDetails = (): NetworkInterfaceInfo[] => [...addressesByInterface().values()].flat()

/** The IP addresses of this machine. Empty if the system does not tell. */
export const interfaceAddresses = (): string[] => interfaceDetails().map(({ address }) => address)

/** For each IP address of this machine, how many others come before it in its interface. */
export const placesInInterfaces = (): ReadonlyMap<string, number> =>
  new Map(
    addressesByInterface()
      .values()
      .flatMap((each) => each.map(({ address }, place) => [address, place] as const)),
  )

/** The host in `listen` that lets other machines connect to this one. For advice. */
export function wildcardHost(): string {
  const reachable = interfaceAddresses().filter((address) => kindOf(address) === 'normal')
  return reachable.length > 0 && reachable.every((address) => isIPv6(address)) ? '[::]' : '0.0.0.0'
}

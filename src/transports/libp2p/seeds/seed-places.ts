import { isIPv6 } from 'node:net'
import type { NodeId } from '../../../core/frame.ts'
import { toError } from '../../../base/errors.ts'
import { multiaddrOf, portsOf, type JoinAddress } from '../addresses.ts'
import { isDnsFailure } from '../name-lookups.ts'
import type { SeedNode, Whereabouts } from './seed-node.ts'

/** Where one node of a seed may be: an IP address and a port. */
export interface Place {
  readonly host: string
  readonly port: number
  /** Its multiaddr, without a node id. */
  readonly address: string
  /** The multiaddrs to dial, in order. A name with a node id is one place, with all addresses of the name. */
  readonly routes: readonly string[]
  /** How reports name it. */
  readonly where: string
  /** The only node that may answer. */
  readonly peer: NodeId | undefined
  /** How far its port is above the first one of its range. */
  readonly offset: number
  /**
   * The evidence that it is this node. `listening` is proof. `advertised` means that this node advertises it, or that it has
   * the id of this node: then only a dial can tell.
   */
  readonly own: 'listening' | 'advertised' | undefined
}

/** Where the addresses of a seed lead now. */
export interface Places {
  readonly places: readonly Place[]
  /** Why a name did not resolve. A name that this node advertises may mean nothing here, which is no failure. */
  readonly unresolved: string | undefined
  /** Whether DNS gave no answer for a name that did not resolve. */
  readonly hasDnsFailed: boolean
}

/** Resolves the names of addresses, and lists each port of their ranges. Never rejects. */
export async function findPlaces(
  addresses: readonly JoinAddress[],
  node: Pick<SeedNode, 'resolveHost'> & { readonly id: NodeId },
  whereabouts: Whereabouts,
): Promise<Places> {
  const failures: unknown[] = []
  const lists = await Promise.all(
    addresses.map(async (address) => {
      try {
        return placesAt(address, await node.resolveHost(address.host), node.id, whereabouts)
      } catch (error) {
        const isAdvertised = (port: number): boolean =>
          whereabouts.advertised.includes(multiaddrOf({ host: address.host, port }))
        if (!portsOf(address).some(isAdvertised)) failures.push(error)
        return []
      }
    }),
  )
  return {
    places: [...new Map(lists.flat().map((place) => [place.address, place])).values()],
    unresolved: failures.length === 0 ? undefined : toError(failures[0]).message,
    hasDnsFailed: failures.some(isDnsFailure),
  }
}

function placesAt(
  given: JoinAddress,
  hosts: readonly string[],
  self: NodeId,
  { listening, advertised }: Whereabouts,
): Place[] {
  const peer = given.peer === self ? undefined : given.peer
  const groups = peer === undefined ? hosts.map((host) => [host]) : [hosts]
  const isSingle = groups.length === 1 && given.lastPort === given.port
  return groups.flatMap((group) =>
    portsOf(given).map((port): Place => {
      const [host = ''] = group
      const address = multiaddrOf({ host, port })
      const isAdvertised =
        given.peer === self ||
        advertised.includes(address) ||
        advertised.includes(multiaddrOf({ host: given.host, port }))
      return {
        host,
        port,
        address,
        routes: group.map((each) => multiaddrOf({ host: each, port })),
        where: isSingle ? given.text : address,
        peer,
        offset: port - given.port,
        own: listening.includes(address) ? 'listening' : isAdvertised ? 'advertised' : undefined,
      }
    }),
  )
}

/** Ports of one host that are dialled together, and hosts that are searched in one attempt. A refused dial is cheap. */
const SEARCH_WIDTH = 16

/**
 * The groups of places at which a node with neighbours looks for other parts of the cluster: host by host, in random order.
 * Of a wide range in which it knows a node already, it dials only one port.
 *
 * @param knownHosts - hosts with a known node at another place
 */
export function hostByHost(
  places: readonly Place[],
  knownHosts: ReadonlySet<string>,
  isLowestFirst: boolean,
): Place[][] {
  const hosts = new Set(inBatches(places, 1, false).flatMap((batch) => batch.map(({ host }) => host)))
  return [...hosts].slice(0, SEARCH_WIDTH).flatMap((host) => {
    const ports = places.filter((place) => place.host === host)
    return knownHosts.has(host) && ports.length > SEARCH_WIDTH
      ? inBatches(ports, 1, isLowestFirst).slice(0, 1)
      : inBatches(ports, SEARCH_WIDTH, isLowestFirst)
  })
}

/**
 * Splits places into the groups that are dialled together, in random order. Each group has one IP version, because a node
 * often has an address of both, and needs only one connection.
 *
 * @param isLowestFirst - workers fill a range from its first port, so the lowest ports are the most likely ones
 */
export function inBatches(places: readonly Place[], size: number, isLowestFirst: boolean): Place[][] {
  const sorted = places
    .map((place) => ({ place, rank: Math.random() + (isLowestFirst ? place.offset : 0) }))
    .sort((a, b) => a.rank - b.rank)
  const batches: Place[][] = []
  const lastByVersion = new Map<boolean, Place[]>()
  for (const { place } of sorted) {
    let batch = lastByVersion.get(isIPv6(place.host))
    if (batch === undefined || batch.length === size) {
      batch = []
      batches.push(batch)
      lastByVersion.set(isIPv6(place.host), batch)
    }
    batch.push(place)
  }
  return batches
}

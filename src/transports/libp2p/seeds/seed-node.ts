import type { NodeId } from '../../../core/frame.ts'
import { interfaceAddresses, isLocalHost } from '../../../base/this-host.ts'
import type { Load } from '../../../base/time/load.ts'
import { endpointOf, multiaddrOf, resolveHost, type Endpoint } from '../addresses.ts'
import type { DialFailure, DialResult } from '../dial-result.ts'
import type { NodeOrigin } from '../origin/node-origin.ts'
import type { ProblemReports } from '../problem-reports.ts'

/** Where this node is. */
export interface Whereabouts {
  /** The multiaddrs at which it listens. A dial to one of them certainly leads to this node. */
  readonly listening: readonly string[]
  /** The multiaddrs that it tells others. Other nodes may be there too, for example behind a load balancer. */
  readonly advertised: readonly string[]
  /** The IP addresses of this machine. */
  readonly interfaces: readonly string[]
}

/** What the seeds need to know of the libp2p node and its machine. */
export interface SeedSurroundings extends Pick<NodeOrigin, 'dialUnlessKnown' | 'arrivals'> {
  /** The IP addresses of a host now. Rejects if the name does not resolve. */
  resolveHost(host: string): Promise<readonly string[]>
  whereabouts(): Whereabouts
  /** A seed has these addresses. Called before each dial. */
  seedResolved(endpoints: readonly Endpoint[]): void
  readonly reports: Pick<ProblemReports, 'twin' | 'joinFailed' | 'outvoted' | 'dnsSilent' | 'clear'>
}

/** What the seeds need from the rest of the transport. */
export interface SeedNode extends SeedSurroundings {
  readonly id: NodeId
  readonly load: () => Load
  /** Tries the addresses in order until one answers. Never rejects. */
  dial(addresses: readonly string[], timeoutMs: number): Promise<DialResult>
  isConnected(peer: NodeId): boolean
  isNeighbour(peer: NodeId): boolean
  /** Whether a connected peer has shown that it has another cluster name. */
  isOfOtherCluster(peer: NodeId): boolean
  hasNeighbours(): boolean
  /** Reports a failed dial. `where` is a node id or the address of a seed. */
  dialFailed(where: string, failure: DialFailure, message: string): void
  /** Problems reported for `where` are over: a neighbour is there. */
  clearProblems(where: string): void
}

export function seedSurroundings(origin: NodeOrigin): SeedSurroundings {
  const { addresses: own, reports } = origin
  const plain = (addresses: readonly string[]): string[] =>
    addresses.flatMap((address) => endpointOf(address) ?? []).map(multiaddrOf)
  return {
    resolveHost,
    whereabouts: () => ({
      listening: plain(own.listening()),
      advertised: plain(own.advertised()),
      interfaces: interfaceAddresses(),
    }),
    dialUnlessKnown: (address, isKnown, dial) => origin.dialUnlessKnown(address, isKnown, dial),
    arrivals: () => origin.arrivals(),
    // A node that listens only on loopback works, but nodes on other hosts report it as dead.
    seedResolved: (endpoints) => {
      const advertised = own.advertised()
      const [first] = advertised
      if (first === undefined || endpoints.every(({ host }) => isLocalHost(host))) return
      if (advertised.every((address) => isLocalHost(endpointOf(address)?.host ?? '')))
        reports.loopbackOnly(first)
    },
    reports,
  }
}

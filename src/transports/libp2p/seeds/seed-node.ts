import { multiaddr } from '@multiformats/multiaddr'
import type { NodeId } from '../../../core/frame.ts'
import { interfaceAddresses } from '../../../base/this-host.ts'
import { isLocalHost } from '../../../base/this-host.ts'
import { endpointOf, multiaddrOf, resolveHost, type Endpoint } from '../addresses.ts'
import type { DialResult } from '../dialling/dial-result.ts'
import { advertisedBy, listenedAtBy } from '../dialling/node-addresses.ts'
import type { ResolvedMesh } from '../options.ts'
import type { ProblemReports } from '../problem-reports.ts'
import type { IdentityQuestions } from '../stack/internals/identity-questions.ts'
import type { InboundGate } from '../stack/inbound-gate.ts'
import type { NodeLike } from '../stack/libp2p-node.ts'

/** Where this node is. */
export interface Whereabouts {
  /** The multiaddrs at which it listens. A dial to one of them certainly leads to this node. */
  readonly listening: readonly string[]
  /** The multiaddrs that it tells others. Other nodes may be there too, for example behind a load balancer. */
  readonly advertised: readonly string[]
  /** The IP addresses of this machine. */
  readonly interfaces: readonly string[]
}

/** What only the seeds need from the rest of the transport. */
export interface SeedNode {
  /** The IP addresses of a host now. Rejects if the name does not resolve. */
  resolveHost(host: string): Promise<readonly string[]>
  whereabouts(): Whereabouts
  isNeighbour(peer: NodeId): boolean
  /**
   * Runs a dial to a multiaddr, but ends it early if a known node answers. A node that the caller built always connects.
   */
  dialUnlessKnown(
    address: string,
    isKnown: (peer: NodeId) => boolean,
    dial: () => Promise<DialResult>,
  ): Promise<DialResult>
  /** Number of TCP connections that have arrived at this node. Undefined for a node that the caller built. */
  arrivals(): number | undefined
  /** A seed has these addresses. Called before each dial. */
  seedResolved(endpoints: readonly Endpoint[]): void
  readonly reports: Pick<ProblemReports, 'twin' | 'joinFailed' | 'outvoted'>
}

/** What the default libp2p node has in `services.rollcall`. A node that the caller built lacks it. */
export interface OwnNodeService {
  readonly gate: InboundGate
  readonly questions: IdentityQuestions
}

/** The `SeedNode` of a libp2p node. */
export function seedNode(
  node: NodeLike,
  options: ResolvedMesh,
  reports: ProblemReports,
  isNeighbour: (peer: NodeId) => boolean,
): SeedNode {
  const { rollcall } = node.services as { readonly rollcall?: OwnNodeService }
  const plain = (addresses: readonly string[]): string[] =>
    addresses.flatMap((address) => endpointOf(address) ?? []).map(multiaddrOf)
  return {
    resolveHost,
    whereabouts: () => ({
      listening: plain(listenedAtBy(node)),
      advertised: plain(advertisedBy(node, options)),
      interfaces: interfaceAddresses(),
    }),
    isNeighbour,
    dialUnlessKnown: (address, isKnown, dial) => dialUnlessKnown(rollcall?.questions, address, isKnown, dial),
    arrivals: () => rollcall?.gate.arrivals,
    // A node that listens only on loopback works, but nodes on other hosts report it as dead.
    seedResolved: (endpoints) => {
      const own = advertisedBy(node, options)
      const [first] = own
      if (first === undefined || endpoints.every(({ host }) => isLocalHost(host))) return
      if (own.every((address) => isLocalHost(endpointOf(address)?.host ?? ''))) reports.loopbackOnly(first)
    },
    reports,
  }
}

async function dialUnlessKnown(
  questions: IdentityQuestions | undefined,
  address: string,
  isKnown: (peer: NodeId) => boolean,
  dial: () => Promise<DialResult>,
): Promise<DialResult> {
  if (questions === undefined) return dial()
  const found: { known?: NodeId } = {}
  const goesOn = (peer: NodeId): boolean => {
    if (isKnown(peer)) found.known = peer
    return found.known === undefined
  }
  const result = await questions.ask(multiaddr(address).toString(), goesOn, dial)
  return found.known === undefined ? result : { ok: true, peer: found.known }
}

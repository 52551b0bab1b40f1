import type { Absence } from '../../../core/dial-verdict.ts'
import type { NodeId } from '../../../core/frame.ts'
import { RateLimiter } from '../../../base/rate-limiter.ts'
import { systemClock } from '../../../base/time/system.ts'
import { isLoopback } from '../../../base/this-host.ts'
import { endpointOf, MAX_ADDRESSES, multiaddrOf, withoutPeerId, type Endpoint } from '../addresses.ts'
import type { ConnectionLike } from '../stack/libp2p-node.ts'

/** The addresses of one peer, by source. All multiaddrs are without a node id. */
interface PeerRecord {
  /** From the gossip of the cluster. Undefined: the cluster does not list the peer. */
  learned: readonly string[] | undefined
  /** The node that told the learned addresses. */
  source: NodeId | undefined
  /** From the peer itself, by libp2p identify. */
  identified: readonly string[]
  /** Addresses at which a dial reached the peer. */
  readonly proven: Set<string>
  /** Hosts at the other end of its connections. */
  readonly hosts: Set<string>
  /** What a dial found in its place, since it was last learned or connected. */
  absence?: Absence | undefined
}

/**
 * Addresses per second that this node dials although no dial ever reached them. Another node may have invented them.
 * A burst of two seconds is enough for a new node to find a cluster of 50 through one seed.
 */
const UNPROVEN_DIALS_PER_SECOND = 100
/** The same for the addresses that one node told, so that a liar leaves half of the dials to others. */
const UNPROVEN_DIALS_PER_SOURCE = 50
/** The source of addresses from the state file. No node has this id. */
const STATE_FILE = 'state file'

/** Turns an IPv4 address mapped to IPv6 into plain IPv4. */
function plainHost(host: string): string {
  return host.replace(/^::ffff:(?=\d+\.)/, '')
}

/** The known addresses of all peers. */
export class PeerBook {
  readonly #records = new Map<NodeId, PeerRecord>()
  readonly #dials = new RateLimiter(UNPROVEN_DIALS_PER_SECOND, systemClock)
  readonly #dialsBySource = new RateLimiter(UNPROVEN_DIALS_PER_SOURCE, systemClock)
  readonly #mayDial: (host: string) => boolean

  /** @param mayDial - whether this node may dial a host that another node told */
  constructor(mayDial: (host: string) => boolean = () => true) {
    this.#mayDial = mayDial
  }

  #record(peer: NodeId): PeerRecord {
    return this.#records.getOrInsertComputed(peer, () => ({
      learned: undefined,
      source: undefined,
      identified: [],
      proven: new Set(),
      hosts: new Set(),
    }))
  }

  /**
   * The cluster lists the peer at these addresses.
   *
   * @param source - the node that told them, if it is known
   */
  learn(peer: NodeId, addresses: readonly string[], source?: NodeId): void {
    const record = this.#record(peer)
    const learned = addresses.slice(0, MAX_ADDRESSES).map(withoutPeerId)
    // The peer has moved, so another node may be where it was.
    for (const address of record.learned ?? []) if (!learned.includes(address)) record.proven.delete(address)
    record.learned = learned
    record.source = source
    record.absence = undefined
  }

  /** The peer identified itself with these addresses. */
  addIdentified(peer: NodeId, addresses: readonly string[]): void {
    this.#record(peer).identified = addresses.slice(0, MAX_ADDRESSES).map(withoutPeerId)
  }

  /** A connection to the peer opened. */
  addConnection(connection: ConnectionLike): void {
    const record = this.#record(connection.remotePeer.toString())
    record.absence = undefined
    const address = withoutPeerId(connection.remoteAddr.toString())
    const endpoint = endpointOf(address)
    if (endpoint === undefined) return
    record.hosts.add(plainHost(endpoint.host))
    if (connection.direction === 'outbound') record.proven.add(multiaddrOf(endpoint))
  }

  forget(peer: NodeId): void {
    this.#records.delete(peer)
  }

  /** What a dial found in the place of the peer. Undefined if it was learned or connected since. */
  absenceOf(peer: NodeId): Absence | undefined {
    return this.#records.get(peer)?.absence
  }

  /** Returns true if this is news about a known peer. */
  noteAbsence(peer: NodeId, absence: Absence): boolean {
    const record = this.#records.get(peer)
    if (record === undefined || record.absence === absence) return false
    record.absence = absence
    return true
  }

  knows(peer: NodeId): boolean {
    return this.#records.has(peer)
  }

  /** Whether the cluster lists the peer. */
  isLearned(peer: NodeId): boolean {
    return this.#records.get(peer)?.learned !== undefined
  }

  /** The peers that the cluster lists. */
  learnedPeers(): NodeId[] {
    return [...this.#records].flatMap(([peer, { learned }]) => (learned === undefined ? [] : [peer]))
  }

  /** Where to dial the peer, as multiaddrs without a node id. Addresses that worked before come first. */
  addresses(peer: NodeId): readonly string[] {
    const record = this.#records.get(peer)
    if (record === undefined) return []
    const known = new Set(record.learned ?? record.identified)
    const proven = [...record.proven].filter((address) => known.has(address) || record.learned === undefined)
    return [...new Set([...proven, ...known])]
  }

  /** Whether a dial has reached the peer at one of its addresses. */
  wasReached(peer: NodeId): boolean {
    return this.addresses(peer).some((address) => this.#records.get(peer)?.proven.has(address))
  }

  /** Whether the peer has connected from the host of one of its addresses. */
  hasConnectedFromAddress(peer: NodeId): boolean {
    const hosts = this.#records.get(peer)?.hosts
    return this.addresses(peer).some((address) => hosts?.has(plainHost(endpointOf(address)?.host ?? '')))
  }

  /** Whether a connection to the peer ever existed. */
  wasConnected(peer: NodeId): boolean {
    return (this.#records.get(peer)?.hosts.size ?? 0) > 0
  }

  /**
   * The addresses to dial now. Leaves out those where no member can be. Undefined if this node has dialled too many
   * unproven addresses: try again later.
   *
   * @param saved - addresses from the state file. Other nodes told them in an earlier life of this one. Default: those
   * that this book has
   */
  takeAddresses(peer: NodeId, saved?: readonly string[]): readonly string[] | undefined {
    const known = saved ?? this.addresses(peer)
    const addresses = known.filter((address) => this.#isAllowed(peer, endpointOf(address)))
    const source = saved === undefined ? this.#records.get(peer)?.source : STATE_FILE
    return this.#takeDials(peer, addresses, source) ? addresses : undefined
  }

  /** Whether the peer can be at an endpoint: it connected from there, or a member may be there. */
  #isAllowed(peer: NodeId, endpoint: Endpoint | undefined): boolean {
    if (endpoint === undefined) return false
    return (
      this.#records.get(peer)?.hosts.has(plainHost(endpoint.host)) === true || this.#mayDial(endpoint.host)
    )
  }

  /** Counts the addresses that no dial ever reached. Returns false when they are too many for now. */
  #takeDials(peer: NodeId, addresses: readonly string[], source: string | undefined): boolean {
    const proven = this.#records.get(peer)?.proven
    const unproven = addresses.filter((address) => proven?.has(address) !== true).length
    if (unproven === 0) return true
    return this.#dialsBySource.take(source, unproven) === 0 && this.#dials.take('all', unproven) === 0
  }

  /**
   * Counts another dial to an endpoint, unless the peer itself connected from that host. Returns false if this node has
   * dialled too many unproven addresses.
   */
  takeRepeatedDial(peer: NodeId, endpoint: Endpoint): boolean {
    const record = this.#records.get(peer)
    return (
      record?.hosts.has(plainHost(endpoint.host)) === true ||
      this.#takeDials(peer, [multiaddrOf(endpoint)], record?.source)
    )
  }

  /** All known peers, by each of their addresses. */
  byAddress(): ReadonlyMap<string, readonly NodeId[]> {
    const found = new Map<string, NodeId[]>()
    for (const [peer, { learned, identified, proven }] of this.#records) {
      for (const address of new Set([...proven, ...(learned ?? identified)]))
        found.getOrInsert(address, []).push(peer)
    }
    return found
  }

  /** The peers known to be at an endpoint. */
  peersAt(endpoint: Endpoint): readonly NodeId[] {
    const address = multiaddrOf(endpoint)
    return [...this.#records].flatMap(([peer, { learned, identified, proven }]) =>
      proven.has(address) || (learned ?? identified).includes(address) ? [peer] : [],
    )
  }

  /**
   * The endpoints whose refusal proves that the peer is dead. Empty if this node has dialled too many unproven addresses.
   *
   * An address from gossip may belong to another machine here: loopback, a container network, a private network
   * elsewhere. For a peer that was connected before, only two kinds of addresses count: those where a dial reached
   * it, and those on a host from which it connected.
   *
   * @param loopbackCounts - whether loopback addresses count for a peer that was never connected
   */
  conclusiveEndpoints(peer: NodeId, loopbackCounts: boolean): readonly Endpoint[] {
    const record = this.#records.get(peer)
    if (record === undefined) return []
    const endpoints = this.addresses(peer).flatMap((address) => {
      const endpoint = endpointOf(address)
      if (endpoint === undefined || !this.#isAllowed(peer, endpoint)) return []
      const wasConnected = record.hosts.size > 0
      const counts = wasConnected
        ? record.proven.has(multiaddrOf(endpoint)) || record.hosts.has(plainHost(endpoint.host))
        : loopbackCounts || !isLoopback(endpoint.host)
      return counts ? [endpoint] : []
    })
    return this.#takeDials(peer, endpoints.map(multiaddrOf), record.source) ? endpoints : []
  }
}

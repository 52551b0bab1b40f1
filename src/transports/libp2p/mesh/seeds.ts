import type { NodeId } from '../../../core/frame.ts'
import type { SeedState } from '../../../tracker/ports.ts'
import { multiaddrOf, portsOf, type Endpoint, type JoinAddress } from '../dialling/addresses.ts'
import type { PeerBook } from '../dialling/peer-book.ts'
import type { ResolvedMesh } from '../options.ts'
import { reportFailure, type Attempt, type MeshNode, type Target } from './target.ts'

/** An address of the `join` option. */
export interface Seed extends Target {
  readonly address: JoinAddress
  /** The nodes that answered, by the address where they answered. */
  readonly peers: Map<string, NodeId>
}

/**
 * A seed that could not be reached may only be busy: when a whole cluster starts, all its nodes dial the same seed. So
 * the next dial may take twice as long, up to this many times `dialTimeoutMs`. With a fixed limit, the seed would spend
 * its time on connections that are given up just before they are ready.
 */
export const MAX_PATIENCE = 4

/** Dials the seeds and remembers which nodes answered there. */
export class Seeds {
  readonly all: readonly Seed[]
  readonly #node: MeshNode
  readonly #book: PeerBook
  readonly #dialTimeoutMs: number
  readonly #largeDegree: number
  readonly #isFailing: (peer: NodeId) => boolean
  #isRunning = true

  /** @param isFailing - whether the last dial of a known peer failed */
  constructor(
    node: MeshNode,
    book: PeerBook,
    { join, dialTimeoutMs, largeDegree }: ResolvedMesh,
    isFailing: (peer: NodeId) => boolean,
  ) {
    this.#node = node
    this.#book = book
    this.#dialTimeoutMs = dialTimeoutMs
    this.#largeDegree = largeDegree
    this.#isFailing = isFailing
    this.all = join.map((address) => ({
      address,
      peers: new Map(),
      failures: 0,
      nextAt: 0,
      isBusy: false,
    }))
  }

  start(): void {
    this.#isRunning = true
  }

  stop(): void {
    this.#isRunning = false
  }

  states(): readonly SeedState[] {
    return this.all.map(({ address, isOwn = false, lastFailure }) => ({
      where: address.text,
      isOwn,
      lastFailure,
    }))
  }

  /** Whether a seed is at this multiaddr. */
  has(address: string): boolean {
    return this.all.some((seed) => multiaddrOf(seed.address) === address || seed.peers.has(address))
  }

  /** The seeds at which a peer answered. */
  seedsOf(peer: NodeId): readonly Seed[] {
    return this.all.filter(({ peers }) => [...peers.values()].includes(peer))
  }

  /** The addresses at which a peer answered. */
  addressesOf(peer: NodeId): readonly string[] {
    return this.all.flatMap(({ peers }) => [...peers].flatMap(([where, id]) => (id === peer ? [where] : [])))
  }

  /** Whether a seed at one of these multiaddrs is being dialled. */
  isDialling(addresses: readonly string[]): boolean {
    return this.all.some(({ isBusy, address }) => isBusy && addresses.includes(multiaddrOf(address)))
  }

  async dial(seed: Seed): Promise<Attempt> {
    const { host, port, lastPort, text } = seed.address
    const isMultiNode = text.startsWith('dns:') || lastPort > port
    // This node may advertise the name, although the name means nothing here.
    if (!isMultiNode && this.#node.isOwnEndpoint(seed.address)) return 'own'
    let endpoints: readonly Endpoint[]
    try {
      endpoints = (await this.#node.resolveHost(host)).flatMap((address) =>
        portsOf(seed.address).map((each) => ({ host: address, port: each })),
      )
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error)
      reportFailure(this.#node, seed, text, 'unreachable', message)
      return 'failed'
    }
    if (!this.#isRunning) return 'failed'
    this.#node.seedResolved(endpoints)
    return isMultiNode ? this.#dialSome(seed, endpoints) : this.#dialNode(seed, endpoints, text)
  }

  /**
   * Dials some random nodes of a name: `largeDegree` at first, and then one unknown node at a time, which may lead to
   * another part of the cluster. If every node dialled all of them, a large cluster would have far too many connections.
   *
   * @param endpoints - the addresses of the name, each of another node
   */
  async #dialSome(seed: Seed, endpoints: readonly Endpoint[]): Promise<Attempt> {
    const others = endpoints.filter((endpoint) => !this.#node.isOwnEndpoint(endpoint))
    if (others.length === 0) return 'own'
    const current = new Set(others.map(multiaddrOf))
    for (const where of seed.peers.keys()) if (!current.has(where)) seed.peers.delete(where)
    const hasJoined = this.#node.hasNeighbours()
    const listed = this.#book.byAddress()
    const isKnown = (endpoint: Endpoint): boolean => {
      const where = multiaddrOf(endpoint)
      return this.#findPeer(seed, where, listed.get(where) ?? [])
    }
    const strangers = hasJoined ? others.filter((endpoint) => !isKnown(endpoint)) : others
    const chosen = strangers
      .map((endpoint) => ({ endpoint, rank: Math.random() }))
      .sort((a, b) => a.rank - b.rank)
      .slice(0, hasJoined ? 1 : this.#largeDegree)
    const outcomes = await Promise.all(
      chosen.map(({ endpoint }) => this.#dialNode(seed, [endpoint], multiaddrOf(endpoint))),
    )
    // The name is resolved again for as long as the node runs, because its nodes change.
    if (outcomes.includes('settled')) return 'again'
    if (strangers.length < others.length) {
      // Other nodes of the name are known, so a dead address is no failure of the name.
      seed.failures = 0
      return 'again'
    }
    return outcomes.includes('failed') ? 'failed' : 'own'
  }

  /** Whether one of the peers that the cluster lists at an address is there. The mesh connects to such peers. */
  #findPeer(seed: Seed, where: string, listed: readonly NodeId[]): boolean {
    // After a restart, a node may have another id at the same address. Then dials of the old id fail.
    const peers = listed.filter((peer) => !this.#isFailing(peer))
    const peer = peers.find((each) => this.#node.isConnected(each)) ?? peers.at(-1)
    if (peer !== undefined) seed.peers.set(where, peer)
    return peer !== undefined
  }

  /** @param endpoints - the addresses of one node */
  async #dialNode(
    seed: Seed,
    endpoints: readonly Endpoint[],
    where: string,
  ): Promise<'settled' | 'failed' | 'own'> {
    if (endpoints.some((endpoint) => this.#node.isOwnEndpoint(endpoint))) return 'own'
    const known = endpoints.flatMap((endpoint) => this.#book.peersAt(endpoint))
    const connected = known.find((peer) => this.#node.isConnected(peer))
    if (connected !== undefined) {
      seed.peers.set(where, connected)
      return 'settled'
    }
    const expected = seed.address.peer ?? seed.peers.get(where)
    const identity = expected === undefined ? '' : `/p2p/${expected}`
    const addresses = endpoints.map((endpoint) => `${multiaddrOf(endpoint)}${identity}`)
    const patience = this.#node.hasNeighbours() ? 1 : Math.min(MAX_PATIENCE, 2 ** seed.failures)
    const result = await this.#node.dial(addresses, patience * this.#dialTimeoutMs)
    if (result.ok) {
      seed.peers.set(where, result.peer)
      return 'settled'
    }
    if (result.failure === 'self') return 'own'
    if (result.failure === 'other-identity' && seed.address.peer === undefined) {
      // The seed restarted with another node id. The next dial accepts any id.
      seed.peers.delete(where)
      seed.failures = 0
      return 'failed'
    }
    reportFailure(this.#node, seed, where, result.failure, result.message)
    return 'failed'
  }
}

import { NO_LOAD, type Load } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Liveness, TransportEvents } from '../../tracker/ports.ts'
import { mayDial } from './dialling/address-kind.ts'
import { Connections } from './dialling/connections.ts'
import { ForgottenPeers } from './dialling/forgotten-peers.ts'
import { advertisedBy } from './dialling/node-addresses.ts'
import { PeerBook } from './dialling/peer-book.ts'
import { SavedPeers } from './seeds/saved-peers.ts'
import type { Gossip } from './mesh/gossip.ts'
import { Mesh } from './mesh/mesh.ts'
import { Neighbours, type MissingPart } from './mesh/neighbours.ts'
import { seedNode } from './seeds/seed-node.ts'
import { MESH_DEFAULTS, type ResolvedMesh } from './options.ts'
import type { ProblemReports } from './problem-reports.ts'
import type { Access } from './stack/access.ts'
import { adaptToSize } from './stack/internals/gossip-settings.ts'
import { listenToNode } from './stack/node-events.ts'
import type { CheckedStack } from './stack/stack-check.ts'

export interface PeersParts {
  readonly isOwn: boolean
  readonly access: Access | undefined
  readonly syncProtocol: string
  readonly gossip: Gossip
  readonly reports: ProblemReports
  /** Undefined while the transport does not run. */
  readonly events: () => TransportEvents | undefined
}

/** Follows the peers of a libp2p node: dials them, admits them as neighbours, and finds out what became of lost ones. */
export class Peers {
  readonly connections: Connections
  readonly neighbours: Neighbours
  readonly mesh: Mesh
  readonly saved: SavedPeers | undefined
  readonly #id: NodeId
  readonly #stack: CheckedStack
  readonly #options: ResolvedMesh
  readonly #access: Access | undefined
  readonly #isOwnNode: boolean
  readonly #syncProtocol: string
  readonly #reports: ProblemReports
  readonly #events: PeersParts['events']
  readonly #book = new PeerBook((host) => mayDial(host, advertisedBy(this.#stack.node, this.#options)))
  readonly #forgotten: ForgottenPeers
  /** Neighbours on which the watchdog hangs up. That is no sign of their death. */
  readonly #reconnecting = new Set<NodeId>()

  readonly load = (): Load => this.#events()?.load ?? NO_LOAD

  constructor(stack: CheckedStack, options: ResolvedMesh, parts: PeersParts) {
    this.#id = stack.node.peerId.toString()
    this.#stack = stack
    this.#options = options
    this.#access = parts.access
    this.#isOwnNode = parts.isOwn
    this.#syncProtocol = parts.syncProtocol
    this.#reports = parts.reports
    this.#events = parts.events
    this.connections = new Connections(
      stack,
      this.#book,
      (address) => this.#admitsStranger(address),
      this.load,
    )
    this.neighbours = this.#createNeighbours(parts.gossip)
    this.#forgotten = new ForgottenPeers(this.connections, this.#book, parts.isOwn)
    this.mesh = this.#createMesh()
    this.saved = this.#createSavedPeers()
  }

  #createNeighbours(gossip: Gossip): Neighbours {
    return new Neighbours(
      {
        cluster: this.#options.cluster,
        syncProtocol: this.#syncProtocol,
        graceMs: this.#options.memberGraceMs,
        load: this.load,
        isSubscribed: (peer) => gossip.isSubscribed(peer),
        canReach: (peer) => gossip.canReach(peer),
      },
      {
        connected: (peer) => this.#connected(peer),
        disconnected: (peer) => this.#events()?.disconnected(peer, this.#reconnecting.delete(peer)),
        graceExpired: (peer, missing) => void this.#graceExpired(peer, missing),
        otherClusterFound: (peer, clusters) => this.#otherClusterFound(peer, clusters),
        identifyOutdated: (peer) => void this.connections.identify(peer),
      },
    )
  }

  #createMesh(): Mesh {
    return new Mesh(
      {
        id: this.#id,
        isBorrowed: !this.#isOwnNode,
        load: this.load,
        dial: (addresses, timeoutMs) => this.connections.dial(addresses, timeoutMs),
        isConnected: (peer) => this.neighbours.isConnected(peer),
        isOfOtherCluster: (peer) => this.neighbours.otherClusters(peer).length > 0,
        hasNeighbours: () => this.neighbours.list().length > 0,
        resized: (isLarge) => {
          if (this.#isOwnNode) adaptToSize(this.#stack.pubsub, isLarge)
        },
        ...seedNode(this.#stack.node, this.#options, this.#reports, (peer) => this.neighbours.has(peer)),
        dialFailed: (where, failure, message) => {
          this.#reports.dialFailed(where, failure, message, this.#book.isLearned(where))
          if (failure === 'other-identity' && this.#book.absenceOf(where) === 'refused')
            void this.#redial(where)
        },
        peerUnreachable: (peer) => {
          if (this.#book.absenceOf(peer) === undefined) void this.#redial(peer)
        },
        clearProblems: (where) => this.#reports.clear(where),
      },
      this.#book,
      this.#options,
    )
  }

  #createSavedPeers(): SavedPeers | undefined {
    const { stateFile } = this.#options
    if (stateFile === undefined) return undefined
    return new SavedPeers(
      stateFile,
      {
        id: this.#id,
        scheduler: this.mesh.scheduler,
        dial: (addresses, timeoutMs) => this.connections.dial(addresses, timeoutMs),
        isConnected: (peer) => this.neighbours.isConnected(peer),
        isOwnEndpoint: (endpoint) => this.connections.own.has(endpoint),
        neighbours: () => this.neighbours.list(),
        dialFailed: (peer, failure, message) => this.#reports.dialFailed(peer, failure, message),
        fileFailed: (cause, message) => {
          this.#reports.report(stateFile, cause, 'ROLLCALL_STATE_FILE', message)
        },
        fileWritten: () => this.#reports.clear(stateFile),
      },
      this.#book,
      this.#options,
    )
  }

  /** Follows the connections of the node. Returns a function that ends this. */
  listen(): () => void {
    return listenToNode(this.#stack.node, {
      opened: (connection) => {
        this.#book.addConnection(connection)
        if (this.#isOwnNode) this.connections.limit(connection)
        const peer = connection.remotePeer.toString()
        if (connection.direction === 'inbound' && this.neighbours.has(peer))
          this.#events()?.connectedAgain?.(peer)
      },
      connected: (peer) => this.neighbours.opened(peer),
      disconnected: (peer) => this.#disconnected(peer),
      identified: (peer, protocols, addresses) => {
        if (this.connections.openTo(peer).length === 0) return
        this.#book.addIdentified(peer, addresses)
        this.#reports.checkVersions(peer, this.#syncProtocol, protocols)
        this.neighbours.identified(peer, protocols)
      },
    })
  }

  start(): void {
    this.mesh.start()
    void this.saved?.start()
    // A node that the caller created may be connected already.
    for (const connection of this.#stack.node.getConnections()) {
      const peer = connection.remotePeer.toString()
      this.#book.addConnection(connection)
      this.neighbours.opened(peer)
      void this.connections.identify(peer)
    }
  }

  stop(): void {
    this.mesh.stop()
    this.neighbours.stop()
    this.connections.stop()
  }

  learn(peer: NodeId, addresses: readonly string[], source?: NodeId, waitMs?: number): void {
    // The failed dials of a dead node were no news. If they go on now that it is back, they are.
    if (this.#book.absenceOf(peer) !== undefined) this.#reports.clear(peer)
    this.#book.learn(peer, addresses, source)
    this.mesh.scheduler.learn(peer, waitMs)
    this.saved?.changed()
  }

  forget(peer: NodeId): void {
    this.saved?.forgotten(peer)
    this.mesh.scheduler.forget(peer)
    this.#forgotten.forget(peer)
    this.#reports.clear(peer)
  }

  async checkAlive(peer: NodeId, isCheap: boolean): Promise<Liveness> {
    if (peer === this.#id) return 'alive'
    if (this.#events() === undefined) return 'unknown'
    if (isCheap && this.neighbours.has(peer))
      return this.#book.wasReached(peer) ? 'alive' : this.connections.checkProcess(peer, true)
    if (this.neighbours.isConnected(peer) && (await this.connections.identify(peer))) return 'alive'
    return this.neighbours.isConnected(peer) ? 'unknown' : this.connections.checkProcess(peer, isCheap)
  }

  reconnect(peer: NodeId, reason: string): void {
    if (this.connections.openTo(peer).length > 0) this.#reconnecting.add(peer)
    this.connections.hangUp(peer, reason)
  }

  cleanUp(): void {
    this.connections.closeDuplicates(this.neighbours.list())
    this.#forgotten.cleanUp()
  }

  #disconnected(peer: NodeId): void {
    const clusters = this.neighbours.otherClusters(peer)
    const wasNeighbour = this.neighbours.closed(peer)
    if (this.#events()?.isReleased?.(peer) === true) return
    const reason = clusters.length === 0 ? undefined : this.#otherClusterReason(clusters)
    this.mesh.disconnected(peer, wasNeighbour, reason)
    this.saved?.disconnected(peer)
    if (wasNeighbour) void this.#redial(peer)
    else this.#forgotten.forgetStranger(peer)
  }

  /** Reports what is at the addresses of a lost peer. The tracker judges it. */
  async #redial(peer: NodeId): Promise<void> {
    const found = await this.connections.checkProcess(peer)
    if (this.neighbours.isConnected(peer)) return
    // A peer that was forgotten meanwhile has left in order.
    if (found !== 'alive' && this.#book.knows(peer)) {
      if (found === 'unknown') this.#events()?.unreachable(peer)
      else if (this.#book.noteAbsence(peer, found)) this.#events()?.dead(peer, found)
    }
    this.#forgotten.forgetStranger(peer)
  }

  /**
   * Whether an unknown node at the address of a lost one may join. Another installation may have got the address. With the
   * default name and without a secret, nothing else would keep the two apart.
   */
  #admitsStranger(address: string): boolean {
    const { secrets = [], allow } = this.#access?.rules ?? {}
    if (this.#options.cluster !== MESH_DEFAULTS.cluster || secrets.length > 0 || allow !== undefined)
      return true
    return this.mesh.seeds.has(address) || this.saved?.wasLoaded(address) === true
  }

  /** A peer became a neighbour. */
  #connected(peer: NodeId): void {
    this.mesh.connected(peer, this.neighbours.list().length === 1)
    this.saved?.changed()
    this.#events()?.connected(peer)
  }

  #otherClusterReason(clusters: readonly string[]): string {
    const theirs = clusters.map((cluster) => JSON.stringify(cluster)).join(' and ')
    const own = JSON.stringify(this.#options.cluster)
    return `the peer belongs to the cluster ${theirs}, and this node to ${own}: compare the option cluster on both nodes`
  }

  #otherClusterFound(peer: NodeId, clusters: readonly string[]): void {
    const where = this.mesh.nameOf(peer)
    // A node that the caller created may be in several clusters. Only seeds concern this one.
    if (!this.#isOwnNode && where === peer) return
    const reason = this.#otherClusterReason(clusters)
    this.mesh.rejected(peer, reason)
    this.#reports.notMember(where, reason)
  }

  /** A peer is connected but has not become a neighbour in time. */
  async #graceExpired(peer: NodeId, missing: MissingPart): Promise<void> {
    // A node that the caller created may have connections for other purposes. Only seeds and members concern us there.
    const where = this.mesh.nameOf(peer)
    const isSeed = where !== peer
    if (missing === 'not-member' || missing === 'other-version') {
      const clusters = this.neighbours.otherClusters(peer)
      if (clusters.length > 0) this.#otherClusterFound(peer, clusters)
      // Another version was reported when the peer identified itself.
      else if (missing === 'not-member' && (this.#isOwnNode || isSeed)) {
        this.#reports.notMember(
          where,
          'the peer did not join the cluster: probably it is not a rollcall node',
        )
      }
      if (this.#isOwnNode) this.connections.hangUp(peer, 'not a member of the cluster')
      return
    }
    // On a bad network, identify requests and gossip streams get lost, and libp2p does not retry them.
    if (missing === 'no-gossip') await this.#events()?.notSubscribed(peer)
    // A busy peer needs time. It should answer before the next call of this method.
    else if (await this.connections.identify(peer, (this.#options.memberGraceMs * this.load().stretch) / 2))
      return
    const isRelevant = this.#isOwnNode || isSeed || this.#book.isLearned(peer)
    if (this.neighbours.has(peer) || !isRelevant) return
    this.connections.hangUp(
      peer,
      missing === 'no-gossip' ? 'gossip does not reach it' : 'it did not identify itself',
    )
  }
}

import { NO_LOAD, type Load } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Liveness, TransportEvents } from '../../tracker/ports.ts'
import { mayDial } from './dialling/address-kind.ts'
import { Connections } from './dialling/connections.ts'
import { ForgottenPeers } from './dialling/forgotten-peers.ts'
import { PeerBook } from './dialling/peer-book.ts'
import { SavedPeers } from './seeds/saved-peers.ts'
import type { Gossip } from './mesh/gossip.ts'
import { Mesh } from './mesh/mesh.ts'
import { Neighbours, type MissingPart } from './mesh/neighbours.ts'
import { seedSurroundings } from './seeds/seed-node.ts'
import { MESH_DEFAULTS, type ResolvedMesh } from './options.ts'
import type { NodeOrigin } from './origin/node-origin.ts'
import type { ProblemReports } from './problem-reports.ts'
import { listenToNode } from './stack/node-events.ts'

export interface PeersParts {
  readonly syncProtocol: string
  readonly gossip: Gossip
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
  readonly #origin: NodeOrigin
  readonly #options: ResolvedMesh
  readonly #syncProtocol: string
  readonly #reports: ProblemReports
  readonly #events: PeersParts['events']
  readonly #book = new PeerBook((host) => mayDial(host, this.#origin.addresses.advertised()))
  readonly #forgotten: ForgottenPeers
  /** Neighbours on which this node hangs up in order to connect again. That is no sign of their death. */
  readonly #reconnecting = new Set<NodeId>()

  readonly load = (): Load => this.#events()?.load ?? NO_LOAD

  readonly #seedsChanged = (): void => this.#events()?.seedsChanged?.()

  constructor(origin: NodeOrigin, options: ResolvedMesh, parts: PeersParts) {
    this.#id = origin.stack.node.peerId.toString()
    this.#origin = origin
    this.#options = options
    this.#syncProtocol = parts.syncProtocol
    this.#reports = origin.reports
    this.#events = parts.events
    this.connections = new Connections(
      origin,
      this.#book,
      (address) => this.#admitsStranger(address),
      this.load,
    )
    this.neighbours = this.#createNeighbours(parts.gossip)
    this.#forgotten = new ForgottenPeers(this.connections, this.#book, !origin.isShared)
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
        isBorrowed: this.#origin.isShared,
        load: this.load,
        dial: (addresses, timeoutMs) => this.connections.dial(addresses, timeoutMs),
        isConnected: (peer) => this.neighbours.isConnected(peer),
        isOfOtherCluster: (peer) => this.neighbours.otherClusters(peer).length > 0,
        hasNeighbours: () => this.neighbours.list().length > 0,
        resized: (isLarge) => this.#origin.resized(isLarge),
        seedsChanged: this.#seedsChanged,
        isNeighbour: (peer) => this.neighbours.has(peer),
        ...seedSurroundings(this.#origin),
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
        isOwnEndpoint: (endpoint) => this.#origin.addresses.has(endpoint),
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
    return listenToNode(this.#origin.stack.node, {
      opened: (connection) => {
        this.#book.addConnection(connection)
        if (!this.#origin.isShared) this.connections.limit(connection)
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
    void this.saved?.start().then(this.#seedsChanged)
    // A node that the caller created may be connected already.
    for (const connection of this.#origin.stack.node.getConnections()) {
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
    // The peer was found dead, and is known to be back. Its reports are cleared, so that dials which still fail are
    // reported as a new problem.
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
      return this.connections.checkNeighbour(peer, this.#options.dialTimeoutMs)
    if (this.neighbours.isConnected(peer) && (await this.connections.identify(peer))) return 'alive'
    return this.neighbours.isConnected(peer) ? 'unknown' : this.connections.checkProcess(peer, isCheap)
  }

  reconnect(peer: NodeId, reason: string): void {
    if (this.connections.openTo(peer).length > 0) this.#reconnecting.add(peer)
    this.connections.hangUp(peer, reason)
  }

  cleanUp(): void {
    if (this.#origin.isShared) return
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
    const { secrets = [], allow } = this.#origin.access?.rules ?? {}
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

  /** A shared node may be in several clusters, and have connections for other purposes. Only its seeds are meant for this one. */
  #isMeantToJoin(peer: NodeId): boolean {
    return !this.#origin.isShared || this.mesh.nameOf(peer) !== peer
  }

  #otherClusterReason(clusters: readonly string[]): string {
    const theirs = clusters.map((cluster) => JSON.stringify(cluster)).join(' and ')
    const own = JSON.stringify(this.#options.cluster)
    return `the peer belongs to the cluster ${theirs}, and this node to ${own}: compare the option cluster on both nodes`
  }

  #otherClusterFound(peer: NodeId, clusters: readonly string[]): void {
    if (!this.#isMeantToJoin(peer)) return
    const reason = this.#otherClusterReason(clusters)
    this.mesh.seeds.refusedBy(peer)
    this.mesh.rejected(peer, reason)
    this.#reports.notMember(this.mesh.nameOf(peer), reason)
  }

  /** A peer is connected but has not become a neighbour in time. */
  async #graceExpired(peer: NodeId, missing: MissingPart): Promise<void> {
    const isMeantToJoin = this.#isMeantToJoin(peer)
    if (missing === 'not-member' || missing === 'other-version') {
      const clusters = this.neighbours.otherClusters(peer)
      if (clusters.length > 0) this.#otherClusterFound(peer, clusters)
      // A peer that runs another version of rollcall is not reported here. That was done when it identified itself.
      else if (missing === 'not-member' && isMeantToJoin) {
        this.#reports.notMember(
          this.mesh.nameOf(peer),
          'the peer did not join the cluster: probably it is not a rollcall node',
        )
      }
      if (!this.#origin.isShared) this.connections.hangUp(peer, 'not a member of the cluster')
      return
    }
    // On a bad network, identify requests and gossip streams get lost, and libp2p does not retry them.
    if (missing === 'no-gossip') await this.#events()?.notSubscribed(peer)
    // A busy peer needs time. It should answer before the next call of this method.
    else if (await this.connections.identify(peer, (this.#options.memberGraceMs * this.load().stretch) / 2))
      return
    const isRelevant = isMeantToJoin || this.#book.isLearned(peer)
    if (this.neighbours.has(peer) || !isRelevant) return
    this.connections.hangUp(
      peer,
      missing === 'no-gossip' ? 'gossip does not reach it' : 'it did not identify itself',
    )
  }
}

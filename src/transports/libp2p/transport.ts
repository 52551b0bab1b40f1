import { isError } from '../../base/realms.ts'
import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import type {
  AccessFingerprints,
  Channel,
  ChannelPurpose,
  DialState,
  Liveness,
  SeedState,
  Transport,
  TransportEvents,
} from '../../tracker/ports.ts'
import { Channels } from './channels/channels.ts'
import { topicOf } from './protocols.ts'
import { mayDial } from './dialling/address-kind.ts'
import { Connections } from './dialling/connections.ts'
import { ForgottenPeers } from './dialling/forgotten-peers.ts'
import { advertisedBy } from './dialling/node-addresses.ts'
import { PeerBook } from './dialling/peer-book.ts'
import { SavedPeers } from './dialling/saved-peers.ts'
import { Gossip } from './mesh/gossip.ts'
import { Mesh } from './mesh/mesh.ts'
import { Neighbours, type MissingPart } from './mesh/neighbours.ts'
import { seedNode } from './mesh/seed-node.ts'
import { Watchdog } from './mesh/watchdog.ts'
import { MESH_DEFAULTS, type ResolvedMesh } from './options.ts'
import { ProblemReports, type RefusalListener } from './problem-reports.ts'
import type { Access } from './stack/access.ts'
import { fingerprintsOf } from './stack/fingerprints.ts'
import { adaptToSize, isFlooding, missingLimits } from './stack/internals/gossip-settings.ts'
import { spareHeartbeat } from './stack/internals/heartbeat.ts'
import { Keys } from './stack/keys.ts'
import { listenToNode } from './stack/node-events.ts'
import { startFailure, startNode, stopNode, waitAtMost } from './stack/node-lifecycle.ts'
import type { CheckedStack } from './stack/stack-check.ts'

/** How long `stop` may take to detach from a node that keeps running. */
const DETACH_MS = 1_000

export interface NodeOrigin {
  /**
   * True for a node that this package built. Only there may the transport close connections of strangers, close
   * duplicate connections, and clean libp2p's peer store.
   */
  readonly isOwn: boolean
  /** The transport sets its `onRefused`. */
  readonly refusalListener?: RefusalListener
  /** Default: every node is allowed. */
  readonly access?: Access
}

/** The `Transport` port on a node of libp2p 2 or 3. */
export class Libp2pTransport implements Transport {
  readonly id: NodeId

  readonly #stack: CheckedStack
  readonly #options: ResolvedMesh
  readonly #access: Access | undefined
  readonly #isOwnNode: boolean
  readonly #keys: Keys
  readonly #book = new PeerBook((host) => mayDial(host, this.addresses()))
  readonly #connections: Connections
  readonly #channels: Channels
  readonly #reports: ProblemReports
  readonly #gossip: Gossip
  readonly #neighbours: Neighbours
  readonly #forgotten: ForgottenPeers
  readonly #mesh: Mesh
  readonly #savedPeers: SavedPeers | undefined
  readonly #watchdog: Watchdog
  /** Neighbours on which the watchdog hangs up. That is no sign of their death. */
  readonly #reconnecting = new Set<NodeId>()
  #events: TransportEvents | undefined
  #starting: Promise<void> | undefined
  #stopping: Promise<void> | undefined
  #unlisten: () => void = () => undefined
  /** The transport stops the node only if it started it. */
  #startedNode = false

  constructor(stack: CheckedStack, options: ResolvedMesh, origin: NodeOrigin) {
    const { isOwn, refusalListener, access } = origin
    this.id = stack.node.peerId.toString()
    this.#stack = stack
    this.#options = options
    this.#access = access
    this.#isOwnNode = isOwn
    this.#keys = new Keys(stack.privateKey, options.cluster)
    this.#connections = new Connections(stack, this.#book, (address) => this.#admitsStranger(address))
    this.#channels = new Channels(stack, options.cluster, {
      maxMessageBytes: options.maxMessageBytes,
      stallMs: options.channelStallMs,
    })
    this.#reports = new ProblemReports((where, error) => this.#events?.problem(where, error))
    if (refusalListener !== undefined) {
      refusalListener.onRefused = (where, reason, code) => this.#reports.refused(where, reason, code)
    }
    this.#gossip = this.#createGossip()
    this.#neighbours = this.#createNeighbours()
    this.#forgotten = new ForgottenPeers(this.#connections, this.#book, isOwn)
    this.#mesh = this.#createMesh()
    this.#savedPeers = this.#createSavedPeers()
    this.#watchdog = this.#createWatchdog()
  }

  #createGossip(): Gossip {
    const { cluster, maxGossipBytes } = this.#options
    return new Gossip(this.#stack.pubsub, topicOf(cluster), this.id, maxGossipBytes, {
      message: (author, via, data) => {
        this.#watchdog.heard(author, via)
        return this.#events?.gossip(author, via, data) ?? false
      },
      oversized: (via, bytes) => this.#reports.oversized(via, bytes, maxGossipBytes),
      subscriptionChanged: (peer) => this.#neighbours.update(peer),
    })
  }

  #createNeighbours(): Neighbours {
    return new Neighbours(
      {
        cluster: this.#options.cluster,
        syncProtocol: this.#channels.protocolOf('sync'),
        graceMs: this.#options.memberGraceMs,
        isSubscribed: (peer) => this.#gossip.isSubscribed(peer),
        canReach: (peer) => this.#gossip.canReach(peer),
      },
      {
        connected: (peer) => this.#connected(peer),
        disconnected: (peer) => this.#events?.disconnected(peer, this.#reconnecting.delete(peer)),
        graceExpired: (peer, missing) => void this.#graceExpired(peer, missing),
        otherClusterFound: (peer, clusters) => this.#otherClusterFound(peer, clusters),
        identifyOutdated: (peer) => void this.#connections.identify(peer),
      },
    )
  }

  #createMesh(): Mesh {
    return new Mesh(
      {
        id: this.id,
        dial: (addresses, timeoutMs) => this.#connections.dial(addresses, timeoutMs),
        isConnected: (peer) => this.#neighbours.isConnected(peer),
        hasNeighbours: () => this.neighbours().length > 0,
        resized: (isLarge) => {
          if (this.#isOwnNode) adaptToSize(this.#stack.pubsub, isLarge)
        },
        ...seedNode(this.#stack.node, this.#options, this.#reports, (peer) => this.#neighbours.has(peer)),
        dialFailed: (where, failure, message) => {
          this.#reports.dialFailed(where, failure, message)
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
        id: this.id,
        scheduler: this.#mesh.scheduler,
        dial: (addresses, timeoutMs) => this.#connections.dial(addresses, timeoutMs),
        isConnected: (peer) => this.#neighbours.isConnected(peer),
        isOwnEndpoint: (endpoint) => this.#connections.own.has(endpoint),
        neighbours: () => this.neighbours(),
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

  #createWatchdog(): Watchdog {
    const beatIfOverdue = this.#isOwnNode ? spareHeartbeat(this.#stack.pubsub) : undefined
    return new Watchdog({
      periodMs: this.#options.watchdogPeriodMs,
      isFlooding: isFlooding(this.#stack.pubsub),
      neighbours: () => this.neighbours(),
      isHealthy: (peer) => this.#gossip.isHealthy(peer),
      reconnect: (peer, reason) => {
        if (this.#connections.openTo(peer).length > 0) this.#reconnecting.add(peer)
        this.#connections.hangUp(peer, reason)
      },
      cleanUp: () => {
        if (!this.#isOwnNode) return
        this.#connections.closeDuplicates(this.neighbours())
        this.#forgotten.cleanUp()
        beatIfOverdue?.()
      },
    })
  }

  start(events: TransportEvents): Promise<void> {
    this.#starting ??= this.#start(events)
    return this.#starting
  }

  async #start(events: TransportEvents): Promise<void> {
    if (this.#isStopping()) throw new RollcallError('ROLLCALL_CLOSED', 'the transport was stopped')
    const { node } = this.#stack
    this.#events = events
    this.#unlisten = this.#subscribe()
    try {
      await this.#channels.listen((peer, purpose, channel) => {
        this.#events?.channelOpened(peer, purpose, channel)
      })
      this.#startedNode = node.status !== 'started'
      await startNode(node)
    } catch (error) {
      await this.#end()
      throw new RollcallError('ROLLCALL_START_FAILED', startFailure(error), { cause: error })
    }
    if (this.#isStopping()) return
    this.#gossip.start()
    this.#mesh.start()
    this.#watchdog.start()
    void this.#savedPeers?.start()
    if (!this.#isOwnNode)
      this.#reports.checkLimits(missingLimits(this.#stack.pubsub, topicOf(this.#options.cluster)))
    // A node that the caller created may be connected already.
    for (const connection of node.getConnections()) {
      const peer = connection.remotePeer.toString()
      this.#book.addConnection(connection)
      this.#neighbours.opened(peer)
      void this.#connections.identify(peer)
    }
  }

  publish(message: Uint8Array): Promise<void> {
    return this.#events === undefined ? Promise.resolve() : this.#gossip.publish(message)
  }

  forwardToAll(message: Uint8Array): void {
    this.#gossip.forAll.add(message)
  }

  /**
   * Call it before `stop`: a peer that writes to a closed connection gets an error, and loses what it has not read yet.
   */
  async flush(): Promise<void> {
    await this.#gossip.flush()
    const connections = this.neighbours().flatMap((peer) => this.#connections.openTo(peer))
    await Promise.all(connections.map((connection) => this.#channels.flush(connection)))
  }

  async open(peer: NodeId, purpose: ChannelPurpose, signal: AbortSignal): Promise<Channel> {
    try {
      signal.throwIfAborted()
      const [connection] = this.#connections.openTo(peer)
      if (connection === undefined || this.#events === undefined) throw new Error('not connected')
      return await this.#channels.open(connection, purpose, signal)
    } catch (error) {
      const reason = isError(error) ? error.message : String(error)
      throw new RollcallError('ROLLCALL_PEER_UNREACHABLE', `no ${purpose} channel to ${peer}: ${reason}`, {
        cause: error,
      })
    }
  }

  neighbours(): readonly NodeId[] {
    return this.#neighbours.list()
  }

  addresses(): readonly string[] {
    return advertisedBy(this.#stack.node, this.#options)
  }

  /** @param source - the node that told the addresses. Each has its own budget of dials. */
  learn(peer: NodeId, addresses: readonly string[], source?: NodeId, waitMs?: number): void {
    if (peer === this.id || this.#isStopping()) return
    this.#book.learn(peer, addresses, source)
    this.#mesh.scheduler.learn(peer, waitMs)
    this.#savedPeers?.changed()
  }

  forget(peer: NodeId): void {
    this.#savedPeers?.forgotten(peer)
    this.#mesh.scheduler.forget(peer)
    this.#watchdog.forget(peer)
    this.#forgotten.forget(peer)
    this.#reports.clear(peer)
  }

  allows(node: NodeId): boolean {
    return this.#access?.isAllowed(node) ?? true
  }

  get accessVersion(): number {
    return this.#access?.version ?? 0
  }

  sign(text: string): string {
    return this.#keys.sign(text)
  }

  verify(node: NodeId, text: string, signature: string): boolean {
    return this.#keys.verify(node, text, signature)
  }

  async checkAlive(peer: NodeId, isCheap = false): Promise<Liveness> {
    if (peer === this.id) return 'alive'
    if (this.#events === undefined) return 'unknown'
    if (isCheap && this.#neighbours.has(peer))
      return this.#book.wasReached(peer) ? 'alive' : this.#connections.checkProcess(peer, true)
    if (this.#neighbours.isConnected(peer) && (await this.#connections.identify(peer))) return 'alive'
    return this.#neighbours.isConnected(peer) ? 'unknown' : this.#connections.checkProcess(peer, isCheap)
  }

  dials(): readonly DialState[] {
    return this.#mesh.dials()
  }

  seeds(): readonly SeedState[] {
    return this.#mesh.seeds.states()
  }

  hasUntriedPeers(): boolean {
    return this.#savedPeers?.hasUntried ?? false
  }

  checkAddresses(peer: NodeId): Promise<boolean | undefined> {
    return this.#connections.checkAddresses(peer)
  }

  accessFingerprints(): AccessFingerprints | undefined {
    return this.#access && fingerprintsOf(this.#access.rules, this.id)
  }

  /** Closes the connections to all peers that are not allowed any more. */
  disconnectUnless(isAllowed: (peer: NodeId) => boolean): void {
    for (const { remotePeer } of this.#stack.node.getConnections()) {
      const peer = remotePeer.toString()
      if (!isAllowed(peer)) this.#connections.hangUp(peer, 'the option allow does not list it any more')
    }
  }

  hangUp(peer: NodeId, reason: string): void {
    this.#connections.hangUp(peer, reason)
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    this.#events = undefined
    // Wait for a start in progress. Otherwise it would set up more after the clean-up.
    await this.#starting?.catch(() => undefined)
    const saved = this.#savedPeers?.stop()
    await this.#end()
    await saved
  }

  async #end(): Promise<void> {
    this.#events = undefined
    this.#mesh.stop()
    this.#watchdog.stop()
    this.#neighbours.stop()
    this.#unlisten()
    this.#connections.stop()
    this.#channels.stop()
    this.#gossip.stop(!this.#startedNode)
    // The caller may use the node again, with another transport.
    if (!this.#isOwnNode) await waitAtMost(DETACH_MS, this.#channels.unlisten())
    if (this.#startedNode) await stopNode(this.#stack.node)
  }

  #isStopping(): boolean {
    return this.#stopping !== undefined
  }

  #subscribe(): () => void {
    return listenToNode(this.#stack.node, {
      opened: (connection) => {
        this.#book.addConnection(connection)
        if (this.#isOwnNode) this.#connections.limit(connection)
      },
      connected: (peer) => this.#neighbours.opened(peer),
      disconnected: (peer) => this.#disconnected(peer),
      identified: (peer, protocols, addresses) => {
        if (this.#connections.openTo(peer).length === 0) return
        this.#book.addIdentified(peer, addresses)
        this.#reports.checkVersions(peer, this.#channels.protocolOf('sync'), protocols)
        this.#neighbours.identified(peer, protocols)
      },
    })
  }

  #disconnected(peer: NodeId): void {
    const clusters = this.#neighbours.otherClusters(peer)
    const wasNeighbour = this.#neighbours.closed(peer)
    const reason = clusters.length === 0 ? undefined : this.#otherClusterReason(clusters)
    this.#mesh.disconnected(peer, wasNeighbour, reason)
    this.#savedPeers?.disconnected(peer)
    if (wasNeighbour) void this.#redial(peer)
    else this.#forgotten.forgetStranger(peer)
  }

  /** Reports what is at the addresses of a lost peer. The tracker judges it. */
  async #redial(peer: NodeId): Promise<void> {
    const found = await this.#connections.checkProcess(peer)
    if (this.#neighbours.isConnected(peer)) return
    // A peer that was forgotten meanwhile has left in order.
    if (found !== 'alive' && this.#book.knows(peer)) {
      if (found === 'unknown') this.#events?.unreachable(peer)
      else if (this.#book.noteAbsence(peer, found)) this.#events?.dead(peer, found)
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
    return this.#mesh.seeds.has(address) || this.#savedPeers?.wasLoaded(address) === true
  }

  /** A peer became a neighbour. */
  #connected(peer: NodeId): void {
    this.#mesh.connected(peer, this.neighbours().length === 1)
    this.#savedPeers?.changed()
    this.#events?.connected(peer)
  }

  #otherClusterReason(clusters: readonly string[]): string {
    const theirs = clusters.map((cluster) => JSON.stringify(cluster)).join(' and ')
    const own = JSON.stringify(this.#options.cluster)
    return `the peer belongs to the cluster ${theirs}, and this node to ${own}: compare the option cluster on both nodes`
  }

  #otherClusterFound(peer: NodeId, clusters: readonly string[]): void {
    const where = this.#mesh.nameOf(peer)
    // A node that the caller created may be in several clusters. Only seeds concern this one.
    if (!this.#isOwnNode && where === peer) return
    const reason = this.#otherClusterReason(clusters)
    this.#reports.notMember(where, reason)
    this.#mesh.rejected(peer, reason)
  }

  /** A peer is connected but has not become a neighbour in time. */
  async #graceExpired(peer: NodeId, missing: MissingPart): Promise<void> {
    // A node that the caller created may have connections for other purposes. Only seeds and members concern us there.
    const where = this.#mesh.nameOf(peer)
    const isSeed = where !== peer
    if (missing === 'not-member' || missing === 'other-version') {
      const clusters = this.#neighbours.otherClusters(peer)
      if (clusters.length > 0) this.#otherClusterFound(peer, clusters)
      // Another version was reported when the peer identified itself.
      else if (missing === 'not-member' && (this.#isOwnNode || isSeed)) {
        this.#reports.notMember(
          where,
          'the peer did not join the cluster: probably it is not a rollcall node',
        )
      }
      if (this.#isOwnNode) this.#connections.hangUp(peer, 'not a member of the cluster')
      return
    }
    // On a bad network, identify requests and gossip streams get lost, and libp2p does not retry them.
    if (missing === 'no-gossip') await this.#events?.notSubscribed(peer)
    // A busy peer needs time. It should answer before the next call of this method.
    else if (await this.#connections.identify(peer, this.#options.memberGraceMs / 2)) return
    const isRelevant = this.#isOwnNode || isSeed || this.#book.isLearned(peer)
    if (this.#neighbours.has(peer) || !isRelevant) return
    this.#connections.hangUp(
      peer,
      missing === 'no-gossip' ? 'gossip does not reach it' : 'it did not identify itself',
    )
  }
}

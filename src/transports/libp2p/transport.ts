import { isError } from '../../base/realms.ts'
import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import type {
  AccessFingerprints,
  Channel,
  ChannelPurpose,
  DialState,
  Links,
  Liveness,
  SeedState,
  Transport,
  TransportEvents,
} from '../../tracker/ports.ts'
import { Channels } from './channels/channels.ts'
import { topicOf } from './protocols.ts'
import { advertisedBy } from './dialling/node-addresses.ts'
import { Gossip } from './mesh/gossip.ts'
import { Watchdog } from './mesh/watchdog.ts'
import type { ResolvedMesh } from './options.ts'
import { Peers } from './peers.ts'
import { ProblemReports, type RefusalListener } from './problem-reports.ts'
import type { Access } from './stack/access.ts'
import { fingerprintsOf } from './stack/fingerprints.ts'
import { limitBacklog, type Backlog } from './stack/internals/gossip-backlog.ts'
import { isFlooding, missingLimits } from './stack/internals/gossip-settings.ts'
import { spareHeartbeat } from './stack/internals/heartbeat.ts'
import { Keys } from './stack/keys.ts'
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

/** The `Transport` port on a node of libp2p 2 or 3. It starts and stops the parts, and passes each call to one of them. */
export class Libp2pTransport implements Transport {
  readonly id: NodeId
  /** @internal */
  readonly untilAccepted: (() => Promise<void>) | undefined

  readonly #stack: CheckedStack
  readonly #options: ResolvedMesh
  readonly #access: Access | undefined
  readonly #isOwnNode: boolean
  readonly #keys: Keys
  readonly #channels: Channels
  readonly #reports: ProblemReports
  readonly #gossip: Gossip
  readonly #peers: Peers
  readonly #watchdog: Watchdog
  readonly #backlog: Backlog | undefined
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
    this.#channels = new Channels(
      stack,
      options.cluster,
      {
        maxMessageBytes: options.maxMessageBytes,
        stallMs: options.channelStallMs,
      },
      () => this.#backlog,
    )
    this.#reports = new ProblemReports((where, error) => this.#events?.problem(where, error))
    if (refusalListener !== undefined) {
      refusalListener.onRefused = (where, reason, code) => this.#reports.refused(where, reason, code)
      refusalListener.onUnknownAddresses = (where, cause) => this.#reports.unknownAddresses(where, cause)
    }
    this.#gossip = this.#createGossip()
    this.#peers = new Peers(stack, options, {
      isOwn,
      access,
      syncProtocol: this.#channels.protocolOf('sync'),
      gossip: this.#gossip,
      reports: this.#reports,
      events: () => this.#events,
    })
    this.untilAccepted = options.requireSeedMajority
      ? () => this.#peers.mesh.seeds.untilMajority()
      : undefined
    this.#watchdog = this.#createWatchdog()
    if (isOwn) this.#backlog = limitBacklog(stack.pubsub, (peer) => this.#askReceipt(peer))
  }

  #createGossip(): Gossip {
    const { cluster, maxGossipBytes } = this.#options
    return new Gossip(this.#stack.pubsub, topicOf(cluster), this.id, maxGossipBytes, {
      message: (author, via, data) => {
        this.#watchdog.heard(author, via)
        return this.#events?.gossip(author, via, data) ?? false
      },
      oversized: (via, bytes) => this.#reports.oversized(via, bytes, maxGossipBytes),
      subscriptionChanged: (peer) => this.#peers.neighbours.update(peer),
    })
  }

  #createWatchdog(): Watchdog {
    const beatIfOverdue = this.#isOwnNode ? spareHeartbeat(this.#stack.pubsub) : undefined
    return new Watchdog({
      periodMs: this.#options.watchdogPeriodMs,
      load: this.#peers.load,
      isFlooding: isFlooding(this.#stack.pubsub),
      neighbours: () => this.neighbours(),
      isHealthy: (peer) => this.#gossip.isHealthy(peer),
      reconnect: (peer, reason) => this.#peers.reconnect(peer, reason),
      cleanUp: () => {
        if (!this.#isOwnNode) return
        this.#peers.cleanUp()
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
    this.#unlisten = this.#peers.listen()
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
    this.#peers.start()
    this.#watchdog.start()
    if (this.#isOwnNode)
      this.#stack.pubsub.addEventListener('gossipsub:heartbeat', () => this.#watchdog.heartbeat())
    if (!this.#isOwnNode)
      this.#reports.checkLimits(missingLimits(this.#stack.pubsub, topicOf(this.#options.cluster)))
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
    this.#backlog?.flush()
    await this.#gossip.flush()
    await Promise.all(this.neighbours().map((peer) => this.#askReceipt(peer)))
  }

  /** Resolves when the peer has read all that was sent to it. Never rejects. */
  async #askReceipt(peer: NodeId): Promise<void> {
    await Promise.all(
      this.#peers.connections.openTo(peer).map((connection) => this.#channels.flush(connection)),
    )
  }

  async open(peer: NodeId, purpose: ChannelPurpose, signal: AbortSignal): Promise<Channel> {
    try {
      signal.throwIfAborted()
      const [connection] = this.#peers.connections.openTo(peer)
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
    return this.#peers.neighbours.list()
  }

  addresses(): readonly string[] {
    return advertisedBy(this.#stack.node, this.#options)
  }

  /** @param source - the node that told the addresses. Each has its own budget of dials. */
  learn(peer: NodeId, addresses: readonly string[], source?: NodeId, waitMs?: number): void {
    if (peer !== this.id && !this.#isStopping()) this.#peers.learn(peer, addresses, source, waitMs)
  }

  forget(peer: NodeId): void {
    this.#peers.forget(peer)
    this.#watchdog.forget(peer)
  }

  /** @internal */
  demote(peer: NodeId): void {
    this.#peers.mesh.scheduler.demote(peer)
  }

  /** @internal */
  get links(): Links {
    return this.#peers.mesh.scheduler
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

  checkAlive(peer: NodeId, isCheap = false): Promise<Liveness> {
    return this.#peers.checkAlive(peer, isCheap)
  }

  /** @internal */
  dialAgain(peer: NodeId): Promise<boolean> {
    return this.#peers.connections.dialAgain(peer, this.#options.dialTimeoutMs)
  }

  dials(): readonly DialState[] {
    return this.#peers.mesh.dials()
  }

  seeds(): readonly SeedState[] {
    return this.#peers.mesh.seeds.states()
  }

  hasUntriedPeers(): boolean {
    return this.#peers.saved?.hasUntried ?? false
  }

  checkAddresses(peer: NodeId): Promise<boolean | undefined> {
    return this.#peers.connections.checkAddresses(peer)
  }

  accessFingerprints(): AccessFingerprints | undefined {
    return this.#access && fingerprintsOf(this.#access.rules, this.id)
  }

  /** Closes the connections to all peers that are not allowed any more. */
  disconnectUnless(isAllowed: (peer: NodeId) => boolean): void {
    for (const { remotePeer } of this.#stack.node.getConnections()) {
      const peer = remotePeer.toString()
      if (!isAllowed(peer)) this.#peers.connections.hangUp(peer, 'the option allow does not list it any more')
    }
  }

  hangUp(peer: NodeId, reason: string): void {
    this.#peers.connections.hangUp(peer, reason)
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    this.#events = undefined
    // Wait for a start in progress. Otherwise it would set up more after the clean-up.
    await this.#starting?.catch(() => undefined)
    const saved = this.#peers.saved?.stop()
    await this.#end()
    await saved
  }

  async #end(): Promise<void> {
    this.#events = undefined
    this.#watchdog.stop()
    this.#unlisten()
    this.#peers.stop()
    this.#channels.stop()
    this.#gossip.stop(!this.#startedNode)
    // The caller may use the node again, with another transport.
    if (!this.#isOwnNode) await waitAtMost(DETACH_MS, this.#channels.unlisten())
    if (this.#startedNode) await stopNode(this.#stack.node)
  }

  #isStopping(): boolean {
    return this.#stopping !== undefined
  }
}

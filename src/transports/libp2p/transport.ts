import { isError } from '../../base/realms.ts'
import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import { backgroundClock, systemRandom } from '../../base/time/system.ts'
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
import { topicOf, type StreamPurpose } from './protocols.ts'
import { Gossip } from './mesh/gossip.ts'
import { Watchdog } from './mesh/watchdog.ts'
import type { ResolvedMesh } from './options.ts'
import type { NodeOrigin } from './origin/node-origin.ts'
import { Peers } from './peers.ts'
import { fingerprintsOf } from './stack/fingerprints.ts'
import type { Backlog } from './stack/internals/gossip-backlog.ts'
import { isFlooding } from './stack/internals/gossip-settings.ts'
import { Keys } from './stack/keys.ts'
import { startFailure, startNode, stopNode } from './stack/node-lifecycle.ts'
import type { CheckedStack } from './stack/stack-check.ts'

/** The connections of a removed secret close over this time. If all closed at once, the node could go down before it has new ones. */
const RENEWAL_MS = 2_000

/** The `Transport` port on a libp2p node. It starts and stops the parts, and passes each call to one of them. */
export class Libp2pTransport implements Transport {
  readonly id: NodeId
  /** @internal */
  readonly cluster: string

  readonly #stack: CheckedStack
  readonly #options: ResolvedMesh
  readonly #origin: NodeOrigin
  readonly #keys: Keys
  readonly #channels: Channels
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

  constructor(origin: NodeOrigin, options: ResolvedMesh) {
    const { stack, reports } = origin
    this.id = stack.node.peerId.toString()
    this.cluster = options.cluster
    this.#stack = stack
    this.#options = options
    this.#origin = origin
    this.#keys = new Keys(stack.privateKey, options.cluster)
    this.#channels = new Channels(
      origin,
      options.cluster,
      {
        maxMessageBytes: options.maxMessageBytes,
        stallMs: options.channelStallMs,
      },
      () => this.#backlog,
    )
    reports.listener = (where, error) => this.#events?.problem(where, error)
    this.#gossip = this.#createGossip()
    this.#peers = new Peers(origin, options, {
      syncProtocol: this.#channels.protocolOf('sync'),
      gossip: this.#gossip,
      events: () => this.#events,
    })
    this.#watchdog = this.#createWatchdog()
    this.#backlog = origin.limitBacklog((peer) => this.#askReceipt(peer))
  }

  #createGossip(): Gossip {
    const { cluster, maxGossipBytes } = this.#options
    return new Gossip(this.#stack.pubsub, topicOf(cluster), this.id, maxGossipBytes, {
      message: (author, via, data) => {
        this.#watchdog.heard(author, via)
        return this.#events?.gossip(author, via, data) ?? false
      },
      oversized: (via, bytes) => this.#origin.reports.oversized(via, bytes, maxGossipBytes),
      subscriptionChanged: (peer) => this.#peers.neighbours.update(peer),
    })
  }

  #createWatchdog(): Watchdog {
    return new Watchdog({
      periodMs: this.#options.watchdogPeriodMs,
      load: this.#peers.load,
      isFlooding: isFlooding(this.#stack.pubsub),
      neighbours: () => this.neighbours(),
      isHealthy: (peer) => this.#gossip.isHealthy(peer),
      reconnect: (peer, reason) => this.#peers.reconnect(peer, reason),
      cleanUp: () => {
        this.#peers.cleanUp()
        this.#origin.maintain()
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
    this.#origin.started(() => this.#watchdog.heartbeat())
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

  open(peer: NodeId, purpose: ChannelPurpose, signal: AbortSignal): Promise<Channel> {
    return this.#open(peer, purpose, signal)
  }

  /** @internal */
  get openSocket(): Transport['openSocket'] {
    return this.#origin.sockets && ((peer, signal) => this.#open(peer, 'socket', signal))
  }

  async #open(peer: NodeId, purpose: StreamPurpose, signal: AbortSignal): Promise<Channel> {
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
    return this.#origin.addresses.advertised()
  }

  /** @param source - the node that told the addresses. Each has its own budget of dials. */
  learn(peer: NodeId, addresses: readonly string[], source?: NodeId, waitMs?: number): void {
    if (peer !== this.id && !this.#isStopping()) this.#peers.learn(peer, addresses, source, waitMs)
  }

  forget(peer: NodeId): void {
    this.#peers.forget(peer)
    this.#watchdog.forget(peer)
  }

  keepConnected(peers: readonly NodeId[]): void {
    this.#peers.mesh.scheduler.keep(peers)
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
    return this.#origin.access?.isAllowed(node) ?? true
  }

  get accessVersion(): number {
    return this.#origin.access?.version ?? 0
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

  /** @internal */
  isAccepting(peer: NodeId): Promise<boolean | undefined> {
    return this.#peers.connections.checkAddresses(peer, true)
  }

  dials(): readonly DialState[] {
    return this.#peers.mesh.dials()
  }

  seeds(): readonly SeedState[] {
    return this.#peers.mesh.seeds.states()
  }

  /** @internal */
  dialClosedSeeds(): void {
    const { seeds, scheduler } = this.#peers.mesh
    scheduler.retry(seeds.closed())
  }

  /** @internal */
  untilAccepted(): Promise<void> {
    return this.#peers.mesh.seeds.untilMajority()
  }

  hasUntriedPeers(): boolean {
    return this.#peers.saved?.hasUntried ?? false
  }

  isSavedPeerGone(where: string): boolean {
    return this.#peers.saved?.isGone(where) ?? false
  }

  checkAddresses(peer: NodeId): Promise<boolean | undefined> {
    return this.#peers.connections.checkAddresses(peer)
  }

  accessFingerprints(): AccessFingerprints | undefined {
    const { access } = this.#origin
    return access && fingerprintsOf(access.rules, this.id)
  }

  /** Closes the connections to all peers that are not allowed any more, and those whose secret was removed. */
  protected disconnectForbidden(): void {
    for (const { remotePeer } of this.#stack.node.getConnections()) {
      const peer = remotePeer.toString()
      if (!this.allows(peer))
        this.#peers.connections.hangUp(peer, 'the option allow does not list it any more')
    }
    for (const peer of this.#origin.peersWithRemovedSecret()) {
      const renew = (): void => {
        if (this.#stopping === undefined && this.#origin.peersWithRemovedSecret().includes(peer))
          this.#peers.reconnect(peer, 'its secret was removed')
      }
      backgroundClock.setTimer(renew, systemRandom.next() * RENEWAL_MS)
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
    await this.#origin.detach(() => this.#channels.unlisten())
    if (this.#startedNode) await stopNode(this.#stack.node)
  }

  #isStopping(): boolean {
    return this.#stopping !== undefined
  }
}

import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import type {
  Channel,
  ChannelPurpose,
  DialState,
  Liveness,
  SeedState,
  Transport,
  TransportEvents,
} from '../../tracker/ports.ts'
import { copyOf } from './channel.ts'
import type { ConnectionEnd, Process, Gossip } from './connection.ts'
import { Dialler } from './dialler.ts'
import type { DialOutcome, FailedDial, Listener, MemoryNetwork } from './network.ts'
import { Redialler } from './redialler.ts'
import type { Target } from './redialler.ts'

const SCHEME = '/memory/'

export interface MemoryTransportOptions {
  /** The node id. Use the id of a stopped transport to restart that node. Default: a new id. */
  readonly id?: NodeId
  /** Where the node listens: `/memory/<name>`, free in this network. Default: `/memory/<id>`. */
  readonly address?: string
  /** Addresses of other nodes, dialled for as long as the node runs. */
  readonly join?: readonly string[]
  /** Ids of the only nodes that this node may know. It reads the set each time. Default: it may know all. */
  readonly allow?: ReadonlySet<NodeId>
  /** The clock of this node. Default: the clock of the network. */
  readonly clock?: Clock
  /** The random numbers of this node. Default: those of the network. */
  readonly random?: Random
}

/**
 * Creates a transport on an in-process network. Throws `ROLLCALL_INVALID_ADDRESS`.
 *
 * @example
 * ```ts
 * const network = new MemoryNetwork()
 * const registry = await createRegistry({ transport: memoryTransport(network) })
 * ```
 */
export function memoryTransport(
  network: MemoryNetwork,
  options: MemoryTransportOptions = {},
): MemoryTransport {
  return new MemoryTransport(network, options)
}

function checkAddress(address: string): string {
  if (address.startsWith(SCHEME) && address.length > SCHEME.length) return address
  throw new RollcallError(
    'ROLLCALL_INVALID_ADDRESS',
    `address ${JSON.stringify(address)} must be '${SCHEME}<name>'`,
  )
}

const unreachable = (peer: NodeId): RollcallError =>
  new RollcallError('ROLLCALL_PEER_UNREACHABLE', `${peer} is not a neighbour`)

/**
 * A transport inside one process, for tests and for applications in a single process.
 *
 * Each node keeps connected to the nodes it has learned of, up to `degree`. It dials others in place of those that do not
 * answer. Gossip floods: a node forwards every message that it sees for the first time to all neighbours.
 */
export class MemoryTransport implements Transport {
  readonly id: NodeId
  readonly address: string
  readonly #network: MemoryNetwork
  readonly #clock: Clock
  readonly #random: Random
  readonly #join: readonly string[]
  readonly #allow: ReadonlySet<NodeId> | undefined
  readonly #listener: Listener
  readonly #dialler: Dialler
  readonly #redialler: Redialler
  /** Where to dial each node that was learned. */
  readonly #known = new Map<NodeId, Target>()
  /** Open connections by peer. A peer has several while an old connection has not been found broken yet. */
  readonly #peers = new Map<NodeId, ConnectionEnd[]>()
  #events: TransportEvents | undefined

  constructor(network: MemoryNetwork, options: MemoryTransportOptions) {
    const { settings } = network
    this.#network = network
    this.id = options.id ?? network.nextId()
    this.address = checkAddress(options.address ?? SCHEME + this.id)
    this.#join = (options.join ?? []).map(checkAddress)
    this.#allow = options.allow
    this.#clock = options.clock ?? settings.clock
    this.#random = options.random ?? settings.random
    this.#listener = this.#listen()
    this.#dialler = new Dialler(network, this.#listener)
    this.#redialler = new Redialler({
      clock: this.#clock,
      random: this.#random,
      redialMs: settings.redialMs,
      redialMaxMs: settings.redialMaxMs,
      isConnected: (target) => this.#isConnected(target),
      dial: (target, done) => this.#dialler.dial(target, done),
      failed: (target, outcome, isFirst) => this.#dialFailed(target, outcome, isFirst),
    })
  }

  async start(events: TransportEvents): Promise<void> {
    if (this.#listener.state !== 'new')
      throw new RollcallError('ROLLCALL_START_FAILED', 'a transport can start only once')
    this.#network.listen(this.#listener)
    this.#listener.state = 'running'
    this.#events = events
    for (const address of this.#join) {
      if (address !== this.address) this.#redialler.add(address, { peer: undefined, addresses: [address] })
    }
    return Promise.resolve()
  }

  publish(message: Uint8Array): Promise<void> {
    this.#flood({ author: this.id, payload: copyOf(message), receivers: new Set() }, undefined)
    return Promise.resolve()
  }

  /** A connection of this transport delivers everything before it closes. */
  flush(): Promise<void> {
    return Promise.resolve()
  }

  open(peer: NodeId, purpose: ChannelPurpose, signal: AbortSignal): Promise<Channel> {
    const end = this.#endTo(peer)
    return end === undefined ? Promise.reject(unreachable(peer)) : end.openChannel(purpose, signal)
  }

  neighbours(): readonly NodeId[] {
    return [...this.#peers.keys()]
  }

  addresses(): readonly string[] {
    return [this.address]
  }

  learn(peer: NodeId, addresses: readonly string[]): void {
    if (this.#listener.state !== 'running' || peer === this.id) return
    const isUsable = (address: string): boolean => address.startsWith(SCHEME) && address !== this.address
    // The list itself if possible, because a copy for each known node would take memory.
    const usable = addresses.every(isUsable) ? addresses : addresses.filter(isUsable)
    if (usable.length === 0 || this.#known.get(peer)?.addresses.join() === usable.join()) return
    this.#keepConnected(peer, { peer, addresses: usable })
  }

  forget(peer: NodeId): void {
    this.#known.delete(peer)
    this.#redialler.remove(peer)
    for (const [other, target] of this.#known) this.#keepConnected(other, target)
  }

  allows(node: NodeId): boolean {
    return this.#allow?.has(node) ?? true
  }

  /** Undefined if there is a set, because it can change at any time. */
  get accessVersion(): number | undefined {
    return this.#allow === undefined ? 0 : undefined
  }

  sign(text: string): string {
    return this.#network.signatureOf(this.id, text)
  }

  verify(node: NodeId, text: string, signature: string): boolean {
    return this.#network.signatureOf(node, text) === signature
  }

  async checkAlive(peer: NodeId, isCheap = false): Promise<Liveness> {
    const end = this.#endTo(peer)
    if (end !== undefined) {
      const answer = await this.#ping(end)
      if (answer !== 'broken') return answer
    }
    const target = this.#known.get(peer)
    if (this.#listener.state !== 'running' || target === undefined) return 'unknown'
    // Nobody has the empty id. So every answer comes from another node, and no connection opens.
    const expected = isCheap ? { ...target, peer: '' } : target
    const outcome = await new Promise<DialOutcome>((resolve) => this.#dialler.dial(expected, resolve))
    if (isCheap) return outcome === 'refused' ? 'refused' : 'unknown'
    return outcome === 'connected' || outcome === 'met' ? 'alive' : outcome
  }

  dials(): readonly DialState[] {
    return this.#redialler.dials()
  }

  seeds(): readonly SeedState[] {
    const dials = this.dials()
    return this.#join.map((where) => ({
      where,
      isOwn: where === this.address,
      lastFailure: dials.find((dial) => dial.where === where)?.lastFailure,
    }))
  }

  async checkAddresses(peer: NodeId): Promise<boolean | undefined> {
    const target = this.#known.get(peer)
    if (this.#listener.state !== 'running' || target === undefined) return undefined
    // Nobody has the empty id, so no connection opens.
    const outcome = await new Promise((resolve) => this.#dialler.dial({ ...target, peer: '' }, resolve))
    return outcome === 'replaced'
  }

  hangUp(peer: NodeId): void {
    this.sever(peer)
  }

  stop(): Promise<void> {
    this.crash()
    return Promise.resolve()
  }

  /**
   * Ends this node like kill -9: it sends nothing more, and no callback is called. Its host still resets connections
   * and refuses dials. `stop` does the same, because the node itself says goodbye before it calls `stop`.
   */
  crash(): void {
    this.#listener.state = 'stopped'
    this.#events = undefined
    this.#network.unlisten(this.#listener)
    this.#redialler.stop()
    for (const end of [...this.#peers.values()].flat()) end.close()
    this.#peers.clear()
  }

  /** Breaks all connections to a peer, like a reset on the network. Both nodes notice and dial again. */
  sever(peer: NodeId): void {
    for (const end of this.#peers.get(peer) ?? []) end.sever()
  }

  #listen(): Listener {
    return {
      id: this.id,
      address: this.address,
      clock: this.#clock,
      state: 'new',
      accepts: (dialler) => this.#accepts(dialler),
      opened: (end) => this.#opened(end),
      closed: (end, hasTimedOut) => this.#closed(end, hasTimedOut),
      gossipReceived: (end, gossip, isRepeat) => this.#heard(end, gossip, isRepeat),
      channelOpened: (end, purpose, channel) => this.#events?.channelOpened(end.remote.id, purpose, channel),
    }
  }

  /** When two nodes dial each other at the same time, only the dial of the lower address is accepted. */
  #accepts({ address, id }: Process): boolean {
    if (this.#endsAt(id, address).some((end) => end.isIntact)) return false
    return !this.#dialler.isDialling(address, id) || address < this.address
  }

  #endsAt(peer: NodeId, address: string): readonly ConnectionEnd[] {
    return (this.#peers.get(peer) ?? []).filter((end) => end.remote.address === address)
  }

  /** Dials the peer until it is connected, unless this node dials enough peers already. */
  #keepConnected(peer: NodeId, target: Target): void {
    const before = this.#redialler.target(peer)
    this.#known.set(peer, target)
    if (before === target) return
    if (before !== undefined || this.#redialler.peerCounts.reachable < this.#network.settings.degree) {
      this.#redialler.add(peer, target)
    }
  }

  /**
   * Dials another known node in place of one that does not answer. Without this, a network split could cut a node off from
   * its own side. Some of the lost nodes stay targets, so that both sides find each other again.
   */
  #replace(lost: NodeId): void {
    const { degree } = this.#network.settings
    const { reachable, unreachable } = this.#redialler.peerCounts
    if (reachable >= degree || reachable + unreachable === this.#known.size) return
    const others = [...this.#known].filter(
      ([peer]) => this.#redialler.target(peer) === undefined && !this.#peers.has(peer),
    )
    const other = others[Math.floor(this.#random.next() * others.length)]
    if (other === undefined) return
    if (unreachable > degree) this.#redialler.remove(lost)
    this.#redialler.add(...other)
  }

  /** The newest connection to a peer, because an older one may be broken. */
  #endTo(peer: NodeId): ConnectionEnd | undefined {
    return this.#peers.get(peer)?.at(-1)
  }

  #opened(end: ConnectionEnd): void {
    const peer = end.remote.id
    const ends = this.#peers.get(peer)
    if (ends !== undefined) {
      ends.push(end)
      return
    }
    this.#peers.set(peer, [end])
    if (!this.#known.has(peer)) this.#keepConnected(peer, { peer, addresses: [end.remote.address] })
    this.#events?.connected(peer)
  }

  #closed(end: ConnectionEnd, hasTimedOut: boolean): void {
    const peer = end.remote.id
    const rest = (this.#peers.get(peer) ?? []).filter((other) => other !== end)
    if (rest.length > 0) {
      this.#peers.set(peer, rest)
      return
    }
    this.#peers.delete(peer)
    this.#events?.disconnected(peer, hasTimedOut)
    this.#redialler.redialDisconnected()
    if (this.#redialler.target(peer) === undefined) this.#checkOnce(peer)
  }

  #heard(end: ConnectionEnd, gossip: Gossip, isRepeat: boolean): void {
    const isNew = !gossip.receivers.has(this.#listener)
    if (!isNew && !isRepeat) return
    gossip.receivers.add(this.#listener)
    const mustForward = this.#events?.gossip(gossip.author, end.remote.id, gossip.payload) ?? false
    // The other neighbours already have a message that the link repeated.
    if (mustForward && isNew) this.#flood(gossip, end.remote.id)
  }

  #flood(gossip: Gossip, via: NodeId | undefined): void {
    for (const [peer, ends] of this.#peers) {
      if (peer !== via && peer !== gossip.author) ends.at(-1)?.gossip(gossip)
    }
  }

  #isConnected(target: Target): boolean {
    if (target.peer !== undefined) return this.#peers.has(target.peer)
    return [...this.#peers.values()].flat().some((end) => target.addresses.includes(end.remote.address))
  }

  /** Dials a lost peer once to find out whether it is dead. The redialler does this for its own targets. */
  #checkOnce(peer: NodeId): void {
    const target = this.#known.get(peer)
    if (target === undefined) return
    this.#dialler.dial(target, (outcome) => {
      if (outcome !== 'connected' && outcome !== 'met') this.#dialFailed(target, outcome, true)
    })
  }

  #dialFailed(target: Target, outcome: FailedDial, isFirst: boolean): void {
    if (target.peer !== undefined && outcome !== 'unknown') {
      this.#events?.dead(target.peer, outcome)
      this.#replace(target.peer)
      return
    }
    if (target.peer !== undefined) {
      this.#events?.unreachable(target.peer)
      this.#replace(target.peer)
    }
    // If the node at a seed address is known, only the node is reported.
    const isKnownNode =
      target.peer === undefined && target.addresses.some((at) => this.#redialler.hasPeerAt(at))
    if (!isFirst || isKnownNode) return
    const where = target.peer ?? target.addresses.join()
    this.#events?.problem(
      where,
      new RollcallError(
        'ROLLCALL_PEER_UNREACHABLE',
        `cannot connect to ${where}: ${outcome === 'unknown' ? 'no answer' : 'the dial was refused'}`,
      ),
    )
  }

  async #ping(end: ConnectionEnd): Promise<'alive' | 'unknown' | 'broken'> {
    let timeout: Timer | undefined
    const silence = new Promise<'unknown'>((resolve) => {
      timeout = this.#clock.setTimer(() => resolve('unknown'), this.#network.settings.dialTimeoutMs)
    })
    const answered = end.ping().then((ok) => (ok ? 'alive' : 'broken'))
    const answer = await Promise.race([answered, silence])
    timeout?.cancel()
    return answer
  }
}

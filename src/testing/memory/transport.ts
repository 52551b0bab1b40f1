import type { NodeId } from '../../core/frame.ts'
import { RollcallError } from '../../base/errors.ts'
import type { SimulatedHttp } from '../../base/simulated-http.ts'
import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import { NO_LOAD, type Load } from '../../base/time/load.ts'
import type {
  Channel,
  ChannelPurpose,
  DialState,
  Links,
  Liveness,
  SeedState,
  Transport,
  TransportEvents,
} from '../../tracker/ports.ts'
import { DialScheduler } from '../../transports/shared/dial-scheduler.ts'
import { DIAL_DEFAULTS, seedTimeoutFactor } from '../../transports/shared/settings.ts'
import { newTarget, type Attempt, type Target } from '../../transports/shared/target.ts'
import { copyOf } from './channel.ts'
import type { ConnectionEnd, Process, Gossip } from './connection.ts'
import { CPU_MS, spend } from './cpu-costs.ts'
import { Dialler } from './dialler.ts'
import { Forwarders } from './forwarders.ts'
import type { DialOutcome, Host, Listener, MemoryNetwork } from './network.ts'

const SCHEME = '/memory/'
/** The longest round trip on a link without faults, ms. */
const ROUND_TRIP_MS = 10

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
 * answer. Unless the network is `realistic`, a node forwards each new gossip message to all neighbours.
 */
export class MemoryTransport implements Transport {
  readonly id: NodeId
  readonly address: string
  /** @internal */
  readonly isSimulated = true
  /** @internal */
  readonly host: Host
  /** @internal Only a `SimulatedNetwork` sets it. A plain `MemoryNetwork` may carry a whole application, whose servers must be real. */
  simulatedHttp: SimulatedHttp | undefined
  readonly #network: MemoryNetwork
  readonly #clock: Clock
  readonly #random: Random
  readonly #seeds: readonly Target[]
  /** Ids and addresses of the nodes that were connected. */
  readonly #met = new Set<string>()
  readonly #allow: ReadonlySet<NodeId> | undefined
  readonly #listener: Listener
  readonly #dialler: Dialler
  readonly #scheduler: DialScheduler
  #forwarders: Forwarders | undefined
  /** Where to dial each node that was learned. */
  readonly #known = new Map<NodeId, readonly string[]>()
  /** Running dials of nodes whose results are reported. */
  readonly #redials = new Map<NodeId, Promise<DialOutcome>>()
  /** Open connections by peer. A peer has several while an old connection has not been found broken yet. */
  readonly #peers = new Map<NodeId, ConnectionEnd[]>()
  #forAll: Uint8Array | undefined
  #events: TransportEvents | undefined

  constructor(network: MemoryNetwork, options: MemoryTransportOptions) {
    const { settings } = network
    this.#network = network
    this.id = options.id ?? network.nextId()
    this.address = checkAddress(options.address ?? SCHEME + this.id)
    const dial = (target: Target): Promise<Attempt> => this.#attempt(target)
    this.#seeds = [...new Set(options.join)].map((address) => newTarget('seed', checkAddress(address), dial))
    this.#allow = options.allow
    this.#clock = options.clock ?? settings.clock
    this.#random = options.random ?? settings.random
    this.#listener = this.#listen()
    this.host = { network, process: this.#listener, onStop: new Set(), hasCrashed: false }
    this.#dialler = new Dialler(network, this.#listener, () => this.#load)
    this.#scheduler = new DialScheduler({
      id: this.id,
      clock: this.#clock,
      random: this.#random,
      firstBackoffMs: settings.redialMs,
      maxBackoffMs: settings.redialMaxMs,
      fullMeshNodes: settings.realistic ? DIAL_DEFAULTS.fullMeshNodes : settings.degree + 1,
      largeDegree: settings.degree,
      isFree: !settings.realistic,
      load: () => this.#load,
      isConnected: (peer) => this.#peers.has(peer),
      wasConnected: (peer) => this.#met.has(peer),
      hasNeighbours: () => this.#peers.size > 0,
      seedsOf: (peer) => this.#seedsAt(this.#endTo(peer)?.remote.address),
      dialPeer: dial,
      seedsChanged: () => this.#events?.seedsChanged?.(),
      resized: (isLarge) => {
        if (this.#forwarders !== undefined) this.#forwarders.isLarge = isLarge
      },
    })
  }

  /** @internal */
  get links(): Links {
    return this.#scheduler
  }

  get #load(): Load {
    return this.#events?.load ?? NO_LOAD
  }

  async start(events: TransportEvents): Promise<void> {
    if (this.#listener.state !== 'new')
      throw new RollcallError('ROLLCALL_START_FAILED', 'a transport can start only once')
    this.#network.listen(this.#listener)
    this.#listener.state = 'running'
    this.#events = events
    if (this.#network.settings.realistic)
      this.#forwarders = new Forwarders(this.#clock, this.#random, () => this.#ends())
    for (const seed of this.#seeds) if (seed.where !== this.address) this.#scheduler.add(seed)
    return Promise.resolve()
  }

  publish(message: Uint8Array): Promise<void> {
    const receivers = new Set([this.#listener])
    this.#send({ author: this.id, payload: copyOf(message), receivers }, this.#ends(), this.id)
    return Promise.resolve()
  }

  forwardToAll(message: Uint8Array): void {
    this.#forAll = message
  }

  /** A connection of this transport delivers everything before it closes. */
  flush(): Promise<void> {
    for (const end of this.#ends()) end.flush()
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
    const isKnown = this.#known.get(peer)?.join() === usable.join()
    if (usable.length === 0 || (isKnown && this.#scheduler.peer(peer)?.isPurged !== true)) return
    this.#known.set(peer, usable)
    this.#scheduler.learn(peer)
  }

  forget(peer: NodeId): void {
    this.#known.delete(peer)
    this.#met.delete(peer)
    this.#scheduler.forget(peer)
  }

  keepConnected(peers: readonly NodeId[]): void {
    this.#scheduler.keep(peers)
  }

  /** @internal */
  demote(peer: NodeId): void {
    this.#scheduler.demote(peer)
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
    if (isCheap && end?.isOutbound === true) return 'alive'
    if (end !== undefined && !isCheap) {
      const answer = await this.#ping(end)
      if (answer !== 'broken') return answer
    }
    // Nobody has the empty id. So every answer comes from another node, and no connection opens.
    const outcome = (await this.#dial(peer, isCheap ? '' : peer)) ?? 'unknown'
    if (isCheap) return outcome === 'refused' ? 'refused' : 'unknown'
    return outcome === 'connected' || outcome === 'met' ? 'alive' : outcome
  }

  /** @internal */
  async dialAgain(peer: NodeId): Promise<boolean> {
    const outcome = await this.#dial(peer, peer)
    if (outcome !== 'met' && outcome !== 'connected') return false
    // The real transport needs one more round trip. In that time, an answer on the first connection can still arrive.
    await new Promise<void>((resolve) => void this.#clock.setTimer(resolve, ROUND_TRIP_MS))
    return true
  }

  dials(): readonly DialState[] {
    return this.#scheduler.dials(({ kind, where }) => kind === 'seed' && !this.#met.has(where))
  }

  seeds(): readonly SeedState[] {
    return this.#seeds.map(({ where, failures, lastFailure }) => ({
      where,
      isOwn: where === this.address,
      lastFailure: failures > 0 ? lastFailure : undefined,
      ...(failures > 0 && { found: 'nothing' as const }),
    }))
  }

  /** @internal */
  dialClosedSeeds(): void {
    this.#scheduler.retry(this.#seeds.filter(({ isSlow }) => isSlow !== true))
  }

  async checkAddresses(peer: NodeId): Promise<boolean | undefined> {
    // Nobody has the empty id, so no connection opens.
    return this.#dial(peer, '')?.then((outcome) => outcome === 'replaced')
  }

  /** @internal */
  isAccepting(peer: NodeId): Promise<boolean | undefined> {
    return this.checkAddresses(peer)
  }

  hangUp(peer: NodeId): void {
    this.sever(peer)
  }

  /** @internal */
  simulatedServer(origin: string): unknown {
    return this.#network.servers.get(origin)?.(this.host)
  }

  stop(): Promise<void> {
    this.#end()
    return Promise.resolve()
  }

  /**
   * Ends this node like kill -9: it sends nothing more, and no callback is called. Its host still resets connections
   * and refuses dials. `stop` does the same, because the node itself says goodbye before it calls `stop`.
   */
  crash(): void {
    this.host.hasCrashed = true
    this.#end()
  }

  #end(): void {
    this.#listener.state = 'stopped'
    this.#events = undefined
    this.#network.unlisten(this.#listener)
    this.#scheduler.stop()
    this.#dialler.stop()
    this.#forwarders?.stop()
    for (const end of [...this.#peers.values()].flat()) end.close()
    this.#peers.clear()
    for (const listener of this.host.onStop) listener()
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
      met: ({ id }) => this.#events?.connectedAgain?.(id),
      opened: (end) => this.#opened(end),
      closed: (end, hasTimedOut) => this.#closed(end, hasTimedOut),
      gossipReceived: (end, gossip, isRepeat) => this.#heard(end, gossip, isRepeat),
      controlReceived: (end, control) => this.#forwarders?.receive(end, control),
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

  #targetsOf({ remote }: ConnectionEnd): Target[] {
    return this.#seedsAt(remote.address).concat(this.#scheduler.peer(remote.id) ?? [])
  }

  #seedsAt(address: string | undefined): Target[] {
    return this.#seeds.filter(({ where }) => where === address)
  }

  #ends(): ConnectionEnd[] {
    return Array.from(this.#peers.values(), (ends) => ends.at(-1)).filter((end) => end !== undefined)
  }

  /** The newest connection to a peer, because an older one may be broken. */
  #endTo(peer: NodeId): ConnectionEnd | undefined {
    return this.#peers.get(peer)?.at(-1)
  }

  #opened(end: ConnectionEnd): void {
    const peer = end.remote.id
    const ends = this.#peers.get(peer)
    if (ends !== undefined) {
      // The peer has connected again, so it has given up its broken connections. They are closed here too.
      for (const old of this.#endsAt(peer, end.remote.address)) if (!old.isIntact) old.sever()
      ends.push(end)
      if (!end.isOutbound) this.#events?.connectedAgain?.(peer)
      return
    }
    this.#peers.set(peer, [end])
    // An unknown peer is learned from its connection, unless a dial of it still runs. Then it was forgotten during that
    // dial because it has left, and nothing would make this node forget it a second time.
    if (!this.#known.has(peer) && !this.#redials.has(peer)) this.learn(peer, [end.remote.address])
    const targets = this.#targetsOf(end)
    for (const { where } of targets) this.#met.add(where)
    this.#scheduler.connected(targets, this.#peers.size === 1)
    this.#events?.connected(peer)
  }

  #closed(end: ConnectionEnd, hasTimedOut: boolean): void {
    const peer = end.remote.id
    this.#forwarders?.mesh.delete(end)
    const rest = (this.#peers.get(peer) ?? []).filter((other) => other !== end)
    if (rest.length > 0) {
      this.#peers.set(peer, rest)
      return
    }
    this.#peers.delete(peer)
    this.#events?.disconnected(peer, hasTimedOut)
    if (this.#events?.isReleased?.(peer) === true) return
    this.#scheduler.disconnected(this.#targetsOf(end), true)
    void this.#redial(peer)
  }

  #heard(end: ConnectionEnd, gossip: Gossip, isRepeat: boolean): void {
    const isNew = !gossip.receivers.has(this.#listener)
    if (!isNew && !isRepeat) return
    gossip.receivers.add(this.#listener)
    spend(this.#clock, CPU_MS.gossip)
    const mustForward = this.#events?.gossip(gossip.author, end.remote.id, gossip.payload) ?? false
    const few = this.#forAll === gossip.payload ? undefined : this.#forwarders?.mesh
    // A faulty link can deliver a message twice. The repeat is not forwarded, because the other neighbours have the
    // message already.
    if (mustForward && isNew) this.#send(gossip, few ?? this.#ends(), end.remote.id)
  }

  #send(gossip: Gossip, ends: Iterable<ConnectionEnd>, via: NodeId): void {
    this.#forwarders?.remember(gossip)
    for (const end of ends) if (end.remote.id !== via && end.remote.id !== gossip.author) end.gossip(gossip)
  }

  /** Undefined if the peer cannot be dialled. */
  #dial(peer: NodeId, expected: NodeId): Promise<DialOutcome> | undefined {
    const addresses = this.#listener.state === 'running' ? this.#known.get(peer) : undefined
    return addresses && this.#dialler.dial(addresses, expected)
  }

  /** Reports what is at the addresses of a peer. The tracker judges it. */
  async #redial(peer: NodeId): Promise<DialOutcome> {
    const running = this.#redials.get(peer)
    const dial = running ?? this.#dial(peer, peer)
    if (dial === undefined || running !== undefined) return dial ?? 'unknown'
    this.#redials.set(peer, dial)
    const outcome = await dial
    this.#redials.delete(peer)
    if (this.#peers.has(peer) || !this.#known.has(peer)) return 'connected'
    if (outcome === 'unknown') this.#events?.unreachable(peer)
    else if (outcome === 'refused' || outcome === 'replaced') this.#events?.dead(peer, outcome)
    return outcome
  }

  async #attempt(target: Target): Promise<Attempt> {
    const { kind, where } = target
    const isConnected = (): boolean =>
      kind === 'peer' ? this.#peers.has(where) : this.#ends().some(({ remote }) => remote.address === where)
    if (isConnected()) return { outcome: 'settled' }
    const isPatient = this.#network.settings.realistic && this.#peers.size === 0
    const outcome = await (kind === 'peer'
      ? this.#redial(where)
      : this.#dialler.dial([where], undefined, isPatient ? seedTimeoutFactor(target.failures) : 1))
    if (isConnected()) return { outcome: 'settled' }
    if (outcome === 'met' || outcome === 'connected') return { outcome: 'later' }
    const isSlow = outcome === 'unknown' && this.#dialler.wasAccepted(this.#known.get(where) ?? [])
    // A failed seed is not reported if its address is that of a known node, because the dials of that node are reported
    // already.
    const isNews = kind === 'peer' ? outcome === 'unknown' : ![...this.#known.values()].flat().includes(where)
    if (target.failures === 0 && target.isPurged !== true && isNews) {
      const message = `cannot connect to ${where}: ${outcome === 'unknown' ? 'no answer' : 'the dial was refused'}`
      this.#events?.problem(where, new RollcallError('ROLLCALL_PEER_UNREACHABLE', message))
    }
    return { outcome: 'failed', failure: outcome, isSlow }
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

import { clearImmediate, clearTimeout, performance, setImmediate, setTimeout } from '../../../base/timers.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { DialState } from '../../../tracker/ports.ts'
import { backoffMs } from '../dialling/backoff.ts'
import type { PeerBook } from '../dialling/peer-book.ts'
import type { ResolvedMesh } from '../options.ts'
import { choosePeers, MAX_DIAL_FAILURES, type Peer } from './peer-choice.ts'
import { Seeds, type Seed } from './seeds.ts'
import { reportFailure, type Attempt, type MeshNode, type Target } from './target.ts'

/** The node with the higher id waits this long before it dials. The other node dials first, so that rarely both dial. */
const HIGHER_ID_WAITS_MS = 2_000
/** Random delay, because many nodes dial for the same reason at the same time. */
const JITTER_MS = 250
/**
 * The same in a large cluster, for each node in it, if this node has a neighbour already. It has all entries, so there is
 * no hurry. A new connection costs a young process up to 200 ms of CPU, which others need for their first connection.
 */
const LEISURE_MS = 250
const MAX_LEISURE_MS = 15_000
/**
 * The same for each ms that dials took lately, if that is longer. They take seconds while all CPUs are busy. A cluster that
 * seems small may only just have started.
 */
const LEISURE_PER_DIAL_MS = { small: 4, large: 12 }
const MAX_BUSY_LEISURE_MS = { small: 5_000, large: 60_000 }
/** Wait after too many dials of unproven addresses. */
const LATER_MS = 500
/**
 * Failed dials after which the wait for a peer that was never connected keeps doubling, above the longest back-off. The
 * peer may be invented. It is given up after twice as many, which is about two hours with the default back-off.
 */
const MAX_UNPROVEN_FAILURES = 8
/**
 * Known peers dialled at the same time. A handshake costs about 20 ms of CPU on each side. When a whole cluster starts
 * on few cores and all nodes dial all others, more parallel dials would exceed the dial time-out.
 */
const MAX_PARALLEL_DIALS = 4

/**
 * Keeps the connections of this node. It dials seeds and known peers for as long as the node runs, each with its own
 * back-off. `choosePeers` decides which peers it dials.
 */
export class Mesh {
  readonly #node: MeshNode
  readonly #book: PeerBook
  readonly #options: ResolvedMesh
  readonly #seeds: Seeds
  readonly #peers = new Map<NodeId, Peer>()
  /** Peers learned since the last choice. */
  readonly #learned = new Set<NodeId>()
  #choosing: NodeJS.Immediate | undefined
  #timer: NodeJS.Timeout | undefined
  #isRunning = false
  #isLarge = false
  /** Peers being dialled, without seeds. */
  #dialCount = 0
  /** How long successful dials took lately. */
  #dialMs = 0

  constructor(node: MeshNode, book: PeerBook, options: ResolvedMesh) {
    this.#node = node
    this.#book = book
    this.#options = options
    this.#seeds = new Seeds(node, book, options, (peer) => (this.#peers.get(peer)?.failures ?? 0) > 0)
  }

  get seeds(): Pick<Seeds, 'has' | 'states'> {
    return this.#seeds
  }

  start(): void {
    this.#isRunning = true
    this.#seeds.start()
    this.#schedule()
  }

  stop(): void {
    this.#isRunning = false
    this.#seeds.stop()
    clearTimeout(this.#timer)
    clearImmediate(this.#choosing)
  }

  /**
   * A node exists. Also called when its addresses change: its back-off starts again.
   *
   * @param waitMs - time before the first dial, if this node has a neighbour
   */
  learn(id: NodeId, waitMs = 0): void {
    const peer = this.#peers.get(id) ?? { failures: 0, nextAt: Infinity, isBusy: false, isWanted: false }
    peer.notBefore = performance.now() + waitMs
    this.#peers.set(id, peer)
    // Otherwise a node could make this one dial invented peers for ever, by changing their addresses.
    if (this.#book.wasConnected(id)) peer.failures = 0
    this.#learned.add(id)
    this.#chooseSoon()
  }

  /** A sync brings or ends many peers at once, and each choice visits all of them. */
  #chooseSoon(): void {
    this.#choosing ??= setImmediate(() => this.#chooseLearned())
  }

  #chooseLearned(): void {
    this.#choosing = undefined
    // This node itself counts as well.
    const isLarge = this.#peers.size >= this.#options.fullMeshNodes
    if (isLarge !== this.#isLarge) this.#node.resized(isLarge)
    this.#isLarge = isLarge
    this.#choosePeers()
    for (const id of this.#learned) {
      const peer = this.#peers.get(id)
      if (peer?.isWanted === true && peer.failures === 0) this.#dialSoon(id, peer)
    }
    this.#learned.clear()
    this.#schedule()
  }

  forget(id: NodeId): void {
    this.#peers.delete(id)
    this.#chooseSoon()
  }

  /**
   * A peer became a neighbour.
   *
   * @param isFirst - whether it is the only neighbour
   */
  connected(id: NodeId, isFirst: boolean): void {
    for (const target of this.#targetsOf(id)) {
      // A lost peer is wanted again. Otherwise nobody would dial it after the next split.
      if ('isWanted' in target && target.failures >= MAX_DIAL_FAILURES) target.isWanted = true
      target.failures = 0
    }
    for (const where of [id, ...this.#seeds.addressesOf(id)]) this.#node.clearProblems(where)
    // This node was cut off until now, so earlier failures say nothing about the other targets.
    if (isFirst) this.#resetBackoff()
    this.#schedule()
  }

  /**
   * A connected peer is not a member of this cluster. The connection stays open for now, because the peer may still
   * join.
   */
  rejected(id: NodeId, reason: string): void {
    for (const target of this.#targetsOf(id)) {
      target.failures = Math.max(1, target.failures)
      target.lastFailure = `refused: ${reason}`
    }
  }

  /**
   * The last connection to a peer closed.
   *
   * @param reason - why the peer was not a neighbour, if that is known
   */
  disconnected(id: NodeId, wasNeighbour: boolean, reason?: string): void {
    for (const target of this.#targetsOf(id)) {
      if (!wasNeighbour) this.#closedEarly(id, target, reason)
      else if ('isWanted' in target) this.#dialSoon(id, target)
      else {
        // A wanted peer is dialled as a peer, by the node with the lower id. The seed is only the fallback.
        const waitMs = this.#peers.get(id)?.isWanted === true ? HIGHER_ID_WAITS_MS : 0
        target.nextAt = performance.now() + waitMs + JITTER_MS * (1 + Math.random())
      }
    }
    if (!this.#node.hasNeighbours()) this.#hurry()
    this.#schedule()
  }

  /** The seed address at which a peer answered, or its id. Users know a seed by its address. */
  nameOf(id: NodeId): string {
    return this.#seeds.addressesOf(id)[0] ?? id
  }

  /** Seeds and peers whose last dials failed, and seeds that have not answered yet. */
  dials(): readonly DialState[] {
    const seeds = this.#seeds.all.filter(
      ({ failures, peers, isOwn }) => isOwn !== true && (failures > 0 || peers.size === 0),
    )
    const peers = [...this.#peers].filter(([, { failures }]) => failures > 0)
    const targets = [...seeds.map((seed) => [seed.address.text, seed] as const), ...peers]
    return targets.map(([where, { failures, nextAt, lastFailure }]) => ({
      where,
      failures,
      nextInMs: nextAt - performance.now(),
      lastFailure,
    }))
  }

  /** A connection closed before the peer became a neighbour. */
  #closedEarly(
    id: NodeId,
    target: Seed | Peer,
    reason = 'the connection closed before the peer joined the cluster',
  ): void {
    this.#failed(target)
    target.lastFailure = `refused: ${reason}`
    // One early close is normal: two nodes dialled each other, or the peer was stopping.
    if (target.failures < 2) return
    for (const where of 'isWanted' in target ? [id] : this.#seeds.addressesOf(id)) {
      reportFailure(this.#node, target, where, 'refused', reason)
    }
  }

  *#targets(): Iterable<Target> {
    yield* this.#seeds.all
    for (const peer of this.#peers.values()) if (peer.isWanted) yield peer
  }

  #targetsOf(id: NodeId): readonly (Seed | Peer)[] {
    const seeds = this.#seeds.seedsOf(id)
    const peer = this.#peers.get(id)
    return peer === undefined ? seeds : [...seeds, peer]
  }

  #resetBackoff(): void {
    for (const target of this.#targets()) {
      const isConnected = target.nextAt === Infinity && !target.isBusy
      if (target.failures === 0 || isConnected) continue
      target.failures = 0
      target.nextAt = Math.min(target.nextAt, performance.now() + JITTER_MS * Math.random())
    }
  }

  /** The last neighbour is gone: dials the peers that could wait until now. */
  #hurry(): void {
    for (const peer of this.#peers.values())
      if (peer.isWanted && !peer.isBusy && peer.failures === 0 && peer.nextAt < Infinity)
        peer.nextAt = Math.min(peer.nextAt, performance.now() + JITTER_MS * Math.random())
  }

  /** Longest wait before a dial that nobody needs soon. */
  get #leisureMs(): number {
    const size = this.#isLarge ? 'large' : 'small'
    const forSize = this.#isLarge ? Math.min(MAX_LEISURE_MS, LEISURE_MS * this.#peers.size) : JITTER_MS
    return Math.max(forSize, Math.min(MAX_BUSY_LEISURE_MS[size], LEISURE_PER_DIAL_MS[size] * this.#dialMs))
  }

  #dialSoon(id: NodeId, peer: Peer): void {
    if (this.#node.isConnected(id)) return
    const waitMs = this.#node.id < id ? 0 : HIGHER_ID_WAITS_MS
    const hasTime = this.#node.hasNeighbours()
    const from = Math.max(performance.now(), hasTime ? (peer.notBefore ?? 0) : 0)
    peer.nextAt = from + waitMs + (hasTime ? this.#leisureMs : JITTER_MS) * Math.random()
  }

  #failed(target: Target, isUnproven = false): void {
    target.failures += 1
    const extra = isUnproven ? Math.max(0, target.failures - MAX_UNPROVEN_FAILURES) : 0
    const waitMs = backoffMs(target.failures, this.#options.maxBackoffMs, Math.random()) * 2 ** extra
    target.nextAt = extra > MAX_UNPROVEN_FAILURES ? Infinity : performance.now() + waitMs
    if (target.failures === MAX_DIAL_FAILURES && 'isWanted' in target) this.#choosePeers()
  }

  #choosePeers(): void {
    for (const id of choosePeers(this.#peers, this.#options, (other) => this.#node.isConnected(other))) {
      const peer = this.#peers.get(id)
      if (peer === undefined || peer.isWanted) continue
      peer.isWanted = true
      this.#dialSoon(id, peer)
    }
  }

  /** Sets the timer to the next dial that is due. */
  #schedule(): void {
    clearTimeout(this.#timer)
    if (!this.#isRunning) return
    let next = Infinity
    for (const target of this.#dialable()) if (target.nextAt < next) next = target.nextAt
    if (next === Infinity) return
    this.#timer = setTimeout(() => this.#dialDue(), Math.max(0, next - performance.now()))
    this.#timer.unref()
  }

  /** Targets that can be dialled as soon as they are due. */
  *#dialable(): Iterable<Target> {
    for (const seed of this.#seeds.all) if (!seed.isBusy) yield seed
    if (this.#dialCount >= MAX_PARALLEL_DIALS) return
    for (const [, peer] of this.#dialablePeers()) yield peer
  }

  /** Wanted peers, and lost ones. After a network split, only the lost ones may lead to the other side. */
  *#dialablePeers(): Iterable<readonly [NodeId, Peer]> {
    for (const [id, peer] of this.#peers) {
      const isLost = peer.failures >= MAX_DIAL_FAILURES && this.#book.wasConnected(id)
      if (!peer.isBusy && (peer.isWanted || isLost)) yield [id, peer]
    }
  }

  #dialDue(): void {
    const now = performance.now()
    for (const seed of this.#seeds.all) {
      if (!seed.isBusy && seed.nextAt <= now) void this.#attempt(seed, () => this.#seeds.dial(seed))
    }
    const due = [...this.#dialablePeers()].filter(([, peer]) => peer.nextAt <= now)
    due.sort(([, a], [, b]) => Number(b.isWanted) - Number(a.isWanted) || a.nextAt - b.nextAt)
    for (const [id, peer] of due.slice(0, MAX_PARALLEL_DIALS - this.#dialCount)) {
      void this.#attempt(peer, () => this.#dialPeer(id, peer), !this.#book.wasConnected(id))
    }
    this.#schedule()
  }

  async #attempt(target: Target, dial: () => Promise<Attempt>, isUnproven = false): Promise<void> {
    const slots = 'isWanted' in target ? 1 : 0
    this.#dialCount += slots
    target.isBusy = true
    target.nextAt = Infinity
    const startedAt = performance.now()
    const outcome = await dial()
    if (outcome === 'settled') this.#dialMs = Math.max(performance.now() - startedAt, this.#dialMs / 2)
    target.isBusy = false
    this.#dialCount -= slots
    if (!this.#isRunning) return
    target.isOwn = outcome === 'own'
    if (outcome === 'failed' || outcome === 'own') this.#failed(target, isUnproven)
    if (outcome === 'later') target.nextAt = performance.now() + LATER_MS * (1 + Math.random())
    if (outcome === 'again')
      target.nextAt = performance.now() + this.#options.maxBackoffMs * (0.5 + Math.random() / 2)
    this.#schedule()
  }

  async #dialPeer(id: NodeId, peer: Peer): Promise<Attempt> {
    if (this.#node.isConnected(id)) return 'settled'
    const known = this.#book.takeAddresses(id)
    if (known === undefined) return 'later'
    if (known.length === 0) return 'failed'
    // A seed dial has no node id, so libp2p would not notice that both dials go to the same node.
    if (this.#seeds.isDialling(known)) return 'failed'
    const addresses = known.map((address) => `${address}/p2p/${id}`)
    const result = await this.#node.dial(addresses, this.#options.dialTimeoutMs)
    if (result.ok || this.#node.isConnected(id)) return 'settled'
    reportFailure(this.#node, peer, id, result.failure, result.message)
    this.#node.peerUnreachable(id)
    return 'failed'
  }
}

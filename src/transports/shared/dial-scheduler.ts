import { backoff, jittered } from '../../base/backoff.ts'
import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import type { Load } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import { exceedsFullMesh } from '../../core/scale.ts'
import type { DialState, Links } from '../../tracker/ports.ts'
import { choosePeers } from './peer-choice.ts'
import { PurgedDials } from './purged-dials.ts'
import { newTarget, type Target } from './target.ts'
import { WaitingPeers } from './waiting-peers.ts'

/** The node with the higher id lets the other one dial first, so that rarely both dial. */
const YIELD_MS = { seed: 0, peer: 2_000, saved: 300 }
/** Random delay, because many nodes dial for the same reason at the same time. */
const JITTER_MS = 250
/**
 * In a large cluster, a node with a neighbour takes `JITTER_MS` for each node, up to this. It has all entries, so there is
 * no hurry. A new connection costs a young process up to 200 ms of CPU, which others need for their first connection.
 */
const MAX_SPREAD_MS = 15_000
/** Further neighbours wait for the first sync, but not longer than this. Its peer may never finish it. */
const FIRST_SYNC_MS = 10_000
/** If each node replaced a dead seed by one neighbour only, the cluster would fall into small groups. */
const DIALS_AFTER_LOSS = 3
/** A peer that fails this many dials in a row loses its place to another one. */
const MAX_FAILURES = 3
/**
 * After each further failed dial, up to this many in all, the replacement is chosen anew, and the wait before its first dial starts
 * again. That lets a slow cluster spread the news of a death before it makes handshakes. Without a limit, a short back-off could
 * keep the replacement waiting for ever.
 */
const MAX_CHOOSING_FAILURES = 8
/**
 * Failed dials after which the wait for a peer that was never connected keeps doubling, above the longest back-off. The
 * peer may be invented. It is given up after twice as many, which is about three hours with the default back-off.
 */
const MAX_UNPROVEN_FAILURES = 8
/**
 * Dials at the same time. A handshake costs about 20 ms of CPU on each side, so more would time out when a whole cluster
 * starts on few cores. Those that may be dead cost none, and have their own lane, so that the living do not wait for them.
 */
const LANES = { seed: Infinity, peer: 4, doubtful: 16 }

/** A target as the scheduler sees it. All others only read it. */
type OwnTarget = { -readonly [Field in keyof Target]: Target[Field] }

const laneOf = ({ kind, failures }: Target): keyof typeof LANES =>
  kind === 'saved' || (kind === 'peer' && failures > 0) ? 'doubtful' : kind

export interface DialRules {
  readonly id: NodeId
  readonly clock: Clock
  readonly random: Random
  readonly firstBackoffMs: number
  readonly maxBackoffMs: number
  readonly fullMeshNodes: number
  readonly largeDegree: number
  /** Dials cost nothing. So they are neither spread out nor limited. */
  readonly isFree?: boolean
  /** The connections may have other purposes, so none is released. */
  readonly isBorrowed?: boolean
  readonly load: () => Load
  readonly isConnected: (peer: NodeId) => boolean
  readonly wasConnected: (peer: NodeId) => boolean
  readonly hasNeighbours: () => boolean
  /** The seeds at which a connected peer has answered. */
  readonly seedsOf: (peer: NodeId) => readonly Target[]
  readonly dialPeer: Target['dial']
  /** The cluster has become large or small. */
  readonly resized: (isLarge: boolean) => void
  /** A seed or a saved peer has a new result. */
  readonly seedsChanged: () => void
}

/** Decides whom a transport dials, and when. Each target has its own back-off. */
export class DialScheduler implements Links {
  readonly #rules: DialRules
  readonly #peers = new Map<NodeId, OwnTarget>()
  /** Seeds, saved peers, and lost peers. After a network split, only the lost ones may lead to the other side. */
  readonly #alwaysDialled = new Set<OwnTarget>()
  readonly #purged: PurgedDials
  readonly #waiting = new WaitingPeers()
  /** Crowded seeds, by the node that answered there. They are not chosen as peers. */
  readonly #replaced = new Map<NodeId, readonly OwnTarget[]>()
  #chosen = new Set<OwnTarget>()
  /** Peers that are chosen whatever the size of the cluster. Messages wait for their connections, so load does not delay them. */
  #needed: ReadonlySet<NodeId> = new Set()
  readonly #running = { seed: 0, peer: 0, doubtful: 0 }
  #choosing: Timer | undefined
  #timer: Timer | undefined
  #isStopped = false
  #exceedsFullMesh = false
  /** When this node last got a neighbour, or dialled a further one. */
  #grewAt = -Infinity
  /** Dials that need not wait for load to end, because a neighbour was lost or a node has left. */
  #urgentDials = 0

  constructor(rules: DialRules) {
    this.#rules = rules
    this.#purged = new PurgedDials(rules)
  }

  get #now(): number {
    return this.#rules.clock.now()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#choosing?.cancel()
    this.#purged.stop()
  }

  /** Dials a seed or a saved peer until it is removed. */
  add(target: OwnTarget): void {
    this.#alwaysDialled.add(target)
    target.nextAt = this.#now + (this.#canWait(target) ? this.#backoffMs(Infinity) : this.#yieldMs(target))
    this.#schedule()
  }

  remove(target: OwnTarget): void {
    this.#alwaysDialled.delete(target)
    this.#chosen.delete(target)
    this.#waiting.delete(target)
  }

  peer(id: NodeId): Target | undefined {
    return this.#peers.get(id) ?? this.#purged.get(id)
  }

  /**
   * A node exists. Also called when its addresses change: its back-off starts again.
   *
   * @param waitMs - time before the first dial, if this node has a neighbour
   */
  learn(id: NodeId, waitMs = 0): void {
    const peer: OwnTarget = this.#peers.get(id) ?? newTarget('peer', id, this.#rules.dialPeer)
    this.#peers.set(id, peer)
    this.#purged.delete(id)
    peer.notBefore = this.#now + waitMs
    // Otherwise a node could make this one dial invented peers for ever, by changing their addresses.
    if (this.#rules.wasConnected(id)) peer.failures = 0
    this.#dialSoon(peer)
    this.#chooseSoon()
  }

  /** See `Transport.keepConnected`. */
  keep(ids: readonly NodeId[]): void {
    const before = this.#needed
    this.#needed = new Set(ids)
    if (this.#needed.symmetricDifference(before).size === 0) return
    for (const id of this.#needed.difference(before)) {
      const peer = this.#peers.get(id)
      if (peer === undefined || peer.isBusy) continue
      // Its back-off may have grown to hours.
      peer.failures = 0
      this.#dialSoon(peer)
    }
    this.#chooseSoon()
  }

  forget(id: NodeId): void {
    const peer = this.#peers.get(id)
    if (peer !== undefined) {
      this.remove(peer)
      // For a dial that is still running.
      peer.isPurged = true
      // In a rollout, newcomers keep coming while the old nodes take their connections with them. To wait would leave only the seeds.
      if (this.#exceedsFullMesh && this.#urgentDials < this.#rules.largeDegree) this.#urgentDials++
    }
    this.#peers.delete(id)
    this.reclaim(id, false)
    this.#purged.delete(id)
    this.#chooseSoon()
  }

  /** The node was purged. It is dialled rarely, until it is learned again or forgotten. */
  demote(id: NodeId): void {
    const peer = this.peer(id)
    this.forget(id)
    if (peer !== undefined) this.#purged.add(peer)
  }

  /**
   * These targets led to a new neighbour.
   *
   * @param isFirst - it is the only one. This node was cut off, so earlier failures say nothing about the other targets
   */
  connected(targets: readonly OwnTarget[], isFirst: boolean): void {
    this.#grewAt = this.#now
    for (const target of targets) {
      if (this.#isFailing(target)) {
        this.#chooseSoon()
        // The network has changed, so the others may work too.
        this.#waiting.pauseUntil(-Infinity)
      }
      target.failures = 0
      this.#waiting.delete(target)
      // Otherwise nobody would dial it after the next split.
      if (target.kind === 'peer' && this.#alwaysDialled.delete(target)) this.#chosen.add(target)
    }
    for (const target of isFirst ? this.#targets() : []) {
      if (this.#canWait(target)) target.nextAt = this.#now + this.#backoffMs(Infinity)
      else if (target.failures > 0) this.#hurry(target)
    }
    this.#schedule()
  }

  /** The node to which these targets led is connected, but is no member of this cluster. */
  rejected(targets: readonly OwnTarget[], failure: string): void {
    for (const target of targets) {
      target.failures = Math.max(1, target.failures)
      target.lastFailure = failure
    }
    this.#rules.seedsChanged()
  }

  /**
   * The last connection closed to the node to which these targets led.
   *
   * @param failure - why it had not become a neighbour
   */
  disconnected(targets: readonly OwnTarget[], wasNeighbour: boolean, failure?: string): void {
    if (wasNeighbour) this.#urgentDials = Math.max(this.#urgentDials, DIALS_AFTER_LOSS)
    // A chosen peer is dialled as a peer, by the node with the lower id. The seed is only the fallback.
    const seedMs = JITTER_MS + (targets.some((target) => this.#chosen.has(target)) ? YIELD_MS.peer : 0)
    for (const target of targets) {
      if (!wasNeighbour && failure !== undefined) target.lastFailure = failure
      if (!wasNeighbour) this.#failed(target)
      else if (target.kind === 'peer') this.#dialSoon(target)
      else target.nextAt = this.#after(seedMs, JITTER_MS)
    }
    for (const target of wasNeighbour && !this.#rules.hasNeighbours() ? this.#targets() : [])
      if (target.kind === 'saved' || (target.kind === 'peer' && target.failures === 0)) this.#hurry(target)
    this.#schedule()
    this.#rules.seedsChanged()
  }

  hurry(): void {
    if (!this.#exceedsFullMesh) return
    this.#urgentDials = DIALS_AFTER_LOSS
    for (const target of this.#chosen) if (target.failures === 0) this.#hurry(target)
    this.#schedule()
  }

  /** Dials failing targets now. Such a dial does not lengthen their back-off. */
  retry(targets: readonly OwnTarget[]): void {
    for (const target of targets) {
      if (target.isBusy || target.failures === 0) continue
      target.failures = Math.max(1, target.failures - 1)
      target.nextAt = this.#now
    }
    this.#schedule()
  }

  isWanted(id: NodeId): boolean {
    if (this.#rules.isBorrowed === true || this.#rules.seedsOf(id).length > 0) return true
    return [...this.#chosen].some(({ where }) => where === id)
  }

  replace(id: NodeId): boolean {
    const seeds = this.#rules.seedsOf(id)
    if (!this.#exceedsFullMesh || seeds.length === 0 || this.#rules.isBorrowed === true) return false
    if (this.#needed.has(id)) return false
    if (!this.#replaced.has(id)) this.#chooseSoon()
    this.#replaced.set(id, seeds)
    const isReady = (peer: OwnTarget): boolean => this.#isFailing(peer) || this.#rules.isConnected(peer.where)
    return (
      this.#choosing === undefined && [...this.#chosen].every((peer) => peer.where !== id && isReady(peer))
    )
  }

  reclaim(id: NodeId, isUrgent: boolean): void {
    const seeds = this.#replaced.get(id)
    if (seeds === undefined) return
    this.#replaced.delete(id)
    // A dial of the node as a peer may be running.
    const at = isUrgent ? this.#after(JITTER_MS, JITTER_MS) : this.#now + this.#backoffMs(Infinity)
    for (const seed of seeds) if (!seed.isBusy) seed.nextAt = Math.min(seed.nextAt, at)
    this.#schedule()
  }

  blockedPeers(): NodeId[] {
    return this.#wantedPeers()
      .filter(({ failures, isSlow }) => failures > 0 && isSlow !== true)
      .map(({ where }) => where)
  }

  /** Targets whose last dials failed, and those that `hasNotAnswered`. */
  dials(hasNotAnswered: (target: Target) => boolean): readonly DialState[] {
    return [...new Set([...this.#alwaysDialled, ...this.#wantedPeers()])]
      .filter((target) => target.isOwn !== true && (target.failures > 0 || hasNotAnswered(target)))
      .map(({ where, failures, nextAt, lastFailure, isSlow }) => ({
        where,
        failures,
        nextInMs: nextAt - this.#now,
        lastFailure,
        ...(isSlow === true && { isSlow }),
      }))
  }

  /** The peers that are dialled, or wait for their turn among the failing ones. No dial would ever end the failures of the others. */
  #wantedPeers(): OwnTarget[] {
    return [...this.#peers.values()].filter(
      (peer) => this.#chosen.has(peer) || this.#alwaysDialled.has(peer) || this.#isFailing(peer),
    )
  }

  #targets(): OwnTarget[] {
    return [...this.#alwaysDialled, ...this.#chosen]
  }

  /** Gossip lists the other nodes, so the saved ones are only a fallback. */
  #canWait({ kind }: OwnTarget): boolean {
    return kind === 'saved' && this.#rules.hasNeighbours()
  }

  #yieldMs({ kind, where }: OwnTarget): number {
    return this.#rules.id < where ? 0 : YIELD_MS[kind]
  }

  #backoffMs(round: number): number {
    const { firstBackoffMs, maxBackoffMs, random } = this.#rules
    return jittered(backoff(firstBackoffMs, maxBackoffMs, round), random.next())
  }

  /** The time of a dial that spares the CPU of others. */
  #after(ms: number, spreadMs: number): number {
    return this.#now + (this.#rules.isFree === true ? 0 : ms + spreadMs * this.#rules.random.next())
  }

  #hurry(target: OwnTarget): void {
    if (target.nextAt === Infinity && !target.isBusy) return
    target.failures = 0
    target.nextAt = Math.min(target.nextAt, this.#after(0, JITTER_MS))
  }

  #dialSoon(peer: OwnTarget): void {
    if (peer.failures > 0 || this.#rules.isConnected(peer.where)) return
    const spreadMs = Math.min(MAX_SPREAD_MS, JITTER_MS * (this.#exceedsFullMesh ? this.#peers.size : 1))
    peer.nextAt =
      this.#rules.hasNeighbours() && !this.#needed.has(peer.where)
        ? this.#after(this.#yieldMs(peer) + Math.max(0, (peer.notBefore ?? 0) - this.#now), spreadMs)
        : this.#after(this.#yieldMs(peer), JITTER_MS)
  }

  /**
   * Under load, a node that has a neighbour adds the others one at a time. The pause grows with the load and the cluster: among 50
   * nodes with a `stretch` of 3, it is 12 s. It also waits for other newcomers, which need the CPU for their first
   * connection. Returns true if the dial must wait.
   */
  #postpone(target: OwnTarget): boolean {
    if (laneOf(target) !== 'peer' || !this.#rules.hasNeighbours() || this.#rules.isFree === true) return false
    if (this.#needed.has(target.where)) return false
    const stepMs = Math.min(MAX_SPREAD_MS, JITTER_MS * this.#peers.size) / 2
    const load = this.#rules.load()
    const { knowsCluster, untilCalmMs } = load
    // A seed that is far or busy is a reason to find other neighbours, and none to wait.
    const stretch = load.stretchFor(target.where)
    const pauseMs = Math.max((stretch - 1) * stepMs, knowsCluster ? 0 : FIRST_SYNC_MS * stretch)
    const leftMs = Math.max(this.#grewAt + pauseMs - this.#now, untilCalmMs)
    if (leftMs <= 0 || this.#urgentDials > 0) {
      this.#urgentDials = Math.max(0, this.#urgentDials - 1)
      this.#grewAt = this.#now
      return false
    }
    // The load may end sooner.
    target.nextAt = this.#after(Math.min(leftMs, stepMs), JITTER_MS)
    return true
  }

  readonly #isFailing = ({ failures }: OwnTarget): boolean =>
    failures >= (this.#rules.isFree === true ? 1 : MAX_FAILURES)

  #failed(target: OwnTarget): void {
    const isPeer = this.#peers.get(target.where) === target
    const isUnproven = isPeer && !this.#rules.wasConnected(target.where) && !this.#needed.has(target.where)
    const waitMs = this.#backoffMs(this.#canWait(target) ? Infinity : target.failures)
    target.failures += 1
    const extra = isUnproven && this.#rules.isFree !== true ? target.failures - MAX_UNPROVEN_FAILURES : 0
    target.nextAt =
      extra > MAX_UNPROVEN_FAILURES ? Infinity : this.#now + backoff(waitMs, Infinity, Math.max(0, extra))
    if (!isPeer || !this.#isFailing(target)) return
    if (isUnproven) this.#waiting.add(target)
    else this.#alwaysDialled.add(target)
    if (this.#chosen.has(target) && target.failures <= MAX_CHOOSING_FAILURES) this.#chooseSoon()
  }

  /** A sync brings or ends many peers at once, and each choice visits all of them. */
  #chooseSoon(): void {
    if (!this.#isStopped) this.#choosing ??= this.#rules.clock.setTimer(() => this.#choose(), 0)
  }

  #choose(): void {
    this.#choosing = undefined
    const { fullMeshNodes, resized, isConnected } = this.#rules
    if (this.#exceedsFullMesh !== exceedsFullMesh(this.#peers.size, fullMeshNodes))
      resized((this.#exceedsFullMesh = !this.#exceedsFullMesh))
    const before = this.#chosen
    // A peer that waits for its first dial was chosen when fewer were known. Everybody would choose the oldest ones.
    const kept = [...before].filter(
      ({ where, isBusy, failures }) => isConnected(where) || isBusy || failures > 0,
    )
    const isCandidate = ({ where }: OwnTarget): boolean =>
      !this.#exceedsFullMesh || !this.#replaced.has(where)
    const peers = [...this.#peers.values()].filter(isCandidate)
    this.#chosen = choosePeers(peers, kept.filter(isCandidate), this.#isFailing, this.#rules)
    for (const peer of this.#peers.values()) if (this.#needed.has(peer.where)) this.#chosen.add(peer)
    for (const peer of this.#chosen) if (!before.has(peer)) this.#dialSoon(peer)
    this.#schedule()
  }

  #canDial(target: OwnTarget): boolean {
    const lane = laneOf(target)
    return !target.isBusy && (this.#rules.isFree === true || this.#running[lane] < LANES[lane])
  }

  readonly #isWaiting = (peer: OwnTarget): boolean =>
    this.#isFailing(peer) && !this.#chosen.has(peer) && this.#canDial(peer)

  #schedule(): void {
    this.#timer?.cancel()
    let next = this.#waiting.next(this.#isWaiting)?.at ?? Infinity
    for (const target of this.#targets()) if (this.#canDial(target)) next = Math.min(next, target.nextAt)
    if (next < Infinity && !this.#isStopped)
      this.#timer = this.#rules.clock.setTimer(() => this.#dialDue(next), Math.max(0, next - this.#now))
  }

  #dialDue(dueAt: number): void {
    const now = Math.max(dueAt, this.#now)
    const due = this.#targets().filter(({ nextAt }) => nextAt <= now)
    due.sort((a, b) => a.failures - b.failures || a.nextAt - b.nextAt)
    for (const target of due) if (this.#canDial(target) && !this.#postpone(target)) void this.#attempt(target)
    const turn = this.#waiting.next(this.#isWaiting)
    if (turn !== undefined && turn.at <= now) {
      this.#waiting.pauseUntil(now + this.#backoffMs(Infinity))
      void this.#attempt(turn.peer)
    }
    this.#schedule()
  }

  async #attempt(target: OwnTarget): Promise<void> {
    const lane = laneOf(target)
    this.#running[lane]++
    target.isBusy = true
    target.nextAt = Infinity
    const { outcome, failure, isSlow, endsFailures } = await target.dial(target)
    if (failure !== undefined) target.lastFailure = failure
    if (isSlow !== undefined) target.isSlow = isSlow
    if (endsFailures === true) target.failures = 0
    target.isBusy = false
    this.#running[lane]--
    target.isOwn = outcome === 'own'
    if (outcome === 'later') target.nextAt = this.#now + this.#backoffMs(0)
    else if (outcome === 'again') target.nextAt = this.#now + this.#backoffMs(Infinity)
    else if (outcome !== 'settled') this.#failed(target)
    // Saved peers share one budget. They wait together, so that each has its turn.
    for (const other of outcome === 'later' && target.kind === 'saved' ? this.#alwaysDialled : [])
      if (other.kind === 'saved') other.nextAt = Math.max(other.nextAt, target.nextAt)
    this.#schedule()
    if (target.kind !== 'peer' && !this.#isStopped) this.#rules.seedsChanged()
  }
}

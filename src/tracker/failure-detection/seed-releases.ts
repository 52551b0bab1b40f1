import type { Load } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Member } from '../../core/life/member.ts'
import { OF_DOWN_PERIOD } from '../../core/life/deadlines.ts'
import type { Membership } from '../../core/membership.ts'
import type { Broadcaster } from '../gossip/broadcaster.ts'
import { ENOUGH_NEIGHBOURS, reachOf } from '../gossip/reach.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { MAX_LISTED, type NeighbourLists } from './neighbour-lists.ts'

/** A seed keeps so many neighbours, which is twice as many as other nodes have. */
const KEPT_BY_SEED = 16
/** The connection must close within so many probe time-outs after both nodes have agreed. */
const CLOSE_WITHIN_TIMEOUTS = 4

export interface SeedReleasePorts {
  readonly load: Load
  readonly lists: Pick<NeighbourLists, 'of'>
  /** Whether the seed has fallen silent together with other nodes, as in a network split. */
  readonly isCutOff: (seed: Member) => boolean
  readonly broadcaster: Pick<Broadcaster, 'floodBeatWithin'>
  /** Resolves with true if the peer agrees. Never rejects. */
  readonly ask: (peer: NodeId) => Promise<boolean>
  readonly connect: (peer: NodeId) => void
}

/**
 * All nodes join through the same seeds. If they stayed connected, a seed would be a hub, whose work grows with the cluster. So a node
 * that has its other neighbours releases a crowded seed: both agree to close their connection, and neither takes that for a failure.
 *
 * The seed then sends a beat. If that does not arrive, the connection was the only path to the seed. The node then connects again, and
 * stops releasing that seed. It also dials the seed whenever it may be cut off from it, so splits heal through the seed.
 *
 * A node keeps its seed if a firewall keeps it from dialling other nodes, or if the program has built the libp2p node itself.
 */
export class SeedReleases {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: SeedReleasePorts
  /** Until when the end of the connection to a peer is no failure. */
  readonly #agreed = new Map<NodeId, number>()
  /** When each seed was released. */
  readonly #released = new Map<NodeId, number>()
  /** Until when this node does not ask to release a seed, because the seed has not agreed, or has no other path to this node. */
  readonly #kept = new Map<NodeId, number>()
  #isAsking = false

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: SeedReleasePorts) {
    this.#options = options
    this.#membership = membership
    this.#ports = ports
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** Whether both nodes have just agreed to close their connection. */
  readonly isAgreed = (peer: NodeId): boolean => this.#now < (this.#agreed.get(peer) ?? -Infinity)

  connected(peer: NodeId): void {
    this.#agreed.delete(peer)
    if (this.#released.has(peer)) this.#reclaim(peer, false)
  }

  /** The peer asks whether it may release this node. */
  answer(peer: NodeId): boolean {
    const { transport, downPeriodMs } = this.#options
    const staying = transport.neighbours().filter((each) => !this.isAgreed(each))
    if (staying.length <= KEPT_BY_SEED || transport.links?.isWanted(peer) !== false) return false
    if (reachOf(this.#options, this.#membership) === 'some') return false
    this.#agree(peer)
    this.#ports.broadcaster.floodBeatWithin(OF_DOWN_PERIOD.step * downPeriodMs)
    return true
  }

  tick(): void {
    for (const peer of this.#agreed.keys()) if (!this.isAgreed(peer)) this.#agreed.delete(peer)
    for (const peer of this.#kept.keys())
      if (this.#membership.get(peer) === undefined) this.#kept.delete(peer)
    for (const [seed, at] of this.#released) this.#reclaimIfNeeded(seed, at)
    // In a smaller cluster no seed is a hub, and the connections that replace it would cost more than they save.
    if (this.#membership.upCount <= MAX_LISTED) return
    const spare = this.#options.transport.neighbours().filter((peer) => this.#isSpare(peer))
    if (spare[0] !== undefined && !this.#isAsking) void this.#release(spare[0])
  }

  #isSpare(peer: NodeId): boolean {
    const { transport } = this.#options
    const list = this.#ports.lists.of(peer)
    if (list === undefined || (!list.more && list.tags.length <= KEPT_BY_SEED)) return false
    if (this.#now < (this.#kept.get(peer) ?? -Infinity) || reachOf(this.#options, this.#membership) !== 'any')
      return false
    return transport.links?.replace(peer) === true && transport.neighbours().length > ENOUGH_NEIGHBOURS
  }

  async #release(seed: NodeId): Promise<void> {
    const { transport, downPeriodMs } = this.#options
    this.#isAsking = true
    const isAgreed = await this.#ports.ask(seed)
    this.#isAsking = false
    if (!isAgreed) {
      this.#kept.set(seed, this.#now + downPeriodMs)
      return
    }
    this.#agree(seed)
    this.#released.set(seed, this.#now)
    transport.hangUp(seed, 'this node has enough other neighbours')
  }

  #agree(peer: NodeId): void {
    const timeoutMs = this.#options.probeTimeoutMs * this.#ports.load.stretch
    this.#agreed.set(peer, this.#now + CLOSE_WITHIN_TIMEOUTS * timeoutMs)
  }

  #reclaimIfNeeded(seed: NodeId, releasedAt: number): void {
    const { transport, downPeriodMs } = this.#options
    const { load, isCutOff, connect } = this.#ports
    const member = this.#membership.get(seed)
    const isAlone = transport.neighbours().length < ENOUGH_NEIGHBOURS
    if (member?.status !== 'up') {
      this.#reclaim(seed, isAlone)
      return
    }
    const waitMs = OF_DOWN_PERIOD.exchange * Math.max(downPeriodMs, member.downPeriodMs ?? 0) * load.stretch
    const wasOnlyWay = member.lastBeat.heardAt <= releasedAt && this.#now > releasedAt + waitMs
    if (wasOnlyWay) this.#kept.set(seed, Infinity)
    if (!wasOnlyWay && !isAlone && !isCutOff(member)) return
    this.#reclaim(seed, true)
    connect(seed)
  }

  #reclaim(seed: NodeId, isUrgent: boolean): void {
    this.#released.delete(seed)
    this.#options.transport.links?.reclaim(seed, isUrgent)
  }
}

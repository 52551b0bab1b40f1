import type { NodeId } from '../../core/frame.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** For this long, the gap of a returning owner is retried without back-off, ms. At one sync in 250 ms, that is enough for twenty hops. */
const RETURN_MS = 5_000
/**
 * After a referral, so many syncs with neighbours are tried before the owner is dialled. Otherwise one full node, which sends referrals
 * for many owners, would make all nodes connect to each other.
 */
const TRIES_BEFORE_DIAL = 2

interface Gap {
  readonly since: number
  /** The peer that last showed that it has the missing writes, and when. */
  via: NodeId
  shownAt: number
  /** Syncs that were started for it. */
  tries: number
  /** A peer has only a partial copy of the owner. The other neighbours may have no whole copy either, so the owner itself is asked too. */
  isReferred: boolean
  wasDialled: boolean
  /** When `#askOwner` last ran for this gap without being skipped. */
  askedAt: number
}

export interface GapPorts {
  /** True while writes of the owner are missing here. */
  readonly isBehind: (owner: NodeId) => boolean
  /** True for an owner that is down, was heard again, and may be several hops away. */
  readonly isReturning: (owner: NodeId) => boolean
  /** The owner is not fetched before this time, because it exceeds a limit or is gone. */
  readonly pausedUntil: (owner: NodeId) => number
  /**
   * Whether this node has a partial copy that misses writes. It cannot check a delta for such a copy, so it accepts one only from the
   * owner.
   */
  readonly needsOwner: (owner: NodeId) => boolean
  readonly connect: (owner: NodeId) => void
  readonly askByGossip: (owner: NodeId) => void
  readonly syncWith: (owner: NodeId) => void
}

/** Owners with missing writes, and who may have them. `SyncLoop` decides when to sync for them. */
export class Gaps {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: GapPorts
  readonly #gaps = new Map<NodeId, Gap>()

  constructor(options: ResolvedTrackerOptions, ports: GapPorts) {
    this.#options = options
    this.#ports = ports
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** Writes of `owner` are missing, and `via` has them. */
  add(owner: NodeId, via: NodeId): void {
    const now = this.#now
    const gap = this.#gaps.get(owner) ?? {
      since: now,
      tries: 0,
      isReferred: false,
      wasDialled: false,
      askedAt: -Infinity,
    }
    this.#gaps.set(owner, { ...gap, via, shownAt: now })
  }

  /** Neighbours may not have the writes of `owner`. If some are missing, the owner itself is asked. */
  refer(owner: NodeId, via: NodeId): void {
    if (!this.#ports.isBehind(owner)) return
    if (!this.#gaps.has(owner)) this.add(owner, via)
    const gap = this.#gaps.get(owner)
    if (gap !== undefined) gap.isReferred = true
  }

  /** When the gap was found. Undefined if no writes are missing. */
  since(owner: NodeId): number | undefined {
    return this.#ports.isBehind(owner) ? this.#gaps.get(owner)?.since : undefined
  }

  /**
   * Undefined if no gap needs a sync. `since`: when a peer last showed missing writes, from which the back-off counts. `isUrgent`: a gap
   * has had no sync yet, or its owner is returning.
   */
  need(): { readonly since: number; readonly isUrgent: boolean } | undefined {
    let [since, isUrgent] = [-Infinity, false]
    for (const [owner, gap] of this.#open()) {
      since = Math.max(since, gap.shownAt, this.#ports.pausedUntil(owner))
      isUrgent ||= gap.tries === 0 || this.#isReturning(owner, gap)
    }
    return since === -Infinity ? undefined : { since, isUrgent }
  }

  /**
   * Chooses the peer of the next sync, for the gap that has had the fewest syncs. The tries alternate between the peer that showed the
   * missing writes and a random neighbour. Undefined means a random neighbour.
   */
  nextPeer(neighbours: readonly NodeId[]): NodeId | undefined {
    const open = this.#open()
    for (const [owner, gap] of open)
      if (gap.isReferred || this.#ports.needsOwner(owner)) this.#askOwner(owner, gap, neighbours)
    const [next] = open.toSorted(([, a], [, b]) => a.tries - b.tries)
    if (next === undefined) return undefined
    const [owner, { via, tries }] = next
    for (const [, gap] of open) if (gap.via === via) gap.tries++
    return tries % 2 === 0 || this.#isReturning(owner, next[1]) ? via : undefined
  }

  /** The gaps that a sync could fill now. Forgets those that have been filled. */
  #open(): [NodeId, Gap][] {
    for (const owner of this.#gaps.keys()) if (!this.#ports.isBehind(owner)) this.#gaps.delete(owner)
    return [...this.#gaps].filter(([owner]) => this.#ports.pausedUntil(owner) <= this.#now)
  }

  /**
   * Whether the gap is retried without back-off. A neighbour offers an owner only once the owner is up at that neighbour. So after a
   * network split, an owner comes up one hop after another. With back-off, each hop would wait longer than the one before.
   */
  #isReturning(owner: NodeId, { since }: Gap): boolean {
    return this.#now - since < RETURN_MS && this.#ports.isReturning(owner)
  }

  /**
   * Gets the writes from the owner itself. It tries a connection first, and asks for an excerpt by gossip only after a dial has not
   * helped. Every node must forward an excerpt, and it has no entries of the application.
   */
  #askOwner(owner: NodeId, gap: Gap, neighbours: readonly NodeId[]): void {
    // This runs in each turn of `SyncLoop` for any gap, so each owner needs a back-off of its own. The factor 0.8 allows for the loop's
    // jitter: its pauses are up to a tenth shorter, and a turn that comes a little early must not be skipped.
    if (this.#now - gap.askedAt < 0.8 * Math.max(this.#options.broadcastPeriodMs, gap.askedAt - gap.shownAt))
      return
    gap.askedAt = this.#now
    if (neighbours.includes(owner)) this.#ports.syncWith(owner)
    else if (gap.tries >= TRIES_BEFORE_DIAL || this.#ports.needsOwner(owner)) {
      if (gap.wasDialled) this.#ports.askByGossip(owner)
      gap.wasDialled = true
      this.#ports.connect(owner)
    }
  }
}

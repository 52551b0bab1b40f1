import { backoff } from '../../base/backoff.ts'
import type { NodeId } from '../../core/frame.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Timer } from '../../base/time/clock.ts'

/** Longest delay before the first sync for a gap, ms. It is random, because many nodes see the same gap at once. */
const MAX_FIRST_DELAY_MS = 50
/**
 * Time between two syncs because of gaps, ms. While a cluster forms there are gaps of many owners, and one sync fills all
 * of them.
 */
const INTERVAL_MS = 250
/** How long the intervals do not grow for an owner that comes back, ms. That is time for twenty hops. */
const RETURN_MS = 5_000
/** Longest time between two syncs for the same gap, ms. */
const MAX_RETRY_MS = 30_000
/** After a referral, other neighbours are asked first. Otherwise one small node would make all connect to all. */
const TRIES_BEFORE_DIAL = 2

interface Gap {
  readonly since: number
  /** The peer that last showed that it has the missing writes. */
  via: NodeId
  /** A peer has only a partial copy. All others may have no more. */
  isReferred: boolean
  wasDialled: boolean
  tries: number
  triedAt: number
  dueAt: number
}

export interface GapPorts {
  /** True while writes of the owner are missing here. */
  readonly isBehind: (owner: NodeId) => boolean
  /** True for an owner that is down, was heard again, and may be several hops away. */
  readonly isReturning: (owner: NodeId) => boolean
  /** The owner exceeds a limit, and is not fetched before this time. */
  readonly pausedUntil: (owner: NodeId) => number
  /** Whether a partial copy lacks a delta, which it takes from the owner alone. */
  readonly needsOwner: (owner: NodeId) => boolean
  readonly connect: (owner: NodeId) => void
  readonly askByGossip: (owner: NodeId) => void
  readonly randomNeighbour: () => NodeId | undefined
  readonly sync: (peer: NodeId) => void
}

/** Owners with missing writes. Starts syncs, at growing intervals, until the writes have arrived. */
export class Gaps {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: GapPorts
  readonly #gaps = new Map<NodeId, Gap>()
  #timer: Timer | undefined
  /** When the timer fires. Infinity: it is not set. */
  #timerAt = Infinity
  #syncedAt = -Infinity
  #closed = false

  constructor(options: ResolvedTrackerOptions, ports: GapPorts) {
    this.#options = options
    this.#ports = ports
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /**
   * Writes of `owner` are missing, and `via` has them. Every call brings the next try forward, to at most one try per
   * `broadcastPeriodMs`: after a network split the current interval may be long.
   */
  add(owner: NodeId, via: NodeId): void {
    const gap = this.#gaps.get(owner) ?? {
      since: this.#now,
      via,
      isReferred: false,
      wasDialled: false,
      tries: 0,
      triedAt: -Infinity,
      dueAt: Infinity,
    }
    this.#gaps.set(owner, gap)
    gap.via = via
    const delayed = this.#now + this.#options.random.next() * MAX_FIRST_DELAY_MS
    const soon = Math.max(delayed, this.#syncedAt + INTERVAL_MS)
    gap.dueAt = Math.min(gap.dueAt, Math.max(soon, gap.triedAt + this.#options.broadcastPeriodMs))
    this.#schedule(gap.dueAt)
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

  /** Forgets the gaps that have been filled. */
  tick(): void {
    for (const owner of this.#gaps.keys()) if (!this.#ports.isBehind(owner)) this.#gaps.delete(owner)
  }

  close(): void {
    this.#closed = true
    this.#timer?.cancel()
    this.#gaps.clear()
  }

  /** Brings the timer forward. It visits no other gap, because after a network split there are hundreds. */
  #schedule(dueAt: number): void {
    if (dueAt >= this.#timerAt || this.#closed) return
    this.#timer?.cancel()
    this.#timerAt = dueAt
    this.#timer = this.#options.clock.setTimer(() => this.#fire(), Math.max(0, dueAt - this.#now))
  }

  #fire(): void {
    this.#timerAt = Infinity
    this.#syncDue()
    let dueAt = Infinity
    for (const gap of this.#gaps.values()) dueAt = Math.min(dueAt, gap.dueAt)
    this.#schedule(dueAt)
  }

  /**
   * A neighbour offers an owner only when it is up there. So after a network split, owners come up hop by hop, and growing
   * intervals would delay each hop more than the one before. One sync serves all these owners.
   */
  #syncReturning(neighbours: readonly NodeId[]): void {
    const now = this.#now
    const gaps: Gap[] = []
    for (const [owner, gap] of this.#gaps)
      if (this.#ports.isReturning(owner) && now - gap.since < RETURN_MS && neighbours.includes(gap.via))
        gaps.push(gap)
    if (gaps.every(({ dueAt }) => dueAt > now)) return
    this.#syncedAt = now
    for (const gap of gaps) gap.dueAt = now + INTERVAL_MS
    const chosen = gaps[Math.floor(this.#options.random.next() * gaps.length)]
    if (chosen !== undefined) this.#ports.sync(chosen.via)
  }

  /**
   * Syncs for the gaps that are due: first with a peer that has the writes of one of them, and probably the others. Then
   * alternately with a random neighbour and with the peer that has the writes.
   */
  #syncDue(): void {
    const neighbours = this.#options.transport.neighbours()
    this.#syncReturning(neighbours)
    let first: NodeId | undefined
    for (const [owner, gap] of this.#gaps) {
      if (!this.#ports.isBehind(owner)) {
        this.#gaps.delete(owner)
        continue
      }
      gap.dueAt = Math.max(gap.dueAt, this.#ports.pausedUntil(owner))
      if (gap.dueAt > this.#now) continue
      const useVia = gap.tries % 2 === 0 && neighbours.includes(gap.via)
      let peer = useVia ? gap.via : this.#ports.randomNeighbour()
      if (gap.tries === 0) peer = first ??= peer
      if (gap.isReferred || this.#ports.needsOwner(owner)) {
        if (neighbours.includes(owner)) this.#ports.sync(owner)
        else this.#reach(owner, gap)
      }
      gap.dueAt = this.#now + backoff(this.#options.broadcastPeriodMs, MAX_RETRY_MS, gap.tries)
      gap.triedAt = this.#syncedAt = this.#now
      gap.tries++
      if (peer !== undefined) this.#ports.sync(peer)
    }
  }

  /** A connection comes first. Gossip costs every node, and brings no entries of the application. */
  #reach(owner: NodeId, gap: Gap): void {
    if (gap.tries < TRIES_BEFORE_DIAL && !this.#ports.needsOwner(owner)) return
    if (gap.wasDialled) this.#ports.askByGossip(owner)
    this.#ports.connect(owner)
    gap.wasDialled = true
  }
}

import { backoff, jittered } from '../../base/backoff.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { Load } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Gaps } from './gaps.ts'
import type { SyncCause } from './sync-counts.ts'

/**
 * Shortest time between two turns, ms. While a cluster forms, gaps of many owners appear in quick succession. With this pause, one sync
 * fills many of them.
 */
const MIN_PAUSE_MS = 250
/** Longest time between two turns while writes are missing or syncs fail, ms. */
const MAX_RETRY_MS = 30_000
/** Part of a pause that is random, so that nodes which started together do not always sync together. */
const JITTER = 0.1

export interface SyncLoopPorts {
  readonly load: Load
  readonly gaps: Pick<Gaps, 'need' | 'nextPeer'>
  /** The present time between two periodic syncs, ms. */
  readonly periodMs: () => number
  /** Runs a sync, and tells the loop of its result. Never rejects. */
  readonly sync: (peer: NodeId, cause: SyncCause) => Promise<void>
}

/**
 * Decides when this node starts a sync, and with whom. One sync repairs whatever is missing, so all reasons share one loop. It
 * starts one sync, which is called a turn, and then pauses:
 *
 * - While nothing is missing, the pause is `syncPeriodMs`. This is the anti-entropy of the cluster.
 * - When something is found missing, the next turn comes after `MIN_PAUSE_MS`.
 * - If a turn does not help or fails, the pause begins at one broadcast period, and doubles. While syncs fail, nothing shortens it.
 *
 * Load stretches the pauses. Only `add` starts a sync between two turns. At most `maxConcurrentSyncs` run, one with each peer.
 */
export class SyncLoop {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: SyncLoopPorts
  readonly #queued = new Map<NodeId, SyncCause>()
  readonly #running = new Set<NodeId>()
  #hurry: { readonly cause: SyncCause; readonly peer: NodeId | undefined } | undefined
  /** Failed syncs in a row, and the end of the last one. */
  #failures = { count: 0, at: -Infinity }
  #turnAt = -Infinity
  #periodicAt: number
  /** When this node started, or last heard of unknown nodes in a sync. */
  #newsAt: number
  #chance: number
  #next: { readonly at: number; readonly timer: Timer } | undefined
  #isClosed = false

  constructor(options: ResolvedTrackerOptions, ports: SyncLoopPorts) {
    this.#options = options
    this.#ports = ports
    this.#periodicAt = this.#newsAt = this.#now
    this.#chance = options.random.next()
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** The peers of the running syncs that this node has started. */
  get running(): ReadonlySet<NodeId> {
    return this.#running
  }

  /** Syncs with this peer without waiting for a turn, as soon as `maxConcurrentSyncs` allows it and no own sync with the peer runs. */
  add(peer: NodeId, cause: SyncCause): void {
    if (!this.#queued.has(peer)) this.#queued.set(peer, cause)
    this.#startQueued()
  }

  /** Cancels the queued sync with the peer. With `cause`, it does so only if the sync was queued for that cause. */
  delete(peer: NodeId, cause = this.#queued.get(peer)): void {
    if (this.#queued.get(peer) === cause) this.#queued.delete(peer)
  }

  /** Takes the next turn soon: with this peer, or else with a random neighbour. */
  hurry(cause: SyncCause, peer?: NodeId): void {
    this.#hurry ??= { cause, peer }
    this.wake(0)
  }

  /** A sync told of unknown nodes. Its peer may be new as well and not know all yet, so the pauses begin short again. */
  heardNews(): void {
    this.#newsAt = this.#now
  }

  /**
   * A sync has ended, whoever started it. One that began before the last failure does not change the count of failures. So a fault that
   * breaks several syncs at once lengthens the back-off only once.
   */
  ended(startedAt: number, hasFailed: boolean): void {
    const { count, at } = this.#failures
    if (startedAt > at) this.#failures = hasFailed ? { count: count + 1, at: this.#now } : { count: 0, at }
    this.wake(0)
  }

  /** Checks after `ms` whether a turn is due, unless an earlier check is planned. Call it when the gaps change. */
  wake(ms: number): void {
    const at = this.#now + ms
    if (this.#isClosed || at >= (this.#next?.at ?? Infinity)) return
    this.#next?.timer.cancel()
    this.#next = { at, timer: this.#options.clock.setTimer(() => this.look(), ms) }
  }

  look(): void {
    this.#next?.timer.cancel()
    this.#next = undefined
    const { at, cause } = this.#nextTurn()
    const waitMs = at - this.#now
    if (waitMs < 1) this.#turn(cause)
    else if (waitMs < this.#options.broadcastPeriodMs) this.wake(waitMs)
  }

  close(): void {
    this.#isClosed = true
    this.#next?.timer.cancel()
    this.#queued.clear()
  }

  #nextTurn(): { readonly at: number; readonly cause: SyncCause } {
    const { load, gaps, periodMs } = this.#ports
    const firstMs = this.#options.broadcastPeriodMs * load.stretch
    const need = gaps.need()
    const urgent = this.#hurry?.cause ?? (need?.isUrgent === true ? 'gap' : undefined)
    const earliestAt = this.#turnAt + MIN_PAUSE_MS * load.stretch
    const { count, at: failedAt } = this.#failures
    // Backs off after failures. An urgent sync does so only after the second one in a row: the first peer may simply have died.
    if (count > (urgent === undefined ? 0 : 1)) {
      const pauseMs = backoff(firstMs, Math.max(firstMs, MAX_RETRY_MS), count - 1)
      return { at: Math.max(this.#turnAt, failedAt) + jittered(pauseMs, this.#chance), cause: 'retry' }
    }
    // A back-off without a counter: the pause is the time from `since` to the last turn. So if a gap was 3 s old at the last turn, the
    // next turns come when it is 6 s and 12 s old.
    const after = (lastAt: number, since: number, mostMs: number): number =>
      lastAt + Math.min(mostMs, Math.max(firstMs, lastAt - since)) * (1 - JITTER * this.#chance)
    const periodicAt = Math.min(
      after(this.#periodicAt, -Infinity, Math.max(this.#options.broadcastPeriodMs, periodMs())),
      // After the start, or after news of unknown nodes, extra syncs come at growing intervals. They are not urgent, and the only
      // neighbour may be a busy seed. So `load.stretch` applies twice to the first pause, and the sync waits while other nodes are
      // starting. One sync after the last start finds all that gossip has missed.
      Math.max(
        after(Math.max(this.#turnAt, this.#newsAt), this.#newsAt - firstMs * load.stretch, Infinity),
        this.#now + load.untilCalmMs,
      ),
    )
    if (urgent !== undefined) return { at: earliestAt, cause: urgent }
    const gapAt = need === undefined ? Infinity : after(this.#turnAt, need.since, MAX_RETRY_MS)
    return gapAt < periodicAt ? { at: gapAt, cause: 'gap' } : { at: periodicAt, cause: 'periodic' }
  }

  #turn(cause: SyncCause): void {
    const { transport, random, maxConcurrentSyncs } = this.#options
    const neighbours = transport.neighbours()
    const free = neighbours.filter((peer) => !this.#running.has(peer))
    // If no sync can start, no timer is needed: the loop checks again when a running sync ends, and in each broadcast period.
    if (this.#isClosed || free.length === 0 || this.#running.size >= maxConcurrentSyncs) return
    const hurry = this.#hurry
    const chosen =
      cause === 'periodic' ? undefined : hurry ? hurry.peer : this.#ports.gaps.nextPeer(neighbours)
    const peer = neighbours.find((each) => each === chosen) ?? free[Math.floor(random.next() * free.length)]
    this.#hurry = undefined
    this.#turnAt = this.#now
    this.#chance = random.next()
    if (cause === 'periodic') this.#periodicAt = this.#now
    if (peer !== undefined) this.add(peer, cause)
    this.wake(MIN_PAUSE_MS)
  }

  #startQueued(): void {
    for (const [peer, cause] of this.#queued) {
      if (this.#isClosed || this.#running.size >= this.#options.maxConcurrentSyncs) return
      if (this.#running.has(peer)) continue
      this.#queued.delete(peer)
      this.#running.add(peer)
      void this.#ports.sync(peer, cause).then(() => {
        this.#running.delete(peer)
        this.#startQueued()
        this.wake(0)
      })
    }
  }
}

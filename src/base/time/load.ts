import type { Clock } from './clock.ts'

/** memberlist stops at the same factor. */
const MAX_STRETCH = 9
/** A delay of this part of `probeTimeoutMs` is normal. So a stretched probe may take four times the recent delay. */
const NORMAL_DELAY = 1 / 4
/** Without new delays, `stretch` falls by 1 in so many probe periods. */
const FALL_PERIODS = 4

/** So many nodes may start together without any effect. Every four more add 1 to `stretch`. */
const FEW_STARTS = 12
const STARTS_PER_STEP = 4
/** A node that has started counts half after this time, ms. */
const START_HALF_LIFE_MS = 10_000
/**
 * A slow cluster is calm when no node has joined for a third of `downPeriodMs`. While a new node waits for that, its seed may be its only
 * neighbour. So it stops waiting two down periods after its own start. A down period above 30 s counts as 30 s.
 */
const CALM = { after: 1 / 3, latest: 2, longestPeriodMs: 30_000 }

/** From this `stretch` on, a node counts as slow. */
export const SLOW = 2

/** How slow a node and its peers are at present. */
export interface Load {
  /** The factor by which the node lengthens its waits: from 1 on a healthy node up to 9. */
  readonly stretch: number
  /** Whether a neighbour has told this node who is in the cluster. Until then, it cannot know how many nodes are starting. */
  readonly knowsCluster: boolean
  /** Whether so many nodes have just started that this alone raises `stretch`. */
  readonly areManyStarting: boolean
  /** For how long a node that has just started should leave the CPU to other newcomers, ms. 0 on a healthy node, and if only one peer is slow. */
  readonly untilCalmMs: number
  /** A timer was so late, or a round trip to this peer took so long. */
  observe(delayMs: number, peer?: string): void
  /** The same as `stretch`, but without the delays if they are all those of one other peer. */
  stretchFor(peer: string): number
}

/** For a transport that runs without a tracker. */
export const NO_LOAD: Load = {
  stretch: 1,
  knowsCluster: true,
  areManyStarting: false,
  untilCalmMs: 0,
  observe: () => undefined,
  stretchFor: () => 1,
}

interface Times {
  readonly clock: Pick<Clock, 'now'>
  readonly probePeriodMs: number
  readonly probeTimeoutMs: number
  readonly downPeriodMs: number
}

/**
 * The one measure of load of a node. Each probe, dial and sync that is given up and repeated makes a slow cluster slower. So a
 * node that sees delays waits longer, and starts less. This is the local health multiplier of Lifeguard (Dadgar, Phillips,
 * Currey 2017), but it follows measured delays instead of counting failures.
 *
 * The measure is one factor, the stretch. A delay is a late timer, the round trip of a ping, the time to open a sync, or a quarter of a
 * handshake. With the default `probeTimeoutMs` of 1 s, a delay of 250 ms is normal, and one of 1 s leads to a stretch of 4. The stretch
 * multiplies the periods and time-outs of probes, syncs and dials. It never changes `downPeriodMs` or `permdownPeriodMs`.
 *
 * Only what arrives late counts. What never arrives does not, so a dead peer or a network split does not slow down the repair.
 */
export class MeasuredLoad implements Load {
  knowsCluster = false
  readonly #times: Times
  readonly #startedAt: number
  #peak = { stretch: 1, at: -Infinity }
  #limit = { stretch: 1, until: -Infinity }
  /** The peer that has caused all present delays. Undefined if there are several, or if this node itself is late. */
  #slowPeer: string | undefined
  #starts = { count: 0, at: -Infinity }

  constructor(times: Times) {
    this.#times = times
    this.#startedAt = times.clock.now()
  }

  get stretch(): number {
    return Math.max(this.#forDelays, this.#forStarts)
  }

  stretchFor(peer: string): number {
    return (this.#slowPeer ?? peer) === peer ? this.stretch : this.#forStarts
  }

  get untilCalmMs(): number {
    const { clock } = this.#times
    const downPeriodMs = Math.min(this.#times.downPeriodMs, CALM.longestPeriodMs)
    const stretch = this.#slowPeer === undefined ? this.stretch : this.#forStarts
    const calmAt = this.#starts.at + Math.min(1, stretch - 1) * CALM.after * downPeriodMs
    const waitMs = Math.min(calmAt, this.#startedAt + CALM.latest * downPeriodMs) - clock.now()
    return Math.max(0, waitMs)
  }

  get areManyStarting(): boolean {
    return this.#forStarts > 1
  }

  /** Whether measured delays raise `stretch` at all. */
  get hasDelays(): boolean {
    return this.#forDelays > 1
  }

  /** Whether the node is slow by its measured delays alone. */
  get hasLongDelays(): boolean {
    return this.#forDelays >= SLOW
  }

  get #forStarts(): number {
    return Math.min(MAX_STRETCH, 1 + Math.max(0, this.#recentStarts - FEW_STARTS) / STARTS_PER_STEP)
  }

  get #forDelays(): number {
    const { clock, probePeriodMs } = this.#times
    const { stretch, at } = this.#peak
    return Math.max(1, stretch - Math.max(0, clock.now() - at) / (FALL_PERIODS * probePeriodMs))
  }

  get #recentStarts(): number {
    const { count, at } = this.#starts
    return count / 2 ** (Math.max(0, this.#times.clock.now() - at) / START_HALF_LIFE_MS)
  }

  /**
   * This node has heard of one that has just started. When many do, only their seed is slow. The others see few delays, but on shared
   * machines their work takes its CPU time.
   */
  observeStart(): void {
    this.#starts = { count: this.#recentStarts + 1, at: this.#times.clock.now() }
  }

  observe(delayMs: number, peer?: string): void {
    const { clock, probeTimeoutMs } = this.#times
    const [needed, present, now] = [delayMs / (NORMAL_DELAY * probeTimeoutMs), this.#forDelays, clock.now()]
    if (needed > 1) this.#slowPeer = present === 1 || peer === this.#slowPeer ? peer : undefined
    if (needed <= present) return
    // One pause makes many things late at the same moment. Together they may only double the factor.
    if (now >= this.#limit.until) this.#limit = { stretch: 2 * present, until: now + probeTimeoutMs / 2 }
    this.#peak = { stretch: Math.min(needed, this.#limit.stretch, MAX_STRETCH), at: now }
  }
}

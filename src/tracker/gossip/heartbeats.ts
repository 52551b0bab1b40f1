import type { Load } from '../../base/time/load.ts'
import type { Membership } from '../../core/membership.ts'
import { heartbeatPeriods, type ResolvedTrackerOptions } from '../options.ts'

/** Most periods between a beat with writes and the first heartbeat, which shows others that they missed the beat. */
const MAX_FIRST_PERIODS = 4
/**
 * Above this `rarity`, which a cluster reaches at 32 nodes, there are fewer early heartbeats. Each node also shortens its growing pauses at
 * random, or nodes that started together would keep sending together. In a smaller cluster, sending together is cheaper, because gossipsub
 * then announces the heartbeats in one message.
 */
const SPARING_RARITY = 4

/**
 * Says when the next heartbeat is due. The first one comes a period after a write, and the next after 2, 4, … periods, up to
 * `heartbeatPeriods`. So other nodes notice a lost beat soon, and an idle node sends little. In a large cluster, the pauses begin longer
 * and grow faster. Under load they begin longer too.
 */
export class Heartbeats {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #load: Load
  /** A time and not a number of ticks, because ticks are skipped while the event loop is blocked. */
  #dueAt = -Infinity
  /** Periods between the last two heartbeats. */
  #periods = 1

  constructor(options: ResolvedTrackerOptions, membership: Membership, load: Load) {
    this.#options = options
    this.#membership = membership
    this.#load = load
  }

  /** Longest time between two heartbeats, in broadcast periods. */
  get maxPeriods(): number {
    const { up, joining } = this.#membership.counts
    return heartbeatPeriods(this.#options, up + joining + 1)
  }

  /** How many times rarer heartbeats are than in a small cluster. */
  get rarity(): number {
    return this.maxPeriods / heartbeatPeriods(this.#options)
  }

  get isSparing(): boolean {
    return this.rarity > SPARING_RARITY
  }

  get #minPeriods(): number {
    const periods = Math.min(MAX_FIRST_PERIODS, heartbeatPeriods(this.#options), this.rarity)
    return Math.min(periods * Math.floor(this.#load.stretch), this.maxPeriods)
  }

  /** Whether a heartbeat is due with this tick. If so, it counts as sent. */
  takeDue(now: number): boolean {
    const { broadcastPeriodMs } = this.#options
    // The cluster may have shrunk since the last heartbeat. Then others expect the next one sooner.
    this.#dueAt = Math.min(this.#dueAt, now + (this.maxPeriods - 0.5) * broadcastPeriodMs)
    if (now < this.#dueAt) return false
    this.#plan(now, (this.isSparing ? this.rarity : 2) * Math.max(this.#periods, this.#minPeriods))
    return true
  }

  /** A beat goes out that the others must not miss, so early heartbeats follow. */
  restart(now: number): void {
    this.#periods = this.#minPeriods
    // Due with the next tick in a small cluster.
    this.#dueAt = now + (this.#periods - 1) * this.#options.broadcastPeriodMs
  }

  /** No early heartbeats follow the last beat. */
  rest(now: number): void {
    this.#plan(now, Infinity)
  }

  #plan(now: number, periods: number): void {
    const { broadcastPeriodMs, random } = this.#options
    const before = this.#periods
    this.#periods = Math.min(periods, this.maxPeriods)
    const part = this.isSparing && this.#periods > before ? (1 + random.next()) / 2 : 1
    // Due half a period early. A tick may come slightly too soon, and must still send the heartbeat.
    this.#dueAt = now + (part * this.#periods - 0.5) * broadcastPeriodMs
  }
}

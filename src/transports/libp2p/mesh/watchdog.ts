import type { Load } from '../../../base/time/load.ts'
import { clearInterval, setInterval } from '../../../base/timers.ts'
import type { NodeId } from '../../../core/frame.ts'
import { GOSSIP } from '../../shared/settings.ts'

/** Failed checks in a row before a reconnect. One is not enough: a check may run between a lost stream and its event. */
const MAX_FAILED_CHECKS = 2
/**
 * Checks in a row that find a neighbour's gossip only through other nodes, before a reconnect. They count checks and not
 * messages: another member can repeat any number of old messages at once.
 */
const FIRST_MAX_INDIRECT = 8
const LAST_MAX_INDIRECT = 1_024

interface Watched {
  /** In a row. */
  failedChecks: number
  /** How its gossip has arrived since the last check. Undefined: there was none. */
  route: 'direct' | 'indirect' | undefined
  /** Checks since its gossip last arrived directly, without those that found none. */
  indirectChecks: number
  /** Doubles with every reconnect, so that a slow but healthy link is not closed again and again. */
  maxIndirect: number
}

export interface WatchdogRules {
  readonly periodMs: number
  readonly load: () => Load
  neighbours(): readonly NodeId[]
  /** Whether gossip flows both ways. */
  isHealthy(peer: NodeId): boolean
  /** Whether publishers send to every neighbour. Only then are indirect messages a sign of a broken link. */
  readonly isFlooding: boolean
  /** Closes the connection, so that a new one replaces it. */
  reconnect(peer: NodeId, reason: string): void
  /** Called once per period, after the checks. */
  cleanUp(): void
}

/**
 * Finds neighbours that are connected but whose gossip does not arrive. libp2p does not open a lost gossip stream
 * again. Without the watchdog, two such nodes would hear each other only through other nodes, or not at all.
 */
export class Watchdog {
  readonly #rules: WatchdogRules
  readonly #watched = new Map<NodeId, Watched>()
  #timer: NodeJS.Timeout | undefined
  #heartbeats = 0

  constructor(rules: WatchdogRules) {
    this.#rules = rules
  }

  start(): void {
    this.#checkEvery(this.#rules.periodMs)
  }

  /** The heartbeat of gossipsub has woken the process. As long as it does, the checks run with it, and the own timer never fires. */
  heartbeat(): void {
    const { periodMs } = this.#rules
    if (this.#timer === undefined || periodMs % GOSSIP.heartbeatInterval !== 0) return
    if (++this.#heartbeats < periodMs / GOSSIP.heartbeatInterval) return
    this.#checkEvery(periodMs + GOSSIP.heartbeatInterval)
    this.#check()
  }

  #checkEvery(ms: number): void {
    clearInterval(this.#timer)
    this.#timer = setInterval(() => this.#check(), ms).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  /** A gossip message arrived from neighbour `via`. */
  heard(author: NodeId, via: NodeId): void {
    const [ofAuthor, ofVia] = [this.#watched.get(author), this.#watched.get(via)]
    if (ofAuthor !== undefined) ofAuthor.route ??= 'indirect'
    if (ofVia !== undefined) ofVia.route = 'direct'
  }

  #check(): void {
    this.#heartbeats = 0
    const neighbours = new Set(this.#rules.neighbours())
    for (const peer of this.#watched.keys()) if (!neighbours.has(peer)) this.#reset(peer)
    for (const peer of neighbours) {
      const watched = this.#watched.getOrInsert(peer, {
        failedChecks: 0,
        route: undefined,
        indirectChecks: 0,
        maxIndirect: FIRST_MAX_INDIRECT,
      })
      watched.failedChecks = this.#rules.isHealthy(peer) ? 0 : watched.failedChecks + 1
      if (watched.route === 'indirect') watched.indirectChecks += 1
      if (watched.route === 'direct') watched.indirectChecks = 0
      watched.route = undefined
      if (watched.failedChecks >= MAX_FAILED_CHECKS) {
        watched.failedChecks = 0
        this.#rules.reconnect(peer, 'its gossip stream is not open in both directions')
      } else if (
        this.#rules.isFlooding &&
        watched.indirectChecks >= watched.maxIndirect * this.#rules.load().stretch
      ) {
        watched.indirectChecks = 0
        watched.maxIndirect = Math.min(LAST_MAX_INDIRECT, 2 * watched.maxIndirect)
        this.#rules.reconnect(peer, 'its gossip arrives only through other nodes')
      }
    }
    this.#rules.cleanUp()
  }

  /** A disconnected peer keeps its raised `maxIndirect`, because its link is likely to be as slow as before. */
  #reset(peer: NodeId): void {
    const watched = this.#watched.get(peer)
    if (watched === undefined || watched.maxIndirect === FIRST_MAX_INDIRECT) this.#watched.delete(peer)
    else Object.assign(watched, { failedChecks: 0, route: undefined, indirectChecks: 0 })
  }

  forget(peer: NodeId): void {
    this.#watched.delete(peer)
  }
}

import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import { heartbeatPeriods, type ResolvedTrackerOptions } from '../options.ts'
import { SUSPECT_AFTER } from './prober.ts'

/** The nodes answer a roll call within this part of `downPeriodMs`, so that they do not all answer at once. */
const ANSWER_WITHIN = 1 / 6
/**
 * A node answers the next roll call if this part of `downPeriodMs` is over since the last one. A hint does not arrive
 * everywhere at once, so for other nodes the next roll call may already have begun.
 */
const ANSWER_AGAIN_AFTER = 3 / 4
/** A called node has at least this part of `downPeriodMs` to answer, however long a hint says that it is silent. */
const GRACE = 1 / 2
/** So many silent nodes suggest a network split. Then others are silent too, about which no hint comes. */
const SPLIT_NODES = 3

/** What a hint about a node that is only silent tells. */
export interface Silence {
  /** When the sender of the hint last heard the node. */
  readonly since: number
  /** The first hint that the node has not answered. It may be this one. */
  readonly askedAt: number
}

/**
 * In a large cluster heartbeats are rare. So when one node may be lost, all nodes are called: each sends some heartbeats
 * soon, and one that stays silent for `downPeriodMs` is down. A hint starts a roll call on every node that receives it.
 * The time counts from the beginning of the silence that led to the hint.
 */
export class RollCall {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #answer: (withinMs: number) => void
  readonly #requestBeats: () => void
  /** Nodes whose silence could not be applied to all nodes in this roll call. */
  readonly #uncovered = new Set<NodeId>()
  #calledAt = -Infinity
  #answeredAt = -Infinity
  /** The latest beginning of a silence that was applied to all nodes in this roll call. Infinity: none may be applied. */
  #silentSince = Infinity
  #hadNeighbour = false

  /**
   * @param answer - sends a beat of this node after at most so many ms
   * @param requestBeats - asks all nodes for a beat, also those that have answered a roll call lately
   */
  constructor(
    options: ResolvedTrackerOptions,
    membership: Membership,
    answer: (withinMs: number) => void,
    requestBeats: () => void,
  ) {
    this.#options = options
    this.#membership = membership
    this.#answer = answer
    this.#requestBeats = requestBeats
  }

  /**
   * There is a hint about a node. Calls this node now, and all others if the last roll call is over.
   *
   * @param node - undefined for this node itself
   * @param silence - undefined if the node is lost, and not only silent
   */
  start(node?: NodeId, silence?: Silence): void {
    if (!this.isLarge) return
    const { clock, downPeriodMs } = this.#options
    const now = clock.now()
    if (node !== undefined) this.#membership.moveDeadlines({ is: 'called' }, now, node)
    // Nodes that have answered a call lately do not answer this one at once. They need the whole time.
    const allAnswer = now - this.#answeredAt >= downPeriodMs
    this.answer()
    if (now - this.#calledAt >= downPeriodMs) this.#callAll(now, allAnswer)
    if (node === undefined || silence === undefined) return
    if (this.#silentSince === Infinity || silence.since > this.#calledAt) this.#uncovered.add(node)
    if (this.#uncovered.size >= SPLIT_NODES) {
      this.#requestBeats()
      this.#callAll(now, true)
    }
    this.#backdate(node, silence, now)
  }

  #callAll(now: number, allAnswer: boolean): void {
    this.#calledAt = now
    this.#silentSince = allAnswer ? -Infinity : Infinity
    this.#uncovered.clear()
    this.#membership.moveDeadlines({ is: 'called' }, now)
  }

  #backdate(node: NodeId, { since, askedAt }: Silence, now: number): void {
    const { downPeriodMs, probePeriodMs, probeTimeoutMs } = this.#options
    const probesMs = SUSPECT_AFTER * probeTimeoutMs
    const least = { byMs: Math.min(probePeriodMs + probesMs, this.#overdueMs), graceMs: GRACE * downPeriodMs }
    // In a network split, the others fell silent at the same time.
    if (since > this.#silentSince && since <= this.#calledAt) {
      this.#silentSince = since
      this.#membership.moveDeadlines({ is: 'backdated', silentSince: since, least }, now)
    }
    // A node that has just sent a beat sends no second one for this hint.
    if (now - (this.#membership.get(node)?.lastBeat.heardAt ?? now) <= probeTimeoutMs) return
    // It has had some time already, if an earlier hint asked it for a beat.
    const graceMs = Math.max(probeTimeoutMs, least.graceMs - Math.min(now - askedAt, probesMs))
    const named = { ...least, graceMs: Math.min(graceMs, least.graceMs), isNamed: true }
    this.#membership.moveDeadlines({ is: 'backdated', silentSince: since, least: named }, now, node)
  }

  /**
   * Whether a roll call must begin now, to end when this node has been silent for `downPeriodMs`. It cannot wait for the
   * suspicion if the probes take most of that time.
   *
   * @param maySplit - nodes that no hint names may be silent too, and they need more time to answer
   */
  isOverdue(node: NodeId, maySplit: boolean): boolean {
    const member = this.#membership.get(node)
    if (member?.status !== 'up' || !this.isLarge) return false
    const { clock, downPeriodMs, probeTimeoutMs } = this.#options
    const silentMs = clock.now() - member.lastBeat.heardAt
    // One more probe, and then the time for the answer.
    return silentMs >= this.#overdueMs && (maySplit || silentMs + 2 * probeTimeoutMs >= downPeriodMs)
  }

  get #overdueMs(): number {
    return (1 - GRACE) * this.#options.downPeriodMs
  }

  /** This node has a neighbour. */
  connected(): void {
    this.#hadNeighbour = true
  }

  /**
   * A node that is cut off receives no hints. If it has heard nobody for `downPeriodMs`, all are silent.
   *
   * @param lateMs - how long this node itself was blocked
   */
  tick(now: number, lateMs: number): void {
    const silentMs = now - lateMs - this.#membership.lastHeardAt
    if (this.#hadNeighbour && silentMs > this.#options.downPeriodMs && this.isLarge)
      this.#membership.moveDeadlines({ is: 'cutOff' }, now)
  }

  /** Another node calls all. It may call because of a node that is down here already. */
  answer(): void {
    const { clock, downPeriodMs } = this.#options
    const now = clock.now()
    if (!this.isLarge || now - this.#answeredAt < ANSWER_AGAIN_AFTER * downPeriodMs) return
    this.#answeredAt = now
    this.#answer(ANSWER_WITHIN * downPeriodMs)
  }

  /** In a small cluster heartbeats are frequent, so there are no roll calls. */
  get isLarge(): boolean {
    return heartbeatPeriods(this.#options, this.#membership.upCount + 1) > heartbeatPeriods(this.#options)
  }
}

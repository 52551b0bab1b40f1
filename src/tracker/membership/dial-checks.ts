import { judgeDial, type Absence, type Finding } from '../../core/dial-verdict.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Conflicts } from './conflicts.ts'

type DialOptions = Pick<ResolvedTrackerOptions, 'clock' | 'transport' | 'probeTimeoutMs'>

/** A node is dialled at most once in this time because of claims about its place, ms. Anybody can make such claims. */
const CLAIM_INTERVAL_MS = 5_000

/** Dials at the same time. Peers can cause any number of checks, and a dial takes some ms of CPU. */
const MAX_DIALS = 16

/** Checks that may wait, which is 16 s at most. Anybody can invent nodes that must be dialled. */
const MAX_WAITING = 256

/** Dials nodes that may be dead, and judges every such dial, also those that the transport makes by itself. */
export class DialChecks {
  readonly #options: DialOptions
  readonly #membership: Membership
  readonly #conflicts: Conflicts
  readonly #dead: (node: NodeId, reason: Absence) => void
  readonly #running = new Map<NodeId, Promise<Finding>>()
  /** When each node was last dialled because of a claim. Oldest first. */
  readonly #claimedAt = new Map<NodeId, number>()
  #dialling = 0
  /** Checks that wait until fewer than `MAX_DIALS` run. */
  readonly #waiting: (() => void)[] = []

  /** @param dead - called when a dial proves that a node is dead */
  constructor(
    options: DialOptions,
    membership: Membership,
    conflicts: Conflicts,
    dead: (node: NodeId, reason: Absence) => void,
  ) {
    this.#options = options
    this.#membership = membership
    this.#conflicts = conflicts
    this.#dead = dead
  }

  /** Also false if too many other nodes wait for their check. */
  async isAlive(node: NodeId): Promise<boolean> {
    if (this.#waiting.length >= MAX_WAITING && !this.#running.has(node)) return false
    return (await this.check(node)) === 'alive'
  }

  /** Dials a node. Calls during a dial share its result. Never rejects. */
  check(node: NodeId): Promise<Finding> {
    const running = this.#running.get(node)
    if (running !== undefined) return running
    const check = this.#dialInTurn(node).finally(() => this.#running.delete(node))
    this.#running.set(node, check)
    return check
  }

  /** Another node claims the place of this one. Dials it, unless that was done a short time ago. */
  placeClaimed(node: NodeId): void {
    const now = this.#options.clock.now()
    for (const [other, at] of this.#claimedAt) {
      if (now - at < CLAIM_INTERVAL_MS) break
      this.#claimedAt.delete(other)
    }
    if (this.#claimedAt.has(node) || this.#waiting.length >= MAX_WAITING) return
    this.#claimedAt.set(node, now)
    this.#noteSuccessor(node)
    void this.check(node)
  }

  /** Checks a node that a new one seems to succeed, because it has the same name or place. */
  isPredecessorAlive(node: NodeId): Promise<boolean> {
    this.#noteSuccessor(node)
    return this.isAlive(node)
  }

  #noteSuccessor(node: NodeId): void {
    this.#membership.noteLoss(node, this.#options.clock.now())
  }

  async #dialInTurn(node: NodeId): Promise<Finding> {
    if (this.#dialling >= MAX_DIALS) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    this.#dialling++
    // A dial would reach this node itself.
    const verdict = this.#conflicts.isAtOurPlace(node) ? 'replaced' : await this.dialNow(node, false)
    this.#dialling--
    this.#waiting.shift()?.()
    return verdict
  }

  /** Dials a node, however many other dials run. For `isCheap`, see `Transport.checkAlive`. Never rejects. */
  async dialNow(node: NodeId, isCheap: boolean): Promise<Finding> {
    const incarnationOf = (): number | undefined => this.#membership.get(node)?.lastBeat.incarnation
    const incarnation = incarnationOf()
    const found = await this.#options.transport.checkAlive(node, isCheap)
    return this.judge(node, found, (incarnationOf() ?? incarnation) !== incarnation)
  }

  /** Records what a dial found, and returns what it proves. */
  judge(node: NodeId, found: Finding, hasRestarted = false): Finding {
    const { clock, probeTimeoutMs } = this.#options
    const member = this.#membership.get(node)
    const verdict = judgeDial(found, {
      isConnected: this.#conflicts.isNeighbour(node),
      hasRestarted,
      // A beat that arrives soon after a loss may be from before it.
      isLost: member?.isCredible !== true || member.lastBeat.heardAt <= member.lostAt + probeTimeoutMs,
      outlivedRefusal: member?.outlivedRefusal === true,
      sharesPlace: member?.sharesPlace === true,
    })
    if (hasRestarted || verdict === 'alive') return verdict
    if (found === 'refused') this.#membership.noteRefusal(node, clock.now())
    // No firewall rejects this path. So a refusal counts if it follows before any sign of life.
    if (found === 'unknown') this.#membership.noteLoss(node, clock.now() - probeTimeoutMs)
    if (verdict !== 'unknown') this.#dead(node, verdict)
    return verdict
  }
}

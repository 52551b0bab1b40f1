import type { NodeId } from '../../core/frame.ts'
import type { SignOfLife } from '../../core/liveness.ts'
import type { KnownNodes } from './known-nodes.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Report, SuspicionReason } from '../types.ts'

/** Begins and ends suspicions of nodes that are up, and reports it. */
export class SuspicionReporter {
  readonly #options: Pick<ResolvedTrackerOptions, 'clock' | 'probeTimeoutMs'>
  readonly #known: KnownNodes
  readonly #report: Report

  constructor(
    options: Pick<ResolvedTrackerOptions, 'clock' | 'probeTimeoutMs'>,
    known: KnownNodes,
    report: Report,
  ) {
    this.#options = options
    this.#known = known
    this.#report = report
  }

  /** The node sent something over a connection with this one. */
  touch(node: NodeId): void {
    this.#known.membership.touch(node, this.#options.clock.now())
    this.clear(node)
  }

  /**
   * A node that is up does not answer, or exceeds a limit.
   *
   * @param askedAt - time of the unanswered probe. The node is not suspected if it was heard or came up since then
   * @returns true if the suspicion is new
   */
  suspect(node: NodeId, reason: SuspicionReason, askedAt = Infinity): boolean {
    const { suspicions, directory } = this.#known
    if (!this.wouldSuspect(node, askedAt) || !suspicions.suspect(node, reason)) return false
    const info = directory.infoOf(node)
    if (info !== undefined) this.#report('node_suspected', { node: info, reason })
    return true
  }

  /** True if the node is up, is not suspected yet, and gave no sign of life since `askedAt`. */
  wouldSuspect(node: NodeId, askedAt: number): boolean {
    const { membership, suspicions } = this.#known
    const member = membership.get(node)
    if (member?.status !== 'up' || suspicions.suspectedSince(node) > -Infinity) return false
    return Math.max(member.lastBeat.heardAt, member.upAt) < askedAt
  }

  /** The node sent a new beat. A forwarded beat may be from before the node stopped answering. */
  heard(node: NodeId, { direct, heardAt }: SignOfLife): void {
    const suspectedAt = this.#known.suspicions.suspectedSince(node)
    if (direct || heardAt > suspectedAt + this.#options.probeTimeoutMs) this.clear(node)
  }

  /** The node answered this node or another one. */
  clear(node: NodeId): void {
    if (this.#known.suspicions.clear(node)) this.#reportRecovered(node)
  }

  /** The node is within the limits. */
  clearFlooding(node: NodeId): void {
    if (this.#known.suspicions.clearFlooding(node)) this.#reportRecovered(node)
  }

  /** Reports nodes that are no longer flapping. */
  tick(): void {
    for (const node of this.#known.suspicions.tick()) this.#reportRecovered(node)
  }

  #reportRecovered(node: NodeId): void {
    const info = this.#known.directory.infoOf(node)
    if (info !== undefined) this.#report('node_recovered', { node: info })
  }
}

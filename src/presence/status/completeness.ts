import type { PresenceNode } from '../node.ts'

type Local = Pick<PresenceNode, 'tracker' | 'progress' | 'catchingUp' | 'thaw'>

type NodeDiagnostics = ReturnType<Local['tracker']['diagnostics']>['nodes'][number]

/** Knows whether this node has all users of the cluster, so that a key which it lacks is really offline. */
export class Completeness {
  readonly #local: Local
  readonly #settleMs: number
  #wholeMs = 0

  /** @param settleMs - time for the other nodes to connect and for their users to return, after a start or a gap */
  constructor(local: Local, settleMs: number) {
    this.#local = local
    this.#settleMs = settleMs
  }

  /** Cost: proportional to the number of nodes. */
  get isComplete(): boolean {
    const { tracker, thaw } = this.#local
    if (this.#wholeMs < this.#settleMs || this.#hasGap || thaw.isBehind) return false
    const { alone, nodes } = tracker.diagnostics()
    return !alone && !nodes.some(mayHaveNews)
  }

  tick(ms: number): void {
    this.#wholeMs = this.#hasGap ? 0 : this.#wholeMs + ms
  }

  get #hasGap(): boolean {
    const { tracker, progress, catchingUp } = this.#local
    return tracker.isolated || progress.isFull() || catchingUp.isJoining
  }
}

/**
 * Whether a node may have users of which this one has not heard: its writes are missing, or it is suspected. A
 * suspicion counts, because this node may be cut off, and suspects the others before it knows that. Flapping does not
 * count, because such a node answers.
 */
const mayHaveNews = ({ status, behind, suspicion }: NodeDiagnostics): boolean =>
  status === 'up' && (behind || (suspicion !== null && suspicion !== 'flapping'))

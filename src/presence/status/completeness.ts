import { internalsOf } from '../../tracker/internals.ts'
import type { Tracker } from '../../tracker/tracker.ts'

type NodeDiagnostics = ReturnType<Tracker['diagnostics']>['nodes'][number]

/** Knows whether this node has all users of the cluster, so that a key which it lacks is really offline. */
export class Completeness {
  readonly #tracker: Tracker
  readonly #settleMs: number
  #wholeMs = 0

  /** @param settleMs - time for the other nodes to connect and for their users to return, after a start or a gap */
  constructor(tracker: Tracker, settleMs: number) {
    this.#tracker = tracker
    this.#settleMs = settleMs
  }

  /** Cost: proportional to the number of nodes. */
  get isComplete(): boolean {
    const tracker = this.#tracker
    if (this.#wholeMs < this.#settleMs || this.#hasGap || internalsOf(tracker).thaw.isBehind) return false
    const { alone, nodes } = tracker.diagnostics()
    return !alone && !nodes.some(mayHaveNews)
  }

  tick(ms: number): void {
    this.#wholeMs = this.#hasGap ? 0 : this.#wholeMs + ms
  }

  get #hasGap(): boolean {
    const { isolated } = this.#tracker
    const { progress, catchingUp } = internalsOf(this.#tracker)
    return isolated || progress.isFull() || catchingUp.isJoining
  }
}

/** A node that is cut off suspects the others before it counts as isolated. A flapping node is suspected although it answers. */
const mayHaveNews = ({ status, behind, suspicion }: NodeDiagnostics): boolean =>
  status === 'up' && (behind || (suspicion !== null && suspicion !== 'flapping'))

import type { Timer } from '../base/time/clock.ts'
import { internalsOf } from '../tracker/internals.ts'
import type { Tracker } from '../tracker/tracker.ts'

/**
 * Why a node is not ready to answer lookups:
 * - `closed`: the registry is closed or closing, or its standalone node stops
 * - `joining`: it tries to reach other nodes, or has heard of some, but has met none yet. It knows only its own services.
 *   With `requireSeedMajority`, also while too few nodes at its seeds accept it
 * - `isolated`: more than half of the known nodes fell silent together
 */
export type UnreadyReason = 'closed' | 'joining' | 'isolated'

/** No event says that a seed has turned out to be this node itself. So a wait looks this often, ms. */
const POLL_MS = 100

/** Tells whether a node is ready to answer lookups. It is the rule of `registry.whenReady` and of the route `/readyz`. */
export class Readiness {
  readonly #tracker: Tracker
  /** Whether this node has ever met another. A node that is alone after that is ready: the other nodes have gone. */
  #hasMetNode: boolean
  /** The state of `requireSeedMajority`. It is `over` once the node was ready, and without that option. */
  #vote: 'due' | 'running' | 'over' = 'over'
  #isClosed = false
  readonly #waiters: ((isReady: boolean) => void)[] = []
  #timer: Timer | undefined

  constructor(tracker: Tracker) {
    this.#tracker = tracker
    this.#hasMetNode = tracker.nodes().length > 1
    tracker.once('node_up', this.#onNodeUp)
    if (internalsOf(tracker).catchingUp.untilAccepted === undefined) return
    this.#vote = 'due'
    // The result must not depend on when the program first asks.
    this.#check()
  }

  /** Undefined: the node is ready. */
  get unreadyReason(): UnreadyReason | undefined {
    const tracker = this.#tracker
    if (this.#isClosed || tracker.closed) return 'closed'
    if (tracker.isolated) return 'isolated'
    // The program may have removed all listeners of `node_up`.
    this.#hasMetNode ||= tracker.nodes().length > 1
    if (this.#hasMetNode) return this.#isAccepted() ? undefined : 'joining'
    const { dials, nodes } = tracker.diagnostics()
    if (internalsOf(tracker).catchingUp.hasLeads || dials.length > 0 || nodes.length > 0) return 'joining'
    this.#vote = 'over'
    return undefined
  }

  /** Resolves with true when the node is ready, or with false when it closes before. */
  wait(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#waiters.push(resolve)
      this.#check()
    })
  }

  close(): void {
    this.#isClosed = true
    this.#tracker.off('node_up', this.#onNodeUp)
    this.#check()
  }

  readonly #onNodeUp = (): void => {
    this.#hasMetNode = true
  }

  /** Starts the vote at the first call. */
  #isAccepted(): boolean {
    if (this.#vote === 'due') {
      this.#vote = 'running'
      void internalsOf(this.#tracker)
        .catchingUp.untilAccepted?.()
        .then(() => {
          this.#vote = 'over'
          this.#check()
        })
    }
    return this.#vote === 'over'
  }

  #check(): void {
    this.#timer?.cancel()
    const why = this.unreadyReason
    if (why === 'joining' || why === 'isolated')
      this.#timer = internalsOf(this.#tracker).clock.setTimer(() => this.#check(), POLL_MS)
    else for (const resolve of this.#waiters.splice(0)) resolve(why === undefined)
  }
}

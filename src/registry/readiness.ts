import type { Timer } from '../base/time/clock.ts'
import type { Tracker } from '../tracker/tracker.ts'

/**
 * Why a node is not ready to answer lookups:
 * - `closed`: the registry is closed or closing, or its standalone node stops
 * - `joining`: it tries to reach other nodes, or has heard of some, but has met none yet. It knows only its own services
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
  #isClosed = false
  readonly #waiters: ((isReady: boolean) => void)[] = []
  #timer: Timer | undefined

  constructor(tracker: Tracker) {
    this.#tracker = tracker
    this.#hasMetNode = tracker.nodes().length > 1
    tracker.once('node_up', this.#onNodeUp)
  }

  /** Undefined: the node is ready. */
  get unreadyReason(): UnreadyReason | undefined {
    const tracker = this.#tracker
    if (this.#isClosed || tracker.closed) return 'closed'
    if (tracker.isolated) return 'isolated'
    // The program may have removed all listeners of `node_up`.
    this.#hasMetNode ||= tracker.nodes().length > 1
    if (this.#hasMetNode) return undefined
    const { dials, nodes, seeds } = tracker.diagnostics()
    // A seed that has answered is not among the failing dials, but it may still turn out to be of another cluster.
    const hasOpenSeed = seeds.some(({ own, lastFailure }) => !own && lastFailure === null)
    return hasOpenSeed || dials.length > 0 || nodes.length > 0 ? 'joining' : undefined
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

  #check(): void {
    this.#timer?.cancel()
    const why = this.unreadyReason
    if (why === 'joining' || why === 'isolated')
      this.#timer = this.#tracker.clock.setTimer(() => this.#check(), POLL_MS)
    else for (const resolve of this.#waiters.splice(0)) resolve(why === undefined)
  }
}

import type { NodeId } from '../../core/frame.ts'
import type { Clock } from '../../base/time/clock.ts'
import { TurnLimiter } from '../../base/time/turn-limiter.ts'

/**
 * Longest time a new node waits for the dials, ms. A living process answers much sooner; a hung one may never answer.
 */
const MAX_WAIT_MS = 1_000
/**
 * Nodes that come up in one turn of the event loop. Thousands may wait for the same dial, and to bring up 9,000 at once takes 95 ms of
 * CPU, without the listeners (measured).
 */
const MAX_PER_TURN = 8

/**
 * Delays a new node that has the name or the addresses of a node that is up, until that node has been dialled. So after
 * an ordinary restart the old node goes down before the new one comes up, and readers never see both.
 */
export class Admission {
  readonly #clock: Clock
  readonly #isAlive: (node: NodeId, newcomer: NodeId) => Promise<boolean>
  readonly #states = new Map<NodeId, 'waiting' | 'admitted'>()
  readonly #turns: TurnLimiter

  /** @param isAlive - dials a node, and takes it down if it is dead. Must not reject */
  constructor(clock: Clock, isAlive: (node: NodeId, newcomer: NodeId) => Promise<boolean>) {
    this.#clock = clock
    this.#isAlive = isAlive
    this.#turns = new TurnLimiter(clock, MAX_PER_TURN)
  }

  /**
   * Returns true if the node may come up now. Otherwise `admitted` is called when it may: after all dials, or after
   * `MAX_WAIT_MS`.
   *
   * @param conflicts - the nodes to dial
   */
  admits(node: NodeId, conflicts: readonly NodeId[], admitted: () => void): boolean {
    const state = this.#states.get(node)
    if (state !== undefined) return state === 'admitted'
    if (conflicts.length === 0) return true
    this.#states.set(node, 'waiting')
    const admit = (): void => {
      timer.cancel()
      if (this.#states.get(node) !== 'waiting') return
      this.#states.set(node, 'admitted')
      this.#turns.run(admitted)
    }
    const timer = this.#clock.setTimer(admit, MAX_WAIT_MS)
    void Promise.all(conflicts.map((other) => this.#isAlive(other, node))).then(admit)
    return false
  }

  /** The node is up or gone. If it comes again, its conflicts are dialled again. */
  forget(node: NodeId): void {
    this.#states.delete(node)
  }
}

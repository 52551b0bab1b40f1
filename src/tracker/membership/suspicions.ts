import { decayFlapping, recordDown, type FlapHistory } from '../../core/flapping.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Suspicion } from '../types.ts'

/**
 * Nodes that lookups avoid if there are others: nodes that do not answer, and flapping ones. They stay up and
 * visible. Every method except `tick` costs O(1).
 */
export class Suspicions {
  readonly #options: Pick<ResolvedTrackerOptions, 'clock' | 'flapLimit' | 'flapWindowMs'>
  readonly #membership: Membership
  readonly #flapHistories = new Map<NodeId, FlapHistory>()
  #flappingCount = 0
  #suspectedCount = 0

  constructor(
    options: Pick<ResolvedTrackerOptions, 'clock' | 'flapLimit' | 'flapWindowMs'>,
    membership: Membership,
  ) {
    this.#membership = membership
    this.#options = options
  }

  /** How many times a node became suspected, and flapping. */
  get counts(): { readonly suspected: number; readonly flapping: number } {
    return { suspected: this.#suspectedCount, flapping: this.#flappingCount }
  }

  isFlapping(node: NodeId): boolean {
    return this.#flapHistories.get(node)?.isFlapping === true
  }

  /** Why lookups avoid the node. Undefined if they do not. */
  of(node: NodeId): Suspicion | undefined {
    const life = this.#membership.get(node)?.life
    if (life?.is === 'suspected') return life.why
    return this.isFlapping(node) ? 'flapping' : undefined
  }

  recordSuspicion(): void {
    this.#suspectedCount++
  }

  /** Returns true if the node became flapping. Its history outlasts restarts and purges. */
  recordDown(node: NodeId): boolean {
    const { clock } = this.#options
    const before = this.#flapHistories.get(node)
    const after = recordDown(before, this.#options, clock.now())
    this.#flapHistories.set(node, after)
    if (!after.isFlapping || before?.isFlapping === true) return false
    this.#flappingCount++
    return true
  }

  /**
   * Returns the nodes that are no longer flapping, and not suspected either. Cost: the number of nodes that went down
   * lately.
   */
  tick(): NodeId[] {
    const recovered: NodeId[] = []
    for (const [node, before] of this.#flapHistories) {
      const after = decayFlapping(before, this.#options, this.#options.clock.now())
      if (after === undefined) this.#flapHistories.delete(node)
      else this.#flapHistories.set(node, after)
      if (before.isFlapping && this.of(node) === undefined) recovered.push(node)
    }
    return recovered
  }
}

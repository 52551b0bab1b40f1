import { decayFlapping, recordDown, type FlapHistory } from '../../core/flapping.ts'
import type { NodeId } from '../../core/frame.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Suspicion, SuspicionReason } from '../types.ts'

interface Suspect {
  readonly reason: SuspicionReason
  readonly since: number
}

/**
 * Nodes that lookups avoid if there are others: nodes that do not answer, and flapping ones. They stay up and
 * visible. Every method except `tick` costs O(1).
 */
export class Suspicions {
  readonly #options: Pick<ResolvedTrackerOptions, 'clock' | 'flapLimit' | 'flapWindowMs'>
  readonly #suspects = new Map<NodeId, Suspect>()
  readonly #flapHistories = new Map<NodeId, FlapHistory>()
  #flappingCount = 0
  #suspectedCount = 0

  constructor(options: Pick<ResolvedTrackerOptions, 'clock' | 'flapLimit' | 'flapWindowMs'>) {
    this.#options = options
  }

  /** How many times a node became suspected, and flapping. */
  get counts(): { readonly suspected: number; readonly flapping: number } {
    return { suspected: this.#suspectedCount, flapping: this.#flappingCount }
  }

  /** When the node became suspected, on this node's clock. -Infinity if it is not suspected. */
  suspectedSince(node: NodeId): number {
    return this.#suspects.get(node)?.since ?? -Infinity
  }

  isFlapping(node: NodeId): boolean {
    return this.#flapHistories.get(node)?.isFlapping === true
  }

  /** Why lookups avoid the node. Undefined if they do not. */
  of(node: NodeId): Suspicion | undefined {
    return this.#suspects.get(node)?.reason ?? (this.isFlapping(node) ? 'flapping' : undefined)
  }

  /** Returns true if the node was not suspected before. */
  suspect(node: NodeId, reason: SuspicionReason): boolean {
    if (this.#suspects.has(node)) return false
    this.#suspects.set(node, { reason, since: this.#options.clock.now() })
    this.#suspectedCount++
    return true
  }

  /** The node answered. Returns true if this ended the suspicion and the node is not flapping. */
  clear(node: NodeId): boolean {
    return !this.isFlooding(node) && this.#suspects.delete(node) && !this.isFlapping(node)
  }

  isFlooding(node: NodeId): boolean {
    return this.#suspects.get(node)?.reason === 'flooding'
  }

  /** The node is within the limits. Returns true if this ended the suspicion and the node is not flapping. */
  clearFlooding(node: NodeId): boolean {
    return this.isFlooding(node) && this.#suspects.delete(node) && !this.isFlapping(node)
  }

  /** The node went down, which ends the suspicion. Returns true if it became flapping. */
  recordDown(node: NodeId): boolean {
    this.#suspects.delete(node)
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
      if (before.isFlapping && after?.isFlapping !== true && !this.#suspects.has(node)) recovered.push(node)
    }
    return recovered
  }
}

import { compareHeads, type Head, type NodeId } from '../../core/frame.ts'
import { NO_HEAD } from '../../core/owner-state.ts'
import type { KnownNodes } from '../membership/known-nodes.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** How long the copy of an owner has stayed at a head, although later writes exist. */
interface Lack {
  readonly head: Head
  readonly ms: number
  readonly isStalled: boolean
}

/**
 * Finds owners that are up, and whose writes do not arrive. A network that drops only large packets causes that: heartbeats keep the
 * owner up, so nothing else shows that its entries here are old.
 */
export class StalledOwners {
  /** Called from a tick, when the first owner has stalled and when the last stall has ended. */
  onChange: (hasAny: boolean) => void = () => undefined
  readonly #options: ResolvedTrackerOptions
  readonly #known: KnownNodes
  readonly #isDownloading: (owner: NodeId) => boolean
  #lacks = new Map<NodeId, Lack>()
  #hasAny = false

  /** @param isDownloading - whether a sync is bringing a long frame of the owner */
  constructor(options: ResolvedTrackerOptions, known: KnownNodes, isDownloading: (owner: NodeId) => boolean) {
    this.#options = options
    this.#known = known
    this.#isDownloading = isDownloading
  }

  /**
   * Call it once in each broadcast period. Time is measured by counting these calls, so a pause of this process does not look like a
   * stall.
   */
  tick(): void {
    const lacks = new Map<NodeId, Lack>()
    for (const { node, status } of this.#known.membership.all()) {
      if (status !== 'up' || !this.#known.isBehind(node)) continue
      // An owner that exceeds a limit is left behind on purpose. It is suspected instead.
      if (this.#known.isRefused(node) || this.#known.suspicions.of(node) === 'flooding') continue
      lacks.set(node, this.#lackOf(node))
    }
    this.#lacks = lacks
    const hasAny = [...lacks.values()].some(({ isStalled }) => isStalled)
    if (hasAny !== this.#hasAny) this.onChange((this.#hasAny = hasAny))
  }

  #lackOf(owner: NodeId): Lack {
    const head = this.#known.replica.head(owner) ?? NO_HEAD
    const before = this.#lacks.get(owner)
    if (before === undefined || compareHeads(head, before.head) !== 0)
      return { head: { incarnation: head.incarnation, version: head.version }, ms: 0, isStalled: false }
    const { broadcastPeriodMs, downPeriodMs } = this.#options
    const ms = before.ms + broadcastPeriodMs
    const isStalled = before.isStalled || (ms >= downPeriodMs && !this.#isDownloading(owner))
    return { ...before, ms, isStalled }
  }
}

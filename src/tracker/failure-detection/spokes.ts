import { BoundedMap } from '../../base/bounded-map.ts'
import { Delays } from '../../base/time/delays.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** A port has this part of the down period to accept. A longer wait would delay the roll call beyond its deadline. */
const ACCEPT_WITHIN = 1 / 30

/**
 * Finds out whether a far node depends on a gateway. Such a node floods its beats. So do newcomers and seeds in a rollout, but their
 * ports accept a connection from here.
 */
export class Spokes {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #delays: Delays
  /** Whether the last beat of a node was left to few forwarders. */
  readonly #hasManyPaths = new BoundedMap<NodeId, boolean>(() => 2 * this.#membership.size)
  #isChecking = false

  constructor(options: ResolvedTrackerOptions, membership: Membership) {
    this.#options = options
    this.#membership = membership
    this.#delays = new Delays(options)
  }

  heard(author: NodeId, hasFewForwarders: boolean): void {
    this.#hasManyPaths.set(author, hasFewForwarders)
  }

  /** Calls back if there is such a node. Does nothing while an earlier check runs. */
  async check(found: () => void): Promise<void> {
    if (this.#isChecking) return
    const { transport, downPeriodMs } = this.#options
    const unreached = new Set(this.#candidates())
    for (const node of unreached)
      void transport.isAccepting?.(node).then((accepts) => accepts === true && unreached.delete(node))
    this.#isChecking = true
    await this.#delays.wait(ACCEPT_WITHIN * downPeriodMs)
    this.#isChecking = false
    if (this.#candidates().some((node) => unreached.has(node))) found()
  }

  close(): void {
    this.#delays.close()
  }

  #candidates(): NodeId[] {
    const neighbours = this.#options.transport.neighbours()
    return [...this.#membership.all()]
      .filter(
        ({ node, status }) =>
          status === 'up' && !neighbours.includes(node) && this.#hasManyPaths.get(node) !== true,
      )
      .map(({ node }) => node)
  }
}

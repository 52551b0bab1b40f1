import { BoundedMap } from '../../base/bounded-map.ts'
import { Delays } from '../../base/time/delays.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import { tagOf } from '../../wire/probe-message.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { NeighbourLists } from './neighbour-lists.ts'

/** A port has this part of the down period to accept. A longer wait would delay the roll call beyond its deadline. */
const ACCEPT_WITHIN = 1 / 30

/**
 * Finds out whether a far node depends on a gateway. Such a node floods its beats. So do newcomers and seeds in a rollout, but their
 * ports accept a connection from here.
 */
export class Spokes {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #lists: Pick<NeighbourLists, 'of'>
  readonly #delays: Delays
  /** Whether the last beat of a node was left to few forwarders. */
  readonly #hasManyPaths = new BoundedMap<NodeId, boolean>(() => 2 * this.#membership.size)
  #isChecking = false

  constructor(options: ResolvedTrackerOptions, membership: Membership, lists: Pick<NeighbourLists, 'of'>) {
    this.#options = options
    this.#membership = membership
    this.#lists = lists
    this.#delays = new Delays(options)
  }

  heard(author: NodeId, hasFewForwarders: boolean): void {
    this.#hasManyPaths.set(author, hasFewForwarders)
  }

  /**
   * Calls back if there is such a node. Does nothing while an earlier check runs.
   *
   * @param leftAt - when a neighbour left, and perhaps the gateway with it
   */
  async check(leftAt: number, found: () => void): Promise<void> {
    if (this.#isChecking) return
    const { clock, transport, downPeriodMs } = this.#options
    // Earlier beats may still have passed the gateway.
    const since = (leftAt + clock.now()) / 2
    const unreached = new Set(this.#candidates(since))
    for (const node of unreached)
      void transport.isAccepting?.(node).then((accepts) => accepts === true && unreached.delete(node))
    this.#isChecking = true
    await this.#delays.wait(ACCEPT_WITHIN * downPeriodMs)
    this.#isChecking = false
    if (this.#candidates(since).some((node) => unreached.has(node))) found()
  }

  close(): void {
    this.#delays.close()
  }

  /** Leaves out the nodes that were heard since then, and those that a neighbour lists and would report. */
  #candidates(since: number): NodeId[] {
    const neighbours = this.#options.transport.neighbours()
    const watched = new Set(
      neighbours.flatMap((peer) => [tagOf(peer), ...(this.#lists.of(peer)?.tags ?? [])]),
    )
    return [...this.#membership.all()]
      .filter(({ status, lastBeat }) => status === 'up' && lastBeat.heardAt < since)
      .map(({ node }) => node)
      .filter((node) => !watched.has(tagOf(node)) && this.#hasManyPaths.get(node) !== true)
  }
}

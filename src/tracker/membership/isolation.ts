import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import type { Report } from '../types.ts'

/**
 * Reports when this node is probably cut off from the others.
 *
 * It lasts while more than half of the nodes that it has met, and that may still live, are silent.
 */
export class Isolation {
  readonly #membership: Membership
  readonly #hasMet: (node: NodeId) => boolean
  readonly #report: Report
  #since: number | undefined

  constructor(membership: Membership, hasMet: (node: NodeId) => boolean, report: Report) {
    this.#membership = membership
    this.#hasMet = hasMet
    this.#report = report
  }

  get isActive(): boolean {
    return this.#since !== undefined
  }

  judge(now: number): void {
    // Usually no node is silent. Then there is no need to visit all.
    if (!this.isActive && this.#membership.counts.silent === 0) return
    // Only nodes that this one has met count, because somebody may have invented the others.
    const { known, silent } = this.#membership.countSilent(this.#since ?? now, this.#hasMet)
    const isCutOff = silent > known / 2
    if (isCutOff === this.isActive) return
    this.#since = isCutOff ? now : undefined
    this.#report(isCutOff ? 'isolated' : 'isolation_ended', { silent, known })
  }
}

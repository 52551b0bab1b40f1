import type { NodeId } from '../../core/frame.ts'
import type { Capacity } from '../../core/capacity.ts'

/** For how long an owner that was dropped repeatedly is fetched only if it fits with room to spare, ms. */
const SPARE_CAPACITY_MS = 600_000

/**
 * Remembers when a full node has dropped the entries of an owner. After one drop, they are fetched again as soon as they fit. But an
 * owner that grows and shrinks around the limit would then be dropped and fetched with each change. So after the next drop, it must
 * fit with room to spare for some time (hysteresis).
 */
export class Drops {
  readonly #last = new Map<NodeId, { readonly at: number; readonly tightLimit: keyof Capacity | undefined }>()

  /** @param limit - the limit that the entries have exceeded: `share` for one owner, or `all` for all together */
  add(node: NodeId, limit: keyof Capacity, now: number): void {
    // Twice the period, because an owner may have been left out for a whole one before it was fetched again.
    const isRepeat = now < (this.#last.get(node)?.at ?? -Infinity) + 2 * SPARE_CAPACITY_MS
    this.#last.set(node, { at: now, tightLimit: isRepeat ? limit : undefined })
  }

  /** The limit within which the owner must fit with room to spare before it is fetched again. Undefined if it only has to fit. */
  tightLimit(node: NodeId, now: number): keyof Capacity | undefined {
    const last = this.#last.get(node)
    return last !== undefined && now < last.at + SPARE_CAPACITY_MS ? last.tightLimit : undefined
  }

  forget(node: NodeId): void {
    this.#last.delete(node)
  }
}

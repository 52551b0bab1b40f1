import { dropOldest } from './drop-oldest.ts'
import type { Head, NodeId } from './frame.ts'
import type { SignOfLife } from './liveness.ts'

/** The record of an owner that left or was purged. It keeps late frames from reviving the owner (J4). */
export interface Retired {
  readonly incarnation: number
  /** Highest version known. A peer that is behind must not bring back an older state (J2). */
  readonly version: number
  /** Newest beat known when it was purged. Infinity after it left, because nothing may revive that incarnation. */
  readonly beat: number
}

/** True when `sign` may bring a retired owner back: it is newer, or the owner itself repeats its last beat. */
export const canRevive = (
  retired: Retired | undefined,
  sign: Pick<SignOfLife, 'incarnation' | 'beat'> & { readonly direct?: boolean },
): boolean =>
  retired === undefined ||
  sign.incarnation > retired.incarnation ||
  (sign.incarnation === retired.incarnation &&
    (sign.direct === true ? sign.beat >= retired.beat : sign.beat > retired.beat))

/** The owners that are gone. Above `limit`, `dropOldest` drops one. */
export class RetiredTable {
  readonly #limit: number
  readonly #hasMet: (node: NodeId) => boolean
  readonly #retired = new Map<NodeId, Retired>()

  constructor(limit: number, hasMet: (node: NodeId) => boolean) {
    this.#limit = limit
    this.#hasMet = hasMet
  }

  get size(): number {
    return this.#retired.size
  }

  get(node: NodeId): Retired | undefined {
    return this.#retired.get(node)
  }

  add(node: NodeId, retired: Retired): void {
    this.#retired.delete(node)
    this.#retired.set(node, retired)
    if (this.#retired.size > this.#limit) dropOldest(this.#retired, this.#hasMet)
  }

  delete(node: NodeId): void {
    this.#retired.delete(node)
  }

  /** True when this incarnation, or a later one, is known to have left. */
  hasLeft(node: NodeId, { incarnation }: Pick<Head, 'incarnation'>): boolean {
    const retired = this.#retired.get(node)
    return retired !== undefined && retired.beat === Infinity && incarnation <= retired.incarnation
  }
}

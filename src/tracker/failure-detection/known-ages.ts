import type { Ticker } from '../../base/time/ticker.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Surroundings } from '../../core/life/evidence.ts'
import type { Member } from '../../core/life/member.ts'
import type { Membership } from '../../core/membership.ts'
import { areMany, isLarge } from '../../core/scale.ts'

type Ages = Surroundings['ages']

interface AgeSources {
  readonly ticker: Pick<Ticker, 'runTime'>
  readonly exchange: { readonly overdue: number }
  readonly earlier: { mayHide(node?: NodeId): boolean; presumedUntil(member: Member): number }
}

/** What `step` reads of the ages. While a node of an earlier release is up, they may not arrive, and a presumption takes their place. */
export class KnownAges implements Ages {
  readonly #membership: Membership
  readonly #sources: AgeSources

  constructor(membership: Membership, sources: AgeSources) {
    this.#membership = membership
    this.#sources = sources
  }

  cover(node: NodeId): boolean {
    return isLarge(this.#membership.counts) && !this.#sources.earlier.mayHide(node)
  }

  livedAt(node: NodeId): number {
    return this.#membership.ages.livedAt(node)
  }

  usualMs(node: NodeId): number {
    return this.#membership.ages.usualMs(node)
  }

  silentSince(member: Member): number {
    const { ticker, earlier } = this.#sources
    return Math.max(ticker.runTime(this.#membership.heardAt(member)), earlier.presumedUntil(member))
  }

  areManyOverdue(): boolean {
    const { exchange, earlier } = this.#sources
    return areMany(exchange.overdue) && !earlier.mayHide()
  }
}

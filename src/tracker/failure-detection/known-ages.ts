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
  readonly directory: { hasFactsOf(node: NodeId): boolean }
}

/** What `step` reads of the ages. */
export class KnownAges implements Ages {
  readonly #membership: Membership
  readonly #sources: AgeSources

  constructor(membership: Membership, sources: AgeSources) {
    this.#membership = membership
    this.#sources = sources
  }

  cover(node: NodeId): boolean {
    return isLarge(this.#membership.counts) && !this.#awaitsEntries(node)
  }

  livedAt(node: NodeId): number {
    return this.#membership.ages.livedAt(node)
  }

  usualMs(node: NodeId): number {
    return this.#membership.ages.usualMs(node)
  }

  silentSince(member: Member): number {
    if (this.#awaitsEntries(member.node)) return Infinity
    return this.#sources.ticker.runTime(this.#membership.heardAt(member))
  }

  areManyOverdue(): boolean {
    return areMany(this.#sources.exchange.overdue)
  }

  /** Until its `$node` entry arrives, the down period of a hidden node is unknown. So only its heartbeats count, and not its age. */
  #awaitsEntries(node: NodeId): boolean {
    return !this.#sources.directory.hasFactsOf(node) && this.#membership.get(node)?.status !== 'up'
  }
}

import { entrySizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import type { Membership } from '../../core/membership.ts'
import type { Change } from '../../core/owner-state.ts'
import { excessOf, fullestReplica, limitedBytes, capacityOfLibrary, type Peers } from '../../core/capacity.ts'
import { RollcallError } from '../../base/errors.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Report } from '../types.ts'
import { kindOf, mostOfKind } from './entry-kinds.ts'
import type { MemoryBudget } from './memory-budget.ts'
import { countEntry, noUsage, type Content } from './usage.ts'
import type { WriteRates } from './write-rates.ts'

const LIMITS = ['entries', 'writes', 'own_bytes', 'replica_bytes', 'nodes'] as const

export type Limit = (typeof LIMITS)[number]

export const WARNING_SHARE = 0.8
/** A limit is reported again only after its share was below this. */
const CALM_SHARE = 0.7

interface Known {
  readonly budget: MemoryBudget
  readonly holdings: { readonly peers: Peers }
  readonly membership: Membership
  readonly writeRates: WriteRates
}

/** Refuses the writes of this node that its peers would refuse, and reports the limits that it comes close to. */
export class OwnLimits {
  readonly #options: ResolvedTrackerOptions
  readonly #known: Known
  readonly #report: Report
  readonly #usage = noUsage()
  readonly #reported = new Map<Limit, 'near' | 'reached'>()
  /** The limits that refused a write since the last tick. */
  readonly #refusing = new Set<Limit>()

  constructor(options: ResolvedTrackerOptions, known: Known, report: Report) {
    this.#options = options
    this.#known = known
    this.#report = report
  }

  /** How much of each limit is in use. 1 is all of it. */
  get shares(): Record<Limit, number> {
    const { budget, holdings, membership, writeRates } = this.#known
    const { size, counts } = this.#usage
    const bytes = limitedBytes(size)
    return {
      entries: Math.max(counts.application, counts.service) / this.#options.maxEntriesPerNode,
      writes: writeRates.ownShare,
      own_bytes: bytes / Math.max(1, budget.share),
      replica_bytes: fullestReplica(bytes, holdings.peers, budget) / budget.all,
      nodes: membership.size / this.#options.maxNodes,
    }
  }

  /**
   * Whether presence may write a note: a visit or a reminder. Notes must leave room for levers and for the notes of other nodes, and must not
   * make peers see a flood.
   *
   * @param part - the part of the room for notes that the caller may fill
   */
  canAddNote(part: number): boolean {
    const { budget, writeRates } = this.#known
    const { size, counts } = this.#usage
    return (
      counts.library < (part * mostOfKind('library', this.#options.maxEntriesPerNode)) / 2 &&
      size.library < (part * capacityOfLibrary(budget).share) / 8 &&
      writeRates.ownShare < 0.5
    )
  }

  /**
   * Call it before a put. Removals need no check. Throws `ROLLCALL_LIMIT_EXCEEDED`.
   *
   * @param isUrgent - skips the limit on the rate. For a service or an entry of the library, it skips all limits
   */
  admit(entry: Content, previous?: Content, isUrgent = false): void {
    const { budget, holdings, membership, writeRates } = this.#known
    const kind = kindOf(entry.topic)
    if (isUrgent && kind !== 'application') return
    if (
      previous === undefined &&
      this.#usage.counts[kind] >= mostOfKind(kind, this.#options.maxEntriesPerNode)
    )
      this.#refuse('entries')
    // The limits of memory protect peers. Those that are down count, because they may return.
    if (membership.size > 0) {
      const more = entrySizeOf(entry) - (previous === undefined ? 0 : entrySizeOf(previous))
      const excess = more > 0 ? excessOf(this.#usage.size, kind, more, holdings.peers, budget) : undefined
      if (excess !== undefined) this.#refuse(excess)
    }
    if (!isUrgent && !writeRates.takeOwn(kind)) this.#refuse('writes')
  }

  wrote({ joins, leaves, updates }: Change<Json>): void {
    for (const entry of joins) countEntry(this.#usage, entry, 1)
    for (const entry of leaves) countEntry(this.#usage, entry, -1)
    for (const { entry, previous } of updates) {
      countEntry(this.#usage, entry, 1)
      countEntry(this.#usage, previous, -1)
    }
  }

  /** Reports each limit once when it is near, and once when it is reached. */
  tick(): void {
    const { shares } = this
    for (const limit of LIMITS) {
      const share = shares[limit]
      const reported = this.#reported.get(limit)
      if (this.#refusing.delete(limit) || share > 1) {
        if (reported !== 'reached') this.#tell(limit, 'reached', this.#exceeded(limit))
      } else if (share < CALM_SHARE) this.#reported.delete(limit)
      else if (share >= WARNING_SHARE && reported === undefined) {
        const message = `four fifths are in use: ${this.#describe(limit)}`
        this.#tell(limit, 'near', new RollcallError('ROLLCALL_LIMIT_NEAR', message))
      }
    }
  }

  #tell(limit: Limit, level: 'near' | 'reached', error: RollcallError): void {
    this.#reported.set(limit, level)
    this.#report('problem', { where: limit, error })
  }

  #refuse(limit: Limit): never {
    this.#refusing.add(limit)
    throw this.#exceeded(limit)
  }

  #exceeded(limit: Limit): RollcallError {
    return new RollcallError('ROLLCALL_LIMIT_EXCEEDED', `no room is left: ${this.#describe(limit)}`)
  }

  #describe(limit: Limit): string {
    const { maxEntriesPerNode, maxWritesPerSecond, maxNodes } = this.#options
    const { budget } = this.#known
    switch (limit) {
      case 'entries':
        return `this node may have ${maxEntriesPerNode} entries, the limit of maxEntriesPerNode`
      case 'writes':
        return `this node may make ${maxWritesPerSecond} writes a second, the limit of maxWritesPerSecond`
      case 'own_bytes':
        return `the entries of this node may take ${budget.share} bytes in a cluster, its share of ${budget.origin}`
      case 'replica_bytes':
        return `the entries of all nodes may take ${budget.all} bytes on each peer, the limit of ${budget.origin}`
      case 'nodes':
        return `this node may know ${maxNodes} nodes, the limit of maxNodes`
    }
  }
}

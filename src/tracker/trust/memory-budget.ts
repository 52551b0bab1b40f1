import type { EntryKind } from './entry-kinds.ts'
import type { LeftOut } from './left-out.ts'
import type { Size } from './usage.ts'

/** What this node holds of another owner. */
type Copy = Size & { readonly leftOut?: LeftOut | undefined }

/** How far entries may fill a limit, in multiples of it. An owner stops before its peers would refuse it. */
interface Marks {
  /** An owner writes entries of each kind up to here. So each kind leaves room for the next. */
  readonly written: Readonly<Record<EntryKind, number>>
  /** Its peers accept so much. */
  readonly accepted: Readonly<Size>
}

const OF_OWNER: Marks = {
  written: { application: 1, service: 1.125, library: 1.2 },
  accepted: { applicationBytes: 1, bytes: 1.25 },
}
/** Owners hear of each other's writes late, so together they overshoot. Peers allow a quarter, and leave out the rest. */
const OF_CLUSTER: Marks = {
  written: { application: 1, service: 1.325, library: 1.375 },
  accepted: { applicationBytes: 1.25, bytes: 1.4 },
}
/** A snapshot is in memory together with the entries that it replaces. It may be the one that removes some. */
const WITH_ARRIVING = 1.75
/** Entries that were left out are fetched if they fit below this mark. So their snapshot is seldom in vain. */
const REFETCH = 1.2

/** The limit of the heap includes its young generation, in which no entry stays. It is largest on Node 24. */
const YOUNG_BYTES = 192 * 1024 * 1024

/** Limits the estimated memory of entries: what this node accepts from others, and what it may write itself. */
export class MemoryBudget {
  /** For the entries of all owners, bytes. */
  readonly limit: number
  /** For those of one owner, bytes. */
  readonly ownerLimit: number
  /** Where the limit comes from, for messages. */
  readonly origin: string
  /** The entries of other owners, visible or hidden. */
  readonly #held: Size = { bytes: 0, applicationBytes: 0 }
  /** The share of an owner with the same option, and a large heap. */
  readonly #agreedShare: number
  #arriving = 0
  #leftOut = 0

  /**
   * @param heapBytes - lowers the limit to about a quarter of this heap, because entries can take twice their estimate. One
   * owner may then take up to half, since its own heap may be larger
   */
  constructor(maxBytes: number, heapBytes = Infinity) {
    this.limit = Math.min(maxBytes, Math.floor(Math.max(heapBytes - YOUNG_BYTES, heapBytes / 2) / 4))
    this.#agreedShare = maxBytes / 4
    this.ownerLimit = Math.floor(Math.min(this.#agreedShare, this.limit / 2))
    this.origin =
      this.limit < maxBytes
        ? 'maxReplicaBytes, whose default follows --max-old-space-size'
        : 'maxReplicaBytes'
  }

  /** Why the entries of an owner are refused or left out. */
  get tooLarge(): string {
    return `its entries do not fit into ${this.ownerLimit} bytes for one node and ${this.limit} for all, the limits of ${this.origin}`
  }

  /** Bytes of the entries of other owners, with those that are left out here. */
  get demand(): number {
    return this.#held.bytes + this.#leftOut
  }

  /** Bytes of the held entries of other owners, and of the frames that are arriving. */
  get used(): number {
    return this.#held.bytes + this.#arriving
  }

  /** Adds bytes of an arriving frame, or removes them if negative. */
  add(bytes: number): void {
    this.#arriving += bytes
  }

  /** Whether an arriving frame that has `ofFrame` bytes may take `more`. */
  allows(ofFrame: number, more: number): boolean {
    return (
      ofFrame + more <= this.ownerLimit * OF_OWNER.accepted.bytes &&
      this.used + more <= this.limit * WITH_ARRIVING
    )
  }

  /** Whether the entries of another owner may change so. They may always shrink. */
  accepts(before: Size, after: Size): boolean {
    const total = this.#held.bytes - before.bytes + after.bytes
    const fits = (part: keyof Size): boolean =>
      after[part] <= before[part] ||
      (after[part] <= this.ownerLimit * OF_OWNER.accepted[part] &&
        total <= this.limit * OF_CLUSTER.accepted[part])
    return fits('applicationBytes') && fits('bytes')
  }

  /** Whether an owner has more than it would write in a cluster, if it had the same option as this node. */
  isAboveShare({ applicationBytes }: Size): boolean {
    return applicationBytes > this.#agreedShare
  }

  /** Whether the entries that are left out of an owner would fit now. */
  hasRoomForAll({ applicationBytes, leftOut }: Copy): boolean {
    const more = leftOut?.bytes ?? 0
    return applicationBytes + more <= this.ownerLimit && this.#held.bytes + more <= this.limit * REFETCH
  }

  /** The entries of another owner have changed. */
  replace(before: Copy, after: Copy): void {
    this.#held.bytes += after.bytes - before.bytes
    this.#held.applicationBytes += after.applicationBytes - before.applicationBytes
    this.#leftOut += this.#claimOf(after) - this.#claimOf(before)
  }

  /** Entries that are left out get free room before new ones, up to the share of their owner. */
  #claimOf({ applicationBytes, leftOut }: Copy): number {
    return leftOut === undefined ? 0 : Math.floor(Math.min(leftOut.bytes, this.ownerLimit - applicationBytes))
  }

  /** The limit that this node would exceed with `more` bytes of a kind. Undefined if they fit. */
  excessOf(own: Size, kind: EntryKind, more: number): 'own_bytes' | 'replica_bytes' | undefined {
    if (more > roomFor(kind, own, this.ownerLimit, OF_OWNER)) return 'own_bytes'
    const all = {
      bytes: own.bytes + (kind === 'application' ? this.demand : this.#held.bytes),
      applicationBytes: own.applicationBytes + this.#held.applicationBytes,
    }
    return more > roomFor(kind, all, this.limit, OF_CLUSTER) ? 'replica_bytes' : undefined
  }
}

/** Entries of the application that no peer accepts take no room from the other kinds. */
function roomFor(kind: EntryKind, size: Size, limit: number, { written, accepted }: Marks): number {
  const unaccepted = Math.max(0, size.applicationBytes - limit * accepted.applicationBytes)
  return limit * written[kind] - (size.bytes - unaccepted)
}

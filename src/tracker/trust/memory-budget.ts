import { limitedBytes, noSize, type Capacity } from '../../core/capacity.ts'
import { TRACKER_DEFAULTS } from '../options.ts'

/** An arriving snapshot is in memory together with the entries that it replaces. So both together may take this multiple of the limit. */
const WITH_ARRIVING = 1.75
/**
 * The least room for `Arriving.rest` of one frame. It holds the stubs of 250,000 entries. So the services of an owner with that many
 * entries still arrive, however low `maxReplicaBytes` is.
 */
const LEAST_REST_BYTES = 32 * 1024 * 1024
/** With a small heap, that room is at most this part of the limit that the heap allows. One owner's services may take no more either. */
const REST_OF_HEAP = 0.625
/** The limit of the heap includes its young generation, in which no entry stays. This is its default on Node 26. */
const YOUNG_BYTES = 96 * 1024 * 1024

/** Memory of frames that are arriving, bytes: whole entries of the application, and all the rest. */
export interface Arriving {
  application: number
  rest: number
}

/** The room of this node, and how much of it other owners take. */
export class MemoryBudget implements Capacity {
  readonly all: number
  readonly share: number
  /** By how much the limit is below the default one. Services of owners that are down use this memory first, and leave the limit to others. */
  readonly spare: number
  /** Where the limit comes from, for messages. */
  readonly origin: string
  /** The memory of the other owners' entries in the replica, whether readers see them or not. */
  readonly held = noSize()
  /** The part of `held.service` that lies in the spare memory. */
  spared = 0
  readonly arriving: Arriving = { application: 0, rest: 0 }
  readonly #restOfOne: number

  /**
   * @param heapBytes - lowers the limit to about a quarter of this heap, because entries can take twice their estimate. One
   * owner may then take up to half, since its own heap may be larger
   */
  constructor(maxBytes: number, heapBytes = Infinity) {
    const ofHeap = Math.floor(Math.max(heapBytes - YOUNG_BYTES, heapBytes / 2) / 4)
    this.all = Math.min(maxBytes, ofHeap)
    this.spare = Math.max(0, Math.min(TRACKER_DEFAULTS.maxReplicaBytes, ofHeap) - this.all)
    this.share = Math.floor(Math.min(maxBytes / 4, this.all / 2))
    this.#restOfOne = Math.min(Math.max(LEAST_REST_BYTES, 2 * this.share), REST_OF_HEAP * ofHeap)
    this.origin =
      this.all < maxBytes ? 'maxReplicaBytes, whose default follows --max-old-space-size' : 'maxReplicaBytes'
  }

  /** Why the entries of an owner are refused or left out. */
  get tooLarge(): string {
    return `its entries do not fit into ${this.share} bytes for one node and ${this.all} for all, the limits of ${this.origin}`
  }

  get used(): number {
    return limitedBytes(this.held) + this.held.library + this.arriving.application + this.arriving.rest
  }

  /** Adds bytes to an arriving frame, if they fit. A frame that is within the share always fits while it is the only one. */
  reserve(frame: Arriving, part: keyof Arriving, bytes: number): boolean {
    const ofOne = part === 'rest' ? this.#restOfOne : this.share
    const ofAll = Math.max(ofOne, WITH_ARRIVING * this.all + this.spared - this.used + this.arriving[part])
    if (bytes > 0 && (frame[part] + bytes > ofOne || this.arriving[part] + bytes > ofAll)) return false
    frame[part] += bytes
    this.arriving[part] += bytes
    return true
  }

  release(frame: Arriving, part: keyof Arriving): void {
    this.arriving[part] -= frame[part]
    frame[part] = 0
  }
}

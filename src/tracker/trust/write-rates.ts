import type { NodeId } from '../../core/frame.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { EntryKind } from './entry-kinds.ts'

/** Writes that a node may make at once after a quiet time, in seconds of `maxWritesPerSecond`. */
const BURST_SECONDS = 10
/** Other owners may write this many times as fast, because a delayed beat looks like a burst. */
const TOLERANCE = 2

interface Rate {
  readonly bucket: TokenBucket
  incarnation: number
  version: number
}

interface OwnRate {
  readonly bucket: TokenBucket
  /** The writes up to the time `at`. Each counts less as it gets older. */
  recent: number
  at: number
}

const recentWrites = ({ recent, at }: OwnRate, now: number): number =>
  recent * Math.exp((at - now) / (BURST_SECONDS * 1_000))

/** How fast this node and the others write. An owner above the limit is held at its last good state. */
export class WriteRates {
  readonly #options: Pick<ResolvedTrackerOptions, 'clock' | 'maxWritesPerSecond'>
  readonly #own: Readonly<Record<EntryKind, OwnRate>>
  readonly #rates = new Map<NodeId, Rate>()

  constructor(options: Pick<ResolvedTrackerOptions, 'clock' | 'maxWritesPerSecond'>) {
    this.#options = options
    const rate = (): OwnRate => ({
      bucket: new TokenBucket(options.maxWritesPerSecond, BURST_SECONDS),
      recent: 0,
      at: -Infinity,
    })
    this.#own = { application: rate(), service: rate(), library: rate() }
  }

  /** Whether this node may write an entry of this kind now. */
  takeOwn(kind: EntryKind = 'application'): boolean {
    const rate = this.#own[kind]
    const now = this.#options.clock.now()
    if (!rate.bucket.take(1, now)) return false
    rate.recent = recentWrites(rate, now) + 1
    rate.at = now
    return true
  }

  /** The moving average of the busiest kind of own writes, as a share of the limit. A burst does not take it above 1. */
  get ownShare(): number {
    const { clock, maxWritesPerSecond } = this.#options
    const most = Math.max(...Object.values(this.#own).map((rate) => recentWrites(rate, clock.now())))
    return Math.min(1, most / (BURST_SECONDS * maxWritesPerSecond))
  }

  /**
   * Whether the owner may bring its entries to this version now. A new incarnation counts as the writes of a whole
   * second. Otherwise an owner could evade the limit by starting a new incarnation for each write.
   */
  take(owner: NodeId, incarnation: number, version: number): boolean {
    const { clock, maxWritesPerSecond } = this.#options
    const rate = this.#rates.get(owner) ?? {
      bucket: new TokenBucket(TOLERANCE * maxWritesPerSecond, BURST_SECONDS),
      incarnation: 0,
      version: 0,
    }
    const writes = incarnation === rate.incarnation ? version - rate.version : maxWritesPerSecond
    if (writes > 0 && !rate.bucket.take(writes, clock.now())) return false
    this.#rates.set(owner, rate)
    if (incarnation !== rate.incarnation || writes > 0) Object.assign(rate, { incarnation, version })
    return true
  }

  forget(owner: NodeId): void {
    this.#rates.delete(owner)
  }
}

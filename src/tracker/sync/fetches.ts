import { backoff } from '../../base/backoff.ts'
import { BoundedMap } from '../../base/bounded-map.ts'
import { NO_LOAD, type Load } from '../../base/time/load.ts'
import type { Head, NodeId } from '../../core/frame.ts'
import { NO_HEAD } from '../../core/owner-state.ts'
import type { OfferedHead, Want } from '../../wire/sync-message.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { TimedChannel } from './timed-channel.ts'

/**
 * If the writes of an owner are missing for longer, a second peer may try, although the first one makes progress. That one
 * may have the slower link, or may withhold them. The time doubles with each try, ms.
 */
const OVERDUE_AFTER_MS = 10_000
/** Two syncs that fetch the same owner are compared whenever the earlier one has received so many bytes. */
const LAP_BYTES = 16 * 1024
/** The later one goes on only if it is so many times as fast. Otherwise both probably share one slow link. */
const MIN_SPEED_UP = 3

/** One sync, as a source of frames. */
export class Fetch {
  readonly peer: NodeId
  readonly channel: TimedChannel
  hasEnded = false
  /** Whether it was aborted because another sync brings its frames. */
  isNeedless = false
  /** Whether the peer sent data that was of no use. Then its bytes are no sign that a frame comes. */
  isWasteful = false
  /** What the peer says of itself. */
  ownHead: OfferedHead | undefined
  /** The owners that it waits for, with the heads that its peer offered. */
  readonly owners = new Map<NodeId, Head>()
  /** Later syncs for the same owners, with the bytes of both at the last comparison. */
  readonly #duplicates = new Map<Fetch, { readonly own: number; readonly theirs: number }>()
  /** A peer that offered later writes of one of the owners meanwhile. */
  successor: NodeId | undefined

  /** @param received - called whenever bytes have arrived */
  constructor(peer: NodeId, channel: TimedChannel, received?: () => void) {
    this.peer = peer
    this.channel = channel
    channel.onReceived = () => {
      received?.()
      this.#judgeDuplicates()
    }
  }

  addDuplicate(duplicate: Fetch): void {
    this.#duplicates.set(duplicate, {
      own: this.channel.receivedBytes,
      theirs: duplicate.channel.receivedBytes,
    })
  }

  /** Aborts the duplicates that are behind, and not clearly faster. */
  #judgeDuplicates(): void {
    const own = this.channel.receivedBytes
    for (const [duplicate, before] of this.#duplicates) {
      if (this.isWasteful || own - before.own < LAP_BYTES) continue
      const theirs = duplicate.channel.receivedBytes
      if (![...duplicate.owners.keys()].some((owner) => this.owners.has(owner)))
        this.#duplicates.delete(duplicate)
      else if (theirs >= own || theirs - before.theirs >= MIN_SPEED_UP * (own - before.own))
        this.addDuplicate(duplicate)
      else {
        duplicate.isNeedless = true
        duplicate.channel.abort(new Error('another peer sends the same entries'))
      }
    }
  }
}

/** The syncs that fetch one owner. */
interface Assignment {
  readonly fetches: Set<Fetch>
  tries: number
  triedAt: number
}

/** Which sync fetches which owner, so that the same entries do not cross a link twice. */
export class Fetches {
  readonly #options: ResolvedTrackerOptions
  readonly #missingSince: (owner: NodeId) => number | undefined
  readonly #load: Load
  readonly #assignments = new Map<NodeId, Assignment>()
  /** When a sync with each peer last ended without a frame that the peer had offered. */
  readonly #failedAt: BoundedMap<NodeId, number>

  constructor(
    options: ResolvedTrackerOptions,
    missingSince: (owner: NodeId) => number | undefined,
    load: Load = NO_LOAD,
  ) {
    this.#load = load
    this.#options = options
    this.#missingSince = missingSince
    this.#failedAt = new BoundedMap(options.maxNodes)
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  get isEmpty(): boolean {
    return this.#assignments.size === 0
  }

  isArriving(owner: NodeId): boolean {
    return [...(this.#assignments.get(owner)?.fetches ?? [])].some((fetch) => this.#isCredible(fetch, owner))
  }

  /** Whether a sync for the owner has received more than a few packets. One that stops, or is very slow, is aborted. */
  isDownloading(owner: NodeId): boolean {
    const fetches = this.#assignments.get(owner)?.fetches ?? []
    return [...fetches].some(({ channel, isWasteful }) => !isWasteful && channel.receivedBytes >= LAP_BYTES)
  }

  /** A sync has stalled after this time without a byte: when a probe counts as late, unless its link is known to be slower. */
  stalledAfterMs({ channel }: Fetch): number {
    return Math.max((this.#options.probeTimeoutMs * this.#load.stretch) / 2, 2 * channel.longestPauseMs)
  }

  /**
   * Assigns owners to a sync.
   *
   * @param heads - heads that the peer offers
   * @returns the wants without the owners that another sync brings
   */
  assign(fetch: Fetch, wants: readonly Want[], heads: readonly OfferedHead[]): Want[] {
    // A sync that has failed may still compare the rest of its heads.
    if (fetch.hasEnded) return []
    const offers = new Map(heads.map(({ owner, head }) => [owner, head]))
    return wants.filter(({ owner }) => this.#assign(fetch, owner, offers.get(owner) ?? NO_HEAD))
  }

  #assign(fetch: Fetch, owner: NodeId, head: Head): boolean {
    const assignment = this.#assignments.get(owner) ?? { fetches: new Set(), tries: 0, triedAt: this.#now }
    const others = [...assignment.fetches].filter(
      (other) => other.owners.get(owner)?.incarnation === head.incarnation && this.#isCredible(other, owner),
    )
    const moving = others.find(
      (other) => this.#now - other.channel.lastProgressAt < this.stalledAfterMs(other),
    )
    if (moving !== undefined) {
      if (
        moving.peer === fetch.peer ||
        this.#now - assignment.triedAt <= backoff(OVERDUE_AFTER_MS, Infinity, assignment.tries)
      ) {
        if (head.version > (moving.owners.get(owner)?.version ?? 0)) moving.successor = fetch.peer
        return false
      }
      assignment.tries++
    }
    for (const other of others) other.addDuplicate(fetch)
    assignment.triedAt = this.#now
    assignment.fetches.add(fetch)
    fetch.owners.set(owner, head)
    this.#assignments.set(owner, assignment)
    return true
  }

  /** A peer must not keep an overdue owner for itself by useless data, or by one new sync after the other. */
  #isCredible({ peer, isWasteful }: Fetch, owner: NodeId): boolean {
    const since = this.#missingSince(owner)
    if (since === undefined || this.#now - since <= OVERDUE_AFTER_MS) return true
    return !isWasteful && (this.#failedAt.get(peer) ?? -Infinity) < since
  }

  /** The frame of the owner has arrived. */
  delete(owner: NodeId): void {
    for (const fetch of this.#assignments.get(owner)?.fetches ?? []) fetch.owners.delete(owner)
    this.#assignments.delete(owner)
  }

  /** The sync has ended. Idempotent. */
  release(fetch: Fetch): void {
    if (fetch.owners.size > 0 && !fetch.isNeedless) this.#failedAt.set(fetch.peer, this.#now)
    for (const owner of fetch.owners.keys()) {
      const fetches = this.#assignments.get(owner)?.fetches
      fetches?.delete(fetch)
      if (fetches?.size === 0) this.#assignments.delete(owner)
    }
    fetch.owners.clear()
    fetch.hasEnded = true
  }
}

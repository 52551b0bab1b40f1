import { backoff } from '../../base/backoff.ts'
import { BoundedMap } from '../../base/bounded-map.ts'
import { NO_LOAD, type Load } from '../../base/time/load.ts'
import type { Head, NodeId } from '../../core/frame.ts'
import { NO_HEAD } from '../../core/owner-state.ts'
import type { OfferedHead, Want } from '../../wire/sync-message.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { TimedChannel } from './timed-channel.ts'

/**
 * If a sync has not brought the frame of an owner after this time, a second peer is asked too, even if the first one still sends bytes.
 * The first one may have a slower link, or may withhold the frame. The time doubles with each try, ms.
 */
const OVERDUE_AFTER_MS = 10_000
/** If two syncs fetch the same owner, their speeds are compared each time the earlier one has received this many more bytes. */
const LAP_BYTES = 16 * 1024
/**
 * A later sync that is behind the earlier one goes on only if it is this many times as fast. Otherwise both probably share one slow link,
 * and only slow each other down.
 */
const MIN_SPEED_UP = 3

/** One sync, as a source of frames. */
export class Fetch {
  readonly peer: NodeId
  readonly channel: TimedChannel
  hasEnded = false
  /** Whether it was aborted because another sync brings its frames. */
  isNeedless = false
  /**
   * Whether the peer sent data that this node had to drop, such as an unknown message or entries above a limit. Further bytes then do not
   * show that a usable frame is coming.
   */
  isWasteful = false
  /** The head that the peer offered for itself, with its flags such as `isBehind`. */
  ownHead: OfferedHead | undefined
  /** The owners whose frames this sync still waits for, with the heads that its peer offered. */
  readonly owners = new Map<NodeId, Head>()
  /** The duplicates: later syncs that fetch one of the same owners. Each has the received bytes of both syncs at the last comparison. */
  readonly #duplicates = new Map<Fetch, { readonly own: number; readonly theirs: number }>()
  /** A peer that offered later writes of an owner while this sync was fetching that owner. It is asked when this sync has ended. */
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

  /** Aborts each duplicate that has received fewer bytes than this sync, unless it is at least `MIN_SPEED_UP` times as fast. */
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

  /**
   * The time without a byte after which a sync counts as stalled: half a probe time-out, as for a late probe. On a slow link it is
   * longer: twice the longest pause that this sync has had.
   */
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
    // A sync compares heads over several turns of the event loop, and may fail in between. Nothing would release owners assigned after
    // that.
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

  /**
   * Whether this sync may keep other peers from being asked for the owner. Once the writes are overdue, it may not if its peer has sent
   * useless data, or has already failed to deliver. Otherwise that peer could block the owner for ever, with one new sync after another.
   */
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

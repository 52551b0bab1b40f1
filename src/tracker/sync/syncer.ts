import pLimit, { type LimitFunction } from 'p-limit'
import { isError } from '../../base/realms.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Synced } from '../../core/knowledge/state.ts'
import type { Membership } from '../../core/membership.ts'
import { mayConnectToAll } from '../../core/scale.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import type { OfferedHead } from '../../wire/sync-message.ts'
import type { KnownNodes } from '../membership/known-nodes.ts'
import { periodicSyncMs, wireLimits, type ResolvedTrackerOptions } from '../options.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { MeasuredLoad } from '../../base/time/load.ts'
import type { Channel } from '../ports.ts'
import { sleep } from '../../base/time/waits.ts'
import type { Report } from '../types.ts'
import type { Excerpts } from './excerpts.ts'
import { Fetch, Fetches } from './fetches.ts'
import { Gaps } from './gaps.ts'
import type { Reconciler } from './reconciler.ts'
import { StalledOwners } from './stalled-owners.ts'
import { SyncCounts, type SyncCause } from './sync-counts.ts'
import { SyncLoop } from './sync-loop.ts'
import { SyncSession, type SyncSource } from './sync-session.ts'
import { TimedChannel } from './timed-channel.ts'

/**
 * When two nodes connect, the node with the lower id starts a sync. The other one starts it if there was none after
 * this time, ms.
 */
const CONNECT_TIMEOUT_MS = 1_000
/** Longest delay before the first sync for a gap, ms. It is random, because many nodes see the same gap at once. */
const MAX_GAP_DELAY_MS = 50
/** Syncs of peers that may wait for others to end. Further ones are aborted, and the peers try again later. */
const MAX_WAITING = 256
/**
 * Most syncs that are accepted from one peer at a time. A peer runs only one, but if it has lost the connection, its earlier sync may
 * still seem to run here.
 */
const MAX_PER_PEER = 2

/** Errors of a peer that broke the protocol. They are reported as `rejected`, and all others as `problem`. */
const PEER_FAULTS: readonly RollcallErrorCode[] = ['ROLLCALL_FRAME_INVALID', 'ROLLCALL_FRAME_LIMIT']

export interface SyncerParts {
  readonly known: KnownNodes
  readonly reconciler: Reconciler
  readonly excerpts: Excerpts
  readonly load: MeasuredLoad
  /** The peer sent something, so its connection works. */
  readonly heard: (peer: NodeId) => void
  /** A sync has succeeded. */
  readonly synced: (event: Synced) => void
  /** A sync has compared all heads, or has ended in any way. */
  readonly changed: () => void
  /** The first sync has told who is in the cluster. */
  readonly joined: () => void
  /** Whether both nodes have agreed to close their connection. */
  readonly isReleased: (peer: NodeId) => boolean
  readonly report: Report
}

/** Runs the syncs that `SyncLoop` starts, and those that peers start. At most `maxConcurrentSyncs` of the peers' syncs run at a time. */
export class Syncer {
  readonly counts = new SyncCounts()
  readonly stalled: StalledOwners
  /**
   * Whether a peer has offered its heads just after its process was paused. It heard nobody during the pause, so a high `silentMs` in
   * those heads does not show that an owner is dead.
   */
  hasMetPausedPeer = false
  readonly #options: ResolvedTrackerOptions
  readonly #reconciler: Reconciler
  readonly #membership: Membership
  readonly #known: KnownNodes
  readonly #report: Report
  readonly #excerpts: Excerpts
  readonly #gaps: Gaps
  readonly #fetches: Fetches
  readonly #loop: SyncLoop
  readonly #load: MeasuredLoad
  readonly #joined: () => void
  readonly #isReleased: SyncerParts['isReleased']
  readonly #heard: SyncerParts['heard']
  readonly #synced: SyncerParts['synced']
  readonly #changed: () => void
  readonly #abort = new AbortController()
  readonly #incoming: LimitFunction
  /** Number of syncs accepted from each peer, waiting ones included. */
  readonly #accepted = new Map<NodeId, number>()
  readonly #connectTimers = new Map<NodeId, Timer>()
  #lastTurn = Promise.resolve()

  constructor(
    options: ResolvedTrackerOptions,
    { known, reconciler, excerpts, load, heard, synced, changed, joined, isReleased, report }: SyncerParts,
  ) {
    this.#options = options
    this.#reconciler = reconciler
    this.#known = known
    this.#membership = known.membership
    this.#report = report
    this.#excerpts = excerpts
    this.#load = load
    this.#heard = heard
    this.#synced = synced
    this.#changed = changed
    this.#joined = joined
    this.#isReleased = isReleased
    this.#incoming = pLimit(options.maxConcurrentSyncs)
    this.#gaps = new Gaps(options, {
      isBehind: (owner) => known.isBehind(owner) || known.holdings.wanted.has(owner),
      isReturning: (owner) =>
        !mayConnectToAll(known.membership.counts) && known.membership.get(owner)?.life.is === 'returning',
      pausedUntil: (owner) => (this.#isGone(owner) ? Infinity : known.refusals.pausedUntil(owner)),
      needsOwner: (owner) => known.holdings.isPartial(owner) && known.isBehind(owner),
      connect: (owner) => reconciler.connect(owner),
      askByGossip: (owner) => {
        if (!this.#fetches.isArriving(owner)) excerpts.ask(owner)
      },
      syncWith: (owner) => this.syncWith(owner),
    })
    this.#fetches = new Fetches(options, (owner) => this.#gaps.since(owner), load)
    this.stalled = new StalledOwners(options, known, (owner) => this.#fetches.isDownloading(owner))
    this.#loop = new SyncLoop(options, {
      load,
      gaps: this.#gaps,
      periodMs: () => periodicSyncMs(options, known.membership.upCount),
      sync: (peer, cause) => this.#sync(peer, cause),
    })
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** No peer offers an owner that is down. So a sync for it is in vain, until it is heard again. */
  #isGone(owner: NodeId): boolean {
    const member = this.#membership.get(owner)
    if (member?.life.is !== 'down' && member?.life.is !== 'dead') return false
    return this.#now - member.lastBeat.heardAt > this.#options.downPeriodMs
  }

  /** Syncs with a new neighbour, so that a new node has all entries at once, and not only after a heartbeat. */
  connected(peer: NodeId): void {
    if (this.#options.transport.id < peer) this.#loop.add(peer, 'connect')
    else {
      const timer = this.#options.clock.setTimer(() => {
        this.#connectTimers.delete(peer)
        this.#loop.add(peer, 'connect')
      }, CONNECT_TIMEOUT_MS * this.#load.stretch)
      this.#connectTimers.set(peer, timer)
    }
  }

  disconnected(peer: NodeId): void {
    this.#loop.delete(peer)
    this.#cancelConnectTimer(peer)
  }

  /** Writes of `owner` are missing here, and `via` has them. */
  behind(owner: NodeId, via: NodeId): void {
    this.#gaps.add(owner, via)
    this.#loop.wake(this.#options.random.next() * MAX_GAP_DELAY_MS)
  }

  /** Writes may be missing here. Without a peer, a random neighbour is asked for them. */
  catchUp(peer?: NodeId): void {
    this.#loop.hurry('gap', peer)
  }

  /** The peer may miss writes of this node. */
  syncWith(peer: NodeId): void {
    this.#loop.add(peer, 'gap')
  }

  /** Whether a running sync is still to bring frames. */
  get isFetching(): boolean {
    return !this.#fetches.isEmpty
  }

  /** Since when writes of the owner are missing here. Undefined if none are. */
  behindSince(owner: NodeId): number | undefined {
    return this.#gaps.since(owner)
  }

  tick(): void {
    for (const owner of this.#known.holdings.wanted.keys()) this.#gaps.refer(owner, owner)
    this.#loop.look()
    this.stalled.tick()
  }

  /** Runs a sync that a peer started. */
  async accept(peer: NodeId, channel: Channel): Promise<void> {
    const ofPeer = this.#accepted.get(peer) ?? 0
    if (this.#incoming.pendingCount >= MAX_WAITING || ofPeer >= MAX_PER_PEER) {
      channel.abort(new RollcallError('ROLLCALL_SYNC_FAILED', 'too many syncs are waiting'))
      return
    }
    this.#accepted.set(peer, ofPeer + 1)
    // Both sides of a sync do the same, so this node need not start one for the connection.
    this.#cancelConnectTimer(peer)
    this.#loop.delete(peer, 'connect')
    await this.#incoming(() => {
      this.counts.byCause.incoming.begun++
      return this.#run(peer, channel, 'incoming')
    })
    const left = (this.#accepted.get(peer) ?? 1) - 1
    if (left > 0) this.#accepted.set(peer, left)
    else this.#accepted.delete(peer)
  }

  close(): void {
    this.#abort.abort(closing())
    for (const timer of this.#connectTimers.values()) timer.cancel()
    this.#loop.close()
  }

  async #sync(peer: NodeId, cause: SyncCause): Promise<void> {
    const startedAt = this.#now
    this.#cancelConnectTimer(peer)
    this.counts.byCause[cause].begun++
    try {
      const channel = await this.#open(peer)
      this.#load.observe(this.#now - startedAt, peer)
      await this.#run(peer, channel, cause)
    } catch (error) {
      this.#failed(peer, cause, error)
      this.#loop.ended(startedAt, true)
    }
  }

  /**
   * Opens a channel within `syncTimeoutMs`. Without this limit it would wait for ever if the connection is silently
   * broken.
   */
  async #open(peer: NodeId): Promise<Channel> {
    const { clock, transport } = this.#options
    const syncTimeoutMs = Math.round(this.#options.syncTimeoutMs * this.#load.stretch)
    const { signal } = this.#abort
    const opening = new AbortController()
    const abort = (): void => opening.abort(signal.reason)
    const timer = clock.setTimer(() => {
      opening.abort(new RollcallError('ROLLCALL_SYNC_FAILED', `no channel within ${syncTimeoutMs} ms`))
    }, syncTimeoutMs)
    signal.addEventListener('abort', abort)
    if (signal.aborted) abort()
    try {
      return await transport.open(peer, 'sync', opening.signal)
    } finally {
      timer.cancel()
      signal.removeEventListener('abort', abort)
    }
  }

  /** Runs one sync until it ends, fails or stops making progress. Never rejects. */
  async #run(peer: NodeId, channel: Channel, cause: SyncCause): Promise<void> {
    const { signal } = this.#abort
    if (signal.aborted) {
      channel.abort(closing())
      return
    }
    this.#cancelConnectTimer(peer)
    const { clock, syncTimeoutMs, maxNodes } = this.#options
    const timed = new TimedChannel(channel, clock, syncTimeoutMs, signal, this.counts.traffic)
    timed.load = this.#load
    const fetch = new Fetch(peer, timed, () => this.#heard(peer))
    const source = this.#source(fetch, cause)
    // A peer may know `maxNodes` others, and offers itself as well.
    const session = new SyncSession(timed, source, wireLimits(this.#options), maxNodes + 1)
    const startedAt = this.#now
    try {
      await session.run()
      this.#fetches.release(fetch)
      this.#synced({ is: 'synced', peer, startedAt, says: fetch.ownHead ?? {} })
      this.#loop.ended(startedAt, false)
    } catch (error) {
      if (!fetch.isNeedless) this.#failed(peer, cause, error)
      // If the peer started the failed sync, the peer retries it. This node then retries too only if it was still waiting for frames.
      if (!fetch.isNeedless && (cause !== 'incoming' || fetch.owners.size > 0))
        this.#loop.ended(startedAt, true)
    }
    timed.stop()
    this.#fetches.release(fetch)
    this.#changed()
    if (fetch.successor !== undefined) this.#loop.hurry('gap', fetch.successor)
  }

  /** Connects a sync to the reconciler. */
  #source(fetch: Fetch, cause: SyncCause): SyncSource {
    const { peer } = fetch
    const reconciler = this.#reconciler
    const startedAt = this.#now
    let hasOverflowed = false
    let uncompared = 0
    let offered: readonly OfferedHead[] = []
    return {
      checkPending: () => reconciler.checkPending(),
      heads: () => reconciler.heads(),
      headsArrived: (heads) => {
        uncompared = heads.length
        offered = heads
        fetch.ownHead = heads.find(({ owner }) => owner === peer)
        this.hasMetPausedPeer ||= fetch.ownHead?.isBehind === true
        this.#load.observe(this.#now - startedAt, peer)
      },
      compareHeads: (heads) => {
        // Only unknown nodes other than the peer count as news. A new peer alone is no sign that this node misses further nodes.
        const known = this.#membership.size + (this.#membership.get(peer) === undefined ? 1 : 0)
        const { wants, later } = reconciler.compareHeads(peer, heads)
        if (this.#membership.size > known) this.#loop.heardNews()
        for (const { owner, referral } of heads) if (referral !== undefined) this.#gaps.refer(owner, peer)
        const assigned = this.#fetches.assign(fetch, wants, heads)
        if (assigned.length > 0) this.#hedge(fetch, this.#fetches.stalledAfterMs(fetch))
        uncompared -= heads.length
        if (uncompared === 0) {
          reconciler.headsArrived(peer, offered)
          this.#changed()
        }
        if (uncompared === 0 && !this.#load.knowsCluster) {
          this.#load.knowsCluster = true
          this.#joined()
        }
        return { wants: assigned, later }
      },
      receiveLater: (later) => reconciler.receiveLater(later),
      frameFor: (want) => reconciler.frameFor(want),
      budget: this.#known.budget,
      receiveFrame: (frame) => {
        this.#fetches.delete(frame.owner)
        this.counts.byCause[cause].frames++
        reconciler.receiveFrame(peer, frame)
      },
      bringUp: (owned) => reconciler.bringUp(peer, owned),
      overflow: () => {
        hasOverflowed = true
        fetch.isWasteful = true
      },
      refuse: (owner, bytes, why) => {
        fetch.isWasteful = true
        reconciler.refuse(peer, owner, bytes, why)
        // The frame did not fit even with stubs. An excerpt needs none, so it may fit. But it would remove the owner's visible entries of
        // the application, and the dropped frame was never verified. So it is requested only if the owner itself sent the frame, or if
        // the owner's entries are hidden anyway.
        if (hasOverflowed && (peer === owner || !this.#known.replica.isVisible(owner)))
          this.#excerpts.ask(owner)
      },
      unknownMessage: ({ code, message }) => {
        fetch.isWasteful = true
        this.#report('rejected', { from: peer, code, message })
      },
      nextTurn: () => this.#nextTurn(),
    }
  }

  /**
   * Each turn of the event loop serves one sync only. Otherwise concurrent syncs would block it for the sum of their
   * times.
   */
  #nextTurn(): Promise<void> {
    const turn = this.#lastTurn.then(() => sleep(this.#options.clock, 0, this.#abort.signal))
    this.#lastTurn = turn
    return turn
  }

  /**
   * If the sync stalls, another neighbour is asked for the same frames: lost packets may delay a connection for
   * seconds. Only one further sync runs at a time, because this node's own link may be the slow one.
   */
  #hedge(fetch: Fetch, idleMs: number): void {
    const { peer, channel } = fetch
    channel.onIdle(idleMs, () => {
      if (fetch.owners.size === 0) return
      const { transport, random } = this.#options
      const others = transport.neighbours().filter((each) => each !== peer)
      const other = others[Math.floor(random.next() * others.length)]
      const isOnlySync = [...this.#loop.running].every((each) => each === peer)
      if (isOnlySync && other !== undefined) this.#loop.hurry('hedge', other)
      this.#hedge(fetch, 2 * idleMs)
    })
  }

  #failed(peer: NodeId, cause: SyncCause, error: unknown): void {
    if (this.#abort.signal.aborted || this.#isReleased(peer)) return
    this.counts.failed(peer, cause, error, this.#now)
    if (error instanceof RollcallError && PEER_FAULTS.includes(error.code)) {
      this.#report('rejected', { from: peer, code: error.code, message: error.message })
    } else if (!this.#reconciler.hasLeft(peer)) {
      // A peer that closes ends its syncs. That is no problem.
      const message = isError(error) ? error.message : String(error)
      this.#report('problem', {
        where: peer,
        error: new RollcallError('ROLLCALL_SYNC_FAILED', message, { cause: error }),
      })
    }
  }

  #cancelConnectTimer(peer: NodeId): void {
    this.#connectTimers.get(peer)?.cancel()
    this.#connectTimers.delete(peer)
  }
}

const closing = (): RollcallError => new RollcallError('ROLLCALL_CLOSED', 'the node is closing')

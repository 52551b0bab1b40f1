import PQueue from 'p-queue'
import { isError } from '../../base/realms.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import type { KnownNodes } from '../membership/known-nodes.ts'
import { FEW_NODES, periodicSyncMs, wireLimits, type ResolvedTrackerOptions } from '../options.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { Channel } from '../ports.ts'
import { sleep } from '../../base/time/sleep.ts'
import type { Report } from '../types.ts'
import type { Excerpts } from './excerpts.ts'
import { Fetch, Fetches } from './fetches.ts'
import { Gaps } from './gaps.ts'
import { Newcomers } from './newcomers.ts'
import type { Reconciler } from './reconciler.ts'
import { SyncCounts, type SyncCause } from './sync-counts.ts'
import { SyncSession, type SyncSource } from './sync-session.ts'
import { TimedChannel } from './timed-channel.ts'

/**
 * When two nodes connect, the node with the lower id starts a sync. The other one starts it if there was none after
 * this time, ms.
 */
const CONNECT_TIMEOUT_MS = 1_000
/** Part of the pause between two periodic syncs that is random. */
const SYNC_JITTER = 0.1
/** Pause after a sync that told of unknown nodes, for each ms that the peer needed to tell of them. */
const PAUSE_PER_MS = 10
/** Syncs of peers that may wait for others to end. Further ones are aborted, and the peers try again later. */
const MAX_WAITING = 256
/** Accepted syncs of one peer. A peer starts one at a time, but may have lost the connection of the last one. */
const MAX_PER_PEER = 2

/** Errors of a peer that broke the protocol. They are reported as `rejected`, and all others as `problem`. */
const PEER_FAULTS: readonly RollcallErrorCode[] = ['ROLLCALL_FRAME_INVALID', 'ROLLCALL_FRAME_LIMIT']

/**
 * Starts syncs and accepts those of peers. `SyncCause` lists when a sync is started.
 *
 * This node starts at most one sync per peer at a time, and at most `maxConcurrentSyncs` in total. Accepted syncs have
 * the same limit, counted separately.
 */
export class Syncer {
  readonly counts = new SyncCounts()
  /** When the first sync had brought all that its peer offered. */
  firstSyncAt: number | undefined
  readonly #options: ResolvedTrackerOptions
  readonly #reconciler: Reconciler
  readonly #membership: Membership
  readonly #known: KnownNodes
  readonly #report: Report
  readonly #excerpts: Excerpts
  readonly #gaps: Gaps
  readonly #fetches: Fetches
  readonly #newcomers: Newcomers
  readonly #abort = new AbortController()
  /** Peers to sync with as soon as fewer than `maxConcurrentSyncs` run. */
  readonly #queued = new Map<NodeId, SyncCause>()
  /** Peers with a running sync that this node started. */
  readonly #outgoing = new Set<NodeId>()
  readonly #incoming: PQueue
  /** Number of syncs accepted from each peer, waiting ones included. */
  readonly #accepted = new Map<NodeId, number>()
  readonly #connectTimers = new Map<NodeId, Timer>()
  #retryTimer: Timer | undefined
  #lastTurn = Promise.resolve()
  /**
   * The pause after the next periodic sync. It is short at first, and doubles up to `periodicSyncMs`: while a cluster forms,
   * gossip does not reach every node, and the neighbours do not know all yet.
   */
  #pauseMs: number
  #nextSyncAt: number
  /** The latest start of a sync that has succeeded. */
  #syncedFrom = -Infinity

  constructor(
    options: ResolvedTrackerOptions,
    known: KnownNodes,
    reconciler: Reconciler,
    excerpts: Excerpts,
    report: Report,
  ) {
    this.#options = options
    this.#reconciler = reconciler
    this.#known = known
    this.#membership = known.membership
    this.#report = report
    this.#excerpts = excerpts
    this.#incoming = new PQueue({ concurrency: options.maxConcurrentSyncs })
    this.#gaps = new Gaps(options, {
      isBehind: (owner) => known.isBehind(owner) || known.holdings.wanted.has(owner),
      isReturning: (owner) =>
        known.membership.size >= FEW_NODES && known.membership.get(owner)?.life.is === 'returning',
      pausedUntil: (owner) => known.refusals.pausedUntil(owner),
      needsOwner: (owner) => known.holdings.isPartial(owner) && known.isBehind(owner),
      connect: (owner) => reconciler.connect(owner),
      askByGossip: (owner) => {
        if (!this.#fetches.isArriving(owner)) excerpts.ask(owner)
      },
      randomNeighbour: () => this.#randomNeighbour(),
      sync: (peer) => this.#enqueue(peer, 'gap'),
    })
    this.#fetches = new Fetches(options, (owner) => this.#gaps.since(owner))
    this.#newcomers = new Newcomers(options.clock, (peer) => this.#enqueue(peer, 'connect'))
    this.#pauseMs = options.broadcastPeriodMs
    this.#nextSyncAt = this.#now + this.#pauseMs * (0.5 + options.random.next())
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** Syncs with a new neighbour, so that a new node has all entries at once, and not only after a heartbeat. */
  connected(peer: NodeId): void {
    if (this.#membership.get(peer) === undefined) this.#newcomers.add(peer)
    if (this.#options.transport.id < peer) this.#enqueue(peer, 'connect')
    else {
      const timer = this.#options.clock.setTimer(() => {
        this.#connectTimers.delete(peer)
        this.#enqueue(peer, 'connect')
      }, CONNECT_TIMEOUT_MS)
      this.#connectTimers.set(peer, timer)
    }
  }

  disconnected(peer: NodeId): void {
    this.#newcomers.delete(peer)
    this.#queued.delete(peer)
    this.#cancelConnectTimer(peer)
  }

  /** Writes of `owner` are missing here, and `via` has them. */
  behind(owner: NodeId, via: NodeId): void {
    this.#gaps.add(owner, via)
  }

  /** The peer may miss writes of this node. */
  syncWith(peer: NodeId): void {
    this.#enqueue(peer, 'gap')
  }

  /** Whether a sync that began at this time or later has brought all that its peer offered. */
  hasSyncedSince(at: number): boolean {
    return this.#syncedFrom >= at && this.#fetches.isEmpty
  }

  /** Since when writes of the owner are missing here. Undefined if none are. */
  behindSince(owner: NodeId): number | undefined {
    return this.#gaps.since(owner)
  }

  /** Starts the periodic sync when it is due. */
  tick(): void {
    this.#gaps.tick()
    for (const owner of this.#known.holdings.wanted.keys()) this.#gaps.refer(owner, owner)
    const longestMs = periodicSyncMs(this.#options, this.#membership.upCount)
    // The cluster may have shrunk since the last sync.
    this.#nextSyncAt = Math.min(this.#nextSyncAt, this.#now + longestMs)
    if (this.#now < this.#nextSyncAt) return
    this.#pauseMs = Math.min(2 * this.#pauseMs, longestMs)
    // Nodes that started together must not always sync together.
    this.#nextSyncAt = this.#now + this.#pauseMs * (1 - SYNC_JITTER * this.#options.random.next())
    const peer = this.#randomNeighbour()
    if (peer !== undefined) this.#enqueue(peer, 'periodic')
  }

  /**
   * A sync told of unknown nodes. The peer may be new as well, so the next periodic syncs come soon.
   *
   * @param tookMs - until the peer told of them. If that is long, the peer is busy, perhaps with syncs of many new nodes
   */
  #syncSoon(tookMs: number): void {
    this.#pauseMs = Math.max(this.#options.broadcastPeriodMs, PAUSE_PER_MS * tookMs)
    this.#nextSyncAt = Math.min(this.#nextSyncAt, this.#now + this.#pauseMs)
  }

  /** Runs a sync that a peer started. */
  async accept(peer: NodeId, channel: Channel): Promise<void> {
    const ofPeer = this.#accepted.get(peer) ?? 0
    if (this.#incoming.size >= MAX_WAITING || ofPeer >= MAX_PER_PEER) {
      channel.abort(new RollcallError('ROLLCALL_SYNC_FAILED', 'too many syncs are waiting'))
      return
    }
    this.#accepted.set(peer, ofPeer + 1)
    // Both sides of a sync do the same, so this node need not start one for the connection.
    this.#cancelConnectTimer(peer)
    if (this.#queued.get(peer) === 'connect') this.#queued.delete(peer)
    await this.#incoming.add(() => {
      this.counts.byCause.incoming.begun++
      return this.#run(peer, channel, 'incoming')
    })
    const left = (this.#accepted.get(peer) ?? 1) - 1
    if (left > 0) this.#accepted.set(peer, left)
    else this.#accepted.delete(peer)
  }

  close(): void {
    this.#abort.abort(closing())
    for (const timer of [this.#retryTimer, ...this.#connectTimers.values()]) timer?.cancel()
    this.#queued.clear()
    this.#gaps.close()
    this.#newcomers.close()
  }

  #enqueue(peer: NodeId, cause: SyncCause): void {
    if (!this.#queued.has(peer)) this.#queued.set(peer, cause)
    this.#startQueued()
  }

  #startQueued(): void {
    if (this.#abort.signal.aborted) return
    for (const [peer, cause] of this.#queued) {
      if (this.#outgoing.size >= this.#options.maxConcurrentSyncs) return
      if (this.#outgoing.has(peer)) continue
      this.#queued.delete(peer)
      this.#cancelConnectTimer(peer)
      void this.#sync(peer, cause)
    }
  }

  async #sync(peer: NodeId, cause: SyncCause): Promise<void> {
    this.#outgoing.add(peer)
    this.counts.byCause[cause].begun++
    try {
      const channel = await this.#open(peer)
      await this.#run(peer, channel, cause)
    } catch (error) {
      this.#failed(peer, cause, error)
    }
    this.#outgoing.delete(peer)
    this.#startQueued()
  }

  /**
   * Opens a channel within `syncTimeoutMs`. Without this limit it would wait for ever if the connection is silently
   * broken.
   */
  async #open(peer: NodeId): Promise<Channel> {
    const { clock, transport, syncTimeoutMs } = this.#options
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
    const { clock, transport, syncTimeoutMs, maxNodes } = this.#options
    const timed = new TimedChannel(channel, clock, syncTimeoutMs, signal, this.counts.traffic)
    const fetch = new Fetch(peer, timed)
    const source = this.#source(fetch, cause)
    // A peer may know `maxNodes` others, and offers itself as well.
    const session = new SyncSession(timed, source, wireLimits(this.#options), maxNodes + 1)
    const startedAt = this.#now
    try {
      await session.run()
      this.#syncedFrom = Math.max(this.#syncedFrom, startedAt)
      this.#fetches.release(fetch)
      if (this.#fetches.isEmpty) this.firstSyncAt ??= this.#now
    } catch (error) {
      if (!fetch.isNeedless) this.#failed(peer, cause, error)
    }
    timed.stop()
    this.#fetches.release(fetch)
    const { successor } = fetch
    if (successor !== undefined && transport.neighbours().includes(successor)) this.#enqueue(successor, 'gap')
  }

  /** Connects a sync to the reconciler. */
  #source(fetch: Fetch, cause: SyncCause): SyncSource {
    const { peer } = fetch
    const reconciler = this.#reconciler
    const startedAt = this.#now
    let hasOverflowed = false
    return {
      checkPending: () => reconciler.checkPending(),
      heads: () => reconciler.heads(),
      headsArrived: (heads) => reconciler.headsArrived(peer, heads),
      compareHeads: (heads) => {
        // The peer itself may be unknown, too. That says nothing about others.
        const known = this.#membership.size + (this.#membership.get(peer) === undefined ? 1 : 0)
        const { wants, later } = reconciler.compareHeads(peer, heads)
        if (this.#membership.size > known) this.#syncSoon(this.#now - startedAt)
        for (const { owner, referral } of heads) if (referral !== undefined) this.#gaps.refer(owner, peer)
        const claimed = this.#fetches.claim(fetch, wants, heads)
        if (claimed.length > 0) this.#hedge(fetch, this.#fetches.patienceMs(fetch))
        return { wants: claimed, later }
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
        // An excerpt needs no stubs. The unsigned frame of another peer must not cost visible entries.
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
      const other = this.#randomNeighbour(peer)
      const isOnlySync = [...this.#outgoing].every((each) => each === peer)
      if (isOnlySync && other !== undefined && other !== peer) this.#enqueue(other, 'hedge')
      this.#hedge(fetch, 2 * idleMs)
    })
  }

  #failed(peer: NodeId, cause: SyncCause, error: unknown): void {
    if (this.#abort.signal.aborted) return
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
    // The frames of the failed sync are still missing, and the next beats of their owners may come late.
    this.#retryTimer ??= this.#options.clock.setTimer(() => {
      this.#retryTimer = undefined
      const other = this.#randomNeighbour()
      if (other !== undefined) this.#enqueue(other, 'retry')
    }, this.#options.broadcastPeriodMs)
  }

  /** Prefers neighbours that this node is not syncing with, and that are not `except`. */
  #randomNeighbour(except?: NodeId): NodeId | undefined {
    const neighbours = this.#options.transport.neighbours()
    const free = neighbours.filter((peer) => peer !== except && !this.#outgoing.has(peer))
    const choice = free.length > 0 ? free : neighbours
    return choice[Math.floor(this.#options.random.next() * choice.length)]
  }

  #cancelConnectTimer(peer: NodeId): void {
    this.#connectTimers.get(peer)?.cancel()
    this.#connectTimers.delete(peer)
  }
}

const closing = (): RollcallError => new RollcallError('ROLLCALL_CLOSED', 'the node is closing')

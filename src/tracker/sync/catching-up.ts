import { compareHeads, type Head, type NodeId } from '../../core/frame.ts'
import { NO_HEAD } from '../../core/owner-state.ts'
import { ALONE_MS } from '../log/join-progress.ts'
import type { KnownNodes } from '../membership/known-nodes.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import type { PeerReports } from './peer-reports.ts'
import { SeedSearch } from './seed-search.ts'
import type { Syncer } from './syncer.ts'

/** The longest wait, ms. A dial of a silent seed takes as long. */
export const MAX_WAIT_MS = 5_000
export const POLL_MS = 20
/** Time for gossip to reach the nodes that are no neighbours, ms. */
const RELAY_MS = 500
/** The same after the first sync. Neighbours may not forward for a new node yet, but by then it has dialled the others. */
const FIRST_RELAY_MS = 2_500

export interface CatchingUpParts {
  readonly known: KnownNodes
  readonly syncer: Syncer
  readonly peerReports: PeerReports
  readonly flush: () => void
}

/** Waits until this node has what the cluster knows, and until the cluster has what this node wrote. Never rejects. */
export class CatchingUp {
  readonly startedAt: number
  readonly seedSearch: SeedSearch
  /** Whether all seeds had failed at some time before the first sync. */
  wereSeedsDown = false
  readonly #options: ResolvedTrackerOptions
  readonly #parts: CatchingUpParts
  /** The function that ends each wait. */
  readonly #waits = new Set<() => void>()
  #firstSync: Promise<void> | undefined
  /** The nodes that were known, but not shown yet, when the first syncs had ended. */
  #firstNodes: readonly NodeId[] | undefined
  /** Since when each of them has been hidden although its entries were there. */
  readonly #hiddenSince = new Map<NodeId, number>()
  #isClosed = false

  constructor(options: ResolvedTrackerOptions, parts: CatchingUpParts) {
    this.#options = options
    this.#parts = parts
    this.startedAt = options.clock.now()
    this.seedSearch = new SeedSearch(options.clock, options.transport)
  }

  /** Whether the first sync is still to come. False for a node that has tried all addresses, and found nobody. */
  get isJoining(): boolean {
    if (this.#parts.syncer.firstSyncAt !== undefined) return false
    return this.#options.transport.neighbours().length > 0 || this.hasLeads
  }

  /** Whether a seed or a saved peer has not failed. One that has answered may still turn out to be of another cluster. */
  get hasLeads(): boolean {
    const { transport } = this.#options
    if (transport.hasUntriedPeers?.() === true) return true
    return (transport.seeds?.() ?? []).some(({ isOwn, lastFailure }) => !isOwn && lastFailure === undefined)
  }

  /** Whether there is another node that this one should meet. Saved peers that are gone do not count. */
  get expectsOthers(): boolean {
    const { transport } = this.#options
    if (this.hasLeads || this.#parts.known.membership.size > 0) return true
    return (transport.dials?.() ?? []).some(({ where }) => transport.isSavedPeerGone?.(where) !== true)
  }

  /**
   * Whether this node is the first of its cluster: it knows no other one, and nothing has answered at its seeds for so long. A node
   * that refuses it has answered. This is a guess, because a firewall also keeps all seeds silent. So by default it is made only if
   * an entry of `join` leads only to this node, since a seed must be able to start first.
   */
  seemsFirst(aloneMs = ALONE_MS, needsNoSeed = false): boolean {
    const { clock, transport } = this.#options
    if (this.#parts.known.membership.size > 0 || transport.neighbours().length > 0) return false
    const seeds = transport.seeds?.() ?? []
    return (
      clock.now() - this.startedAt >= aloneMs &&
      (needsNoSeed || seeds.some(({ isOwn, found }) => isOwn || found === 'self')) &&
      seeds.every(({ isOwn, found }) => isOwn || found !== undefined)
    )
  }

  /** Whether readers see all entries that the first syncs have told of. Later newcomers do not prolong the wait. */
  showsFirstSync(): boolean {
    const { known } = this.#parts
    const isHidden = (node: NodeId): boolean =>
      known.membership.get(node)?.life.is === 'joining' && !known.isRefused(node)
    if (this.#firstNodes === undefined && this.#mayLearnMore) return false
    this.#firstNodes ??= [...known.membership.all()].map(({ node }) => node).filter(isHidden)
    // `#isProbablyDead` starts the wait for a node when it is first asked. `some` would stop at the first hidden node,
    // so the waits would run one after the other.
    return this.#firstNodes.filter((node) => isHidden(node) && !this.#isProbablyDead(node)).length === 0
  }

  /**
   * Whether to stop waiting for a node whose entries have arrived, but which stays hidden because nobody has heard it
   * lately. If the peer that said so was paused, its ages may be outdated, so the node gets `MAX_WAIT_MS` for a sign of
   * life.
   */
  #isProbablyDead(node: NodeId): boolean {
    const { known, syncer } = this.#parts
    if (known.isBehind(node)) return false
    if (known.membership.get(node)?.doubt.tooSilentAt !== undefined && !syncer.hasMetPausedPeer) return true
    const now = this.#options.clock.now()
    return now >= this.#hiddenSince.getOrInsert(node, now) + MAX_WAIT_MS
  }

  /** The first node to answer may be a newcomer too. Then the other seeds get some seconds. */
  get #mayLearnMore(): boolean {
    const { clock, transport } = this.#options
    const { syncer, peerReports } = this.#parts
    if (syncer.firstSyncAt === undefined) return transport.neighbours().length > 0
    if (syncer.isFirstSyncInformed || clock.now() >= syncer.firstSyncAt + MAX_WAIT_MS) return false
    return (
      syncer.isFetching ||
      transport.neighbours().some((peer) => peerReports.get(peer) === undefined) ||
      (transport.seeds?.() ?? []).some(({ isPending }) => isPending === true)
    )
  }

  /** Like `isJoining`, but only in the first seconds of the node. A seed whose dial has failed may answer the next one. */
  get expectsFirstSync(): boolean {
    const { clock, transport } = this.#options
    if (this.#parts.syncer.firstSyncAt !== undefined || clock.now() >= this.startedAt + MAX_WAIT_MS)
      return false
    return this.isJoining || (transport.seeds?.() ?? []).some(({ isOwn }) => !isOwn)
  }

  /** Resolves when `expectsFirstSync` ends. Undefined if there is nothing to wait for. */
  firstSync(): Promise<void> | undefined {
    if (!this.expectsFirstSync) return undefined
    return (this.#firstSync ??= this.#until(() => !this.expectsFirstSync))
  }

  /** Whether the first sync is still to come, although there should be a cluster. */
  get lacksCluster(): boolean {
    return this.#parts.syncer.firstSyncAt === undefined && this.expectsOthers && !this.seemsFirst()
  }

  /** Whether this node knows only one other, which knew nobody when they met, shortly before this time. A seed is so after a restart. */
  hasMetLoneNode(at: number): boolean {
    const { firstSyncAt = -Infinity, isFirstSyncInformed } = this.#parts.syncer
    return !isFirstSyncInformed && this.#parts.known.membership.size <= 1 && at < firstSyncAt + MAX_WAIT_MS
  }

  /** No event says that all seeds have failed. So each wait for the first sync calls this while it polls. */
  noteSeeds(): void {
    this.wereSeedsDown ||= this.lacksCluster && !this.isJoining
  }

  /** Dials the seeds often until `isFound`, for at most `MAX_WAIT_MS`. */
  search(isFound: () => boolean): Promise<void> {
    const poll = (): boolean => {
      this.noteSeeds()
      return isFound()
    }
    return poll() ? Promise.resolve() : this.#until(poll).then(this.seedSearch.begin())
  }

  /** Sends the writes of this node as soon as `isWritten`, and resolves when the other nodes can be expected to have them. */
  announced(isWritten: () => boolean): Promise<void> {
    let hasArrived: (() => boolean) | undefined
    return this.#until(() => {
      if (!this.isJoining && isWritten()) hasArrived ??= this.#send()
      return hasArrived?.() ?? false
    })
  }

  /**
   * Sends the writes of this node, and waits as `announced` does, or until `isLost`. Resolves with true if another node has
   * shown them, or if none is up. One is enough: it passes them on, and one broken neighbour must not hold up every start.
   */
  async delivered(isLost: () => boolean): Promise<boolean> {
    const { known } = this.#parts
    const head = this.#ownHead
    let hasArrived: (() => boolean) | undefined
    await this.#until(() => isLost() || (hasArrived ??= this.#send())())
    const others = [...known.membership.all()].filter(({ status }) => status === 'up')
    return !isLost() && (others.length === 0 || others.some(({ node }) => this.#hasShown(node, head)))
  }

  /** Resolves when this node and its neighbours have each other's writes. */
  async exchanged(): Promise<void> {
    await this.announced(() => true)
    await this.#until(
      () => !this.#options.transport.neighbours().some((peer) => this.#parts.known.isBehind(peer)),
    )
  }

  /** Whether a node has shown these writes of this one. If it is no neighbour, one that can pass them on must have. */
  hasReached(node: NodeId, head: Head): boolean {
    const neighbours = this.#options.transport.neighbours()
    const hasShown = (peer: NodeId): boolean => this.#hasShown(peer, head)
    if (hasShown(node)) return true
    return (
      !neighbours.includes(node) &&
      this.#parts.known.suspicions.of(node) === undefined &&
      neighbours.some(hasShown)
    )
  }

  close(): void {
    this.#isClosed = true
    this.seedSearch.close()
    for (const end of this.#waits) end()
  }

  /** Returns a function that says whether the writes have arrived. A neighbour shows that by its heads in a sync. */
  #send(): () => boolean {
    const { clock, transport } = this.#options
    const { known, syncer, flush } = this.#parts
    flush()
    const head = this.#ownHead
    const sentAt = clock.now()
    const relayedAt = Math.max(sentAt + RELAY_MS, (syncer.firstSyncAt ?? sentAt) + FIRST_RELAY_MS)
    const asks = new Map<NodeId, { readonly at: number; readonly pauseMs: number }>()
    const isAwaited = (node: NodeId): boolean => this.#lacks(node, head)
    return () => {
      const now = clock.now()
      const neighbours = transport.neighbours().filter(isAwaited)
      for (const peer of neighbours) {
        const { at, pauseMs } = asks.get(peer) ?? { at: sentAt, pauseMs: POLL_MS / 2 }
        if (now < at + pauseMs) continue
        asks.set(peer, { at: now, pauseMs: 2 * pauseMs })
        syncer.syncWith(peer)
      }
      if (neighbours.length > 0) return false
      return now >= relayedAt || ![...known.membership.all()].some(({ node }) => isAwaited(node))
    }
  }

  /** Whether a node that can answer has not shown these writes yet. */
  #lacks(node: NodeId, head: Head): boolean {
    const { known } = this.#parts
    if (known.membership.get(node)?.status === 'down' || known.suspicions.of(node) !== undefined) return false
    return !this.#hasShown(node, head)
  }

  #hasShown(node: NodeId, head: Head): boolean {
    return compareHeads(this.#parts.peerReports.get(node)?.head ?? NO_HEAD, head) >= 0
  }

  get #ownHead(): Head {
    const { incarnation, version } = this.#parts.known.replica.head(this.#options.transport.id) ?? NO_HEAD
    return { incarnation, version }
  }

  async #until(isDone: () => boolean): Promise<void> {
    // `isDone` may send the pending writes. It is first called after a microtask, so that all writes of this turn go
    // out in one message.
    await Promise.resolve()
    if (this.#isClosed || isDone()) return
    const { clock } = this.#options
    await new Promise<void>((resolve) => {
      const end = (): void => {
        this.#waits.delete(end)
        timer.cancel()
        deadline.cancel()
        resolve()
      }
      const poll = (): void => {
        if (isDone()) end()
        else timer = clock.setTimer(poll, POLL_MS)
      }
      let timer = clock.setTimer(poll, POLL_MS)
      const deadline = setDeadline(clock, end, MAX_WAIT_MS)
      this.#waits.add(end)
    })
  }
}

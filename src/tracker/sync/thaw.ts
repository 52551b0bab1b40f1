import type { Timer } from '../../base/time/clock.ts'
import type { Ticker } from '../../base/time/ticker.ts'
import { queueMicrotask } from '../../base/timers.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { MAX_WAIT_MS, POLL_MS } from './catching-up.ts'
import type { Syncer } from './syncer.ts'

/** A busy process is often late by less, ms. */
const MIN_PAUSE_MS = 1_000
/** A connection may have died during the pause. So another neighbour is asked after this time, which then doubles, ms. */
const ASK_AGAIN_MS = 250

export interface ThawParts {
  readonly ticker: Ticker
  readonly membership: Membership
  readonly syncer: Syncer
}

/** What the syncs since the end of a pause have shown. */
interface CatchUp {
  readonly thawedAt: number
  /** Peers that were behind themselves, like the other workers of a frozen container. They have missed the same writes. */
  readonly stalePeers: Set<NodeId>
  hasFreshPeer: boolean
}

/**
 * A process that was frozen or blocked has missed writes. Its node is behind until it has synced with a node that is not. So two
 * workers of one frozen container do not mistake each other's old copy for the truth.
 *
 * The node notices a pause by its late timer, so it misses one in which the monotonic clock stands still. `isBehind` shows the pause
 * at once, and `onChange` only when that timer fires, in the next turn of the event loop.
 *
 * If all nodes were paused, the node syncs with each of them, four in a second. If some of them are not its neighbours, or do not
 * answer, it stops waiting after 5 s. If it finds all other nodes dead, it tries its seeds for 5 s. If it reaches nobody, it stays
 * behind for `downPeriodMs`, and at least for 5 s, and is then isolated. A node without peers and seeds is never behind.
 */
export class Thaw {
  /** Called from a timer, when the node is found behind and when that ends. */
  onChange: (isBehind: boolean) => void = () => undefined
  /** Called from a timer, when `longPauses` has risen. */
  onLongPause: () => void = () => undefined
  readonly #options: ResolvedTrackerOptions
  readonly #parts: ThawParts
  readonly #waiting = new Set<() => void>()
  #pauses = 0
  #longPauses = 0
  /** The last long pause, until the node has caught up with it. */
  #longPause: { readonly endedAt: number; hasSynced: boolean } | undefined
  /** Set while the node catches up. */
  #timer: Timer | undefined
  #catchUp: CatchUp | undefined
  #isClosed = false

  constructor(options: ResolvedTrackerOptions, parts: ThawParts) {
    this.#options = options
    this.#parts = parts
  }

  /** True from the first turn after a pause, before any timer has fired. */
  get isBehind(): boolean {
    return this.#timer !== undefined || (this.#isOverdue && this.#hasPeers)
  }

  /** Number of pauses so far. It also rises in the first turn. */
  get pauses(): number {
    return this.#pauses + Number(this.#isOverdue)
  }

  /**
   * Number of pauses of at least half of the down period. It rises in the first turn. The others may not have heard this node for
   * the rest of that period, so they may have taken it down.
   */
  get longPauses(): number {
    return this.#longPauses + Number(this.#isLong(this.#parts.ticker.lateMs))
  }

  /** Whether the node is behind after a long pause. */
  get isFarBehind(): boolean {
    return this.isBehind && (this.#longPause !== undefined || this.longPauses > this.#longPauses)
  }

  /** Calls the listener once, when `isBehind` ends. Returns a function that cancels that. */
  whenOver(listener: () => void): () => void {
    this.#waiting.add(listener)
    return () => void this.#waiting.delete(listener)
  }

  tick(now: number): void {
    const { lastMs } = this.#parts.ticker.lateness
    const isLong = this.#isLong(lastMs)
    if (isLong) {
      this.#longPauses++
      this.#longPause = { endedAt: now, hasSynced: false }
    }
    if (this.#isPause(lastMs)) this.#begin(now)
    if (isLong) this.onLongPause()
  }

  #begin(now: number): void {
    // A process that blocks again and again never ends its catch-up. Its short pauses must not prolong a long one.
    if (this.#longPause?.hasSynced === true) this.#longPause = undefined
    this.#pauses++
    this.#timer?.cancel()
    this.#catchUp = { thawedAt: now, stalePeers: new Set(), hasFreshPeer: false }
    this.#poll(this.#catchUp, 0)
    if (this.#timer !== undefined) this.onChange(true)
  }

  synced(peer: NodeId, startedAt: number, isPeerBehind: boolean): void {
    if (this.#longPause !== undefined && startedAt >= this.#longPause.endedAt)
      this.#longPause.hasSynced = true
    if (this.#catchUp === undefined || startedAt < this.#catchUp.thawedAt) return
    if (isPeerBehind) this.#catchUp.stalePeers.add(peer)
    else this.#catchUp.hasFreshPeer = true
  }

  close(): void {
    this.#isClosed = true
    this.#end()
  }

  #isPause(lateMs: number): boolean {
    return !this.#isClosed && lateMs > Math.max(MIN_PAUSE_MS, this.#options.broadcastPeriodMs)
  }

  #isLong(lateMs: number): boolean {
    return !this.#isClosed && lateMs >= this.#options.downPeriodMs / 2
  }

  get #isOverdue(): boolean {
    return this.#isPause(this.#parts.ticker.lateMs)
  }

  get #hasPeers(): boolean {
    const seeds = this.#options.transport.seeds?.() ?? []
    return this.#parts.membership.upCount > 0 || seeds.some(({ isOwn }) => !isOwn)
  }

  /** @param asks - number of syncs that it has started since the pause */
  #poll(catchUp: CatchUp, asks: number): void {
    const { clock, random, transport } = this.#options
    const elapsedMs = clock.now() - catchUp.thawedAt
    const isSynced = this.#isSynced(catchUp)
    // After a further pause, the tick begins again.
    if (!this.#isOverdue && this.#isOver(catchUp, isSynced, elapsedMs)) {
      this.#end()
      return
    }
    const neighbours = transport.neighbours()
    // The back-off is for neighbours that do not answer. After one that answered but was behind too, the wait does not double.
    const answered = Math.min(asks, catchUp.stalePeers.size)
    const dueMs = ASK_AGAIN_MS * (answered + 2 ** (asks - answered) - 1)
    const isDue = !isSynced && elapsedMs >= dueMs && neighbours.length > 0
    this.#timer = clock.setTimer(() => this.#poll(catchUp, asks + Number(isDue)), POLL_MS)
    if (!isDue) return
    const others =
      catchUp.stalePeers.size === 0 ? [] : neighbours.filter((peer) => !catchUp.stalePeers.has(peer))
    this.#parts.syncer.catchUp(others[Math.floor(random.next() * others.length)])
  }

  /** If all nodes were paused, as on a laptop that slept, none of them knows more than all of them together. */
  #isSynced({ hasFreshPeer, stalePeers }: CatchUp): boolean {
    const { membership, syncer } = this.#parts
    const areAllStale = (): boolean =>
      stalePeers.size > 0 &&
      [...membership.all()].every(({ node, status }) => status !== 'up' || stalePeers.has(node))
    return !syncer.isFetching && (hasFreshPeer || areAllStale())
  }

  #isOver({ stalePeers }: CatchUp, isSynced: boolean, elapsedMs: number): boolean {
    const { membership, syncer } = this.#parts
    if (elapsedMs >= MAX_WAIT_MS) {
      const hasReachedOne = isSynced || (stalePeers.size > 0 && !syncer.isFetching)
      // After a down period, a node that reaches nobody is isolated instead.
      return hasReachedOne || membership.upCount === 0 || elapsedMs >= this.#options.downPeriodMs
    }
    if (!isSynced) return !this.#hasPeers
    // A node that replaces another one comes up only after a dial.
    return ![...membership.all()].some(({ life }) => life.is === 'joining' || life.is === 'returning')
  }

  #end(): void {
    this.#timer?.cancel()
    this.#timer = this.#catchUp = this.#longPause = undefined
    if (!this.#isClosed) this.onChange(false)
    // Not within a tick, or within `close`.
    for (const listener of this.#waiting) queueMicrotask(() => this.#waiting.delete(listener) && listener())
  }
}

import type { Clock, Timer } from '../base/time/clock.ts'
import type { TrackerDiagnostics } from './diagnostics/diagnostics.ts'
import {
  ALONE_MS,
  describeMissingEntries,
  describeSeeds,
  describeUnfinishedSync,
  FIRST_SYNC_ADVICE,
} from './log/join-progress.ts'
import type { ResolvedTrackerOptions } from './options.ts'
import type { Transport } from './ports.ts'
import type { CatchingUp } from './sync/catching-up.ts'

/**
 * Why a node is not ready:
 * - `closed`: it is closed or closing. The route `/readyz` says so from the start of a shutdown
 * - `joining`: it tries to reach other nodes, or their entries have not all arrived yet, or too few nodes at its seeds accept it
 * - `isolated`: more than half of the known nodes fell silent together
 */
export type UnreadyReason = 'closed' | 'joining' | 'isolated'

/** No event says that a seed has turned out to be this node itself. So a wait looks this often, ms. */
const POLL_MS = 100
/** Longest wait for the entries of the cluster, from the first node that is up, ms. */
const MAX_SYNC_WAIT_MS = 30_000

export interface ReadinessParts {
  readonly catchingUp: CatchingUp
  readonly isIsolated: () => boolean
  readonly diagnose: () => TrackerDiagnostics
  readonly warn: (line: string) => void
}

/** Tells whether the reads of a node show its cluster. It is the rule of `whenReady` and of the route `/readyz`. */
export class Readiness {
  readonly #clock: Clock
  readonly #transport: Transport
  readonly #parts: ReadinessParts
  /** When this node first met another. A node that is alone after that is ready: the other nodes have gone. */
  #metNodeAt: number | undefined
  /** The wait for the entries of the cluster. It is `running` once somebody was told to wait. */
  #syncWait: 'due' | 'running' | 'over' = 'due'
  /** The count of the seeds that accept this node. It is held once, so a node that was ready stays ready. */
  #vote: 'due' | 'running' | 'over'
  #isClosed = false
  readonly #waiters: ((isReady: boolean) => void)[] = []
  /** These also go on if the node seems to be the first of its cluster. */
  readonly #lenientWaiters: ((isReady: boolean) => void)[] = []
  #timer: Timer | undefined

  constructor({ clock, transport }: ResolvedTrackerOptions, parts: ReadinessParts) {
    this.#clock = clock
    this.#transport = transport
    this.#parts = parts
    this.#vote = transport.untilAccepted === undefined ? 'over' : 'due'
  }

  /** Call it when the transport has started. */
  start(): void {
    const { catchingUp } = this.#parts
    // A seed may start a moment after this node. With the usual back-off, it could be dialled again only after the
    // warning that this node is alone. So in the first seconds, it is dialled often.
    catchingUp.seedSearch.begin(ALONE_MS)
    if (!catchingUp.expectsOthers) this.#syncWait = 'over'
    // The seeds are counted from the start, and not from the first call of `whenReady`. Otherwise the result would
    // depend on when the program asks.
    if (this.#vote === 'due') this.#check()
  }

  nodeUp(): void {
    this.#metNodeAt ??= this.#clock.now()
  }

  /** Undefined: the node is ready. */
  get unreadyReason(): UnreadyReason | undefined {
    if (this.#isClosed) return 'closed'
    if (this.#parts.isIsolated()) return 'isolated'
    // The seeds are counted after the sync, because those that it lists as members need not be asked whether they
    // accept this node.
    if (this.#metNodeAt !== undefined)
      return this.#hasSynced(this.#metNodeAt) && this.#isAccepted() ? undefined : 'joining'
    if (this.#parts.catchingUp.expectsOthers) return 'joining'
    this.#vote = this.#syncWait = 'over'
    return undefined
  }

  /** Whether the wait for the entries of the cluster is over, or there was no cluster to wait for. Once true, it stays true. */
  get hasEntries(): boolean {
    return this.unreadyReason === undefined || this.#syncWait === 'over'
  }

  /** For people. Undefined unless the node is `joining`. */
  whyNotJoined(): string | undefined {
    if (this.unreadyReason !== 'joining') return undefined
    if (this.#vote === 'running')
      return 'too few nodes at its seeds have accepted its cluster name and secret'
    const diagnostics = this.#parts.diagnose()
    if (this.#metNodeAt !== undefined) return describeMissingEntries(diagnostics)
    const { seeds, dials } = diagnostics
    const tried = seeds.some(({ own }) => !own) ? seeds : dials.map((dial) => ({ ...dial, own: false }))
    return this.describeFirstSync() ?? (describeSeeds(tried) || 'no node in its state file has accepted it')
  }

  /** How far a node has come that knows no other node yet. Undefined if it is connected to none. */
  describeFirstSync(): string | undefined {
    const count = this.#transport.neighbours().length
    return count === 0 ? undefined : describeUnfinishedSync(count, this.#parts.diagnose())
  }

  /** Whether a join should be over by now. It gets more time while a seed answers, or still may. */
  get isJoinOverdue(): boolean {
    const { isJoining, startedAt } = this.#parts.catchingUp
    const isUnderWay = isJoining || this.#syncWait === 'running'
    return this.#clock.now() - startedAt >= (isUnderWay ? MAX_SYNC_WAIT_MS : ALONE_MS)
  }

  /**
   * Resolves with true when the node is ready, or with false when it closes before.
   *
   * @param orFirst - it also resolves with true when the node seems to be the first of its cluster
   */
  wait(orFirst = false): Promise<boolean> {
    return new Promise((resolve) => {
      const waiters = orFirst ? this.#lenientWaiters : this.#waiters
      waiters.push(resolve)
      this.#check()
    })
  }

  close(): void {
    this.#isClosed = true
    this.#check()
  }

  #hasSynced(metNodeAt: number): boolean {
    const was = this.#syncWait
    if (was === 'over') return true
    const isComplete = this.#parts.catchingUp.showsFirstSync()
    const isLate = this.#clock.now() >= metNodeAt + MAX_SYNC_WAIT_MS
    this.#syncWait = isComplete || isLate ? 'over' : 'running'
    if (!isComplete && isLate && was === 'running') {
      const why = describeMissingEntries(this.#parts.diagnose())
      this.#parts.warn(
        `this node stops waiting for its first sync after ${MAX_SYNC_WAIT_MS / 1_000} s, so it may miss services and other entries: ${why}. ${FIRST_SYNC_ADVICE}`,
      )
    }
    return this.#syncWait === 'over'
  }

  /** Starts the vote at the first call. */
  #isAccepted(): boolean {
    if (this.#vote === 'due') {
      this.#vote = 'running'
      void this.#transport.untilAccepted?.().then(() => {
        this.#vote = 'over'
        this.#check()
      })
    }
    return this.#vote === 'over'
  }

  #check(): void {
    this.#timer?.cancel()
    this.#parts.catchingUp.noteSeeds()
    const why = this.unreadyReason
    const isOver = why === undefined || why === 'closed'
    if (isOver || this.#parts.catchingUp.seemsFirst())
      for (const resolve of this.#lenientWaiters.splice(0)) resolve(why !== 'closed')
    if (isOver) for (const resolve of this.#waiters.splice(0)) resolve(why === undefined)
    else this.#timer = this.#clock.setTimer(() => this.#check(), POLL_MS)
  }
}

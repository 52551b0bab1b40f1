import type { Clock, Timer } from '../base/time/clock.ts'
import { internalsOf } from '../tracker/internals.ts'
import { ALONE_MS, describeFirstSync, describeSeeds } from '../tracker/log/alone-warning.ts'
import type { CatchingUp } from '../tracker/sync/catching-up.ts'
import type { Tracker } from '../tracker/tracker.ts'
import type { RegistryLog } from './observers/registry-log.ts'

/**
 * Why a node is not ready to answer lookups:
 * - `closed`: the registry is closed or closing. The route `/readyz` says so from the start of a shutdown
 * - `joining`: it tries to reach other nodes, or their entries have not all arrived yet.
 *   With `requireSeedMajority`, also while too few nodes at its seeds accept it
 * - `isolated`: more than half of the known nodes fell silent together
 */
export type UnreadyReason = 'closed' | 'joining' | 'isolated'

/** No event says that a seed has turned out to be this node itself. So a wait looks this often, ms. */
const POLL_MS = 100
/** Longest wait for the entries of the cluster, from the first node that is up, ms. */
const MAX_SYNC_WAIT_MS = 30_000

/** Tells whether a node is ready to answer lookups. It is the rule of `registry.whenReady` and of the route `/readyz`. */
export class Readiness {
  readonly #tracker: Tracker
  readonly #clock: Clock
  readonly #catchingUp: CatchingUp
  readonly #log: RegistryLog
  readonly #startedAt: number
  /** When this node first met another. A node that is alone after that is ready: the other nodes have gone. */
  #metNodeAt: number | undefined
  /** The wait for the entries of the cluster. It is `running` once somebody was told to wait. */
  #syncWait: 'due' | 'running' | 'over' = 'due'
  /** The state of `requireSeedMajority`. It is `over` once the node was ready, and without that option. */
  #vote: 'due' | 'running' | 'over' = 'over'
  #isClosed = false
  readonly #waiters: ((isReady: boolean) => void)[] = []
  #timer: Timer | undefined

  constructor(tracker: Tracker, log: RegistryLog) {
    const { clock, catchingUp } = internalsOf(tracker)
    this.#tracker = tracker
    this.#clock = clock
    this.#catchingUp = catchingUp
    this.#log = log
    this.#startedAt = clock.now()
    if (tracker.nodes().length > 1) this.#onNodeUp()
    if (!catchingUp.expectsOthers) this.#syncWait = 'over'
    tracker.once('node_up', this.#onNodeUp)
    if (catchingUp.untilAccepted === undefined) return
    this.#vote = 'due'
    // The result must not depend on when the program first asks.
    this.#check()
  }

  /** Undefined: the node is ready. */
  get unreadyReason(): UnreadyReason | undefined {
    const tracker = this.#tracker
    if (this.#isClosed || tracker.closed) return 'closed'
    if (tracker.isolated) return 'isolated'
    // The program may have removed all listeners of `node_up`.
    if (this.#metNodeAt === undefined && tracker.nodes().length > 1) this.#onNodeUp()
    if (this.#metNodeAt !== undefined)
      return this.#isAccepted() && this.#hasSynced(this.#metNodeAt) ? undefined : 'joining'
    if (this.#catchingUp.expectsOthers) return 'joining'
    this.#vote = this.#syncWait = 'over'
    return undefined
  }

  /** For people. Undefined unless the node is `joining`. */
  whyNotJoined(): string | undefined {
    if (this.unreadyReason !== 'joining') return undefined
    if (this.#vote === 'running')
      return 'too few nodes at its seeds accept it, see the option requireSeedMajority'
    if (this.#metNodeAt !== undefined) return this.#describeMissing()
    const { seeds, dials } = this.#tracker.diagnostics()
    const tried = seeds.some(({ own }) => !own) ? seeds : dials.map((dial) => ({ ...dial, own: false }))
    return (
      describeFirstSync(this.#tracker) ??
      (describeSeeds(tried) || 'no node in its state file has accepted it')
    )
  }

  /** Whether a join should be over by now. It gets more time while a seed answers, or still may. */
  get isJoinOverdue(): boolean {
    const isUnderWay = this.#catchingUp.isJoining || this.#syncWait === 'running'
    return this.#clock.now() - this.#startedAt >= (isUnderWay ? MAX_SYNC_WAIT_MS : ALONE_MS)
  }

  /** Resolves with true when the node is ready, or with false when it closes before. */
  wait(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#waiters.push(resolve)
      this.#check()
    })
  }

  close(): void {
    this.#isClosed = true
    this.#tracker.off('node_up', this.#onNodeUp)
    this.#check()
  }

  readonly #onNodeUp = (): void => {
    this.#metNodeAt ??= this.#clock.now()
  }

  #hasSynced(metNodeAt: number): boolean {
    const was = this.#syncWait
    if (was === 'over') return true
    const isComplete = this.#catchingUp.showsFirstSync()
    const isLate = this.#clock.now() >= metNodeAt + MAX_SYNC_WAIT_MS
    this.#syncWait = isComplete || isLate ? 'over' : 'running'
    if (!isComplete && isLate && was === 'running')
      this.#log.readyWithoutEntries(MAX_SYNC_WAIT_MS, this.#describeMissing())
    return this.#syncWait === 'over'
  }

  #describeMissing(): string {
    const { nodes } = this.#tracker.diagnostics()
    const count = nodes.filter(({ status }) => status === 'joining').length
    return count === 0
      ? 'its first syncs have not finished'
      : `the entries of ${count} of ${nodes.length} nodes have not arrived`
  }

  /** Starts the vote at the first call. */
  #isAccepted(): boolean {
    if (this.#vote === 'due') {
      this.#vote = 'running'
      void this.#catchingUp.untilAccepted?.().then(() => {
        this.#vote = 'over'
        this.#check()
      })
    }
    return this.#vote === 'over'
  }

  #check(): void {
    this.#timer?.cancel()
    const why = this.unreadyReason
    if (why === 'joining' || why === 'isolated')
      this.#timer = this.#clock.setTimer(() => this.#check(), POLL_MS)
    else for (const resolve of this.#waiters.splice(0)) resolve(why === undefined)
  }
}

import { isError } from '../../base/realms.ts'
import type { NodeId } from '../../core/frame.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import { TrafficCounter } from '../traffic-counter.ts'

/**
 * Why a sync ran.
 *
 * - `connect`: two nodes connected
 * - `gap`: writes were missing here, or `announced` asked whether a neighbour misses some
 * - `periodic`: `syncPeriodMs` passed
 * - `retry`: another sync failed
 * - `hedge`: another sync stalled
 * - `incoming`: a peer started it
 */
export const SYNC_CAUSES = ['connect', 'gap', 'periodic', 'retry', 'hedge', 'incoming'] as const

export type SyncCause = (typeof SYNC_CAUSES)[number]

/** Failures that are remembered. */
const MAX_FAILURES = 8
/** Longer error messages are cut. They may contain text of the peer. */
const MAX_MESSAGE_LENGTH = 200

export interface SyncCount {
  begun: number
  failed: number
  frames: number
}

export interface SyncFailure {
  readonly peer: NodeId
  readonly cause: SyncCause
  readonly code: RollcallErrorCode
  readonly message: string
  readonly at: number
}

/** Counts syncs, frames and traffic, and remembers the last failures. */
export class SyncCounts {
  readonly byCause: Readonly<Record<SyncCause, SyncCount>>
  readonly traffic = new TrafficCounter()
  readonly #failures: SyncFailure[] = []

  constructor() {
    const zero = (): SyncCount => ({ begun: 0, failed: 0, frames: 0 })
    this.byCause = {
      connect: zero(),
      gap: zero(),
      periodic: zero(),
      retry: zero(),
      hedge: zero(),
      incoming: zero(),
    }
  }

  /** Oldest first. */
  get failures(): readonly SyncFailure[] {
    return this.#failures
  }

  failed(peer: NodeId, cause: SyncCause, error: unknown, at: number): void {
    this.byCause[cause].failed++
    const code = error instanceof RollcallError ? error.code : 'ROLLCALL_SYNC_FAILED'
    const text = isError(error) ? error.message : String(error)
    this.#failures.push({ peer, cause, code, message: text.slice(0, MAX_MESSAGE_LENGTH), at })
    if (this.#failures.length > MAX_FAILURES) this.#failures.shift()
  }
}

import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Instance } from '../api/types.ts'
import { noWindows, type Failure, type FailureWindows } from './failure-window.ts'
import type { InstanceCounts } from './instance-counts.ts'
import type { Outcomes } from './outcome-counts.ts'
import { pauseMsOf, type OutlierRules } from './outlier.ts'
import { TrialLines } from './trial-lines.ts'
import type { VersionCalls } from './version-calls.ts'

/** An instance that gets less than its usual calls. */
interface Reduction {
  /** The part of them that it gets, from 0 to 1. */
  share: number
  /** It gets almost none. */
  isOutlier: boolean
  /** How often a balancer has chosen it during this reduction. */
  turns: number
}

/** Calls of this process to one instance. */
export interface CallRecord {
  readonly id: string
  /** Name of the service. */
  readonly name: string
  readonly version: string
  /** Those of its version. Kept here to save two lookups in each call. */
  calls: VersionCalls | undefined
  /** Those of its service, for the same reason. */
  outcomes: Outcomes | undefined
  /** Calls in flight. */
  pending: number
  /** Reported errors since the last success, without those of an outlier. Only a registry without `safeRollouts` needs it. */
  errors: number
  /** How often it was paused since the last success. */
  pauses: number
  /** The order of the next result when the first of these pauses began. */
  firstPausedAt: number
  /** The same when the last one began. */
  pausedAt: number
  /** During the pause before the last one, all calls to its peers failed too. */
  isInOutage: boolean
  /** Only with `safeRollouts`. */
  readonly windows: FailureWindows
  /** The kind of the streak that caused its last pause. */
  cause: Failure | undefined
  /** Set while the breaker keeps calls away from the instance, also after it has fired: see `TrialLines`. */
  timer: Timer | undefined
  /**
   * With `safeRollouts`, one call tests an instance after its pause, and the others avoid it until that call is answered. Otherwise
   * an instance that hangs would get calls for a whole time-out.
   */
  halfOpen: 'due' | 'running' | undefined
  /** The last test call ended without a result. */
  wasTestReleased: boolean
  /** What its share is computed from. Only with `safeRollouts`. */
  counts: InstanceCounts | undefined
  reduction: Reduction | undefined
  /** The instance is gone. If it comes back, it gets a new record. */
  isForgotten: boolean
}

interface CallRecordParts {
  readonly clock: Clock
  readonly rules: OutlierRules
  /** The `timer` of a record was set or has ended. */
  readonly changed: (record: CallRecord) => void
}

/** Up to so many records, blank ones stay. Making one anew for each call would cost more than the rest of `acquire`. */
const KEPT_RECORDS = 1_024

/** The calls that end during a pause began before it, or had no other instance. They do not lengthen it. */
export const isPaused = ({ timer, halfOpen }: CallRecord): boolean =>
  timer !== undefined && halfOpen !== 'running'

const isBlank = ({ pending, errors, timer, halfOpen, windows }: CallRecord): boolean =>
  pending + errors === 0 && (timer ?? halfOpen ?? windows.error ?? windows.abandoned) === undefined

const hasShareState = ({ reduction, counts }: CallRecord): boolean =>
  reduction !== undefined || counts?.hasFaults === true

/**
 * Has a record for each instance with a call in flight or recent failures, and runs the pauses and test calls that the
 * `Breaker` orders.
 */
export class CallRecords {
  readonly byId = new Map<string, CallRecord>()
  /** The number of calls that have had a result, which is the order of the next one. */
  results = 0
  readonly #parts: CallRecordParts
  readonly #lines = new TrialLines<CallRecord>()
  #paused = 0

  constructor(parts: CallRecordParts) {
    this.#parts = parts
  }

  /** The number of records with a `timer`. */
  get paused(): number {
    return this.#paused
  }

  of({ id, name, version }: Instance): CallRecord {
    let record = this.byId.get(id)
    if (
      record === undefined ||
      (record.version !== version && isBlank(record) && record.reduction === undefined)
    ) {
      record = {
        id,
        name,
        version,
        calls: undefined,
        outcomes: undefined,
        pending: 0,
        errors: 0,
        pauses: 0,
        firstPausedAt: 0,
        pausedAt: 0,
        isInOutage: false,
        windows: noWindows(),
        cause: undefined,
        timer: undefined,
        halfOpen: undefined,
        wasTestReleased: false,
        counts: undefined,
        reduction: undefined,
        isForgotten: false,
      }
      this.byId.set(id, record)
    }
    return record
  }

  begin(instance: Instance): CallRecord {
    const record = this.of(instance)
    record.pending++
    if (record.halfOpen === 'due') {
      record.halfOpen = 'running'
      this.#avoid(record, this.#parts.rules.maxOutlierBackoffMs, undefined)
    }
    return record
  }

  /** A call has ended, with or without a result. */
  end(record: CallRecord): void {
    record.pending--
    const next = this.#lines.countCall(record.name)
    if (next !== undefined) this.readmit(next, 'due')
  }

  dropIfBlank(record: CallRecord): void {
    if (!isBlank(record)) return
    record.cause = undefined
    record.pauses = 0
    if (this.byId.size > KEPT_RECORDS && !hasShareState(record)) this.byId.delete(record.id)
  }

  forget(record: CallRecord): void {
    this.readmit(record)
    record.isForgotten = true
    this.byId.delete(record.id)
  }

  /** A test without a result is repeated, but only once: a client that reports only errors must get its instance back. */
  release(record: CallRecord): void {
    if (record.halfOpen !== 'running') return
    this.readmit(record, record.wasTestReleased ? undefined : 'due')
    record.wasTestReleased = true
  }

  /** Ends the pauses of some instances, and lets their back-offs begin anew. */
  retest(instances: readonly Pick<Instance, 'id'>[], isChosen: (record: CallRecord) => boolean): void {
    for (const { id } of instances) {
      const record = this.byId.get(id)
      if (record === undefined || !isChosen(record)) continue
      record.pauses = 0
      record.isInOutage = false
      if (isPaused(record)) this.readmit(record, this.#stateAfterPause)
    }
  }

  get #stateAfterPause(): 'due' | undefined {
    return this.#parts.rules.safeRollouts ? 'due' : undefined
  }

  pause(record: CallRecord, cause: Failure, round: number): void {
    record.cause = cause
    if (round === 0) record.firstPausedAt = this.results
    record.pausedAt = this.results
    record.halfOpen = undefined
    record.wasTestReleased = false
    if (round > 0 && this.#parts.rules.safeRollouts) this.#lines.join(record)
    this.#avoid(record, pauseMsOf(this.#parts.rules, round), this.#stateAfterPause)
  }

  #avoid(record: CallRecord, ms: number, afterwards: 'due' | undefined): void {
    const { timer } = record
    timer?.cancel()
    record.timer = this.#parts.clock.setTimer(() => {
      if (this.#lines.timeIsOver(record)) this.readmit(record, afterwards)
    }, ms)
    if (timer !== undefined) return
    this.#paused++
    this.#parts.changed(record)
  }

  readmit(record: CallRecord, halfOpen?: 'due'): void {
    record.halfOpen = halfOpen
    if (record.timer === undefined) return
    record.timer.cancel()
    record.timer = undefined
    this.#lines.leave(record)
    this.#paused--
    this.#parts.changed(record)
  }
}

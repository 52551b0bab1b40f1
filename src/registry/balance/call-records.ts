import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Instance } from '../api/types.ts'
import { pauseMsOf, type OutlierRules } from './outlier.ts'
import { noTroubles, type Failure, type Troubles } from './trouble.ts'
import type { VersionCalls } from './version-calls.ts'

/** Why an instance is avoided: its failures in a row, or the share of failures of its version. */
interface Cause {
  readonly kind: Failure
  readonly rule: 'row' | 'version'
}

/** Calls of this process to one instance. */
export interface CallRecord {
  readonly id: string
  /** Name of the service. */
  readonly name: string
  readonly version: string
  /** Those of its version. Kept here to save two lookups in each call. */
  calls: VersionCalls | undefined
  /** Calls in flight. */
  pending: number
  /** Reported errors since the last success, without those of an outlier. Only a registry without `safeRollouts` needs it. */
  errors: number
  /** How often it was avoided since the last success. */
  avoidances: number
  /** The order of the next result when the first of these pauses began. */
  avoidedSince: number
  /** The same when the last one began. */
  pausedAt: number
  /** During the pause before the last one, all calls to its peers failed too. */
  isInOutage: boolean
  /** Only with `safeRollouts`. */
  readonly troubles: Troubles
  /** Why it was avoided last. */
  cause: Cause | undefined
  /** Set while the instance is an outlier. */
  timer: Timer | undefined
  /**
   * With `safeRollouts`, one call tests an instance that was avoided, and the others avoid it until that call is answered. Otherwise
   * an instance that hangs would get calls for a whole time-out.
   */
  trial: 'due' | 'running' | undefined
  /** The last test call ended without a result. */
  wasTrialReleased: boolean
  /** The instance is gone. If it comes back, it gets a new record. */
  isForgotten: boolean
}

export interface CallRecordParts {
  readonly clock: Clock
  readonly rules: OutlierRules
  /** An instance of this service became an outlier, or is no longer one. */
  readonly changed: (service: string, instance: string, isOutlier: boolean) => void
}

/** Up to so many records, blank ones stay. Making one anew for each call would cost more than the rest of `acquire`. */
const KEPT_RECORDS = 1_024

/** The calls that end during a pause began before it, or had no other instance. They do not lengthen it. */
export const isPaused = ({ timer, trial }: CallRecord): boolean => timer !== undefined && trial !== 'running'

const isBlank = ({ pending, errors, timer, trial, troubles }: CallRecord): boolean =>
  pending + errors === 0 && (timer ?? trial ?? troubles.error ?? troubles.abandoned) === undefined

/**
 * Has a record for each instance with a call in flight or recent failures, and runs the pauses and test calls of outliers. Others
 * decide which instances those are.
 */
export class CallRecords {
  readonly byId = new Map<string, CallRecord>()
  /** The number of calls that have had a result, which is the order of the next one. */
  results = 0
  readonly #parts: CallRecordParts
  #outliers = 0

  constructor(parts: CallRecordParts) {
    this.#parts = parts
  }

  get outliers(): number {
    return this.#outliers
  }

  of({ id, name, version }: Instance): CallRecord {
    let record = this.byId.get(id)
    if (record === undefined || (record.version !== version && isBlank(record))) {
      record = {
        id,
        name,
        version,
        calls: undefined,
        pending: 0,
        errors: 0,
        avoidances: 0,
        avoidedSince: 0,
        pausedAt: 0,
        isInOutage: false,
        troubles: noTroubles(),
        cause: undefined,
        timer: undefined,
        trial: undefined,
        wasTrialReleased: false,
        isForgotten: false,
      }
      this.byId.set(id, record)
    }
    return record
  }

  begin(instance: Instance): CallRecord {
    const record = this.of(instance)
    record.pending++
    if (record.trial === 'due') {
      record.trial = 'running'
      this.#avoid(record, this.#parts.rules.maxOutlierBackoffMs, undefined)
    }
    return record
  }

  dropIfBlank(record: CallRecord): void {
    if (!isBlank(record)) return
    record.cause = undefined
    record.avoidances = 0
    if (this.byId.size > KEPT_RECORDS) this.byId.delete(record.id)
  }

  forget(id: string): void {
    const record = this.byId.get(id)
    if (record === undefined) return
    this.readmit(record)
    record.isForgotten = true
    this.byId.delete(id)
  }

  /** A test without a result is repeated, but only once: a client that reports only errors must get its instance back. */
  release(record: CallRecord): void {
    if (record.trial !== 'running') return
    this.readmit(record, record.wasTrialReleased ? undefined : 'due')
    record.wasTrialReleased = true
  }

  /** Ends the pauses of some instances, and lets their back-offs begin anew. */
  retest(instances: readonly Pick<Instance, 'id'>[], isChosen: (record: CallRecord) => boolean): void {
    for (const { id } of instances) {
      const record = this.byId.get(id)
      if (record === undefined || !isChosen(record)) continue
      record.avoidances = 0
      record.isInOutage = false
      if (isPaused(record)) this.readmit(record, this.#trialAfterPause)
    }
  }

  get #trialAfterPause(): 'due' | undefined {
    return this.#parts.rules.safeRollouts ? 'due' : undefined
  }

  pause(record: CallRecord, cause: Cause, round: number): void {
    record.cause = cause
    if (round === 0) record.avoidedSince = this.results
    record.pausedAt = this.results
    record.trial = undefined
    record.wasTrialReleased = false
    this.#avoid(record, pauseMsOf(this.#parts.rules, round), this.#trialAfterPause)
  }

  #avoid(record: CallRecord, ms: number, trialAfterwards: 'due' | undefined): void {
    const { timer } = record
    timer?.cancel()
    record.timer = this.#parts.clock.setTimer(() => this.readmit(record, trialAfterwards), ms)
    if (timer !== undefined) return
    this.#outliers++
    this.#parts.changed(record.name, record.id, true)
  }

  readmit(record: CallRecord, trial?: 'due'): void {
    record.trial = trial
    if (record.timer === undefined) return
    record.timer.cancel()
    record.timer = undefined
    this.#outliers--
    this.#parts.changed(record.name, record.id, false)
  }
}

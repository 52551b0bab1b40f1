import type { Clock } from '../../base/time/clock.ts'
import type { Instance } from '../api/types.ts'
import type { CallOutcome, CallSymptom } from '../api/lookups.ts'
import { ownerOf } from '../definition/instance.ts'
import { Breaker } from './breaker.ts'
import type { CallListener } from './call-listener.ts'
import { CallRecords, type CallRecord } from './call-records.ts'
import { CallShares } from './call-shares.ts'
import { FailedKeys } from './failed-keys.ts'
import { addFailure, addSuccess, type Failure } from './failure-window.ts'
import type { Matching } from './matching.ts'
import { OutcomeCounts, type Outcomes } from './outcome-counts.ts'
import type { OutlierRules } from './outlier.ts'
import { RecentCalls } from './recent-calls.ts'
import { isFailure, isUnanswered, type Result, type VersionCalls } from './version-calls.ts'

/** One `abort()` ends all parallel calls of a user. Those that end within this time count as one. */
const ONE_ABORT_MS = 20

/** The instances that an answer leaves out while it has others. */
export interface Outliers {
  /** Their number. */
  readonly outliers: number
  isOutlier(id: string): boolean
  /** The part of its usual calls that an instance gets, from 0 to 1. Default: 1. */
  shareOf?(id: string): number
}

interface CallTrackerParts {
  readonly clock: Clock
  readonly rules: OutlierRules
  /** An instance became an outlier, or is no longer one. */
  readonly changed: (service: string, instance: string, isOutlier: boolean) => void
  /** The pause of an instance has begun or ended, but it stays an outlier, because it has almost no share. */
  readonly touched?: (service: string) => void
  /** Calls may go to other instances than before, although no instance has become an outlier or has ceased to be one. */
  readonly rerouted?: () => void
  /** Whether a service has no instances. Default: all have some. */
  readonly isGone?: (service: string) => boolean
  /** Whether a node is suspected or down. Default: none is. */
  readonly isInDoubt?: (node: string) => boolean
}

/**
 * Counts the calls of this process, and passes each result to the `Breaker` and the `CallShares`. An outlier is an instance
 * that the first has paused, or that has almost no share. All selectors use one tracker, and other nodes do not learn of it.
 */
export class CallTracker implements Outliers {
  readonly outcomes: OutcomeCounts
  readonly recent = new RecentCalls()
  readonly keys: FailedKeys
  readonly shares: CallShares
  /** Only the paused outliers. The others still get a few calls, which show when they have recovered. */
  readonly paused: Outliers
  listener: CallListener | undefined
  readonly #parts: CallTrackerParts
  readonly #records: CallRecords
  readonly #breaker: Breaker
  readonly #outliers = new Set<string>()

  constructor(parts: CallTrackerParts) {
    const { clock, rules } = parts
    this.#parts = parts
    this.outcomes = new OutcomeCounts(parts.isGone)
    this.keys = new FailedKeys(clock, rules)
    const changed = (record: CallRecord): void => this.#announce(record)
    const records = (this.#records = new CallRecords({ clock, rules, changed }))
    const reducing = (service: string): void => this.listener?.reducing(service)
    this.shares = new CallShares({ clock, rules, records, changed, reducing, rerouted: parts.rerouted })
    this.#breaker = new Breaker(rules, records, this.recent, this.keys)
    this.paused = {
      get outliers() {
        return records.paused
      },
      isOutlier: (id) => records.byId.get(id)?.timer !== undefined,
    }
  }

  /** Number of instances with a record. */
  get size(): number {
    return this.#records.byId.size
  }

  /** Number of calls that have had a result. */
  get results(): number {
    return this.#records.results
  }

  get outliers(): number {
    return this.#outliers.size
  }

  /** Whether a `CallSymptom` makes a call an error, however it ends. */
  get countsSymptoms(): boolean {
    return this.#parts.rules.safeRollouts
  }

  pendingOf(id: string): number {
    return this.#records.byId.get(id)?.pending ?? 0
  }

  isOutlier(id: string): boolean {
    return this.#outliers.has(id)
  }

  shareOf(id: string): number {
    return this.#records.byId.get(id)?.reduction?.share ?? 1
  }

  /** Starts a call to an instance. Pass the returned record to `end`. */
  begin(instance: Instance, key?: string): CallRecord {
    if (key !== undefined) this.keys.began(instance.name, key, instance.id)
    return this.#records.begin(instance)
  }

  /** Ends a call. Without an outcome it does not count for or against the instance. */
  end(
    record: CallRecord,
    reported: CallOutcome | undefined,
    symptom: CallSymptom | undefined,
    matching: Matching,
    key: string | undefined,
    isRejected: boolean,
    begun: number,
    begunAt: number | undefined,
  ): void {
    const outcome = symptom !== undefined && this.countsSymptoms ? 'error' : reported
    // Users who leave must not raise the error rate in the metrics.
    if (outcome !== undefined && symptom !== 'abandoned') {
      const outcomes = this.#outcomesOf(record)
      if (outcome === 'ok') outcomes.ok++
      else outcomes.error++
    }
    if (symptom === 'server-error') this.#outcomesOf(record).serverErrors++
    this.#records.end(record)
    if (record.isForgotten) return
    const wasPaused = record.pauses > 0
    if (outcome === 'ok') this.#breaker.close(record, matching)
    else if (outcome === undefined) this.#records.release(record)
    const kind = symptom === undefined ? reported : symptom === 'abandoned' ? symptom : 'error'
    // Some clients report only errors, and release a call that went well. So for a hash key, a release counts as a
    // success.
    if (kind === undefined && key !== undefined)
      this.keys.succeeded(record.name, key, { instance: record.id, at: this.#parts.clock.now() })
    if (kind !== undefined) {
      const result: Result = {
        order: this.#records.results++,
        at: this.#parts.clock.now(),
        begun,
        instance: record.id,
        key,
        kind: kind === 'ok' && isRejected ? 'rejected' : kind,
        symptom,
      }
      if (outcome === 'error' && !this.countsSymptoms) this.#breaker.countError(record, result, matching)
      if (this.#count(record, result, matching)) this.shares.add(record, result, matching, begunAt, wasPaused)
    }
    this.#records.dropIfBlank(record)
  }

  endTrial(record: CallRecord): void {
    if (record.halfOpen === 'running') this.#records.readmit(record)
  }

  /**
   * The verdict on a node has changed. Calls to a hung or dead process fail for some seconds before its node is
   * suspected. Those failures were counted against its version, and are taken back now.
   */
  reviewNode(node: string): void {
    if (this.#parts.isInDoubt?.(node) !== true) return
    for (const calls of this.recent.all()) {
      const { windows } = calls
      calls.excuse(node)
      if (calls.windows !== windows) this.listener?.recounted(calls, windows)
    }
  }

  /** The instance is gone. */
  forget(id: string): void {
    const record = this.#records.byId.get(id)
    if (record === undefined) return
    this.shares.forget(record)
    this.#records.forget(record)
  }

  clear(): void {
    for (const id of this.#records.byId.keys()) this.forget(id)
    this.shares.stop()
  }

  /** A service keeps its counts while it has instances, unless they are those of `other`. */
  #outcomesOf(record: CallRecord): Outcomes {
    if (record.outcomes !== undefined && !record.isForgotten) return record.outcomes
    const outcomes = this.outcomes.of(record.name)
    if (this.outcomes.byService.has(record.name)) record.outcomes = outcomes
    return outcomes
  }

  /**
   * Counts a result. Returns false if it is one more of the calls that a single `abort()` has ended, which count as one
   * failure.
   */
  #count(record: CallRecord, result: Result, matching: Matching): boolean {
    const { kind } = result
    if (record.calls?.isDropped !== false) record.calls = this.recent.of(record.name, record.version)
    const { calls } = record
    if (matching.query.text === undefined && !calls.hasCallWithoutRequirement) {
      calls.hasCallWithoutRequirement = true
      this.listener?.calledWithoutRequirement(calls)
    }
    // What fails at a node that is suspected or down counts against the instance, but not against its version.
    const isExcused = isUnanswered(result) && this.#parts.isInDoubt?.(ownerOf(record.id)) === true
    const isSameAbort = kind === 'abandoned' && record.halfOpen === undefined && followsAbort(calls, result)
    if (!isExcused) calls.add(result)
    if (!isFailure(kind)) {
      addSuccess(calls.windows, result)
      this.#breaker.countSuccess(record, result)
    } else if (!isSameAbort) this.#countFailure(record, calls, kind, result, matching, isExcused)
    if (kind !== 'ok' && this.countsSymptoms && this.#records.paused > 0 && calls.takeComparison(result))
      this.#breaker.reviewTakeover(record, result, matching)
    return !isSameAbort
  }

  #countFailure(
    record: CallRecord,
    calls: VersionCalls,
    kind: Failure,
    result: Result,
    matching: Matching,
    isExcused: boolean,
  ): void {
    const ofKey = this.#breaker.countFailure(record, calls, kind, result, matching)
    const streak = ofKey.isInStreak ? undefined : record.windows[kind]?.streak
    const isOfVersion = !isExcused && !ofKey.hasMoved
    // The streak of one instance counts once for its version. So a crash or a broken host does not make a bad release.
    if (isOfVersion) addFailure(calls.windows, kind, result, ofKey.isRepeat || (streak ?? record.errors) > 1)
    const isUrgent = record.halfOpen !== undefined || streak === this.#parts.rules.outlierErrors
    if (!isUrgent && !calls.takeComparison(result)) return
    if (isOfVersion) this.listener?.failed(calls, kind, result, matching)
    if (streak !== undefined) this.#breaker.judge(record, kind, result, matching)
  }

  #announce({ id, name, timer, reduction }: CallRecord): void {
    const isOutlier = timer !== undefined || reduction?.isOutlier === true
    if (isOutlier === this.#outliers.has(id)) {
      this.#parts.touched?.(name)
      return this.#parts.rerouted?.()
    }
    if (isOutlier) this.#outliers.add(id)
    else this.#outliers.delete(id)
    this.#parts.changed(name, id, isOutlier)
  }
}

const followsAbort = ({ windows: { abandoned } }: VersionCalls, { at }: Result): boolean =>
  abandoned !== undefined && abandoned.streak > 0 && at - abandoned.last.at < ONE_ABORT_MS

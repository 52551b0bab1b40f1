import type { Instance } from '../api/types.ts'
import type { CallOutcome, CallSymptom } from '../api/lookups.ts'
import { ownerOf } from '../definition/instance.ts'
import { CallRecords, isPaused, type CallRecord, type CallRecordParts } from './call-records.ts'
import type { Matching } from './comparison.ts'
import { FailedKeys } from './failed-keys.ts'
import { OutcomeCounts } from './outcome-counts.ts'
import { OutlierDetection } from './outlier-detection.ts'
import { RecentCalls, type RecentCallsParts } from './recent-calls.ts'
import { isUnanswered, type Result } from './version-calls.ts'

/** What lookups need to know about calls. */
export type Outliers = Pick<CallTracker, 'outliers' | 'isOutlier'>

interface CallTrackerParts extends CallRecordParts, RecentCallsParts {
  /** Whether a service has no instances. Default: all have some. */
  readonly isGone?: (service: string) => boolean
  /** Whether a node is suspected or down. Default: none is. */
  readonly isInDoubt?: (node: string) => boolean
}

/**
 * Tracks calls of this process: calls in flight per instance, and outliers. All selectors share it; other nodes do
 * not learn of it.
 */
export class CallTracker {
  readonly outcomes: OutcomeCounts
  readonly recent: RecentCalls
  readonly keys: FailedKeys
  readonly #parts: CallTrackerParts
  readonly #records: CallRecords
  readonly #detection: OutlierDetection

  constructor(parts: CallTrackerParts) {
    this.#parts = parts
    this.outcomes = new OutcomeCounts(parts.isGone)
    this.recent = new RecentCalls(parts)
    this.keys = new FailedKeys(parts.clock, parts.rules)
    this.#records = new CallRecords(parts)
    this.#detection = new OutlierDetection(parts.rules, this.#records, this.recent, this.keys)
  }

  /** Number of instances with a record. */
  get size(): number {
    return this.#records.byId.size
  }

  /** Number of calls that have had a result. */
  get results(): number {
    return this.#records.results
  }

  /** Number of outliers. */
  get outliers(): number {
    return this.#records.outliers
  }

  /** Whether a `CallSymptom` makes a call an error, however it ends. */
  get countsSymptoms(): boolean {
    return this.#parts.rules.safeRollouts
  }

  pendingOf(id: string): number {
    return this.#records.byId.get(id)?.pending ?? 0
  }

  isOutlier(id: string): boolean {
    return this.#records.byId.get(id)?.timer !== undefined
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
  ): void {
    const outcome = symptom !== undefined && this.countsSymptoms ? 'error' : reported
    record.pending--
    // Users who leave must not raise the error rate in the metrics.
    if (outcome !== undefined && symptom !== 'abandoned') this.outcomes.of(record.name)[outcome]++
    if (symptom === 'server-error') this.outcomes.of(record.name).serverErrors++
    if (record.isForgotten) return
    if (outcome === 'ok') this.#succeed(record, matching)
    else if (outcome === undefined) this.#records.release(record)
    const kind = symptom === undefined ? reported : symptom === 'abandoned' ? symptom : 'error'
    // Some clients report only errors, and release the other calls.
    if (kind === undefined && key !== undefined)
      this.keys.succeeded(record.name, key, { instance: record.id, at: this.#parts.clock.now() })
    if (kind !== undefined) {
      if (record.calls?.isDropped !== false) record.calls = this.recent.of(record.name, record.version)
      const { calls } = record
      const result: Result = {
        order: this.#records.results++,
        at: this.#parts.clock.now(),
        begun,
        instance: record.id,
        key,
        kind: kind === 'ok' && isRejected ? 'rejected' : kind,
        symptom,
      }
      if (outcome === 'error' && !this.#parts.rules.safeRollouts)
        this.#detection.countError(record, result, matching)
      if (matching.query.text === undefined) this.recent.calledWithoutRequirement(calls)
      const isExcused = isUnanswered(result) && this.#parts.isInDoubt?.(ownerOf(record.id)) === true
      this.#detection.add(record, calls, result, matching, isExcused)
    }
    this.#records.dropIfBlank(record)
  }

  endTrial(record: CallRecord): void {
    if (record.trial === 'running') this.#records.readmit(record)
  }

  /** The verdict on a node has changed. The calls to a process fail for some seconds before it is suspected. */
  reviewNode(node: string): void {
    if (this.#parts.isInDoubt?.(node) === true) this.recent.excuse(node)
  }

  /** The instance is gone. */
  forget(id: string): void {
    this.#records.forget(id)
  }

  clear(): void {
    for (const id of this.#records.byId.keys()) this.forget(id)
  }

  #succeed(record: CallRecord, matching: Matching): void {
    record.errors = record.avoidances = 0
    // A version that fails a share of its calls also has successes in flight.
    if (record.cause?.rule === 'row' || !isPaused(record)) this.#records.readmit(record)
    if (!record.isInOutage) return
    // The outage is over. Without this, the first instance would get all calls until the long pauses of the others end.
    this.#records.retest(matching.all(), ({ cause }) => cause?.rule === 'row')
    record.isInOutage = false
  }
}

import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Instance } from '../api/types.ts'
import type { CallOutcome, CallSymptom } from '../api/lookups.ts'
import { Comparison } from './comparison.ts'
import { FailedKeys } from './failed-keys.ts'
import { pauseMsOf, type OutlierRules } from './outlier.ts'
import { RecentCalls, type CallWarnings } from './recent-calls.ts'
import { addFailure, addSuccess, FAILURES, type Failure, type Trouble, type Troubles } from './trouble.ts'
import type { Result, VersionCalls } from './version-calls.ts'

/** Further services are counted together, as `other`, until they get the place of one that is gone. */
const MAX_COUNTED_SERVICES = 1_024
/** An outlier that recovers after a longer pause may show the end of a shared outage. Shorter pauses end soon anyway. */
const SHORT_PAUSE_MS = 2_000
/** One `abort()` ends all parallel calls of a user. Those that end within this time count as one. */
const ONE_ABORT_MS = 20

/** The lookup that chose the instance of a call. */
export interface Matching {
  /** `text` is its requirement. */
  readonly query: { readonly text: string | undefined }
  /** All instances that it matches now, the highest version first. */
  all(): readonly Instance[]
}

/** Why an instance is avoided: its failures in a row, its share of failures, or that of its version. */
interface Cause {
  readonly kind: Failure
  readonly rule: 'row' | 'share' | 'version'
}

/** Calls of this process to one instance. */
export interface CallRecord {
  readonly id: string
  /** Name of the service. */
  readonly name: string
  readonly version: string
  /** Calls in flight. */
  pending: number
  /** Reported errors since the last success, without those of an outlier. Only a registry without `safeRollouts` needs it. */
  errors: number
  /** How often it was avoided since the last success. */
  avoidances: number
  /** The order of the next result when the first of these pauses began. */
  avoidedSince: number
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

type Counts = Record<CallOutcome | 'serverErrors', number>

/** What lookups need to know about calls. */
export type Outliers = Pick<CallTracker, 'outliers' | 'isOutlier'>

interface CallTrackerParts {
  readonly clock: Clock
  readonly rules: OutlierRules
  readonly warnings?: CallWarnings
  /** Whether a service has no instances. Default: all have some. */
  readonly isGone?: (service: string) => boolean
  /** An instance of this service became an outlier, or is no longer one. */
  readonly changed: (service: string, instance: string, isOutlier: boolean) => void
}

/**
 * Tracks calls of this process: calls in flight per instance, and outliers. All selectors share it; other nodes do
 * not learn of it. It keeps a record only for instances with a call in flight or recent errors.
 */
export class CallTracker {
  /** Reported results since the start, by service. */
  readonly outcomes = new Map<string, Counts>()
  readonly recent: RecentCalls
  readonly #parts: CallTrackerParts
  readonly #records = new Map<string, CallRecord>()
  readonly #keys = new FailedKeys()
  #outliers = 0
  #results = 0

  constructor(parts: CallTrackerParts) {
    this.#parts = parts
    this.recent = new RecentCalls(parts.warnings)
  }

  /** Number of instances with a record. */
  get size(): number {
    return this.#records.size
  }

  /** Number of outliers. */
  get outliers(): number {
    return this.#outliers
  }

  /** Whether a `CallSymptom` makes a call an error, however it ends. */
  get countsSymptoms(): boolean {
    return this.#parts.rules.safeRollouts
  }

  pendingOf(id: string): number {
    return this.#records.get(id)?.pending ?? 0
  }

  isOutlier(id: string): boolean {
    return this.#records.get(id)?.timer !== undefined
  }

  /** Starts a call to an instance. Pass the returned record to `end`. */
  begin(instance: Instance): CallRecord {
    const record = this.#recordOf(instance)
    record.pending++
    if (record.trial === 'due') {
      record.trial = 'running'
      this.#avoid(record, this.#parts.rules.maxOutlierBackoffMs, undefined)
    }
    return record
  }

  /** Ends a call. Without an outcome it does not count for or against the instance. */
  end(
    record: CallRecord,
    reported: CallOutcome | undefined,
    symptom: CallSymptom | undefined,
    matching: Matching,
    key: string | undefined,
    isRejected: boolean,
  ): void {
    const outcome = symptom !== undefined && this.countsSymptoms ? 'error' : reported
    record.pending--
    // Users who leave must not raise the error rate in the metrics.
    if (outcome !== undefined && symptom !== 'abandoned') this.#outcomesOf(record.name)[outcome]++
    if (symptom === 'server-error') this.#outcomesOf(record.name).serverErrors++
    if (record.isForgotten) return
    if (outcome === 'ok') this.#succeed(record, matching)
    else if (outcome === undefined) this.#release(record)
    else if (!this.#parts.rules.safeRollouts) this.#countError(record)
    const kind = symptom === undefined ? reported : symptom === 'abandoned' ? symptom : 'error'
    const calls = this.recent.of(record.name, record.version)
    // Some clients report only errors, and release the other calls.
    if (kind === undefined || kind === 'ok') calls.lastUnfailed = this.#results
    if (kind !== undefined)
      this.#addResult(record, calls, kind === 'ok' && isRejected ? 'rejected' : kind, matching, key)
    if (isBlank(record)) this.#records.delete(record.id)
  }

  endTrial(record: CallRecord): void {
    if (record.trial === 'running') this.#readmit(record)
  }

  /** The instance is gone. */
  forget(id: string): void {
    const record = this.#records.get(id)
    if (record === undefined) return
    this.#readmit(record)
    record.isForgotten = true
    this.#records.delete(id)
  }

  clear(): void {
    for (const id of this.#records.keys()) this.forget(id)
  }

  #recordOf({ id, name, version }: Instance): CallRecord {
    let record = this.#records.get(id)
    if (record === undefined) {
      record = {
        id,
        name,
        version,
        pending: 0,
        errors: 0,
        avoidances: 0,
        avoidedSince: 0,
        troubles: { error: undefined, abandoned: undefined },
        cause: undefined,
        timer: undefined,
        trial: undefined,
        wasTrialReleased: false,
        isForgotten: false,
      }
      this.#records.set(id, record)
    }
    return record
  }

  #outcomesOf(service: string): Counts {
    const known = this.outcomes.get(service)
    if (known !== undefined) return known
    if (this.outcomes.size >= MAX_COUNTED_SERVICES && service !== 'other' && !this.#dropGone())
      return this.#outcomesOf('other')
    const outcomes = { ok: 0, error: 0, serverErrors: 0 }
    this.outcomes.set(service, outcomes)
    return outcomes
  }

  /** Looks at one service each time, so that a call stays cheap while all of them live. */
  #dropGone(): boolean {
    const [oldest] = this.outcomes
    if (oldest === undefined) return false
    const [service, outcomes] = oldest
    this.outcomes.delete(service)
    if (service !== 'other' && this.#parts.isGone?.(service) === true) return true
    this.outcomes.set(service, outcomes)
    return false
  }

  #succeed(record: CallRecord, matching: Matching): void {
    const { avoidances, cause } = record
    record.errors = record.avoidances = 0
    // What fails a share of its calls also has successes in flight.
    if (cause?.rule === 'row' || !isPaused(record)) this.#readmit(record)
    if (
      cause?.rule === 'row' &&
      avoidances > 0 &&
      pauseMsOf(this.#parts.rules, avoidances - 1) > SHORT_PAUSE_MS
    )
      this.#retest(matching.all(), (other) => other.cause?.rule === 'row')
  }

  /** A test without a result is repeated, but only once: a client that reports only errors must get its instance back. */
  #release(record: CallRecord): void {
    if (record.trial !== 'running') return
    this.#readmit(record, record.wasTrialReleased ? undefined : 'due')
    record.wasTrialReleased = true
  }

  /** The whole rule without `safeRollouts`. */
  #countError(record: CallRecord): void {
    if (!isPaused(record) && ++record.errors >= this.#parts.rules.outlierErrors)
      this.#pause(record, { kind: 'error', rule: 'row' }, record.avoidances++)
  }

  #addResult(
    record: CallRecord,
    calls: VersionCalls,
    kind: Result['kind'],
    matching: Matching,
    key: string | undefined,
  ): void {
    const result = { order: this.#results++, at: this.#parts.clock.now(), instance: record.id, key, kind }
    calls.add(result)
    if (matching.query.text === undefined) this.recent.calledWithoutRequirement(calls)
    if (kind === 'ok' || kind === 'rejected') {
      addSuccess(record.troubles, result)
      addSuccess(calls.troubles, result)
      if (key !== undefined) this.#keys.succeeded(record.name, key)
    } else this.#fail(record, result, calls, this.#compare(kind, record, result, matching))
    if (kind !== 'ok' && this.#outliers > 0 && this.countsSymptoms && calls.takeComparison(result))
      for (const each of FAILURES) this.#reviewVersions(record, this.#compare(each, record, result, matching))
  }

  #compare(kind: Failure, { name }: CallRecord, result: Result, matching: Matching): Comparison {
    return new Comparison(kind, result, matching.all(), this.recent.versionsOf(name), this.#records)
  }

  #fail(record: CallRecord, result: Result, calls: VersionCalls, comparison: Comparison): void {
    const { safeRollouts, outlierErrors } = this.#parts.rules
    const { kind, versions } = comparison
    const { abandoned } = calls.troubles
    const isSameAbort =
      abandoned !== undefined && abandoned.failuresInRow > 0 && result.at - abandoned.last.at < ONE_ABORT_MS
    if (kind === 'abandoned' && isSameAbort && record.trial === undefined) return
    const tried = this.#keys.failed(record.name, record.version, result, comparison.instances.length)
    // The request is at fault if it fails everywhere.
    if (versions.every((each) => tried?.has(each)) && calls.servesOtherKeys(result)) {
      this.#release(record)
      return
    }
    const own = safeRollouts ? addFailure(record.troubles, kind, result, false) : undefined
    // A row of one instance counts once for its version. So a crash or a broken host does not make a bad release.
    const testsVersion = record.trial === 'running' && record.cause?.rule === 'version'
    const isRepeat = (own?.failuresInRow ?? record.errors) > 1 && !testsVersion
    const ofVersion = addFailure(calls.troubles, kind, result, isRepeat)
    const isUrgent = record.trial !== undefined || own?.failuresInRow === outlierErrors
    if (!isUrgent && !calls.takeComparison(result)) return
    // Of long polls, the abandoned ones end first.
    if (kind === 'error' || record.pending === 0)
      this.recent.blame(record, ofVersion, comparison, safeRollouts && outlierErrors < Infinity)
    if (own !== undefined) this.#judge(record, own, ofVersion, comparison)
  }

  /** The rule with `safeRollouts`: avoids the instance, or its whole version, if that does clearly worse than its peers. */
  #judge(record: CallRecord, own: Trouble, ofVersion: Trouble, comparison: Comparison): void {
    const { outlierErrors } = this.#parts.rules
    const { kind, instances } = comparison
    const hasRow = own.failuresInRow >= outlierErrors
    const isRowWorse = hasRow && comparison.isRowWorse(record, own)
    // All fail alike, so there is nothing to gain from pauses. But a row that went on while this version worked has its own cause.
    if (hasRow && !isRowWorse && kind === 'error') {
      const { lastUnfailed } = this.recent.of(record.name, record.version)
      this.#retest(
        this.#outliers > 0 ? instances : [record],
        ({ cause, avoidedSince }) =>
          cause?.rule === 'share' || (cause?.rule === 'row' && avoidedSince > lastUnfailed),
      )
    }
    if (isPaused(record)) return
    if (isRowWorse) this.#pause(record, { kind, rule: 'row' }, record.avoidances++)
    else if (own.failures >= outlierErrors && comparison.isInstanceWorse(record, own))
      this.#pause(record, { kind, rule: 'share' }, Math.max(record.avoidances++, own.avoidances++))
    else if (
      ofVersion.failures >= outlierErrors &&
      comparison.isVersionWorse(record.version, ofVersion) &&
      comparison.isWidespread(record, ofVersion)
    ) {
      const round = ofVersion.avoidances++
      const all = comparison.instancesOf(record.version).map((each) => this.#recordOf(each))
      for (const each of [record, ...all])
        if (!isPaused(each)) this.#pause(each, { kind, rule: 'version' }, round)
      // An idle version may hang, so one call tests each of its instances. Meanwhile this version keeps the other calls,
      // which is of use only if it serves some.
      if (ofVersion.failuresInRow >= outlierErrors) return
      for (const peer of comparison.unproven(record.version, ofVersion))
        if (!this.isOutlier(peer.id)) this.#recordOf(peer).trial = 'due'
    } else if (record.trial !== undefined) {
      // A test that its caller cancels does not show whether the errors have ended.
      this.#readmit(record, record.cause?.kind === kind ? undefined : 'due')
    }
  }

  /** Ends the pause of each version whose peers now fail alike, reject its calls, or are gone. */
  #reviewVersions(peer: CallRecord, comparison: Comparison): void {
    for (const version of comparison.versions) {
      if (comparison.rejectsCallsOf(peer.version, version))
        this.#retest(comparison.instancesOf(version), isPaused)
      const trouble = comparison.troubleOf(version)
      if (trouble === undefined || trouble.avoidances === 0 || comparison.isVersionWorse(version, trouble))
        continue
      trouble.avoidances = 0
      this.#retest(
        comparison.instancesOf(version),
        ({ cause }) => cause?.rule === 'version' && cause.kind === comparison.kind,
      )
    }
  }

  /** Ends the pauses of some instances, and lets their back-offs begin anew. */
  #retest(instances: readonly Pick<Instance, 'id'>[], isChosen: (record: CallRecord) => boolean): void {
    for (const { id } of instances) {
      const record = this.#records.get(id)
      if (record === undefined || !isChosen(record)) continue
      record.avoidances = 0
      if (isPaused(record)) this.#readmit(record, this.#trialAfterPause)
    }
  }

  get #trialAfterPause(): 'due' | undefined {
    return this.#parts.rules.safeRollouts ? 'due' : undefined
  }

  #pause(record: CallRecord, cause: Cause, round: number): void {
    record.cause = cause
    if (round === 0) record.avoidedSince = this.#results
    record.trial = undefined
    record.wasTrialReleased = false
    this.#avoid(record, pauseMsOf(this.#parts.rules, round), this.#trialAfterPause)
  }

  #avoid(record: CallRecord, ms: number, trialAfterwards: 'due' | undefined): void {
    const { timer } = record
    timer?.cancel()
    record.timer = this.#parts.clock.setTimer(() => this.#readmit(record, trialAfterwards), ms)
    if (timer !== undefined) return
    this.#outliers++
    this.#parts.changed(record.name, record.id, true)
  }

  #readmit(record: CallRecord, trial?: 'due'): void {
    record.trial = trial
    if (record.timer === undefined) return
    record.timer.cancel()
    record.timer = undefined
    this.#outliers--
    this.#parts.changed(record.name, record.id, false)
  }
}

/** The calls that end during a pause began before it, or had no other instance. They do not lengthen it. */
const isPaused = ({ timer, trial }: CallRecord): boolean => timer !== undefined && trial !== 'running'

const isBlank = ({ pending, errors, timer, trial, troubles }: CallRecord): boolean =>
  pending + errors === 0 && (timer ?? trial ?? troubles.error ?? troubles.abandoned) === undefined

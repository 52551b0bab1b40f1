import type { Instance } from '../api/types.ts'
import { isPaused, type CallRecord, type CallRecords } from './call-records.ts'
import { Comparison, type Matching } from './comparison.ts'
import type { FailedKeys } from './failed-keys.ts'
import { pauseMsOf, type OutlierRules } from './outlier.ts'
import type { RecentCalls } from './recent-calls.ts'
import {
  addFailure,
  addSuccess,
  FAILURES,
  MIN_FAILURES,
  netRowOf,
  type Failure,
  type Trouble,
} from './trouble.ts'
import { areAllWaiting, isOutage } from './verdict.ts'
import type { Result, VersionCalls } from './version-calls.ts'

/** Shorter pauses end soon anyway, so they need not end with an outage. */
const SHORT_PAUSE_MS = 2_000
/** One `abort()` ends all parallel calls of a user. Those that end within this time count as one. */
const ONE_ABORT_MS = 20
/** A version is idle if it has served nothing while another had so many calls. */
const IDLE_CALLS = 10

/** How much a failure says, after the earlier ones of its hash key. */
interface KeyFailure {
  /** The key has failed just before, so this does not raise a share of failures. */
  readonly isRepeat: boolean
  /** The key is in this instance's row of failures already. */
  readonly isInRow: boolean
  /** The key is here because it failed elsewhere, so this says nothing about the version. */
  readonly hasMoved: boolean
}

const FIRST_FAILURE: KeyFailure = { isRepeat: false, isInRow: false, hasMoved: false }

/**
 * Compares an instance and its version with their peers after each failed call. With `safeRollouts`, it pauses what does clearly
 * worse, and ends a pause when the peers turn out to be no better. Without the option, only the warning and the doctor use the verdict.
 *
 * With `safeRollouts`, it pauses:
 * - An instance that fails five calls in a row while another one works.
 * - A version that fails over twice as often as another of the same major. The other one needs a third as many instances, or
 *   fewer if many calls fail.
 * - A version that fails more than about 8 % of its calls, in order to try an idle lower one. If less than half fail, each
 *   idle instance first gets one call as a test.
 * - A lower version that answers only with 4xx while a higher one serves calls.
 * - An instance of a lower version that fails over twice as often as a higher version, except with `versions: 'all'`. If its
 *   whole version does, the higher one must be able to carry the calls.
 * - An instance for one hash key, if the key fails five times in a row there and the other instances work. With few keys, a
 *   shared outage can still move some for a moment. A key that keeps failing counts only once for the other rules.
 *
 * After a pause, one call tests the instance, and the others avoid it until the response begins. A cancelled test is
 * repeated. In gRPC and with `acquire`, they avoid it until the test ends, so a long stream keeps it out for up to
 * `maxOutlierBackoffMs`.
 *
 * The calls move back if the peers fail about as often, or answer with 4xx instead. An idle version is then tried again
 * after 30 s and 200 calls. After an outage in which no instance worked, one success ends the pauses of the others.
 *
 * Calls that their caller gives up are compared separately from errors. So aborted long polls move nothing while they end
 * alike on all instances. A call that reaches its caller's time limit counts as an error, so such polls can pause an
 * instance by chance.
 */
export class OutlierDetection {
  readonly #rules: OutlierRules
  readonly #records: CallRecords
  readonly #recent: RecentCalls
  readonly #keys: FailedKeys

  constructor(rules: OutlierRules, records: CallRecords, recent: RecentCalls, keys: FailedKeys) {
    this.#keys = keys
    this.#rules = rules
    this.#records = records
    this.#recent = recent
  }

  /** @param isExcused - it failed at a node that is suspected or down, so it counts against the instance only */
  add(record: CallRecord, calls: VersionCalls, result: Result, matching: Matching, isExcused: boolean): void {
    const { kind, key } = result
    if (!isExcused) calls.add(result)
    if (kind === 'ok' || kind === 'rejected') {
      addSuccess(record.troubles, result)
      addSuccess(calls.troubles, result)
      if (key !== undefined) this.#keys.succeeded(record.name, key, result)
    } else this.#fail(record, result, calls, this.#compare(kind, record, result, matching), isExcused)
    if (kind === 'ok' || !this.#rules.safeRollouts) return
    if (kind === 'rejected') this.#reject(record, calls, result, matching)
    if (this.#records.outliers > 0 && calls.takeComparison(result))
      for (const each of FAILURES) this.#reviewVersions(record, this.#compare(each, record, result, matching))
  }

  /** The whole rule without `safeRollouts`. */
  countError(record: CallRecord, result: Result, matching: Matching): void {
    if (!isPaused(record) && ++record.errors >= this.#rules.outlierErrors)
      this.#pauseForRow(record, this.#compare('error', record, result, matching))
  }

  #compare(kind: Failure, { name }: CallRecord, result: Result, matching: Matching): Comparison {
    return new Comparison(kind, result, matching, this.#recent.versionsOf(name), this.#records.byId)
  }

  #fail(
    record: CallRecord,
    result: Result,
    calls: VersionCalls,
    comparison: Comparison,
    isExcused: boolean,
  ): void {
    const { safeRollouts, outlierErrors } = this.#rules
    const { kind } = comparison
    const { abandoned } = calls.troubles
    const isSameAbort =
      abandoned !== undefined && abandoned.failuresInRow > 0 && result.at - abandoned.last.at < ONE_ABORT_MS
    if (kind === 'abandoned' && isSameAbort && record.trial === undefined) return
    const ofKey =
      (safeRollouts ? this.#failKey(record, result, calls, comparison) : undefined) ?? FIRST_FAILURE
    const row = record.troubles[kind]
    if (ofKey.isInRow && row !== undefined) {
      // The row does not grow. But its peers must not take this instance for idle.
      row.last = result
      this.#records.release(record)
    }
    const own =
      safeRollouts && !ofKey.isInRow ? addFailure(record.troubles, kind, result, ofKey.isRepeat) : undefined
    // A row of one instance counts once for its version. So a crash or a broken host does not make a bad release.
    const testsVersion = record.trial === 'running' && record.cause?.rule === 'version'
    const isRepeat = ofKey.isRepeat || ((own?.failuresInRow ?? record.errors) > 1 && !testsVersion)
    const ofVersion =
      isExcused || ofKey.hasMoved ? undefined : addFailure(calls.troubles, kind, result, isRepeat)
    // Only with the option can the calls have moved to another version.
    if (safeRollouts && ofVersion?.failuresInRow === 1) ofVersion.overtakers = calls.countOvertakers(result)
    const isUrgent = record.trial !== undefined || own?.failuresInRow === outlierErrors
    if (!isUrgent && !calls.takeComparison(result)) return
    // Of long polls, the abandoned ones end first.
    if (ofVersion !== undefined && (kind === 'error' || record.pending === 0))
      this.#recent.blame(record, ofVersion, result, comparison)
    if (own !== undefined) this.#judge(record, own, ofVersion, comparison)
  }

  /** A 4xx is no failure. But a lower version must not keep its share of the calls if it has no other answer. */
  #reject(record: CallRecord, calls: VersionCalls, result: Result, matching: Matching): void {
    const { rejections } = calls
    if (rejections === undefined || rejections.count < this.#rules.outlierErrors || isPaused(record)) return
    if (!calls.takeComparison(result)) return
    const comparison = this.#compare('error', record, result, matching)
    if (comparison.isObsolete(record.version, rejections))
      this.#pauseVersion(record, comparison, rejections.avoidances++)
  }

  /** The failures of one hash key move only that key. Undefined for a call without a key. */
  #failKey(
    record: CallRecord,
    result: Result,
    calls: VersionCalls,
    comparison: Comparison,
  ): KeyFailure | undefined {
    const { key, instance } = result
    if (key === undefined) return undefined
    const { kind } = comparison
    const last = this.#keys.lastFailureOf(record.name, key)
    const own = record.troubles[kind]
    const ofKey = {
      // If a version has no other key, its pause moves only this one.
      isRepeat: last !== undefined || (key === calls.lastFailedKey && calls.hasOtherKeys(key)),
      isInRow:
        last?.instance === instance &&
        own !== undefined &&
        own.failuresInRow > 0 &&
        last.order >= own.rowStart.order,
      hasMoved: this.#keys.avoidedBy(record.name, key)?.has(instance) === false,
    }
    calls.lastFailedKey = key
    // A key stays with its instance in a shared outage, and while its long polls are idle.
    const mayMove = (row: Trouble): boolean => {
      const peers = comparison.peersSince(row.marks[0])
      if (kind === 'error' && result.symptom !== 'overdue') return !isOutage(row, peers)
      return (
        !comparison.hasServed(record, row.rowStart) &&
        !areAllWaiting(peers) &&
        comparison.isRowWorse(record, row)
      )
    }
    this.#keys.failed(record.name, key, kind, result, mayMove)
    return ofKey
  }

  /** The rule with `safeRollouts`: avoids the instance, or its whole version, if that does clearly worse than its peers. */
  #judge(record: CallRecord, own: Trouble, ofVersion: Trouble | undefined, comparison: Comparison): void {
    const { outlierErrors } = this.#rules
    const { kind, instances } = comparison
    const { lastUnfailed, lastBegunSuccess } = this.#recent.of(record.name, record.version)
    const hasRow = own.failuresInRow >= outlierErrors
    const isRowWorse = hasRow && comparison.isRowWorse(record, own)
    // All fail alike, so there is nothing to gain from pauses. But a row that went on while this version worked has its own cause.
    if (hasRow && !isRowWorse && kind === 'error') {
      this.#records.retest(
        this.#records.outliers > 0 ? instances : [record],
        ({ cause, avoidedSince }) => cause?.rule === 'row' && avoidedSince > lastUnfailed,
      )
    }
    if (isPaused(record)) return
    const isVersionWorse =
      ofVersion !== undefined &&
      ofVersion.failures >= outlierErrors &&
      // If all calls fail, the rows decide. It may be a short outage, which is no reason to try an idle version.
      lastBegunSuccess > ofVersion.first.begun &&
      comparison.isVersionWorse(record.version, ofVersion)
    if (isRowWorse) this.#pauseForRow(record, comparison)
    else if (isVersionWorse && comparison.isWidespread(record, ofVersion))
      this.#avoidVersion(record, ofVersion, comparison)
    else if (own.failures >= outlierErrors && comparison.isWorseThanHigher(record, own))
      this.#records.pause(record, { kind, rule: 'version' }, own.avoidances++)
    else if (record.trial !== undefined) {
      // A test that its caller cancels does not show whether the errors have ended.
      this.#records.readmit(record, record.cause?.kind === kind ? undefined : 'due')
    }
  }

  #pauseForRow(record: CallRecord, comparison: Comparison): void {
    const round = record.avoidances++
    record.isInOutage =
      round > 0 && pauseMsOf(this.#rules, round) > SHORT_PAUSE_MS && !comparison.hasAnyServed(record.pausedAt)
    this.#records.pause(record, { kind: comparison.kind, rule: 'row' }, round)
  }

  #avoidVersion(record: CallRecord, trouble: Trouble, comparison: Comparison): void {
    const round = trouble.avoidances++
    this.#pauseVersion(record, comparison, round)
    // An idle version may hang, so one call tests each of its instances. Meanwhile this version keeps the other calls,
    // which is of use only if it serves most.
    if (2 * trouble.failures > trouble.calls + trouble.overtakers || netRowOf(trouble) >= MIN_FAILURES) return
    const lately = round === 0 ? this.#recent.of(record.name, record.version).latest(IDLE_CALLS) : undefined
    for (const peer of comparison.unproven(record.version, lately ?? trouble.first).map(this.#recordOf))
      if (peer.timer === undefined) peer.trial = 'due'
  }

  #pauseVersion(record: CallRecord, comparison: Comparison, round: number): void {
    for (const each of [record, ...comparison.instancesOf(record.version).map(this.#recordOf)])
      if (!isPaused(each)) this.#records.pause(each, { kind: comparison.kind, rule: 'version' }, round)
  }

  readonly #recordOf = (instance: Instance): CallRecord => this.#records.of(instance)

  /** Ends the pause of each version whose peers now fail alike, reject its calls, or are gone. */
  #reviewVersions(peer: CallRecord, comparison: Comparison): void {
    for (const version of comparison.versions) {
      if (version !== peer.version && comparison.rejectsCallsOf(peer.version, version))
        this.#records.retest(comparison.instancesOf(version), isPaused)
      const trouble = comparison.troubleOf(version)
      if (trouble === undefined || trouble.avoidances === 0 || comparison.isVersionWorse(version, trouble))
        continue
      trouble.avoidances = 0
      this.#records.retest(
        comparison.instancesOf(version),
        ({ cause }) => cause?.rule === 'version' && cause.kind === comparison.kind,
      )
    }
  }
}
